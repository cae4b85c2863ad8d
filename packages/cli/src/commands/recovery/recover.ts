/**
 * `flotilla recover`: the last resort after a majority of disks is permanently lost. Works offline, on the data
 * directory of a stopped node.
 */
import type { Command } from 'commander';
import { recoverDataDir } from '@flotilla/node';
import { errorText, EXIT } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { requiredDataDir } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { colors, remark, show } from '../../output/index.ts';

const WARNING = `This creates a NEW cluster with ONE member from this data directory.
  - Use it only if a majority of the voters' disks is lost. If the nodes are only down or unreachable, start them again
    instead: if they came back later, you would have two separate clusters.
  - Changes that were only on the lost disks are lost. Use the node with the highest applied index (${FLOTILLA} status).
  - Stop all other nodes, move their data directories away, and let them join the new cluster.`;

const FENCED = `This node was fenced because its state differed from that of the others, so the recovered state may be WRONG.
If another disk or a backup is left, use that instead. Otherwise check the configuration before the node gets traffic.`;

export function recoverCommand(): Command {
  return new CliCommand(
    'recover',
    'Last resort if a majority of disks is lost: create a new cluster from one data directory',
  )
    .option('--data-dir <dir>', 'data directory of the remaining node, which must be stopped (required)')
    .option('--yes-i-lost-the-quorum', 'confirm that a majority of disks is lost permanently')
    .action(recover)
    .addHelpText('after', `\n${WARNING}`)
    .examples('recover --data-dir /var/lib/flotilla/data --yes-i-lost-the-quorum');
}

async function recover(options: { yesILostTheQuorum?: boolean }, command: Command): Promise<void> {
  const data = requiredDataDir(command);
  if (options.yesILostTheQuorum !== true) {
    throw new CliError(EXIT.usage, `nothing was changed. ${WARNING}\nTo continue, add --yes-i-lost-the-quorum`);
  }
  const done = await recoverDataDir(data).catch((error: unknown) => {
    throw new CliError(EXIT.disk, `nothing was changed: ${errorText(error)}`);
  });
  show(`${done.nodeId} is now a new cluster: ${done.clusterId} (was ${done.formerClusterId})`);
  show(`configuration revision ${done.revision}, log index ${done.index}; old data: ${done.formerStore}`);
  if (done.uncommittedCount > 0)
    show(`${done.uncommittedCount} log entries that may not have been committed were kept`);
  remark(colors.yellow(nextSteps(done.nodeId, done.removed)));
  if (done.isDrained)
    remark(
      colors.yellow(
        `${done.nodeId} is drained. It serves no traffic until you run: ${FLOTILLA} undrain ${done.nodeId}`,
      ),
    );
  if (done.wasFenced) remark(colors.red(FENCED));
}

function nextSteps(nodeId: string, removed: readonly string[]): string {
  const others = removed.length === 0 ? 'every other node' : removed.join(', ');
  return `Next:
  1. Start ${nodeId} with the same settings as before.
  2. For ${others}: stop the node, move its data directory away, and start it with FLOTILLA_JOIN=<API of ${nodeId}> instead of FLOTILLA_PEERS.
     On nodes from init or join, run the command that ${FLOTILLA} join-token prints on ${nodeId} instead of setting that.
  3. Check with ${FLOTILLA} status that all members are alive.`;
}
