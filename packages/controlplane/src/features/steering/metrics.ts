/** The metrics of steering: virtual addresses, BGP, DNS and the kernel engine. */
import type { AddressStatus, KernelCount, VirtualAddress } from '@flotilla/shared';
import { kernelPool } from '@flotilla/shared/schema';
import { type Family, family, type Sample } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import type { Member } from '../../node/member.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { rangeUsage } from '../providers/state/index.ts';
import { dnsNames } from './dns/name-status.ts';

/** `member` is null until the state is complete. */
export function steeringFamilies(member: Member | null): Family[] {
  const steering = member?.service('steering');
  const report = steering?.status ?? null;
  const { neighbors = [], addresses = [], counts = [], responses = {}, faults = [] } = report ?? {};
  const state = member?.host.state;
  const config = state === undefined || member?.options.settings.witness === true ? null : activeSteering(state);
  const isDnsUp = report !== null && report.isDnsDown !== true;
  const stallMs = steering?.longestStallMs ?? null;
  const sessions = neighbors.map((item): Sample => [{ neighbor: item.neighbor }, Number(item.state === 'established')]);
  const bfdSessions = neighbors.flatMap(({ neighbor, bfd }): Sample[] =>
    bfd === null ? [] : [[{ neighbor }, Number(bfd === 'up')]],
  );
  const ranges = (state ? rangeUsage(state) : []).map(({ name, free }): Sample => [{ name }, free]);
  const results = Object.entries(responses).map(([result, count]): Sample => [{ result }, count]);
  const names = state && steering ? dnsNames(state, steering.dns.overlay) : [];
  const targets = names.map(({ name, answers }): Sample => [{ name }, answers.length]);
  return [
    family('gauge', 'flotilla_bgp_session_up', '1 if the BGP session with this neighbor is established.', sessions),
    family('gauge', 'flotilla_bfd_session_up', '1 if the BFD session with this neighbor is up.', bfdSessions),
    addressFamily(addresses, config?.addresses ?? []),
    family(
      'gauge',
      'flotilla_steering_range_free_addresses',
      'How many more virtual addresses the range can allocate.',
      ranges,
    ),
    gauge(
      'steering_longest_stall_seconds',
      'The longest delay of the last day in renewing leases, by a stall of this node or of its network.',
      stallMs === null ? null : stallMs / 1_000,
    ),
    gauge(
      'steering_problems',
      'Problems of this node with virtual addresses, DNS, hooks or the kernel engine.',
      faults.length,
    ),
    gauge('dns_up', '1 if the DNS server of this node listens on an address.', config?.dns ? isDnsUp : null),
    family('counter', 'flotilla_dns_responses_total', 'DNS responses of this node, by result.', results),
    family('gauge', 'flotilla_dns_targets', 'Nodes, addresses or backends in the answers for a DNS name.', targets),
    ...kernelFamilies(counts.filter((count) => state !== undefined && hasBackend(state, count))),
  ];
}

function hasBackend({ listeners, backends }: ReadonlyState, { listener, backend }: KernelCount): boolean {
  const row = listeners.get(listener);
  const pool = row === undefined ? null : kernelPool(row);
  return pool !== null && backends.has(backendKey(pool, backend));
}

/** The agent does not report an address that this node cannot serve. Without a series, no alert could fire for it. */
function addressFamily(reported: readonly AddressStatus[], configured: readonly VirtualAddress[]): Family {
  const names = new Set(reported.map((item) => item.name));
  const missing = configured.filter((item) => !names.has(item.name)).map((item) => ({ ...item, held: false }));
  const samples = [...reported, ...missing].map(({ name, address, held }): Sample => [{ name, address }, Number(held)]);
  return family(
    'gauge',
    'flotilla_steering_address_held',
    '1 if this node has the virtual address on an interface.',
    samples,
  );
}

/** The traffic counters of the kernel engine, by listener and backend. */
function kernelFamilies(counts: readonly KernelCount[]): Family[] {
  const counter = (name: string, field: 'connections' | 'limited' | 'bytes', help: string): Family => {
    const samples = counts.map((item): Sample => [{ listener: item.listener, backend: item.backend }, item[field]]);
    return family('counter', name, help, samples);
  };
  return [
    counter(
      'flotilla_kernel_connections_total',
      'connections',
      'TCP connections that the kernel forwarded to a backend.',
    ),
    counter(
      'flotilla_kernel_limited_total',
      'limited',
      'Connection attempts that the kernel dropped because of a connection limit.',
    ),
    counter('flotilla_kernel_bytes_total', 'bytes', 'Bytes from clients that the kernel forwarded.'),
  ];
}
