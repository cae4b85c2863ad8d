/**
 * Decides which servers a deployment has, in which order it takes them, and how many it can spare. A server is an address,
 * and may be a backend of several pools.
 */
import { type BackendHealth, type BackendState, type BackendUsage, isHealthy, parseHostPort } from '@flotilla/shared';

export interface Backend extends Pick<BackendHealth, 'verdict' | 'failure' | 'reason'> {
  readonly pool: string;
  readonly id: string;
  readonly address: string;
  readonly state: BackendState;
  readonly weight: number;
  /** A pool that the token cannot see uses this server too. */
  readonly isShared?: boolean;
}

export const targetOf = ({ pool, id }: Pick<Backend, 'pool' | 'id'>): string => `${pool}/${id}`;
export const targetOfUsage = ({ pool, backend }: BackendUsage): string => targetOf({ pool, id: backend });
export const addressOf = ({ address }: Pick<Backend, 'address'>): string =>
  address.includes('/') ? address : address.toLowerCase();

const isOffered = ({ state, weight }: Backend): boolean => state === 'enabled' && weight > 0;
export const isServing = (backend: Backend): boolean => isOffered(backend) && isHealthy(backend.verdict);
/** A server that is busy, or sound in another role, has not failed. */
export const hasFailed = ({ verdict, failure = 'dead' }: Backend): boolean => !isHealthy(verdict) && failure === 'dead';

/** Returns the backends of all pools that are this server, beginning with itself. */
export function backendsOf(server: Backend, all: readonly Backend[]): Backend[] {
  const others = all.filter((each) => addressOf(each) === addressOf(server) && targetOf(each) !== targetOf(server));
  return [server, ...others];
}

/** The pools are sorted, so that two deployments meet at the same lock, and one of them gets all that it needs. */
export function poolsOf(servers: readonly Backend[], all: readonly Backend[]): string[] {
  const addresses = new Set(servers.map(addressOf));
  return [...new Set(all.flatMap((each) => (addresses.has(addressOf(each)) ? each.pool : [])))].sort();
}

/**
 * Returns one backend for each address. Unfinished servers and those that serve nothing come first, so that repeating a
 * broken deployment does not take out another one. The `suspects`, which are addresses that may have its release, come
 * next, so that the servers with the previous release remain the way back.
 */
export function inOrder(
  backends: readonly Backend[],
  unfinished: ReadonlySet<string>,
  suspects: ReadonlySet<string> = new Set(),
): Backend[] {
  const rank = (backend: Backend): number => {
    if (unfinished.has(targetOf(backend))) return 0;
    if (backend.state !== 'enabled') return 1;
    if (suspects.has(addressOf(backend))) return isHealthy(backend.verdict) ? 4 : 2;
    return isHealthy(backend.verdict) ? 5 + Number(backend.verdict === 'up') : 3;
  };
  const copies = Map.groupBy(backends, addressOf).values();
  const servers = [...copies].flatMap((same) => same.find(isOffered) ?? same[0] ?? []);
  return servers.toSorted((a, b) => rank(a) - rank(b));
}

export interface Reserve {
  /** The pool that is being deployed. */
  readonly pool: string;
  readonly minInService: number;
  /** The pools that use their failed backends if they have no others. */
  readonly failOpen: ReadonlySet<string>;
}

export interface Remainder {
  readonly pool: string;
  readonly before: number;
  readonly after: number;
}

/** Counts the backends in service with and without these servers, for each pool that loses one. */
export function remainders(servers: readonly Backend[], all: readonly Backend[], { failOpen }: Reserve): Remainder[] {
  const leaving = new Set(servers.map(addressOf));
  return [...Map.groupBy(all, ({ pool }) => pool)].flatMap(([pool, backends]) => {
    const healthy = backends.filter(isServing);
    const isLastResort = (each: Backend) => isOffered(each) && (failOpen.has(pool) || each.verdict === 'ejected');
    const used = healthy.length > 0 ? healthy : backends.filter(isLastResort);
    const after = used.filter((each) => !leaving.has(addressOf(each))).length;
    return after === used.length ? [] : { pool, before: used.length, after };
  });
}

