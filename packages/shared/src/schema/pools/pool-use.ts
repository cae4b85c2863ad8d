/** Finds how listeners use a pool, on which some of its defaults depend. */
import { isObject } from '../../traversal.ts';

export interface PoolUse {
  /** The first of these kinds that the pool gets. `tcp` includes `tls`, and a pool without listeners counts as `http`. */
  readonly traffic: 'http' | 'tcp' | 'udp';
  readonly hasKernelListener: boolean;
}

type PoolsByUse = Record<PoolUse['traffic'] | 'kernel', Set<unknown>>;

export const HTTP_USE: PoolUse = { traffic: 'http', hasKernelListener: false };

/** The listeners may be unvalidated. They are read at the first call of the result, because they can have many routes. */
export function useOfPools(readListeners: () => unknown): (pool: string) => PoolUse {
  let collected: PoolsByUse | undefined;
  return (pool) => {
    collected ??= collectPools(readListeners());
    const pools = collected;
    const traffic = (['http', 'tcp', 'udp'] as const).find((kind) => pools[kind].has(pool)) ?? 'http';
    return { traffic, hasKernelListener: pools.kernel.has(pool) };
  };
}

const objectsIn = (list: unknown) => (Array.isArray(list) ? list.filter(isObject) : []);

function collectPools(listeners: unknown): PoolsByUse {
  const pools: PoolsByUse = { http: new Set(), tcp: new Set(), udp: new Set(), kernel: new Set() };
  for (const { protocol, engine, routes, filters } of objectsIn(listeners)) {
    const own = protocol === 'udp' ? pools.udp : protocol === 'tcp' || protocol === 'tls' ? pools.tcp : pools.http;
    const inRoutes = objectsIn(routes).flatMap((route) => [route['split'], route['filters']]);
    for (const { pool } of [routes, filters, ...inRoutes].flatMap(objectsIn)) {
      own.add(pool);
      if (engine === 'kernel') pools.kernel.add(pool);
    }
  }
  return pools;
}
