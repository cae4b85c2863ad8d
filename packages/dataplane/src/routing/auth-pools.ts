/** Remembers the pool of each `forward-auth` filter, which a removed listener still needs after the pool is deleted. */
import type { FilterConfig } from '@flotilla/shared';
import type { Pool, Pools } from './table.ts';

const retained = new WeakMap<FilterConfig, Pool>();

export function retainAuthPools(filters: readonly FilterConfig[] | undefined, pools: Pools): void {
  for (const filter of filters ?? []) {
    const pool = filter.type === 'forward-auth' ? pools.get(filter.pool) : undefined;
    if (pool !== undefined) retained.set(filter, pool);
  }
}

export const retainedAuthPool = (filter: FilterConfig): Pool | undefined => retained.get(filter)?.latest;
