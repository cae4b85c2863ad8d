/** Schema of a listener and its routes: where clients connect, and which pool answers what. Relations are in `relations.ts`. */
import Type from 'typebox';
import {
  closed,
  type CompleteStatic,
  type GivenStatic,
  headerMap,
  id,
  longerList,
  oneOf,
  orNull,
  since,
  token,
  type StoredStatic,
  withDefault,
} from './build.ts';
import {
  DEFAULT_CONNECTIONS_COUNT,
  BODY_MAX_BYTES,
  CIDRS_MAX_COUNT,
  DURATION_MAX_MS,
  HEADER_EDITS_MAX_COUNT,
  HEADER_VALUE_MAX_CHARS,
  LEVEL_4_MAX_COUNT,
  LISTENER_ADDRESSES_MAX_COUNT,
  ROUTES_MAX_COUNT,
  SPLITS_MAX_COUNT,
  TEXT_MAX_CHARS,
  WEIGHT_MAX,
} from './limits.ts';

const text = (description: string) => Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS, description });
const durationMs = (minimum: number, description: string) =>
  Type.Integer({ minimum, maximum: DURATION_MAX_MS, description });
const ratio = (description: string) => Type.Number({ minimum: 0, maximum: 1, description });
const cidrs = (description: string) =>
  Type.Array(Type.String({ maxLength: 64 }), { maxItems: CIDRS_MAX_COUNT, description });

const HeaderEditsSchema = {
  set: withDefault(headerMap(HEADER_VALUE_MAX_CHARS, HEADER_EDITS_MAX_COUNT), {}),
  remove: withDefault(Type.Array(token('Header name.'), { maxItems: HEADER_EDITS_MAX_COUNT }), []),
};

export const RouteSchema = closed(
  {
    match: withDefault(
      closed(
        {
          host: orNull(
            text('Exact host name, or `*.example.com` for all subdomains. Case-insensitive, without a port.'),
          ),
          pathPrefix: orNull(text('Matches this path and all paths below it.')),
          path: orNull(text('Matches exactly this path.')),
          method: orNull(token('Method, e.g. GET.')),
          header: withDefault(headerMap(HEADER_VALUE_MAX_CHARS, HEADER_EDITS_MAX_COUNT), {}),
          sni: orNull(text('Server name of a TLS client; on tls listeners only.')),
        },
        'All given conditions must match. Without conditions, every request matches.',
      ),
      {},
    ),
    pool: orNull(id('Pool that handles the request. Set either `pool` or `redirect`.')),
    split: withDefault(
      Type.Array(
        closed({
          pool: id('Pool that gets this share.'),
          weight: Type.Integer({ minimum: 0, maximum: WEIGHT_MAX, description: 'Percent of the requests.' }),
        }),
        {
          maxItems: SPLITS_MAX_COUNT,
          description: 'Percentages of requests for other pools; the rest goes to `pool`.',
        },
      ),
      [],
    ),
    redirect: orNull(
      closed({
        scheme: orNull(oneOf(['http', 'https'])),
        host: orNull(text('Host of the redirect.')),
        path: orNull(text('Path of the redirect.')),
        status: withDefault(oneOf([301, 302, 303, 307, 308] as const), 308),
      }),
    ),
    rewrite: withDefault(
      closed({
        pathPrefix: orNull(text('Replaces the part matched by `match.pathPrefix`.')),
        host: orNull(text('Host header for the backend.')),
      }),
      {},
    ),
    headers: withDefault(closed({ ...HeaderEditsSchema, response: withDefault(closed(HeaderEditsSchema), {}) }), {}),
  },
  'The first matching route is used.',
);

export const ListenerTlsSchema = closed({
  certificates: withDefault(
    longerList(id('Certificate name.'), ROUTES_MAX_COUNT, LEVEL_4_MAX_COUNT.routes, 'The first is the default.'),
    [],
  ),
  clientCa: orNull(id('Certificate with the CA that signs client certificates.')),
  clientAuth: withDefault(
    oneOf(['require', 'optional'], 'With a clientCa: whether clients need a certificate.'),
    'require',
  ),
  minVersion: withDefault(oneOf(['1.2', '1.3']), '1.2'),
  alpn: withDefault(Type.Array(oneOf(['h2', 'http/1.1']), { maxItems: 2 }), ['h2', 'http/1.1']),
});

