/**
 * Schema of steering: how clients reach healthy nodes. Virtual addresses are held by the nodes themselves; who holds which is
 * decided by the replicated state.
 */
import Type from 'typebox';
import { closed, type CompleteStatic, id, oneOf, orNull, type StoredStatic, withDefault } from './build.ts';
import { BgpSchema } from './steering-bgp.ts';
import { DnsSchema } from './steering-dns.ts';

export const ADDRESSES_MAX_COUNT = 256;
/** The kernel counts the life of an address in whole seconds: a shorter right could not be enforced by it. */
export const LEASE_MIN_MS = 1_500;

export const VirtualAddressSchema = closed(
  {
    name: id('Name.'),
    address: Type.String({
      maxLength: 49,
      description: 'IPv4 or IPv6 address with the prefix length of its network, such as 192.0.2.10/24.',
    }),
    mode: withDefault(
      oneOf(
        ['single', 'anycast'],
        'single: one ready node has the address. anycast: all ready nodes have it on their loopback interface, and routers choose.',
      ),
      'single',
    ),
    interface: orNull(
      Type.String({
        pattern: '^[A-Za-z0-9._-]{1,15}$',
        description:
          'Network interface of mode single. null: the interface whose network contains the address, on each node.',
      }),
    ),
    prefer: withDefault(
      Type.Array(id('Node.'), {
        maxItems: 64,
        description:
          'Nodes in order of preference. Empty: addresses are distributed evenly and move as little as possible.',
      }),
      [],
    ),
  },
  'A virtual address.',
);

export const SteeringSchema = closed(
  {
    addresses: withDefault(Type.Array(VirtualAddressSchema, { maxItems: ADDRESSES_MAX_COUNT }), []),
    takeWithoutQuorum: withDefault(
      Type.Boolean({
        description:
          'true: if a majority of nodes is lost, holders keep their addresses, and a survivor takes addresses on which nobody answers. If the network is divided instead, both sides can then have an address.',
      }),
      false,
    ),
    leaseMs: withDefault(
      Type.Integer({
        minimum: LEASE_MIN_MS,
        maximum: 60_000,
        description:
          'A node that fails without a sign keeps its addresses for this long. Increase it if the nodes or their network can stall for more than 300 ms.',
      }),
      LEASE_MIN_MS,
    ),
    bgp: orNull(BgpSchema),
    dns: orNull(DnsSchema),
  },
  'How clients reach healthy nodes.',
);

export type VirtualAddress = CompleteStatic<typeof VirtualAddressSchema>;
export type SteeringConfig = CompleteStatic<typeof SteeringSchema>;
export type StoredSteering = StoredStatic<typeof SteeringSchema>;
