/**
 * The last phase of every run: all processes of the healthy cluster are killed at once, and each gets a request while
 * it is still reading its disk. Random faults would rarely send a request at that moment.
 */
import type { Cluster } from '../cluster/cluster.ts';
import type { Process } from '../node/sim-node.ts';

const DOWN_MS = 5;
/** Polling must be this frequent, because a restart from the page cache takes only a few tenths of a millisecond. */
const POLL_EVERY_MS = 0.1;
/** The deadline for restarting. It is longer than the slowest disk needs to open a store. */
const OPEN_WITHIN_MS = 60_000;

/** Kills and restarts all processes. Resolves when they have all opened again. */
export async function cutPower(cluster: Cluster): Promise<void> {
  const { world, trace, violations } = cluster;
  const nodes = cluster.alive();
  trace.line('phase', 'power cut', `${nodes.length}`);
  for (const node of nodes) cluster.crash(node, DOWN_MS);
  const requested = new Set<Process>();
  let isDone = false;
  const poll = (): void => {
    for (const node of nodes) {
      const { process, raft } = node;
      if (process === null || raft === null || requested.has(process)) continue;
      requested.add(process);
      cluster.clients.burst(node, 1, 0);
    }
    isDone = nodes.every(({ state }) => state !== 'starting' && state !== 'down');
    if (!isDone) world.after(POLL_EVERY_MS, poll);
  };
  poll();
  await world.runUntil(world.nowMs + OPEN_WITHIN_MS, () => isDone);
  if (world.stopped !== null) return;
  violations.assert(isDone, 'liveness', () => `nodes did not restart: ${nodes.map((node) => node.state).join()}`);
}
