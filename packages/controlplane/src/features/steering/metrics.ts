/** The metrics of steering: virtual addresses, BGP, DNS and the kernel engine. */
import type {
  AddressStatus,
  BgpNeighborStatus,
  KernelCount,
  RangeUsage,
  SteeringReport,
  VirtualAddress,
} from '@flotilla/shared';
import { kernelPool } from '@flotilla/shared/schema';
import { type Family, sample } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { rangeUsage } from '../providers/state/index.ts';

interface Name {
  readonly name: string;
  readonly answers: readonly string[];
}

interface MemberFacts {
  readonly state: ReadonlyState;
  readonly names: readonly Name[];
  readonly stallMs: number | null;
  readonly isWitness: boolean;
}

/** `report` is null if this node runs no steering agent, and `member` is null until the state is complete. */
export function steeringFamilies(report: SteeringReport | null, member: MemberFacts | null): Family[] {
  const { neighbors = [], addresses = [], counts = [], responses = {}, faults = [] } = report ?? {};
  const config = member === null || member.isWitness ? null : activeSteering(member.state);
  const isDnsUp = report !== null && report.isDnsDown !== true;
  return [
    sessionFamily(neighbors),
    bfdFamily(neighbors),
    addressFamily(addresses, config?.addresses ?? []),
    rangeFamily(member === null ? [] : rangeUsage(member.state)),
    stallFamily(member?.stallMs ?? null),
    gauge(
      'steering_problems',
      'Problems of this node with virtual addresses, DNS, hooks or the kernel engine.',
      faults.length,
    ),
    gauge('dns_up', '1 if the DNS server of this node listens on an address.', config?.dns ? Number(isDnsUp) : null),
    responseFamily(responses),
    targetFamily(member?.names ?? []),
    ...kernelFamilies(counts.filter((count) => member !== null && hasBackend(member.state, count))),
  ];
}

function hasBackend({ listeners, backends }: ReadonlyState, { listener, backend }: KernelCount): boolean {
  const row = listeners.get(listener);
  const pool = row === undefined ? null : kernelPool(row);
  return pool !== null && backends.has(backendKey(pool, backend));
}

function sessionFamily(neighbors: readonly BgpNeighborStatus[]): Family {
  const name = 'flotilla_bgp_session_up';
  return {
    name,
    help: '1 if the BGP session with this neighbor is established.',
    type: 'gauge',
    lines: neighbors.map(({ neighbor, state }) => sample(name, { neighbor }, state === 'established' ? 1 : 0)),
  };
}

function bfdFamily(neighbors: readonly BgpNeighborStatus[]): Family {
  const name = 'flotilla_bfd_session_up';
  return {
    name,
    help: '1 if the BFD session with this neighbor is up.',
    type: 'gauge',
    lines: neighbors.flatMap(({ neighbor, bfd }) =>
      bfd === null ? [] : sample(name, { neighbor }, bfd === 'up' ? 1 : 0),
    ),
  };
}

function stallFamily(stallMs: number | null): Family {
  const name = 'flotilla_steering_longest_stall_seconds';
  return {
    name,
    help: 'The longest delay of the last day in renewing leases, by a stall of this node or of its network.',
    type: 'gauge',
    lines: stallMs === null ? [] : [sample(name, {}, stallMs / 1_000)],
  };
}

/** The agent does not report an address that this node cannot serve. Without a series, no alert could fire for it. */
function addressFamily(reported: readonly AddressStatus[], configured: readonly VirtualAddress[]): Family {
  const names = new Set(reported.map((item) => item.name));
  const missing = configured.filter((item) => !names.has(item.name)).map((item) => ({ ...item, held: false }));
  const addresses = [...reported, ...missing];
  const name = 'flotilla_steering_address_held';
  return {
    name,
    help: '1 if this node has the virtual address on an interface.',
    type: 'gauge',
    lines: addresses.map((item) => sample(name, { name: item.name, address: item.address }, item.held ? 1 : 0)),
  };
}

function rangeFamily(ranges: readonly RangeUsage[]): Family {
  const name = 'flotilla_steering_range_free_addresses';
  return {
    name,
    help: 'How many more virtual addresses the range can allocate.',
    type: 'gauge',
    lines: ranges.map((range) => sample(name, { name: range.name }, range.free)),
  };
}

/** The traffic counters of the kernel engine, by listener and backend. */
function kernelFamilies(counts: readonly KernelCount[]): Family[] {
  const family = (name: string, help: string, valueOf: (count: KernelCount) => number): Family => ({
    name,
    help,
    type: 'counter',
    lines: counts.map((item) => sample(name, { listener: item.listener, backend: item.backend }, valueOf(item))),
  });
  return [
    family(
      'flotilla_kernel_connections_total',
      'TCP connections that the kernel forwarded to a backend.',
      ({ connections }) => connections,
    ),
    family(
      'flotilla_kernel_limited_total',
      'Connection attempts that the kernel dropped because of a connection limit.',
      ({ limited }) => limited,
    ),
    family('flotilla_kernel_bytes_total', 'Bytes from clients that the kernel forwarded.', ({ bytes }) => bytes),
  ];
}

function responseFamily(responses: SteeringReport['responses']): Family {
  const name = 'flotilla_dns_responses_total';
  return {
    name,
    help: 'DNS responses of this node, by result.',
    type: 'counter',
    lines: Object.entries(responses).map(([result, count]) => sample(name, { result }, count)),
  };
}

function targetFamily(names: readonly Name[]): Family {
  const name = 'flotilla_dns_targets';
  return {
    name,
    help: 'Nodes, addresses or backends in the answers for a DNS name.',
    type: 'gauge',
    lines: names.map((item) => sample(name, { name: item.name }, item.answers.length)),
  };
}