export const ListenerSchema = closed(
  {
    name: id('Name.'),
    port: Type.Integer({
      minimum: 1,
      maximum: 65_535,
      description: 'Each node adds its port offset.',
    }),
    addresses: since(
      5,
      withDefault(
        Type.Array(Type.String({ minLength: 1, maxLength: 64 }), {
          maxItems: LISTENER_ADDRESSES_MAX_COUNT,
          description:
            "Names of virtual addresses, or IP addresses, on which it accepts. Empty: each node's bind address, except for the addresses of other listeners on this port.",
        }),
        [],
      ),
    ),
    protocol: oneOf(['http', 'https', 'tcp', 'tls', 'udp'], 'tls: passed through by server name, not terminated.'),
    engine: since(
      4,
      withDefault(
        oneOf(
          ['proxy', 'kernel', 'auto'],
          'For tcp and udp. kernel: the kernel of each node passes packets of virtual addresses on to the backends, which answer clients directly; connections outlive their node. auto: where that is not possible, the proxy serves.',
        ),
        'proxy',
      ),
    ),
    gateway: since(
      4,
      orNull(
        id(
          'With engine kernel or auto: virtual address that backends use as their gateway, so that their answers pass a node. null: backends answer clients directly.',
        ),
      ),
    ),
    tls: orNull(ListenerTlsSchema),
    proxyProtocol: withDefault(
      closed({
        accept: withDefault(Type.Boolean(), false),
        trusted: withDefault(cidrs('Networks that may send PROXY headers.'), []),
      }),
      {},
    ),
    trustedProxies: withDefault(cidrs('Networks whose X-Forwarded-* headers are trusted.'), []),
    maxConnections: withDefault(
      Type.Integer({ minimum: 1, maximum: 1_000_000, description: 'Per node.' }),
      DEFAULT_CONNECTIONS_COUNT,
    ),
    maxConnectionsPerClient: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description: 'Per client address (IPv6: per /64) and proxy thread. 0: no limit.',
      }),
      0,
    ),
    maxConnectionAgeMs: withDefault(durationMs(0, '0: no limit.'), 0),
    abortOnClose: since(
      5,
      withDefault(
        Type.Boolean({
          description:
            'true: cancel a request as soon as its HTTP/1 client closes its sending side. Clients that half-close get no response.',
        }),
        false,
      ),
    ),
    maxRequestBodyBytes: withDefault(
      Type.Integer({ minimum: 0, maximum: BODY_MAX_BYTES, description: '0: no limit.' }),
      0,
    ),
    maxResponseBodyBytes: withDefault(
      Type.Integer({ minimum: 0, maximum: BODY_MAX_BYTES, description: 'A larger response is an error. 0: no limit.' }),
      0,
    ),
    timeouts: withDefault(
      closed({
        headerMs: withDefault(durationMs(10, 'Time to receive the complete request headers.'), 10_000),
        idleMs: withDefault(durationMs(10, 'Idle time between requests, and within a body.'), 75_000),
        requestMs: withDefault(durationMs(10, 'From the end of a request to the start of its response.'), 60_000),
        tunnelMs: withDefault(durationMs(10, 'Idle time of tunnels and of tcp and tls connections.'), 3_600_000),
        udpIdleMs: withDefault(durationMs(10, 'Idle time of a UDP session.'), 30_000),
      }),
      {},
    ),
    accessLog: withDefault(
      closed({ sampleRatio: withDefault(ratio('Share of requests to log. 0: none, 1: all.'), 0) }),
      {},
    ),
    traceContext: withDefault(
      closed({
        startRatio: withDefault(ratio('Share of requests without a W3C trace context for which one is started.'), 0),
      }),
      {},
    ),
    routes: withDefault(longerList(RouteSchema, ROUTES_MAX_COUNT, LEVEL_4_MAX_COUNT.routes), []),
  },
  'A port for clients.',
);

/** As written by people: defaults may be left out. */
export type ListenerInput = GivenStatic<typeof ListenerSchema>;
/** Normalised: every property there. */
export type ListenerConfig = CompleteStatic<typeof ListenerSchema>;
/** As the replicated state has it: see `levels.ts`. */
export type StoredListener = StoredStatic<typeof ListenerSchema>;
export type RouteConfig = CompleteStatic<typeof RouteSchema>;

/** Complete, so that a new protocol does not pass the type checker before it has its line. */
const TRANSPORTS: Readonly<Record<ListenerConfig['protocol'], 'tcp' | 'udp'>> = {
  http: 'tcp',
  https: 'tcp',
  tcp: 'tcp',
  tls: 'tcp',
  udp: 'udp',
};

/** What a listener's port is opened for; tcp where a document that nobody has checked yet names no protocol that there is. */
export function transportOf(protocol: unknown): 'tcp' | 'udp' {
  return Object.entries(TRANSPORTS).find(([name]) => name === protocol)?.[1] ?? 'tcp';
}
