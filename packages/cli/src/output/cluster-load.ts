/** The open and queued requests of backends, and which nodes avoid or limit them, for `top` and `explain`. */
import type { ClusterCondition, CurrentTraffic } from '@flotilla/shared';

/** A count is null if the server does not report it. */
export interface ClusterLoad {
  readonly open: number | null;
  /** Requests that wait for this backend. */
  readonly queued: number | null;
  /** Requests that wait for any backend of its pool. */
  readonly sharedQueued: number | null;
  readonly condition?: ClusterCondition;
}

export function clusterLoads(traffic: CurrentTraffic | null): (pool: string, backend: string) => ClusterLoad {
  if (traffic === null) return () => ({ open: null, queued: null, sharedQueued: null });
  const usages = new Map(traffic.backends.map((usage) => [`${usage.pool}/${usage.backend}`, usage]));
  const shared = new Map(traffic.pools.map(({ pool, queued }) => [pool, queued]));
  for (const { pool, queued } of traffic.backends) shared.set(pool, (shared.get(pool) ?? 0) - queued);
  return (pool, backend) => {
    const { open = 0, queued = 0, condition } = usages.get(`${pool}/${backend}`) ?? {};
    const load = { open: traffic.open === undefined ? null : open, queued, sharedQueued: shared.get(pool) ?? 0 };
    return condition === undefined ? load : { ...load, condition };
  };
}

export function uncountedNodes(traffic: CurrentTraffic | null): string[] {
  return traffic?.nodes.filter(({ error }) => error !== null).map(({ id }) => id) ?? [];
}

function queueText({ queued = null, sharedQueued }: Partial<ClusterLoad>): string | number | null {
  if (!sharedQueued) return queued;
  return `${queued ? `${queued} + ` : ''}${sharedQueued} shared`;
}

export const conditionText = ({ condition }: Partial<ClusterLoad>): string | null =>
  condition === undefined ? null : `${condition.state}: ${condition.reason}`;

export const LOAD_COLUMNS = [
  { title: 'open', get: (row: Partial<ClusterLoad>) => row.open ?? null, isOptional: true },
  { title: 'queue', get: queueText, isOptional: true },
];
