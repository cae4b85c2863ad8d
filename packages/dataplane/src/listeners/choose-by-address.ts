/** Chooses the pool and the backend for a TCP stream or UDP session, which is identified only by its client address. */
import { drawPool } from '../affinity/split.ts';
import type { DataplaneContext } from '../base/context.ts';
import { engineOf } from '../request/engine.ts';
import type { Backend, PickContext, Pool, RouteTable } from '../routing/table.ts';

/** Creates a pick context without HTTP data. The caller adds each backend that fails to `tried`. */
export function pickByAddress(clientIp: string): PickContext {
  return { clientIp, path: '', query: '', header: () => undefined, tried: [] };
}

/** Returns null if there is no route, or if it has no pool. */
export function poolByAddress(context: DataplaneContext, route: RouteTable | null, clientIp: string): Pool | null {
  if (route === null) return null;
  // Applies pending changes of the backends.
  context.table();
  const random = (): number => context.random();
  const shares = route.stickyShares();
  if (shares === null) return route.pool(random);
  const client = { pick: pickByAddress(clientIp), affinityKey: '' };
  return drawPool(engineOf(context).affinity.narrowSplit(shares, client), random);
}

/** Returns the backend that the client address is pinned to, or picks one. Only source-ip affinity has an effect. */
export function chooseByAddress(context: DataplaneContext, pool: Pool, pick: PickContext): Backend | null {
  const { affinity } = pool.spec;
  if (affinity === null) return pool.pick(pick);
  return engineOf(context).affinity.choose(pool, affinity, { pick, isSecure: false, affinityKey: '' }).backend;
}
