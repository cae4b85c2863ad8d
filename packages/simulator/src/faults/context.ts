/** The types and helpers that all fault implementations share. */
import { RaftError } from '@flotilla/raft';
import type { Cluster } from '../cluster/cluster.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { SimRandom } from '../engine/random.ts';

export interface FaultContext {
  readonly cluster: Cluster;
  readonly random: SimRandom;
  readonly durationMs: number;
}

/** Injects a fault. Returns false if it had no effect. */
export type Effect = (context: FaultContext) => boolean;

/** Picks a random node with a process, even one that is still starting. */
export function pickAlive({ cluster, random }: FaultContext): SimNode | null {
  const nodes = cluster.alive();
  return nodes.length === 0 ? null : random.pick(nodes);
}

/** Calls the Raft node in its own event loop. A `RaftError` is ignored, and any other error is reported as a bug. */
export function callRaft(
  cluster: Cluster,
  node: SimNode,
  run: (raft: NonNullable<SimNode['raft']>) => Promise<unknown>,
): void {
  const { process, raft } = node;
  if (process === null || raft === null) return;
  process.loop.io(() => {
    run(raft).catch((error: unknown) => {
      if (!(error instanceof RaftError)) cluster.reportBug(node.replica, error);
    });
  });
}
