/** Reads the health of discovered addresses, and finds those that may have passed to another service. */
import { isPrivateAddress, parseHostPort } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { discoveredId } from '../configuration/state/index.ts';

/** Container networks give a free private address to the next container at once, whatever TTL their DNS server states. */
export function isReusable(address: string): boolean {
  return isPrivateAddress(parseHostPort(address)?.host ?? '');
}

/** Whether the address passes the pool's checks. In a pool without checks, every stored address does. */
export function isUp(state: ReadonlyState, pool: string, address: string): boolean {
  return state.verdicts.get(backendKey(pool, discoveredId(address) ?? ''))?.probe === 'up';
}

/** Returns the pool's discovered addresses that fail the check of some node, each with whether it is down. */
export function failingAddresses(state: ReadonlyState, pool: string): Map<string, boolean> {
  const failing = new Map<string, boolean>();
  for (const id of state.discoveries.get(pool)?.backends ?? []) {
    const key = backendKey(pool, id);
    const address = state.backends.get(key)?.config.address;
    if (address !== undefined && state.observations.get(key)?.some(({ ok }) => !ok))
      failing.set(address, state.verdicts.get(key)?.probe === 'down');
  }
  return failing;
}
