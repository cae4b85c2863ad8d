/**
 * Moves a draining backend to maintenance when its pool's drain deadline expires. Node drains are handled in
 * `membership/drain.ts`.
 */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { Durations } from '../../host/durations.ts';
import { backendKey, DigestCache, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from './state/found-backends.ts';

/** Maximum number of drains to end per run, because the other leader tasks wait for this one. */
const ENDED_MAX_COUNT = 16;

interface Drain {
  readonly pool: string;
  readonly id: string;
  readonly deadlineMs: number;
}

const poolsCache = new DigestCache<readonly string[]>();

/** Returns the task that runs periodically on the leader. */
export function backendDrainTask(host: ClusterHost) {
  const durations = new Durations();
  return async (): Promise<void> => {
    for (let count = 0; count < ENDED_MAX_COUNT; count++) {
      const drains = drainsOf(host.state, poolsWithDeadline(host.state));
      const deadlines = new Map([...drains].map(([key, { deadlineMs }]) => [key, deadlineMs]));
      const [key = ''] = durations.overdue(deadlines, host.status().term, performance.now());
      const due = drains.get(key);
      if (due === undefined) return;
      // The precondition fails if an operator has just re-enabled the backend.
      // It would create a revision for each provided endpoint, so those have none.
      const condition = host.state.endpoints.get(due.pool)?.includes(due.id) === true ? {} : { ifMatch: host.revision };
      await host.proposeAsLeader({
        type: 'backend.set',
        pool: due.pool,
        id: due.id,
        state: 'maintenance',
        ...condition,
      });
    }
  };
}

const poolsWithDeadline = ({ pools }: ReadonlyState): readonly string[] =>
  poolsCache.get(pools, [pools.lo, pools.hi], () =>
    Array.from(pools.entries()).flatMap(([name, row]) => ((row.drainDeadlineMs ?? 0) > 0 ? name : [])),
  );

/**
 * Returns the draining backends. The key includes `enabledSinceMs`, so the deadline restarts if a backend was enabled
 * between two checks.
 */
function drainsOf(state: ReadonlyState, pools: readonly string[]): Map<string, Drain> {
  const drains = new Map<string, Drain>();
  for (const name of pools) {
    const pool = state.pools.get(name);
    const deadlineMs = pool?.drainDeadlineMs;
    if (pool === undefined || deadlineMs === undefined) continue;
    for (const id of backendIds(state, pool)) {
      const key = backendKey(name, id);
      const row = state.backends.get(key);
      if (row?.config.state === 'draining') drains.set(`${key} ${row.enabledSinceMs}`, { pool: name, id, deadlineMs });
    }
  }
  return drains;
}
