/**
 * Selects the counters of the listeners, pools and backends that still exist. The proxy threads retain the counters of
 * removed listeners, and free those of pools and backends only after a delay.
 */
import type { ProxyStats } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../state-machine/index.ts';

/** An empty name means that no listener, pool or backend was chosen. Such counters always stay. */
export function currentStats(stats: ProxyStats, { listeners, pools, backends }: ReadonlyState): ProxyStats {
  const hasListener = ([name]: readonly [string, ...unknown[]]): boolean => name === '' || listeners.has(name);
  const hasPool = (name: string): boolean => name === '' || pools.has(name);
  const hasBackend = (pool: string, id: string): boolean =>
    id === '' ? hasPool(pool) : backends.has(backendKey(pool, id));
  return {
    ...stats,
    // The connections of a removed listener may still be draining.
    connections: stats.connections.filter(([listener, open]) => open > 0 || listeners.has(listener)),
    requests: stats.requests.filter(hasListener).filter(([, pool, id]) => hasBackend(pool, id)),
    failures: stats.failures?.filter(hasListener).filter(([, pool, id]) => hasBackend(pool, id)) ?? [],
    durations: stats.durations.filter(hasListener).filter(([, pool]) => hasPool(pool)),
    retries: stats.retries.filter(([pool]) => hasPool(pool)),
    errors: stats.errors.filter(hasListener),
    drops: stats.drops?.filter(hasListener) ?? [],
    underscoreHeaders: stats.underscoreHeaders?.filter(hasListener) ?? [],
    bytes: stats.bytes.filter(hasListener),
    filters: stats.filters?.filter(hasListener) ?? [],
  };
}