/**
 * Returns how many backends must stay in service in a pool. Another pool than the deployed one may be too small for
 * `minInService`, and must not prevent every deployment of its servers.
 */
export function requiredIn(pool: string, all: readonly Backend[], reserve: Reserve): number {
  if (pool === reserve.pool) return reserve.minInService;
  const addresses = new Set(all.filter((each) => each.pool === pool && each.weight > 0).map(addressOf));
  return Math.min(reserve.minInService, Math.max(0, addresses.size - 1));
}

/** Returns a pool that cannot spare these servers. One that serves nothing can always be spared. */
export function findShortage(
  servers: readonly Backend[],
  all: readonly Backend[],
  reserve: Reserve,
): Remainder | undefined {
  return remainders(servers, all, reserve).find(({ pool, after }) => after < requiredIn(pool, all, reserve));
}

/**
 * Returns the servers of the next step: the first of the queue, and further ones that all pools can spare. The last
 * server has a step of its own, so that the others can be compared with the previous release.
 */
export function nextBatch(
  queue: readonly Backend[],
  all: readonly Backend[],
  limits: Reserve & { readonly maxCount: number },
): Backend[] {
  const batch = queue.slice(0, 1);
  for (const server of queue.slice(1)) {
    if (batch.length >= Math.min(limits.maxCount, queue.length - 1)) break;
    if (findShortage([...batch, server], all, limits) === undefined) batch.push(server);
  }
  return batch;
}

/** Finds a backend again after its ID or its address has changed. */
export function findAgain(backend: Backend, all: readonly Backend[]): Backend | undefined {
  const pool = all.filter((each) => each.pool === backend.pool);
  return pool.find(({ id }) => id === backend.id) ?? pool.find((each) => addressOf(each) === addressOf(backend));
}

/** A provider or DNS lists a recreated container with a new ID and address. `known` has the backends seen so far. */
export function findReplacement(
  server: Backend,
  all: readonly Backend[],
  known: readonly Backend[],
): Backend | undefined {
  const [targets, addresses] = [new Set(known.map(targetOf)), new Set(known.map(addressOf))];
  return all.find(
    (each) => each.pool === server.pool && !targets.has(targetOf(each)) && !addresses.has(addressOf(each)),
  );
}

/**
 * Selects which of the servers that do worse in a pool leave it. None does unless a better one remains. If most of their
 * requests still succeed, half of the pool stays, because an overload would do more harm.
 */
export function removable(
  worse: readonly Backend[],
  pool: readonly Backend[],
  { minInService, isOutage }: { readonly minInService: number; readonly isOutage: boolean },
): Backend[] {
  const targets = new Set(worse.map(targetOf));
  const serving = pool.filter(isServing);
  if (serving.every((each) => targets.has(targetOf(each)))) return [];
  const keptCount = Math.max(minInService, isOutage ? 1 : Math.floor(serving.length / 2));
  const idle = worse.filter((each) => !isServing(each));
  return [...idle, ...worse.filter(isServing).slice(0, Math.max(0, serving.length - keptCount))];
}

/**
 * Whether a pool can serve without any of the servers that have a rejected release. As above, half of it must stay, because
 * an overload would do more harm.
 */
export function canSpareAll(rejected: readonly Backend[], pool: readonly Backend[], minInService: number): boolean {
  const targets = new Set(rejected.map(targetOf));
  const wanted = pool.filter((each) => isServing(each) || targets.has(targetOf(each)));
  const restCount = wanted.filter((each) => !targets.has(targetOf(each))).length;
  return restCount >= Math.max(1, minInService, Math.floor(wanted.length / 2));
}

/** Returns the variables that tell the user's commands which server they are for. */
export function environmentOf({ pool, id, address }: Backend): NodeJS.ProcessEnv {
  const endpoint = parseHostPort(address);
  return {
    FLOTILLA_POOL: pool,
    FLOTILLA_BACKEND: id,
    FLOTILLA_BACKEND_ADDRESS: address,
    FLOTILLA_BACKEND_HOST: endpoint?.host ?? '',
    FLOTILLA_BACKEND_PORT: String(endpoint?.port ?? ''),
  };
}
