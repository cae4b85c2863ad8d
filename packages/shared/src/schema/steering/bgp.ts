/**
 * Schema of `steering.bgp`: the routers to which the nodes announce virtual addresses, and the attributes of the
 * routes. Rules that involve several fields are in `relations-bgp.ts`.
 */
import Type from 'typebox';
import { closed, type CompleteStatic, id, orNull, since, widened, withDefault } from '../language/build.ts';
import { portNumber } from '../language/fields.ts';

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
        description:
          "The time between BFD packets in both directions. The longer of the node's and the router's intervals applies.",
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
  'Enables Bidirectional Forwarding Detection with a directly connected router. If null, BFD is disabled.',
);

const routerAddress = Type.String({
  maxLength: 45,
  description: 'The IPv4 or IPv6 address of the router. If null, the router is discovered on `interface`.',
});

const sessionFields = {
  asn: asn('The autonomous system of the router. If it equals that of the node, the session is internal (iBGP).'),
  port: withDefault(portNumber('The TCP port on which the router accepts sessions.'), 179),
  localAddress: orNull(
    Type.String({
      maxLength: 45,
      description:
        'The source address of the session. It requires exactly one node in `nodes`. If null, the kernel chooses the address.',
    }),
  ),
  nodes: withDefault(
    Type.Array(id('The name of a node.'), {
      maxItems: BGP_NODES_MAX_COUNT,
      description: 'The nodes that connect to this router. If the list is empty, all nodes connect.',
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
            description: 'The network interface for a session over IPv6 link-local addresses (unnumbered peering).',
          }),
        ),
      ),
      passwordFile: since(
        5,
        orNull(
          Type.String({
            maxLength: 1_024,
            description:
              'The absolute path of a file on each node that contains the TCP MD5 password. The file name must contain "bgp".',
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
    name: id('The ID of the cluster member to which these overrides apply.'),
    asn: orNull(asn('Overrides `bgp.asn`, for networks with an autonomous system per rack or machine.')),
    med: orNull(uint32('Overrides `bgp.med`. Routers prefer the nodes with the lowest value.')),
    localPreference: orNull(
      uint32('Overrides `bgp.localPreference`. Routers in the same AS prefer the nodes with the highest value.'),
    ),
    prependCount: orNull(prependCount('How many extra times this node prepends its AS number to the AS path.')),
  },
  'Overrides for one node. Fields that are null use the cluster-wide value.',
);

export const BgpSchema = closed(
  {
    asn: asn('The autonomous system that routers expect the nodes in. 64512 to 65534 are for private use.'),
    neighbors: Type.Array(BgpNeighborSchema, {
      minItems: 1,
      maxItems: BGP_NEIGHBORS_MAX_COUNT,
      description: 'The routers that nodes connect to.',
    }),
    communities: withDefault(
      Type.Array(
        Type.String({
          maxLength: 32,
          description: 'A community such as 65010:100, or a large community such as 65010:1:100.',
        }),
        {
          maxItems: BGP_COMMUNITIES_MAX_COUNT,
          description: 'Tags on every route, such as `65010:100`, which the policies of routers can match.',
        },
      ),
      [],
    ),
    holdMs: withDefault(
      Type.Integer({
        minimum: 3_000,
        maximum: 65_535_000,
        description:
          "The BGP hold time, which must be a whole number of seconds. The shorter of the node's and the router's values applies.",
      }),
      9_000,
    ),
    gracefulShutdownMs: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 60_000,
        description:
          'How long a draining or stopping node announces the graceful shutdown community (65535:0) before it withdraws its routes.',
      }),
      1_000,
    ),
    med: since(
      5,
      orNull(uint32('The multi-exit discriminator. Routers prefer the lowest value. If null, none is sent.')),
    ),
    localPreference: since(
      5,
      withDefault(
        uint32('The local preference, which is sent only to routers in the same AS. Routers prefer the highest value.'),
        100,
      ),
    ),
    prependCount: since(
      5,
      withDefault(
        prependCount('How many extra times the AS number is prepended to the AS path for routers in another AS.'),
        0,
      ),
    ),
    nodes: since(
      5,
      withDefault(
        Type.Array(BgpNodeSchema, {
          maxItems: BGP_NODES_MAX_COUNT,
          description: 'Gives individual nodes their own AS number, or makes routers prefer some of them.',
        }),
        [],
      ),
    ),
    announce: since(
      5,
      withDefault(
        Type.Array(id('The name of a virtual address.'), {
          maxItems: ANNOUNCED_MAX_COUNT,
          description:
            'The addresses in `single` mode that their holder announces. Anycast addresses are always announced.',
        }),
        [],
      ),
    ),
  },
  'Announces virtual addresses to routers over BGP.',
);

export type BfdConfig = CompleteStatic<typeof BfdSchema>;
export type BgpNeighbor = CompleteStatic<typeof BgpNeighborSchema>;
export type BgpConfig = CompleteStatic<typeof BgpSchema>;
