/** Helpers for backends that are not in the document, because DNS discovery or a provider has found them. */
import { type DiscoverConfig, isIpv4, isIpv6, parseAddress } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import { callHooks } from '../../../state/feature.ts';
import type { PoolRow } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { completePool } from './stored.ts';

/** Returns the IDs of a pool's configured backends in document order, followed by its discovered or provided ones. */
export function backendIds(state: ReadonlyState, pool: PoolRow): readonly string[] {
  const found = callHooks(state, 'discoveredIds', state, pool.name).find(Boolean) ?? state.endpoints.get(pool.name);
  return found === undefined ? pool.backends : [...pool.backends, ...found];
}

/**
 * Returns the pool's `discover` setting with defaults, or null. The null case is cheap, because this is called often
 * for all pools.
 */
export function readDiscover(pool: PoolRow): DiscoverConfig | null {
  return pool.discover === undefined ? null : completePool(pool, []).discover;
}

/** Derives a backend ID: `10.0.0.1:80` → `10-0-0-1-80`. Returns null if the address is not IP:PORT. */
export function discoveredId(address: string): string | null {
  const parsed = parseAddress(address);
  if (parsed === null || !(isIpv4(parsed.host) || isIpv6(parsed.host))) return null;
  const host = parsed.host.toLowerCase().replaceAll(/[.:]/g, '-');
  return `${host.startsWith('-') ? '0' : ''}${host}-${parsed.port}`;
}

/**
 * Whether a backend was discovered by DNS. It is then not part of the configuration, and only its weight and state can
 * be changed.
 */
export function isDiscovered(state: ReadonlyState, key: string): boolean {
  return state.backends.get(key)?.discovered !== undefined;
}

export function markPool({ changes }: Context, name: string): void {
  changes.config = true;
  changes.items.pools.add(name);
}

export function markAllPools(context: Context): void {
  for (const name of context.state.pools.keys()) markPool(context, name);
}
