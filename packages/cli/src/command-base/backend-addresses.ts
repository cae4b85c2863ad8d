/** Lets users read and type the address of a backend, where the API has its id. */
import { EXIT, oneLine } from '@flotilla/shared';
import { backendId } from '@flotilla/shared/yaml';
import { CliError } from '../cli-error.ts';
import { type ApiClient, LOCAL_READ, type Query } from '../client/index.ts';
import { setBackendAddresses } from '../output/index.ts';
import type { ApiContext } from './api-command.ts';

/** Makes the rest of the command's text show addresses instead of generated ids. JSON and YAML keep the ids. */
export async function showAddresses({ client, format }: ApiContext): Promise<void> {
  if (format !== 'table') return;
  // The ids are correct too, so a node that lacks the route or does not respond must not fail the command.
  const topology = await client.once('GET /v1/topology', { query: LOCAL_READ }).catch(() => null);
  const addresses = new Map<string, string>();
  for (const { name, backends } of topology?.pools ?? []) {
    // The slashes of a Unix socket would make `POOL/ADDRESS` hard to read.
    const generated = backends.filter(({ id, address }) => id === backendId(address) && !address.includes('/'));
    for (const { id, address } of generated) addresses.set(`${name}/${id}`, address);
  }
  setBackendAddresses(addresses);
}

/** No name of a node, pool or backend has a colon. */
export const hasAddress = (target: string): boolean => target.includes(':');

/** Returns the backends that `ADDRESS` or `POOL/ADDRESS` names. */
export async function backendsAt(client: ApiClient, target: string, query: Query = {}) {
  const { pools } = await client.get('GET /v1/topology', { query });
  const wanted = target.toLowerCase();
  return pools.flatMap(({ name: pool, backends }) =>
    backends
      .filter(({ address }) => [address, `${pool}/${address}`].some((text) => text.toLowerCase() === wanted))
      .map(({ id }) => ({ pool, id })),
  );
}

/** Converts `ADDRESS` or `POOL/ADDRESS` to `POOL/ID`, and returns any other target as it is. */
export async function findBackend(client: ApiClient, target: string, query: Query = {}): Promise<string> {
  if (!hasAddress(target)) return target;
  const found = (await backendsAt(client, target, query)).map(({ pool, id }) => `${pool}/${id}`);
  const [first] = found;
  if (first === undefined) throw new CliError(EXIT.failure, oneLine(`there is no backend ${target}`));
  if (found.length > 1) throw new CliError(EXIT.usage, `${target} is ambiguous; use one of: ${found.join(', ')}`);
  return first;
}
