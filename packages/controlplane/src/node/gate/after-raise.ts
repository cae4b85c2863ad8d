/** Takes a snapshot whenever the feature level has risen, so that a later start replays no entries by the previous rules. */
import { FLOOR } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { clusterLevel } from '../../state-machine/index.ts';
import type { GateOptions } from './gated-member.ts';
import { recordLevel } from './stored-level.ts';

/** Calls `onRaised` too, also if the level has risen through a snapshot from another node. */
export function snapshotAfterRaises(host: ClusterHost, { settings, log }: GateOptions, onRaised: () => void): void {
  let knownLevel = 0;
  const saveSnapshot = async (): Promise<void> => {
    const raisedIndex = host.state.features.get('cluster')?.index ?? 0;
    const isSaved = (): boolean => host.raft.status().snapshotIndex >= raisedIndex;
    if (!isSaved()) await host.raft.saveSnapshot();
    // The first call only waits if an earlier snapshot is still being written.
    if (!isSaved()) await host.raft.saveSnapshot();
  };
  host.raft.on('applied', () => {
    const level = clusterLevel(host.state);
    if (level === knownLevel || level < FLOOR.level) return;
    knownLevel = level;
    saveSnapshot().catch((error: unknown) => logFailure(log, error, 'cannot take a snapshot of the new feature level'));
    recordLevel(settings.dataDir, level).catch((error: unknown) => logFailure(log, error, 'cannot record the level'));
    onRaised();
  });
}
