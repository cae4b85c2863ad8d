/** Predicts from the health verdicts whether an undo would leave routes worse off than the change. */
import { type Config, isSame, type PoolConfig } from '@flotilla/shared';
import { poolOfRecord } from '@flotilla/shared/schema';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { certificateNames, mergeRoutes, readProvidedRoutes, readServedList } from '../../configuration/state/index.ts';
import { isBackendUp, poolCondition } from './availability.ts';
import { servingKey } from './baseline.ts';
import { covers } from './route-match.ts';
import type { ChangeRow } from './tables.ts';

type Listener = Config['listeners'][number];
type Route = Listener['routes'][number];

/** Returns why `undone` must not replace `current`, or null. `revision` is that of the guarded change. */
export function whyWorse(state: ReadonlyState, current: Config, undone: Config, revision: number) {
  const { poolsDown, failingOpen } = state.guardedChanges.get(String(revision)) as ChangeRow;
  const baseline = new Set(failingOpen && state.guardBaselines.get(String(revision))?.map(({ series }) => series));
  const present = new Map(current.pools.map((pool) => [pool.name, pool]));
  const conditions = new Map<string, ReturnType<typeof poolCondition>>();
  const [usersNow, usersThen] = [usersOfPools(state, current), usersOfPools(state, undone)];
  const pems = new Map(current.certificates.map(({ name, certPem }) => [name, certPem]));
  const reverted = new Set(
    undone.certificates.flatMap(({ name, certPem }) => (pems.get(name) === certPem ? [] : name)),
  );
  for (const pool of undone.pools) {
    const wasUp = !poolsDown.includes(pool.name);
    // A standby pool that the change brought into service may become idle again.
    if (!wasUp && !usersThen.pools.has(pool.name)) continue;
    const hasOtherCertificate = certificateNames(pool).some((name) => name !== null && reverted.has(name));
    const now = poolCondition(state, pool.name);
    const checked = conditionAfter(state, hasOtherCertificate ? undefined : present.get(pool.name), pool, wasUp);
    const then = checked === 'down' && pool.failOpen && baseline.has(servingKey(pool.name)) ? 'up' : checked;
    if (then === 'empty' && now !== 'empty') return `pool ${pool.name} would have no backend in service`;
    if (then === 'down' && now === 'up') return `pool ${pool.name} would have no healthy backend`;
    conditions.set(pool.name, then);
  }
  const isDown = (pool: string): boolean => (conditions.get(pool) ?? poolCondition(state, pool)) !== 'up';
  for (const then of usersThen.listeners) {
    const now =
      usersNow.listeners.find(({ name }) => name === then.name) ??
      usersNow.listeners.find(({ port }) => port === then.port);
    const pool = now && gainingPool(now, then, isDown);
    if (pool !== undefined) return wouldMoveTo(pool);
  }
  for (const [user, pools] of usersThen.others) {
    const now = usersNow.others.get(user);
    const pool = now && pools.find((name) => !now.includes(name) && isDown(name));
    if (pool !== undefined) return wouldMoveTo(pool);
  }
  return null;
}

const wouldMoveTo = (pool: string): string => `traffic would move to pool ${pool}, which has no healthy backend`;

/** Returns the listeners with their provided routes, the pools of each filter and DNS name, and all pools that clients need. */
function usersOfPools(state: ReadonlyState, config: Config) {
  const configured = new Set(state.order.get('listeners'));
  const all = [...config.listeners, ...readServedList(state, 'listeners').filter(({ name }) => !configured.has(name))];
  const provided = readProvidedRoutes(
    state,
    all.map(({ name }) => name),
  );
  const listeners = all.map((listener): Listener => {
    const routes = (provided.get(listener.name) ?? []).map(({ route }) => route);
    return { ...listener, routes: [...mergeRoutes(listener.routes, routes)] };
  });
  const others = new Map<string, string[]>();
  const add = (user: unknown[], pool: string) => others.getOrInsert(JSON.stringify(user), []).push(pool);
  for (const { name, filters, routes } of listeners)
    for (const owner of [{ filters, match: null }, ...routes])
      for (const filter of owner.filters ?? [])
        if (filter.type === 'forward-auth') add([name, owner.match], filter.pool);
  for (const zone of config.steering?.dns?.zones ?? [])
    for (const record of zone.records)
      for (const pool of [poolOfRecord(record) ?? []].flat()) add([zone.name, record.name], pool);
  const shares = listeners.flatMap(({ routes }) => routes.flatMap((route) => [...sharesOf(route)]));
  const routed = shares.flatMap(([pool, share]) => (share > 0 ? pool : []));
  return { listeners, others, pools: new Set([routed, ...others.values()].flat()) };
}

/** Returns a pool that is down and would get requests which another pool gets now. */
function gainingPool(now: Listener, then: Listener, isDown: (pool: string) => boolean): string | undefined {
  if (isSame(now.routes, then.routes)) return undefined;
  const staying = new Set(then.routes.map(({ match }) => JSON.stringify(match)));
  const removed = now.routes.filter(({ match }) => !staying.has(JSON.stringify(match)));
  const handler = ({ routes }: Listener, requests: Route) => routes.find((route) => covers(route, requests));
  for (const route of then.routes)
    for (const [pool, share] of sharesOf(route)) {
      const gains = (requests: Route): boolean => {
        if (!covers(route, requests) || handler(then, requests) !== route) return false;
        const source = handler(now, requests);
        // A restored route takes nothing away from a fallback that only responds.
        if (source === undefined || (source.pool === null && !isSame(source.match, route.match))) return false;
        return (sharesOf(source).get(pool) ?? 0) < share;
      };
      if (isDown(pool) && (gains(route) || removed.some(gains))) return pool;
    }
  return undefined;
}

/** A verdict applies only to the address and the check that it was made with. For others, `wasUp` is all that is known. */
function conditionAfter(state: ReadonlyState, now: PoolConfig | undefined, then: PoolConfig, wasUp: boolean) {
  if (isSame(now, then)) return poolCondition(state, then.name);
  const checkOf = (pool: PoolConfig | undefined) => [pool?.health, pool?.upstream.tls, pool?.upstream.proxyProtocol];
  const isSameCheck = isSame(checkOf(now), checkOf(then));
  const configured = new Map(now?.backends.map((backend) => [backend.id, backend]));
  const areUp = then.backends
    .filter((backend) => backend.state === 'enabled' && backend.weight > 0)
    .map(({ id, address, healthPort }) => {
      const checked = isSameCheck ? configured.get(id) : undefined;
      const hasVerdict = checked?.address === address && checked.healthPort === healthPort;
      return hasVerdict ? isBackendUp(state, backendKey(then.name, id)) : wasUp;
    });
  if (then.discover) {
    const found = poolCondition(state, then.name, (id) => !configured.has(id));
    if (!isSameCheck || !isSame(now?.discover, then.discover)) areUp.push(wasUp);
    else if (found !== 'empty') areUp.push(found === 'up');
  }
  if (areUp.length === 0) return 'empty';
  return areUp.includes(true) ? 'up' : 'down';
}

function sharesOf({ pool, split }: Route): Map<string, number> {
  const shares = new Map(split.map((share) => [share.pool, share.weight]));
  const rest = split.reduce((percent, { weight }) => percent - weight, 100);
  return pool === null ? shares : shares.set(pool, (shares.get(pool) ?? 0) + rest);
}
