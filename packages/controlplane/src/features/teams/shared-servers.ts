/** Finds the servers that a team must not restart, because it cannot take them out of somebody else's pool. */
import { addressIdentity } from '@flotilla/shared/runtime';
import type { Holdings } from '../apps/index.ts';
import { itemUsers } from '../configuration/index.ts';

/** Returns a test for addresses. A backend in maintenance, or in a pool that nothing uses, has no requests to lose. */
export function usedByOthers(own: Holdings): (address: string) => boolean {
  const users = itemUsers(own.state);
  const used = new Set<string>();
  for (const [, { pool, config }] of own.state.backends.entries())
    if (config.state !== 'maintenance' && users.has(`pool/${pool}`) && !own.has('pool', pool))
      used.add(addressIdentity(config.address));
  return (address) => used.has(addressIdentity(address));
}
