/** Predicts from the health verdicts whether an undo would leave routes worse off than the change. */
import { type Config, isSame, type PoolConfig } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { isBackendUp, poolCondition } from './availability.ts';

type Route = Config['listeners'][number]['routes'][number];

/** Returns why `undone` must not replace `current`, or null. `poolsDown` could not serve before the change. */
export function whyWorse(state: ReadonlyState, current: Config, undone: Config, poolsDown: readonly string[]) {
  const present = new Map(current.pools.map((pool) => [pool.name, pool]));
  const conditions = new Map<string, ReturnType<typeof poolCondition>>();
  for (const pool of undone.pools) {
    const now = poolCondition(state, pool.name);
    const then = conditionAfter(state, present.get(pool.name), pool, !poolsDown.includes(pool.name));
    if (then === 'empty' && now !== 'empty') return `pool ${pool.name} would have no backend in service`;
    if (then === 'down' && now === 'up') return `pool ${pool.name} would have no healthy backend`;
    conditions.set(pool.name, then);
  }
  const [sharesNow, sharesThen] = [sharesByRoute(current), sharesByRoute(undone)];
  const isDown = (pool: string): boolean => (conditions.get(pool) ?? poolCondition(state, pool)) !== 'up';
  const removed = [...sharesNow].flatMap(([key, route]) => (sharesThen.has(key) ? [] : route));
  for (const [key, route] of sharesThen)
    for (const [pool, share] of route.shares) {
      if (!isDown(pool)) continue;
      // A route also gains the requests of the routes that disappear, and a restored one those of its stand-ins.
      const own = sharesNow.get(key);
      const sources = (own === undefined ? [...sharesNow.values()] : removed).filter(
        (other) => other.port === route.port && other.host === route.host && other.shares.size > 0,
      );
      if ([...sources, ...(own ? [own] : [])].some(({ shares }) => (shares.get(pool) ?? 0) < share))
        return `traffic would move to pool ${pool}, which has no healthy backend`;
    }
  return null;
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

function sharesByRoute({ listeners }: Config) {
  const all = listeners.flatMap(({ name, port, routes }) =>
    routes.map((route) => {
      const { match } = route;
      return [JSON.stringify([name, match]), { port, host: match.host ?? match.sni, shares: sharesOf(route) }] as const;
    }),
  );
  // Of several routes with the same conditions, the first gets the requests.
  return new Map(all.toReversed());
}

function sharesOf({ pool, split }: Route): Map<string, number> {
  const shares = new Map(split.map((share) => [share.pool, share.weight]));
  const rest = split.reduce((percent, { weight }) => percent - weight, 100);
  return pool === null ? shares : shares.set(pool, (shares.get(pool) ?? 0) + rest);
}
