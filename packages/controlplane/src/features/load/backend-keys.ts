/**
 * Selects the backends whose load is shared, and identifies them in messages. Slots are the same on all nodes but are
 * reused, and a peer may have another revision. A key therefore combines the slot with a hash of the backend's name.
 */
import { BACKEND_SLOTS_MAX, hash32, type PoolSpec, sharesLoad } from '@flotilla/shared';

/** Keeps keys below 2^31, so that they need no memory of their own in a Map. */
const HASHES_COUNT = 2 ** 31 / BACKEND_SLOTS_MAX;

/** Pairs of a backend's key and the requests that the sender has open there. An empty list is a heartbeat. */
export type LoadMessage = readonly number[];

export const slotOf = (key: number): number => key % BACKEND_SLOTS_MAX;

const isLoopback = (host: string): boolean => /^(localhost|::1|127(\.\d+){3})$/.test(host);

/**
 * Unix sockets and loopback addresses are different servers on each machine, so their load is shared only if the
 * advertised `apiHost` shows that all nodes run on one.
 */
export function sharedKeys(pool: PoolSpec, apiHost: string): number[] {
  if (!sharesLoad(pool)) return [];
  return pool.backends
    .filter(({ host }) => isLoopback(apiHost) || !(host.startsWith('/') || isLoopback(host)))
    .map(({ id, slot }) => (hash32(`${pool.name}/${id}`, 0) % HASHES_COUNT) * BACKEND_SLOTS_MAX + slot);
}
