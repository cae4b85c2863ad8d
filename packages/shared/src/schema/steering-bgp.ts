/**
 * Schema of `steering.bgp`: the routers to which the nodes announce virtual addresses, and the attributes of the routes. Rules that
 * involve several fields are in `relations-bgp.ts`.
 */
import Type from 'typebox';
import { closed, type CompleteStatic, id, orNull, since, widened, withDefault } from './build.ts';

export const BGP_NEIGHBORS_MAX_COUNT = 32;
export const BGP_COMMUNITIES_MAX_COUNT = 32;
export const ASN_MAX = 4_294_967_295;
export const BGP_NODES_MAX_COUNT = 64;
const ANNOUNCED_MAX_COUNT = 256;
const PREPEND_MAX_COUNT = 16;
const UINT32_MAX = 4_294_967_295;

const asn = (description: string) => Type.Integer({ minimum: 1, maximum: ASN_MAX, description });
const uint32 = (description: string) => Type.Integer({ minimum: 0, maximum: UINT32_MAX, description });
const prependCount = (description: string) => Type.Integer({ minimum: 0, maximum: PREPEND_MAX_COUNT, description });

const BfdSchema = closed(
  {
    intervalMs: withDefault(
      Type.Integer({
        minimum: 50,
        maximum: 10_000,
        description: 'Time between BFD packets in both directions. The longer time of both sides applies.',
      }),
      250,
    ),
    multiplier: withDefault(
      Type.Integer({
        minimum: 2,
        maximum: 255,
        description: 'The router drops the routes of a node after this many intervals without a packet.',
      }),
      3,
    ),
  },
  'Bidirectional Forwarding Detection with a directly connected router. null: off.',
);

const routerAddress = Type.String({
  maxLength: 45,
  description: 'IPv4 or IPv6 address of the router. null: the router that is found on `interface`.',
});

const sessionFields = {
  asn: asn('AS number of the router.'),
  port: withDefault(Type.Integer({ minimum: 1, maximum: 65_535, description: 'Port of the router.' }), 179),
  localAddress: orNull(
    Type.String({
      maxLength: 45,
      description:
        'Address of the node that the session uses; only if `nodes` has exactly one node. null: the kernel chooses.',
    }),
  ),
  nodes: withDefault(
    Type.Array(id('Node.'), {
      maxItems: BGP_NODES_MAX_COUNT,
      description: 'Nodes that connect to this router. Empty: all nodes.',
    }),
    [],
  ),
};

export const BgpNeighborSchema = widened(
  5,
  closed(
    {
      address: orNull(routerAddress),
      ...sessionFields,
      interface: since(
        5,
        orNull(
          Type.String({
            pattern: '^[A-Za-z0-9._-]{1,15}$',
            description: 'Network interface of a session over IPv6 link-local addresses (unnumbered peering).',
          }),
        ),
      ),
      passwordFile: since(
        5,
        orNull(
          Type.String({
            maxLength: 1_024,
            description: 'File on each node with the TCP MD5 password. An absolute path; the name must contain "bgp".',
          }),
        ),
      ),
      bfd: since(5, orNull(BfdSchema)),
    },
    'A router that nodes connect to.',
  ),
  closed({ address: routerAddress, ...sessionFields }, 'A router that nodes connect to.'),
);

const BgpNodeSchema = closed(
  {
    name: id('Node.'),
    asn: orNull(asn('AS number of this node.')),
    med: orNull(uint32('Multi-exit discriminator of this node.')),
    localPreference: orNull(uint32('Local preference of this node.')),
    prependCount: orNull(prependCount('Additional copies of the AS number of this node in the AS path.')),
  },
  'Values for one node. null: the value for all nodes applies.',
);

export const BgpSchema = closed(
  {
    asn: asn('AS number of the nodes.'),
    neighbors: Type.Array(BgpNeighborSchema, { minItems: 1, maxItems: BGP_NEIGHBORS_MAX_COUNT }),
    communities: withDefault(
      Type.Array(
        Type.String({
          maxLength: 32,
          description: 'Community such as 65010:100, or large community such as 65010:1:100.',
        }),
        { maxItems: BGP_COMMUNITIES_MAX_COUNT },
      ),
      [],
    ),
    holdMs: withDefault(
      Type.Integer({
        minimum: 3_000,
        maximum: 65_535_000,
        description: 'Whole seconds after which a silent session ends. The shorter time of both sides applies.',
      }),
      9_000,
    ),
    gracefulShutdownMs: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 60_000,
        description:
          'When a node drains or stops: time between the graceful shutdown community (65535:0) and the withdrawal.',
      }),
      1_000,
    ),
    med: since(5, orNull(uint32('Multi-exit discriminator; routers prefer the lowest. null: not sent.'))),
    localPreference: since(
      5,
      withDefault(uint32('Sent only to routers in the same AS, which prefer the highest.'), 100),
    ),
    prependCount: since(
      5,
      withDefault(prependCount('Additional copies of the AS number in the AS path, for routers in another AS.'), 0),
    ),
    nodes: since(5, withDefault(Type.Array(BgpNodeSchema, { maxItems: BGP_NODES_MAX_COUNT }), [])),
    announce: since(
      5,
      withDefault(
        Type.Array(id('Name of an address.'), {
          maxItems: ANNOUNCED_MAX_COUNT,
          description: 'Addresses of mode single that their holder announces. Anycast addresses are always announced.',
        }),
        [],
      ),
    ),
  },
  'Announces virtual addresses to routers.',
);

export type BfdConfig = CompleteStatic<typeof BfdSchema>;
export type BgpNeighbor = CompleteStatic<typeof BgpNeighborSchema>;
export type BgpConfig = CompleteStatic<typeof BgpSchema>;
