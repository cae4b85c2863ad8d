/**
 * Schema of `steering`, which directs clients to healthy nodes. The replicated state assigns virtual addresses to
 * nodes.
 */
import Type from 'typebox';
import {
  closed,
  type CompleteStatic,
  id,
  oneOf,
  orNull,
  since,
  sparse,
  type StoredStatic,
  widened,
  withDefault,
} from '../language/build.ts';
import { BgpSchema } from './bgp.ts';
import { DnsSchema } from './dns.ts';

export const ADDRESSES_MAX_COUNT = 256;
const RANGES_MAX_COUNT = 64;
/** Also the shortest lease that the lifetime of an address can enforce, which the kernel counts in whole seconds. */
export const LEASE_DEFAULT_MS = 1_500;
export const LEASE_MIN_MS = 250;

/** The schema of a lease's duration. Below feature level 6, it cannot be shorter than the default. */
export function leaseDuration(maximum: number, options: { readonly description?: string } = {}) {
  const from = (minimum: number) => Type.Integer({ minimum, maximum, ...options });
  return widened(6, from(LEASE_MIN_MS), from(LEASE_DEFAULT_MS));
}

const placementFields = {
  mode: withDefault(
    oneOf(
      ['single', 'anycast'],
      'With `single`, one ready node holds the address. With `anycast`, all ready nodes have it on their loopback interface, and routers choose among them.',
    ),
    'single',
  ),
  interface: orNull(
    Type.String({
      pattern: '^[A-Za-z0-9._-]{1,15}$',
      description:
        'The network interface for an address in `single` mode. If null, each node uses the interface whose network contains the address.',
    }),
  ),
};

export const VirtualAddressSchema = closed(
  {
    name: id('Listeners and DNS records refer to the address by this unique name.'),
    address: Type.String({
      maxLength: 49,
      description: 'The IPv4 or IPv6 address with the prefix length of its network, such as 192.0.2.10/24.',
    }),
    ...placementFields,
    prefer: withDefault(
      Type.Array(id('The name of a node.'), {
        maxItems: 64,
        description:
          'The nodes that should hold the address, in order of preference. If the list is empty, addresses are distributed evenly and move as little as possible.',
      }),
      [],
    ),
  },
  'A virtual address.',
);

const AddressRangeSchema = closed(
  {
    name: id('A Service can request an address from the range by this unique name.'),
    first: Type.String({
      maxLength: 49,
      description: 'The first IPv4 or IPv6 address, with the prefix length of its network, such as 192.0.2.100/24.',
    }),
    last: Type.String({
      maxLength: 45,
      description: 'The last address, without a prefix length, such as 192.0.2.150.',
    }),
    ...placementFields,
    autoAssign: withDefault(
      Type.Boolean({ description: 'If false, the range serves only requests that name it or one of its addresses.' }),
      true,
    ),
    announce: withDefault(
      Type.Boolean({
        description:
          'If true, the holder of an address in `single` mode announces it over BGP, like those in `bgp.announce`.',
      }),
      false,
    ),
  },
  'A range from which virtual addresses are allocated.',
);

export const SteeringSchema = closed(
  {
    addresses: withDefault(
      Type.Array(VirtualAddressSchema, {
        maxItems: ADDRESSES_MAX_COUNT,
        description: 'Virtual IP addresses, which stay reachable when a node fails.',
      }),
      [],
    ),
    takeWithoutQuorum: withDefault(
      Type.Boolean({
        description:
          'If true, nodes keep their addresses when the quorum is lost, and take over addresses on which no machine responds. During a network partition, both sides can then hold the same address.',
      }),
      false,
    ),
    leaseMs: withDefault(
      leaseDuration(60_000, {
        description:
          'How long an unresponsive node keeps its addresses. `flotilla doctor` recommends a value from the stalls that the nodes have seen. Below 1500, nodes need nftables.',
      }),
      LEASE_DEFAULT_MS,
    ),
    bgp: orNull(BgpSchema),
    dns: orNull(DnsSchema),
    site: sparse(7, id('Which of the members of `steering.dns.sites` this cluster is.')),
    addressRanges: since(
      5,
      withDefault(
        Type.Array(AddressRangeSchema, {
          maxItems: RANGES_MAX_COUNT,
          description: 'The ranges from which Kubernetes Services and Gateways get virtual addresses, in order of use.',
        }),
        [],
      ),
    ),
  },
  'Directs clients to healthy nodes with virtual addresses, BGP or DNS.',
);

export type VirtualAddress = CompleteStatic<typeof VirtualAddressSchema>;
export type AddressRange = CompleteStatic<typeof AddressRangeSchema>;
export type SteeringConfig = CompleteStatic<typeof SteeringSchema>;
export type StoredSteering = StoredStatic<typeof SteeringSchema>;
