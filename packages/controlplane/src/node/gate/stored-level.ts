/**
 * Checks the data of a starting node before it contacts the log. The level is known only after a replay, so a file records
 * that it has reached the floor, and spares later starts that work.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as immediate } from 'node:timers/promises';
import type { LevelStorage, Recovered } from '@flotilla/raft';
import { FLOOR, formatHostPort } from '@flotilla/shared';
import { isBelowFloor } from '../../host/floor.ts';
import { RECOVERY_BATCH_COUNT } from '../../limits.ts';
import type { ControlSettings } from '../../ports.ts';
import { nodeTlsOf } from '../../rpc/node-tls.ts';
import { ClusterStateMachine, type ReadonlyState } from '../../state-machine/index.ts';
import { refuseOldCluster, refuseOldJoinAddress } from './refusal.ts';

const REPLAY_SLICE_MS = 50;

/** The file is inside the store, so that it disappears with it. */
const levelFile = (dataDir: string): string => join(dataDir, 'raft', 'feature-level');

export const recordLevel = (dataDir: string, level: number): Promise<void> =>
  writeFile(levelFile(dataDir), `${level}\n`, { mode: 0o600 });

/** Throws if this version must not start on the data, or join the cluster in its settings. It writes nothing. */
export async function checkBeforeStart(settings: ControlSettings, storage: LevelStorage, recovered: Recovered) {
  const tls = nodeTlsOf(settings);
  if (recovered.identity === null) {
    if (settings.join !== null) await refuseOldJoinAddress(formatHostPort(settings.join), tls);
    return;
  }
  const recorded = Number(await readFile(levelFile(settings.dataDir), 'utf8').catch(() => ''));
  if (recorded >= FLOOR.level || recovered.faults.length > 0) return;
  // The regular start reads the same data, and reports why it cannot be used.
  const state = await replayToFloor(storage, recovered).catch(() => null);
  if (state !== null && isBelowFloor(state)) await refuseOldCluster(state, settings, tls);
}

async function replayToFloor(storage: LevelStorage, recovered: Recovered): Promise<ReadonlyState> {
  const { snapshot, entries, firstIndex } = recovered;
  const machine = new ClusterStateMachine({ pause: () => immediate() });
  if (snapshot !== null) await machine.restore(snapshot, storage.readSnapshot(snapshot));
  let at = machine.state.meta.index + 1 - firstIndex;
  while (at < entries.length && isBelowFloor(machine.state)) {
    const endMs = performance.now() + REPLAY_SLICE_MS;
    const batch = entries.slice(at, Math.min(at + RECOVERY_BATCH_COUNT, entries.length));
    at += machine.apply(batch, () => !isBelowFloor(machine.state) || performance.now() >= endMs).length;
    await immediate();
  }
  return machine.state;
}
