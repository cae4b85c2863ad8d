/** Describes the pools and their backends. */
import { isObject, type TopologyPool } from '@flotilla/shared';
import { backendKey, type PoolRow, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds, type BackendRow, type Owner, ownerOf, servedNames } from '../configuration/state/index.ts';
import { claimOwner, resourceKey } from '../providers/state/index.ts';
import { arrayJson, objectJson } from './json-pieces.ts';

type OwnerLookup = (address: string) => Owner | undefined;

export function poolsJson(state: ReadonlyState): Iterable<string> {
  const pools = servedNames(state, 'pools').flatMap((name) => {
    const row = state.pools.get(name);
    if (row === undefined) return [];
    const owner = ownerOf(state, { kind: 'pool', name });
    const backends = backendIds(state, row).flatMap((id) => state.backends.get(backendKey(name, id)) ?? []);
    const hasOtherOwners = owner === undefined && backends.length > row.backends.length;
    const app = state.appClaims.get(`pool/${name}`);
    return { row, owner, app, backends, owners: hasOtherOwners ? backendOwners(state, row) : null };
  });
  return arrayJson(pools, ({ row: { name, algorithm, affinity }, owner, app, backends, owners }) => {
    const fields: Omit<TopologyPool, 'backends'> = {
      name,
      algorithm,
      affinity: affinity?.type ?? null,
      ...(owner && { owner }),
      ...(app && { app }),
    };
    return objectJson(
      fields,
      'backends',
      arrayJson(backends, (backend) => [backendJson(backend, owners)]),
    );
  });
}

function backendJson(
  { config: { id, address, weight, state }, discovered }: BackendRow,
  owners: OwnerLookup | null,
): string {
  return JSON.stringify({ id, address, weight, state, owner: discovered && owners?.(address) });
}

/** Finds where the backends of a configured pool come from, for those that the configuration does not list. */
function backendOwners(state: ReadonlyState, { name, discover }: PoolRow): OwnerLookup {
  if (discover) return () => ({ provider: 'dns', object: discover.name });
  const byAddress = new Map<unknown, Owner>();
  for (const claim of state.submissions.get(resourceKey({ kind: 'endpoints', name }))?.claims ?? []) {
    const endpoints: unknown[] = Array.isArray(claim.value) ? claim.value : [];
    for (const endpoint of endpoints.filter(isObject)) byAddress.set(endpoint['address'], claimOwner(claim));
  }
  return (address) => byAddress.get(address);
}
