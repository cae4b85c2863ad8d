/** Prepares the data directory before a starting node opens its store, and checks the data that it finds there. */
import { type Index, RaftError, type Recovered, STORE_REPLICA } from '@flotilla/raft';
import type { Logger } from '@flotilla/shared/runtime';
import type { ControlSettings } from '../ports.ts';
import { finishRecovery } from '../recovery/recover.ts';
import { bootstrapFromRestored } from '../recovery/restore.ts';
import { assertNotSecondCluster } from '../recovery/second-cluster.ts';
import { becomeSuccessor, type Successor } from '../recovery/successor.ts';

/** Completes a pending recovery or restore. Returns null unless the node starts as the successor of a fenced replica. */
export async function prepareDataDirectory(
  { dataDir, nodeId }: ControlSettings,
  log: Logger,
): Promise<Successor | null> {
  if (finishRecovery(dataDir)) log.info({ dataDir }, 'completed an interrupted recovery');
  assertNotSecondCluster(dataDir);
  if (await bootstrapFromRestored(dataDir, nodeId)) log.info({ dataDir }, 'created a new cluster from a backup');
  return becomeSuccessor(dataDir, log);
}

/**
 * With another node's data, this process votes as that node but acts under its own name, and is never ready. It still
 * serves traffic, so refusing to start would turn an upgrade into an outage.
 */
export function reportDataOfOtherNode(owner: string, { nodeId, dataDir }: ControlSettings, log: Logger): void {
  if (owner === nodeId) return;
  const advice = `Set nodeId to ${owner} if this is that node; otherwise use its own data directory, or join with an empty one`;
  log.error(`${dataDir} belongs to ${owner}, not to ${nodeId}, so this node cannot become ready. ${advice}`);
}

/** Rejects data that belongs to an external store. Without the store, the node would wait forever for its vote. */
export function rejectExternalStoreData({ snapshot, initialConf }: Recovered): void {
  if (!(snapshot?.conf ?? initialConf).voters.includes(STORE_REPLICA)) return;
  throw new RaftError(
    'CONF_INVALID',
    'the log of this node is in a database: set FLOTILLA_STORE as before. To leave the database, restore a backup',
  );
}

/**
 * Raises the commit index to the index that is active in the proxy threads, which is known to be committed and on this
 * disk. The previous control thread may have died before persisting the commit index. Without a quorum no peer could
 * supply it, and the proxy threads would be rolled back to an older state.
 */
export function withCommitted(recovered: Recovered, activeIndex: Index): Recovered {
  const { hard, firstIndex, entries } = recovered;
  const commit = Math.max(hard.commit, Math.min(activeIndex, firstIndex + entries.length - 1));
  return { ...recovered, hard: { ...hard, commit } };
}
