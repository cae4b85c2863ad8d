/** `flotilla members remove`: permanently removes a running or dead node from the cluster. */
import type { Command } from 'commander';
import { apiCommand, apiContext, confirmOnTerminal } from '../../command-base/index.ts';
import { examples, FLOTILLA } from '../../invocation.ts';
import { remark, showDone } from '../../output/index.ts';

/** Adds `remove` as a subcommand of `members`, which must already be registered. */
export function registerMembers(program: Command): void {
  const members = program.commands.find((command) => command.name() === 'members');
  const remove = apiCommand('remove', 'Remove a running or dead node from the cluster')
    .argument('<node>', 'node id')
    .option('--force', 'remove it even if the remaining nodes have no quorum')
    .option('-y, --yes', 'do not ask for confirmation (implied without a terminal)')
    .action(async (node: string, options: { force?: boolean; yes?: boolean }, command: Command) => {
      const { client, format } = apiContext(command);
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
    .addHelpText('after', examples(`drain n3 --wait && ${FLOTILLA} members remove n3`, 'members remove n3 --force'));
  // Options after `remove` belong to `remove`, not to `members`.
  members?.enablePositionalOptions().addCommand(remove);
  // Those before it count too. If --server were ignored there, a node of another cluster would be removed.
  members?.hook('preSubcommand', (parent) => {
    for (const [name, value] of Object.entries(parent.opts<Record<string, unknown>>()))
      if (parent.getOptionValueSource(name) === 'cli') remove.setOptionValueWithSource(name, value, 'cli');
  });
}
