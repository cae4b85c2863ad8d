/** Ends the drains of backends whose pool has a deadline for them: their maintenance begins. Drains of nodes are in `membership/drain.ts`. */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendIds, backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { Durations } from '../../host/durations.ts';

/** Of one round: the other tasks of the leader wait for it. */
const ENDED_MAX_COUNT = 16;

interface Drain {
  readonly pool: string;
  readonly id: string;
  readonly deadlineMs: number;
}

export class BackendDrains {
  readonly #host: ClusterHost;
  readonly #durations = new Durations();
  /** The pools with a drain deadline at one revision. */
  #pools = { revision: -1, names: [] as readonly string[] };

  constructor(host: ClusterHost) {
    this.#host = host;
  }

  /** A task of the leader. */
  async run(): Promise<void> {
    const host = this.#host;
    for (let count = 0; count < ENDED_MAX_COUNT; count++) {
      const drains = drainsOf(host.state, this.#poolsWithDeadline());
      const deadlines = new Map([...drains].map(([key, { deadlineMs }]) => [key, deadlineMs]));
      const [key = ''] = this.#durations.overdue(deadlines, host.status().term, performance.now());
      const due = drains.get(key);
      if (due === undefined) return;
      // Somebody may return it to service in the same moment.
      const ifMatch = host.revision;
      await host.proposeOwn({ type: 'backend.set', pool: due.pool, id: due.id, state: 'maintenance', ifMatch });
    }
  }

  #poolsWithDeadline(): readonly string[] {
    const { state, revision } = this.#host;
    if (revision !== this.#pools.revision) {
      const names = [...state.pools.keys()].filter((name) => (state.pools.get(name)?.drainDeadlineMs ?? 0) > 0);
      this.#pools = { revision, names };
    }
    return this.#pools.names;
  }
}

/** A backend that was in service between two looks has another key. */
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
