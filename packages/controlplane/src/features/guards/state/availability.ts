/** Reads from the replicated state whether pools and virtual addresses can serve. */
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { backendIds } from '../../configuration/state/index.ts';
import { addressLease, singleAddresses } from '../../steering/state/index.ts';

/** `empty`: no backend may get new requests, whatever its health. */
export function poolCondition(
  state: ReadonlyState,
  name: string,
  includes = (_id: string) => true,
): 'up' | 'down' | 'empty' {
  const pool = state.pools.get(name);
  const keys = (pool === undefined ? [] : backendIds(state, pool)).filter(includes).map((id) => backendKey(name, id));
  const enabled = keys.filter((key) => isEnabled(state, key));
  if (enabled.length === 0) return 'empty';
  return enabled.some((key) => isBackendUp(state, key)) ? 'up' : 'down';
}

export function isEnabled({ backends }: ReadonlyState, key: string): boolean {
  const config = backends.get(key)?.config;
  return config?.state === 'enabled' && config.weight > 0;
}

/** The pools in which no configured backend can serve, with the digest of the three tables that this depends on. */
const doubtfulPools = new WeakMap<ReadonlyState, { readonly digest: string; readonly names: string[] }>();

export function poolsNotUp(state: ReadonlyState): string[] {
  const digest = [state.pools, state.backends, state.verdicts].flatMap(({ lo, hi }) => [lo, hi]).join();
  let doubtful = doubtfulPools.get(state);
  if (doubtful?.digest !== digest) {
    doubtful = { digest, names: [] };
    const canServe = (key: string): boolean => isEnabled(state, key) && isBackendUp(state, key);
    for (const [name, { backends }] of state.pools.entries())
      if (!backends.some((id) => canServe(backendKey(name, id)))) doubtful.names.push(name);
    doubtfulPools.set(state, doubtful);
  }
  return doubtful.names.filter((name) => poolCondition(state, name) !== 'up');
}

/** Returns those of the pools that send requests to backends which are down, and since when they have done so. */
export function poolsFailingOpen(state: ReadonlyState, names: readonly string[]): { pool: string; sinceMs: number }[] {
  return names.flatMap((name) => {
    const pool = state.pools.get(name);
    if (pool?.failOpen !== true || poolCondition(state, name) !== 'down') return [];
    const keys = backendIds(state, pool)
      .map((id) => backendKey(name, id))
      .filter((key) => isEnabled(state, key));
    return { pool: name, sinceMs: Math.max(...keys.map((key) => state.verdicts.get(key)?.sinceMs ?? 0)) };
  });
}

/** A backend that was not checked yet counts as up. */
export const isBackendUp = ({ verdicts }: ReadonlyState, key: string): boolean =>
  ['up', 'unknown'].includes(verdicts.get(key)?.verdict ?? 'unknown');

export function addressesWithoutHolder(state: ReadonlyState): string[] {
  return singleAddresses(state).flatMap(({ name, address }) => (state.leases.has(addressLease(address)) ? [] : name));
}
