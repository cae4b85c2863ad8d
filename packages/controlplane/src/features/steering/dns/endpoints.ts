/** Decides which nodes, virtual addresses and backends are available to DNS records, and why the others are not. */
import { type DnsEndpoint, type DnsRecordConfig, exclusionReason, isInService, poolFallback } from '@flotilla/shared';
import { absolute, isAlias, parseAddress } from '@flotilla/shared/schema';
import { backendKey, type ReadonlyState } from '../../../state-machine/index.ts';
import { backendIds, steeringOf } from '../../configuration/state/index.ts';
import { backendFacts, isIsolated } from '../../health/state/index.ts';
import { addressLease } from '../state/address-plan.ts';
import type { SiteAnswers } from './sites.ts';

/** The nodes and backends that this node avoids because of its own checks. */
export interface DnsOverlay {
  readonly nodes: readonly string[];
  readonly backends: readonly { readonly pool: string; readonly id: string }[];
  /** The backends that this node uses despite their verdicts. */
  readonly usedBackends?: DnsOverlay['backends'];
  /** The endpoints of the names that resolve to sites. */
  readonly sites?: SiteAnswers['endpoints'];
}

export const NO_OVERLAY: DnsOverlay = { nodes: [], backends: [] };

export function endpointsOf(
  state: ReadonlyState,
  record: DnsRecordConfig,
  overlay: DnsOverlay,
): readonly DnsEndpoint[] {
  const { nodes, pool, addresses, values } = record;
  if (nodes) return failOpen(applyLocalChecks(nodeEndpoints(state), overlay.nodes));
  if (pool !== null) {
    const failing = overlay.backends.flatMap((item) => (item.pool === pool ? [item.id] : []));
    const used = new Set(overlay.usedBackends?.flatMap((item) => (item.pool === pool ? [item.id] : [])));
    return failOpen(applyLocalChecks(backendEndpoints(state, pool, used), failing));
  }
  if (addresses.length > 0) return failOpen(addressEndpoints(state, addresses));
  if (isAlias(record)) return [endpoint({ id: 'alias', hosts: values.map(absolute) })];
  return values.map((value, at) => endpoint({ id: String(at + 1), hosts: [value] }));
}

/**
 * Creates an endpoint, which is available unless `reason` is given. One with weight 0 is never returned, even if no
 * other is available.
 */
export function endpoint(fields: Pick<DnsEndpoint, 'id' | 'hosts'> & Partial<DnsEndpoint>, reason = ''): DnsEndpoint {
  return { port: 0, priority: 0, weight: 1, available: reason === '', ...fields, ...(reason === '' ? {} : { reason }) };
}

/**
 * Fails open if no endpoint is available: an address that might work is better than an empty answer, which resolvers
 * would cache.
 */
function failOpen(endpoints: readonly DnsEndpoint[]): readonly DnsEndpoint[] {
  return endpoints.some(({ available }) => available)
    ? endpoints
    : endpoints.map((item) => ({ ...item, available: item.weight > 0, isFailingOpen: true }));
}

/**
 * Applies the local checks. Endpoints that pass both the last verdict and the local checks are
 * preferred, then those that pass only the local checks. If all fail the local checks, this node itself may be
 * partitioned, so the verdicts stay in force.
 */
function applyLocalChecks(endpoints: readonly DnsEndpoint[], failingIds: readonly string[]): readonly DnsEndpoint[] {
  const failing = new Set(failingIds);
  const passing = endpoints.filter(({ id, weight }) => weight > 0 && !failing.has(id));
  if (failing.size === 0 || passing.length === 0) return endpoints;
  const usesVerdicts = passing.some(({ available }) => available);
  return endpoints.map((item) => {
    if (failing.has(item.id))
      return item.available ? { ...item, available: false, reason: 'fails local checks' } : item;
    return usesVerdicts ? item : { ...item, available: item.weight > 0 };
  });
}

export function nodeEndpoints(state: ReadonlyState): DnsEndpoint[] {
  return state.members.sortedKeys().flatMap((id) => {
    const hosts = state.members.get(id)?.publicAddresses ?? [];
    return hosts.length === 0 ? [] : [endpoint({ id, hosts }, nodeReason(state, id))];
  });
}

export function isNodeAvailable(state: ReadonlyState, id: string): boolean {
  return nodeReason(state, id) === '';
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
    const fields = { id: name, hosts: [address.split('/')[0] ?? ''] };
    if (isRejectedByAllNodes(state, name)) return endpoint({ ...fields, weight: 0 }, 'no node can hold it');
    return endpoint(fields, mode === 'anycast' || state.leases.has(addressLease(address)) ? '' : 'not held');
  });
}

/**
 * Whether every node reports an error for this specific address. An address stays in DNS answers if the nodes are
 * merely restarting, or if another program on their machines serves it.
 */
function isRejectedByAllNodes(state: ReadonlyState, name: string): boolean {
  const rows = [...state.steerers.entries()].map(([, row]) => row);
  const isServed = rows.some(({ can, foreign = [] }) => can.includes(name) || foreign.includes(name));
  return (
    !isServed && rows.length > 0 && rows.every(({ reasons }) => reasons.some((item) => item.startsWith(`${name}: `)))
  );
}

function backendEndpoints(state: ReadonlyState, pool: string, used: ReadonlySet<string>): DnsEndpoint[] {
  const row = state.pools.get(pool);
  const backends = (row === undefined ? [] : backendIds(state, row)).flatMap((id) => {
    const key = backendKey(pool, id);
    const config = state.backends.get(key)?.config;
    const address = config === undefined ? null : parseAddress(config.address);
    if (config === undefined || address === null) return [];
    const fields = { id, hosts: [address.host], port: address.port, priority: config.priority };
    return { ...backendFacts(state, key, used.has(id) ? 'up' : undefined), fields };
  });
  const fallback = poolFallback(backends, false);
  return backends.map((item) =>
    endpoint({ ...item.fields, weight: isInService(item) ? item.weight : 0 }, exclusionReason(item, fallback)),
  );
}
