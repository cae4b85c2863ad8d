/** Schema of a pool's connections to its backends. */
import Type from 'typebox';
import { closed, id, oneOf, orNull, since, sparse, withDefault } from '../language/build.ts';
import { durationMs, text } from '../language/fields.ts';

const ALT_NAMES_MAX_COUNT = 16;

export const BackendTlsSchema = closed(
  {
    verify: withDefault(
      Type.Boolean({
        description: 'If false, any certificate is accepted, so another server could pose as the backend.',
      }),
      true,
    ),
    ca: orNull(
      id('The name of the CA bundle that verifies backends. If null, the CAs of the system and of Node.js are used.'),
    ),
    serverName: orNull(text("The name that the backend's certificate must have.")),
    clientCertificate: orNull(id('The name of the client certificate to present to backends.')),
    subjectAltNames: sparse(
      7,
      Type.Array(
        Type.String({
          pattern: '^([-*.\\w]{1,253}|[A-Za-z][-+.A-Za-z0-9]*://[!-~]{0,1000})$',
          description: 'A host name, or a URI such as `spiffe://example.com/app`.',
        }),
        {
          minItems: 1,
          maxItems: ALT_NAMES_MAX_COUNT,
          description:
            "The backend's certificate must have one of these subject alternative names. `serverName` is then only sent as SNI.",
        },
      ),
    ),
  },
  'TLS settings for connections to backends. If null, TLS is not used.',
);

export const UpstreamSchema = closed(
  {
    protocol: withDefault(
      oneOf(
        ['http1', 'h2c', 'h2'],
        'The HTTP version to use: HTTP/1.1 (`http1`), HTTP/2 without TLS (`h2c`) or HTTP/2 with TLS (`h2`).',
      ),
      'http1',
    ),
    tls: orNull(BackendTlsSchema),
    proxyProtocol: withDefault(
      oneOf(
        ['none', 'v1', 'v2'],
        "The version of the PROXY protocol header to send to backends. For the requests of `forward-auth` and `mirror`, it has the client's address, the destination 127.0.0.1, and the ports 0. From a `tcp` listener with `tls`, `v2` has the extensions PP2_TYPE_AUTHORITY, PP2_TYPE_ALPN and PP2_TYPE_SSL, in place of any received ones. The last includes the common name of a verified client certificate.",
      ),
      'none',
    ),
    connectTimeoutMs: withDefault(
      durationMs(10, 'An attempt to connect that takes longer fails, and can be retried as a `connect-failure`.'),
      2_000,
    ),
    responseTimeoutMs: withDefault(
      durationMs(
        0,
        "The maximum time from the end of a request to the start of its response. With 0, only the listener's `requestMs` applies. It applies to each attempt, and is the only timeout that causes a retry on `timeout`.",
      ),
      0,
    ),
    maxConnections: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description: 'The maximum number of concurrent requests or TCP connections per backend. 0 means no limit.',
      }),
      0,
    ),
    maxConnectionsScope: sparse(
      5,
      oneOf(
        ['node', 'cluster'],
        'Whether `maxConnections` applies to the whole `cluster`, which is the default, or to each `node`, which is the default for a pool of the kernel engine. With `cluster`, a node that would borrow more than about ten connections per second uses any backend of the same priority, zone and weight instead. If the limit is below the number of nodes, some have no share: they borrow a connection, which they cannot do while they are cut off.',
      ),
    ),
    maxPending: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description:
          'The maximum number of queued requests or TCP connections per backend and proxy thread. 0 means 1,024. Without `maxConnections`, an adaptive pool whose queue is full sends further requests to the backends instead of refusing them.',
      }),
      0,
    ),
    queueTimeoutMs: withDefault(
      durationMs(
        0,
        'The maximum time that a request or TCP connection waits in the queue. It does not apply to requests that an adaptive pool holds back because the backends have no free workers.',
      ),
      1_000,
    ),
    reconnectMs: since(
      4,
      withDefault(
        durationMs(
          0,
          'How long requests and TCP connections wait for a backend that refuses connections, if no other is available. `queueTimeoutMs` also limits this time.',
        ),
        0,
      ),
    ),
    rotateAddresses: sparse(
      6,
      Type.Boolean({
        description:
          "If true, new TCP connections use the addresses of a backend's host name in turn. By default, they use the first one that accepts. Light traffic can stay on one connection, and the name remains one backend for health checks, limits and sessions.",
      }),
    ),
    keepAliveMs: withDefault(durationMs(0, 'How long idle backend connections stay open.'), 60_000),
    maxConnectionAgeMs: since(
      4,
      withDefault(
        durationMs(0, 'A backend connection that is older than this gets no new requests. 0 means no limit.'),
        0,
      ),
    ),
  },
  'The protocol, encryption, timeouts and limits of connections to the backends.',
);
