/** Describes the pools and their backends. */
import type { TopologyBackend, TopologyPool } from '@flotilla/shared';
import { backendIds, backendKey, type ReadonlyState, servedNames } from '../../state-machine/index.ts';
import { ownerOf } from '../providers/state/reads.ts';
import { arrayJson, objectJson } from './json-pieces.ts';

export function poolsJson(state: ReadonlyState): Iterable<string> {
  const pools = servedNames(state, 'pools').flatMap((name) => {
    const row = state.pools.get(name);
    if (row === undefined) return [];
    const owner = ownerOf(state, { kind: 'pool', name });
    const fields: Omit<TopologyPool, 'backends'> = { name, algorithm: row.algorithm, ...(owner && { owner }) };
    const backends = backendIds(state, row).flatMap((id) => state.backends.get(backendKey(name, id))?.config ?? []);
    return { fields, backends };
  });
  return arrayJson(pools, ({ fields, backends }) => objectJson(fields, 'backends', arrayJson(backends, backendJson)));
}

function backendJson({ id, address, weight, state }: TopologyBackend): string[] {
  return [JSON.stringify({ id, address, weight, state })];
}
