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
  const enabled = keys.filter((key) => {
    const config = state.backends.get(key)?.config;
    return config?.state === 'enabled' && config.weight > 0;
  });
  if (enabled.length === 0) return 'empty';
  return enabled.some((key) => isBackendUp(state, key)) ? 'up' : 'down';
}

/** A backend that was not checked yet counts as up. */
export const isBackendUp = ({ verdicts }: ReadonlyState, key: string): boolean =>
  ['up', 'unknown'].includes(verdicts.get(key)?.verdict ?? 'unknown');

export function addressesWithoutHolder(state: ReadonlyState): string[] {
  return singleAddresses(state).flatMap(({ name, address }) => (state.leases.has(addressLease(address)) ? [] : name));
}
