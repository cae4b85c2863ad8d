/** Repairs a cluster that several tests share, if one of them has stopped nodes. */
import type { Cluster } from './cluster.ts';

/** Starts the nodes that are not running, and waits until all are ready. */
export async function startStoppedNodes({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) if (!node.isRunning) node.process.start();
  await Promise.all(nodes.map((node) => node.waitReady()));
}
