/** Traffic patterns for a simulated cluster. */
import { type Limit, type Simulation, STEP_MS } from './simulation.ts';

/** Sends `offered[i]` requests per second to node i, and returns the rate that the whole cluster admits. */
export function admittedRate(cluster: Simulation, limit: Limit, offered: readonly number[], forMs: number): number {
  let admitted = 0;
  cluster.run(forMs, () => {
    for (const [at, rate] of offered.entries())
      admitted += cluster.request(cluster.node(at), limit, Math.floor((rate * STEP_MS) / 1_000 + cluster.random()));
  });
  return (admitted * 1_000) / forMs;
}
