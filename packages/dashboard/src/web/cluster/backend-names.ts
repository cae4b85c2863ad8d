/** Names a backend by its address if its ID was generated from that address: `10.0.0.11:8082` for `10-0-0-11-8082`. */
import type { TopologyBackend } from '@flotilla/shared/api';
import { signal } from '@preact/signals';
import { backendKey } from './health.ts';

type Backend = Pick<TopologyBackend, 'id' | 'address'>;

const IPV4_ID = /^(\d{1,3})-(\d{1,3})-(\d{1,3})-(\d{1,3})-(\d{1,5})$/;

/** Returns the ID that a backend gets if a file gives only its address. It follows `backendId` in `@flotilla/shared`. */
export const generatedId = (address: string): string =>
  address
    .toLowerCase()
    .replaceAll(/[[\]]/g, '')
    .replaceAll(/[^a-z0-9]/g, '-')
    .replace(/^(?=-)/, '0');

export const nameOf = ({ id, address }: Backend): string => (id === generatedId(address) ? address : id);

/** By the key of the backend. Only the topology has addresses, so the shell fills this for all pages. */
const names = signal<ReadonlyMap<string, string>>(new Map());

export function trackNames(pools: readonly { name: string; backends: readonly Backend[] }[]): void {
  const entries = pools.flatMap(({ name, backends }) =>
    backends.map((backend) => [backendKey(name, backend.id), nameOf(backend)] as const),
  );
  names.value = new Map(entries);
}

/** Events and failures outlive their backend. Only an IPv4 address can then be read from the ID. */
export const backendName = (pool: string, id: string): string =>
  names.value.get(backendKey(pool, id)) ?? id.replace(IPV4_ID, '$1.$2.$3.$4:$5');

/** Names the backends in a text, which has them as `POOL/ID` or as `ID`. Commands need the ID, so do not pass them. */
export const withBackendNames = (text: string): string =>
  text.replaceAll(/([\w-]+)(?:\/([\w-]+))?/g, (_, first: string, id: string | undefined) =>
    id === undefined ? backendName('', first) : backendKey(first, backendName(first, id)),
  );
