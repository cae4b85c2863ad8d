/** `flotilla members remove`: permanently removes a running or dead node from the cluster. */
import type { Command } from 'commander';
import { apiCommand, confirmOnTerminal } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { remark, showDone } from '../../output/index.ts';

export function removeMemberCommand(): Command {
  return apiCommand('remove', 'Remove a running or dead node from the cluster')
    .argument('<node>', 'node id')
    .option('--force', 'remove it even if the remaining nodes have no quorum')
    .option('-y, --yes', 'do not ask for confirmation (implied without a terminal)')
    .run(async ({ client, format }, node: string, options: { force?: boolean; yes?: boolean }) => {
      await confirmOnTerminal(
        `Remove ${node} from the cluster? It can only rejoin with an empty data directory.`,
        options,
      );
      const { body } = await client.call('DELETE /v1/members/:id', {
        params: { id: node },
        query: { force: options.force },
      });
      showDone(format, `${node} was removed from the cluster`, body);
      remark(
        `Stop it and move its data directory away. To add it again, or a replacement with the same id, use ${FLOTILLA} join,\n` +
          `or start a node with an empty data directory and FLOTILLA_JOIN=<API address of a member>.`,
      );
    })
    .examples(`drain n3 --wait && ${FLOTILLA} members remove n3`, 'members remove n3 --force');
}
