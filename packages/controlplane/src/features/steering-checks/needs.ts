/** Lists what a change needs from the machines for steering, beyond what the current configuration needs. */
import type { ListenerConfig, SteeringNeed, StoredSteering } from '@flotilla/shared';
import {
  BgpSchema,
  complete,
  isCidr,
  isIpv6,
  kernelAddresses,
  kernelEndpoint,
  kernelPool,
  LEASE_DEFAULT_MS,
  ListenerSchema,
  NEWEST_LEVEL,
  type SteeringConfig,
  SteeringSchema,
  validateItem,
  validatePool,
} from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { readRollback, readServedItem, steeringOf } from '../configuration/state/index.ts';

export interface FieldNeed {
  readonly path: string;
  readonly need: SteeringNeed;
  /** The nodes that have this need. Empty or absent if all do. */
  readonly nodes?: readonly string[];
}

/** A value that has not been validated yet. */
type Given = Readonly<Record<string, unknown>> | null | undefined;
const itemsOf = (value: unknown): Given[] => (Array.isArray(value) ? (value as Given[]) : []);
const keyOf = ({ need, nodes }: FieldNeed): string => JSON.stringify([need, nodes]);

/** Returns null if the change cannot add a need, or is malformed, which validation reports. */
export function addedNeeds(
  state: ReadonlyState,
  draft: Draft,
): { readonly steering: StoredSteering; readonly needs: FieldNeed[] } | null {
  const current = steeringOf(state);
  const storedPool = (name: string): unknown => readServedItem(state, 'pools', name);
  const addedByListener = (given: Given, path: string, steering: StoredSteering, poolOf = storedPool): FieldNeed[] => {
    const need = kernelNeed(given, steering, poolOf);
    if (need === null) return [];
    const before = kernelNeed(readServedItem(state, 'listeners', String(given?.['name'])), current, storedPool);
    return JSON.stringify(need) === JSON.stringify(before) ? [] : [{ path, need }];
  };
  if (draft.type === 'resource.put' && draft.kind === 'listener') {
    const listener = { ...(draft.value as Given), name: draft.name };
    return { steering: current, needs: addedByListener(listener, 'engine', current) };
  }
  if (draft.type !== 'config.replace' && draft.type !== 'config.rollback') return null;
  const document = (draft.type === 'config.replace' ? draft.document : readRollback(state, draft)) as Given;
  const validated = validateItem<SteeringConfig>(SteeringSchema, NEWEST_LEVEL, document?.['steering'] ?? {});
  if (!validated.ok) return null;
  const steering = validated.value;
  if (!steering.addresses.every(({ address }) => isCidr(address))) return null;
  const known = new Set(needsOf(current).map(keyOf));
  const poolOf = (name: string): unknown => itemsOf(document?.['pools']).find((pool) => pool?.['name'] === name);
  const ofListeners = itemsOf(document?.['listeners']).flatMap((listener, at) =>
    addedByListener(listener, `listeners[${at}].engine`, steering, poolOf),
  );
  return { steering, needs: [...needsOf(steering).filter((item) => !known.has(keyOf(item))), ...ofListeners] };
}

function needsOf({ addresses, addressRanges = [], leaseMs, dns, bgp }: StoredSteering): FieldNeed[] {
  const needs: FieldNeed[] = [];
  const add = (field: string, need: SteeringNeed, nodes: readonly string[] = []): void =>
    void needs.push({ path: `steering.${field}`, need, nodes });
  if (leaseMs < LEASE_DEFAULT_MS && [...addresses, ...addressRanges].some(({ mode }) => mode === 'single'))
    add('leaseMs', { kind: 'short-lease' });
  for (const [at, { address, mode, interface: name }] of addresses.entries())
    add(`addresses[${at}]`, { kind: 'address', address, mode, interface: name, isRange: false });
  for (const [at, { first, mode, interface: name }] of addressRanges.entries())
    add(`addressRanges[${at}]`, { kind: 'address', address: first, mode, interface: name, isRange: true });
  if (dns !== null) add('dns', { kind: 'dns', port: dns.port });
  const neighbors = bgp === null ? [] : complete(BgpSchema, bgp).neighbors;
  for (const [at, { interface: name, passwordFile, nodes }] of neighbors.entries())
    add(`bgp.neighbors[${at}]`, { kind: 'bgp', interface: name, passwordFile }, nodes);
  return needs;
}

/** A listener with `engine: auto` needs nothing, because the proxy can serve it. */
function kernelNeed(given: Given, steering: StoredSteering, poolOf: (name: string) => unknown): SteeringNeed | null {
  if (given?.['engine'] !== 'kernel') return null;
  const validated = validateItem<ListenerConfig>(ListenerSchema, NEWEST_LEVEL, given);
  if (!validated.ok) return null;
  const listener = validated.value;
  const pool = validatePool(poolOf(kernelPool(listener) ?? '') ?? {});
  const backends = (pool.ok ? pool.value.backends : [])
    .flatMap(({ address }) => kernelEndpoint(address, listener)?.host ?? [])
    .filter((ip) => kernelAddresses({ listeners: [listener], steering }, listener, isIpv6(ip)).length > 0);
  return { kind: 'kernel', isRouted: listener.gateway !== null, backends };
}
