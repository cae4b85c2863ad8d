/** Decides which nodes, virtual addresses and backends are available to DNS records, and why the others are not. */
import type { DnsEndpoint, DnsRecordConfig } from '@flotilla/shared';
import { absolute, isAlias, parseAddress } from '@flotilla/shared/schema';
import { addressLease, backendIds, backendKey, isIsolated, type ReadonlyState, steeringOf } from '../../../state-machine/index.ts';

/** What fails the checks of this node while the cluster cannot decide. */
export interface DnsOverlay {
  readonly nodes: readonly string[];
  readonly backends: readonly { readonly pool: string; readonly id: string }[];
}

export const NO_OVERLAY: DnsOverlay = { nodes: [], backends: [] };

export function endpointsOf(
  state: ReadonlyState,
  record: DnsRecordConfig,
  overlay: DnsOverlay,
): readonly DnsEndpoint[] {
  const { nodes, pool, addresses, values } = record;
  if (nodes) return orAll(overlaid(nodeEndpoints(state), overlay.nodes));
  if (pool !== null) {
    const failing = overlay.backends.flatMap((one) => (one.pool === pool ? [one.id] : []));
    return orAll(overlaid(backendEndpoints(state, pool), failing));
  }
  if (addresses.length > 0) return orAll(addressEndpoints(state, addresses));
  if (isAlias(record)) return [endpoint({ id: 'alias', hosts: values.map(absolute) })];
  return values.map((value, at) => endpoint({ id: String(at + 1), hosts: [value] }));
}

/** It is available unless there is a reason. With weight 0, it is left out even if nothing else is available. */
export function endpoint(given: Pick<DnsEndpoint, 'id' | 'hosts'> & Partial<DnsEndpoint>, reason = ''): DnsEndpoint {
  return { port: 0, priority: 0, weight: 1, available: reason === '', ...given, ...(reason === '' ? {} : { reason }) };
}

/** An address that may answer is better than none, which resolvers would remember, too. */
function orAll(endpoints: readonly DnsEndpoint[]): readonly DnsEndpoint[] {
  return endpoints.some(({ available }) => available)
    ? endpoints
    : endpoints.map((one) => ({ ...one, available: one.weight > 0 }));
}

/**
 * Like the proxy, prefers what passes both the last verdict and the local checks. Next comes what passes only the local checks. If
 * everything fails them, the node itself may be cut off, and the verdicts stay in force.
 */
function overlaid(endpoints: readonly DnsEndpoint[], failingIds: readonly string[]): readonly DnsEndpoint[] {
  const failing = new Set(failingIds);
  const passing = endpoints.filter(({ id, weight }) => weight > 0 && !failing.has(id));
  if (failing.size === 0 || passing.length === 0) return endpoints;
  const usesVerdicts = passing.some(({ available }) => available);
  return endpoints.map((one) => {
    if (failing.has(one.id)) return one.available ? { ...one, available: false, reason: 'fails local checks' } : one;
    return usesVerdicts ? one : { ...one, available: one.weight > 0 };
  });
}

export function nodeEndpoints(state: ReadonlyState): DnsEndpoint[] {
  return state.members.sortedKeys().flatMap((id) => {
    const hosts = state.members.get(id)?.publicAddresses ?? [];
    return hosts.length === 0 ? [] : [endpoint({ id, hosts }, nodeReason(state, id))];
  });
}

function nodeReason(state: ReadonlyState, id: string): string {
  const member = state.members.get(id);
  if (member?.alive !== true) return 'not responding';
  if (state.drains.has(id)) return 'draining';
  if (isIsolated(state, id)) return 'isolated';
  return member.ready ? '' : 'not ready';
}

function addressEndpoints(state: ReadonlyState, names: readonly string[]): DnsEndpoint[] {
  const wanted = steeringOf(state).addresses.filter(({ name }) => names.includes(name));
  return wanted.map(({ name, address, mode }) => {
    const given = { id: name, hosts: [address.split('/')[0] ?? ''] };
    if (isRejectedByAllNodes(state, name)) return endpoint({ ...given, weight: 0 }, 'no node can hold it');
    return endpoint(given, mode === 'anycast' || state.leases.has(addressLease(address)) ? '' : 'not held');
  });
}

/**
 * Whether each node reports a problem with this very address. An address stays in the answers if nodes only restart or run next to
 * another program that serves it.
 */
function isRejectedByAllNodes(state: ReadonlyState, name: string): boolean {
  const rows = [...state.steerers.entries()].map(([, row]) => row);
  const isServed = rows.some(({ can, foreign = [] }) => can.includes(name) || foreign.includes(name));
  return (
    !isServed && rows.length > 0 && rows.every(({ reasons }) => reasons.some((one) => one.startsWith(`${name}: `)))
  );
}

function backendEndpoints(state: ReadonlyState, pool: string): DnsEndpoint[] {
  const row = state.pools.get(pool);
  return (row === undefined ? [] : backendIds(state, row)).flatMap((id) => {
    const config = state.backends.get(backendKey(pool, id))?.config;
    const address = config === undefined ? null : parseAddress(config.address);
    if (config === undefined || address === null) return [];
    const given = { id, hosts: [address.host], port: address.port, priority: config.priority };
    if (config.state !== 'enabled') return [endpoint({ ...given, weight: 0 }, config.state)];
    if (config.weight === 0) return [endpoint({ ...given, weight: 0 }, 'weight 0')];
    const verdict = state.verdicts.get(backendKey(pool, id))?.verdict ?? 'down';
    return [endpoint({ ...given, weight: config.weight }, verdict === 'up' || verdict === 'unknown' ? '' : verdict)];
  });
}
