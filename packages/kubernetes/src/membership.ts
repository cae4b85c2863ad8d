/** Reads what the translators need to know about Flotilla's own cluster. */
import type { ReadonlyState, ResourceValues } from '@flotilla/controlplane/provider';
import { parseAddress } from '@flotilla/shared';

export interface Membership {
  /** The cluster's feature level. */
  readonly level: number;
  /** Sorted by ID. `hosts` are those of the node's API and Raft addresses. */
  readonly nodes: readonly { readonly id: string; readonly hosts: readonly string[] }[];
  /** By Service, the pools that have signed cookies with their own names, without `scopes`. */
  readonly cookiePools?: ReadonlyMap<string, readonly string[]>;
}

export function membershipOf(state: ReadonlyState, level: number, previous?: Membership): Membership {
  const nodes = state.members.sortedKeys().map((id) => {
    const { api = '', raft = '' } = state.members.get(id) ?? {};
    return { id, hosts: [api, raft].flatMap((address) => parseAddress(address)?.host ?? []) };
  });
  const known = previous?.level === level ? previous.cookiePools : undefined;
  return { level, nodes, cookiePools: known ?? cookiePoolsOf(state) };
}

/** The successors of such pools list them in `scopes`, so the record survives edits and changes of leader. */
function cookiePoolsOf(state: ReadonlyState): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const [, { kind, name, claims }] of state.submissions.entries()) {
    for (const { object, value } of kind === 'pool' ? claims : []) {
      const affinity = (value as ResourceValues['pool'] | null)?.affinity;
      if (affinity?.type === 'cookie') found.getOrInsert(object, []).push(...(affinity.scopes?.slice(1) ?? [name]));
    }
  }
  return new Map(found.entries().map(([object, names]) => [object, [...new Set(names)].sort()]));
}
