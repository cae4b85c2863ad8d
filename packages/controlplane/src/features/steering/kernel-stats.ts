/**
 * Converts the kernel engine's connection counts to the format of proxy statistics, from which charts and backend
 * shares are computed.
 */
import type { KernelCount, ProxyStats } from '@flotilla/shared';
import { kernelPool } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';

export function kernelStats(
  { listeners }: Pick<ReadonlyState, 'listeners'>,
  counts: readonly KernelCount[],
): ProxyStats {
  const requests = counts.flatMap(({ listener, backend, connections }) => {
    const row = listeners.get(listener);
    const pool = row === undefined ? null : kernelPool(row);
    return pool === null || connections === 0 ? [] : [[listener, pool, backend, '', connections] as const];
  });
  return { requests, connections: [], durations: [], latencies: [], retries: [], errors: [], bytes: [], gauges: [] };
}
