/** `flotilla version`: the version of this command and, if a cluster responds, of its nodes. */
import type { Command } from 'commander';
import { VERSION } from '@flotilla/node';
import { errorText, EXIT, type MemberStatus, oneLine } from '@flotilla/shared';
import { LOCAL_READ, UnreachableError } from '../../client/index.ts';
import { apiCommand, apiContext, QUICK_READ_MS, quickRead } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import {
  colors,
  type Column,
  exitAfterOutput,
  type OutputFormat,
  remark,
  renderList,
  renderValue,
  show,
} from '../../output/index.ts';

type NodeVersion = Pick<MemberStatus, 'id' | 'version' | 'alive'>;

const COLUMNS: readonly Column<NodeVersion>[] = [
  { title: 'node', get: ({ id }) => id },
  { title: 'version', get: ({ version }) => version || null },
  { title: 'alive', get: ({ alive }) => alive },
];

export function versionCommand(): Command {
  return apiCommand('version', 'Show the version of this command and of each node')
    .action(async ({ output }: { output: OutputFormat }, command: Command) => {
      if (output === 'table') show(`flotilla ${VERSION}`);
      const nodes = await readNodes(command).catch((error: unknown) => {
        const reason = error instanceof UnreachableError ? error.message : oneLine(errorText(error));
        remark(colors.dim(`The versions of the nodes are unknown: ${reason}`));
        return null;
      });
      if (output !== 'table') show(renderValue(output, { version: VERSION, nodes }));
      else if (nodes !== null) show(`\n${renderList(output, { value: nodes, rows: nodes, columns: COLUMNS })}`);
      // A request to an unresponsive server would keep the process alive.
      exitAfterOutput(EXIT.clean);
    })
    .examples('version', 'version --output json | jq -r .version')
    .notes(`The exit code is 0 even if no node responds. Without --retry-for, the command waits at most ${QUICK_READ_MS / 1_000} s and does not retry.
\`${FLOTILLA} --version\` contacts no node.`);
}

async function readNodes(command: Command): Promise<NodeVersion[]> {
  const context = apiContext(command);
  // A local read also works without a quorum, as in the middle of a failed upgrade.
  const options = { query: LOCAL_READ };
  const { items } = await (command.getOptionValueSource('retryFor') === 'default'
    ? quickRead(context, (client) => client.once('GET /v1/members', options))
    : context.client.get('GET /v1/members', options));
  return items.map(({ id, version, alive }) => ({ id, version, alive }));
}
