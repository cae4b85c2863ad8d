/** Combines the topology and the health of the cluster into rows for the tables of backends and pools. */
import type {
  BackendHealth,
  ClusterCondition,
  CurrentTraffic,
  ResourceOwner,
  TopologyBackend,
  TopologyPool,
} from '@flotilla/shared/api';
import { nameOf } from '../../cluster/backend-names.ts';
import { backendKey, isDown, isInService, type State } from '../../cluster/health.ts';
import { abbreviated, count, figure } from '../../ui/format.ts';

export interface BackendRow extends Omit<TopologyBackend, 'owner'> {
  readonly key: string;
  /** The name that users see, without the pool and with it. */
  readonly name: string;
  readonly fullName: string;
  readonly pool: string;
  readonly owner: ResourceOwner | undefined;
  /** Undefined if the backend was added after the last poll. */
  readonly health: BackendHealth | undefined;
  readonly condition: ClusterCondition | undefined;
}

export interface PoolRow extends Omit<TopologyPool, 'backends'> {
  readonly backends: readonly BackendRow[];
  /** The number of backends that get new requests. */
  readonly availableCount: number;
}

export const isFailing = ({ health }: BackendRow): boolean => health !== undefined && isDown(health);
export const isAffected = ({ condition }: BackendRow): boolean => condition !== undefined;
export const isAvailable = (row: BackendRow): boolean => isInService(row) && !isFailing(row);

/** By the key of the backend. */
type Conditions = ReadonlyMap<string, ClusterCondition>;

export function poolRows(
  pools: readonly TopologyPool[],
  health: readonly BackendHealth[],
  conditions: Conditions = new Map(),
): PoolRow[] {
  const healthByKey = new Map(health.map((item) => [backendKey(item.pool, item.backend), item]));
  return pools.map((pool) => {
    const backends = pool.backends.map(({ id, address, weight, state, owner = pool.owner }) => {
      const key = backendKey(pool.name, id);
      const observed = { health: healthByKey.get(key), condition: conditions.get(key) };
      const name = nameOf({ id, address });
      return {
        key,
        name,
        fullName: backendKey(pool.name, name),
        pool: pool.name,
        id,
        address,
        weight,
        state,
        owner,
        ...observed,
      };
    });
    return { ...pool, backends, availableCount: backends.filter(isAvailable).length };
  });
}

/** Returns the state of a pool. A pool that is undefined was removed, and its routes disappear with the next poll. */
export function poolState(pool: PoolRow | undefined): State {
  if (pool === undefined || pool.backends.length === 0) return { tone: 'bad', word: 'no backends' };
  const { availableCount, backends } = pool;
  const isImpaired = availableCount < backends.length || backends.some(isAffected);
  const tone = availableCount === 0 ? 'bad' : isImpaired ? 'warn' : 'good';
  return { tone, word: `${figure(availableCount)} of ${figure(backends.length)} available` };
}

/** Counts the avoided and the overloaded backends of a pool. Returns '' if there are none. */
export function affectedText({ backends }: PoolRow): string {
  const groups = Map.groupBy(backends.filter(isAffected), ({ condition }) => condition?.state);
  return [...groups].map(([state, { length }]) => `${figure(length)} ${state}`).join(', ');
}

/** Returns, by pool, how many requests wait for any of its backends and not for a particular one. */
export function sharedQueues({ pools, backends }: Pick<CurrentTraffic, 'pools' | 'backends'>): Map<string, number> {
  const shared = new Map(pools.map(({ pool, queued }) => [pool, queued]));
  for (const { pool, queued } of backends) shared.set(pool, Math.max(0, (shared.get(pool) ?? 0) - queued));
  return shared;
}

/** Moves the rows with a problem to the front. Both groups keep their order. */
export const problemsFirst = <Row>(rows: readonly Row[], hasProblem: (row: Row) => boolean): Row[] => [
  ...rows.filter(hasProblem),
  ...rows.filter((row) => !hasProblem(row)),
];

/** Returns the nodes whose checks fail although the backend passes on other nodes. */
function dissenters({ health }: BackendRow): string[] {
  const counted = health?.observers.filter(({ counts }) => counts) ?? [];
  // In a large cluster, the passing observations are not loaded.
  const passes = health?.verdict === 'up' || counted.some(({ ok }) => ok);
  return passes ? counted.filter(({ ok }) => !ok).map(({ node }) => node) : [];
}

const FAILURE_WORDS = { dead: 'dead', busy: 'busy', 'other-role': 'in another role' };

/** Returns the kind of a backend's failure as the start of a reason, or '' if it has none. */
export function failurePrefix(health: BackendHealth | undefined): string {
  return health?.failure === undefined ? '' : `${FAILURE_WORDS[health.failure]}: `;
}

/** Returns a short reason for the health of a backend, or '' if all nodes see it up. */
export function healthReason(row: BackendRow): string {
  const { health } = row;
  if (health === undefined) return '';
  if (row.condition !== undefined && !isFailing(row)) return row.condition.reason;
  if (health.avoidedHere || health.usedHere) return `by this node; last verdict: ${health.verdict}`;
  // The reason of a verdict begins with the count of the votes, which would leave no room for the error.
  const error = health.verdict === 'down' ? health.observers.find(({ ok, counts }) => counts && !ok) : undefined;
  if (health.verdict !== 'up') return failurePrefix(health) + (error?.detail ?? health.reason);
  const nodes = dissenters(row);
  return nodes.length === 0 ? '' : `fails on ${abbreviated(nodes, 2)}`;
}

/** The values of the URL parameter `show`. */
export const SELECTIONS = [
  { value: 'down', title: 'Down', includes: isFailing },
  { value: 'affected', title: 'Avoided or overloaded', includes: isAffected },
  { value: 'differing', title: 'Nodes disagree', includes: (row: BackendRow) => dissenters(row).length > 0 },
  { value: 'out', title: 'Out of service', includes: (row: BackendRow) => !isInService(row) },
];

export interface Impact {
  /** No other backend of the pool is both up and in service. */
  readonly isLast: boolean;
  readonly text: string;
}

/** Describes what happens to the new requests of a pool without one of its backends. */
export function impactOfRemoval({ name, backends }: PoolRow, id: string, failOpen: boolean): Impact {
  const others = backends.filter((row) => row.id !== id && isInService(row));
  const up = others.filter(isAvailable).map((row) => row.name);
  if (up.length > 0)
    return { isLast: false, text: `${count(up.length, 'backend remains', 'backends remain')}: ${abbreviated(up)}.` };
  const result =
    failOpen && others.length > 0
      ? 'will be sent to backends that are down, because failOpen is set'
      : 'will fail with 503';
  return { isLast: true, text: `No other backend in pool ${name} is available. New requests ${result}.` };
}

/** Returns true if the string contains the backend's full name, and not just a longer name that includes it. */
export const mentions = (text: string, key: string): boolean => text.split(/[^\w/-]+/).includes(key);
