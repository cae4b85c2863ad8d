/** Schema of a pool and its backends: who answers, how one is chosen, how health is judged. Relations are in `relations.ts`. */
import Type, { type Static } from 'typebox';
import {
  closed,
  type CompleteStatic,
  type GivenStatic,
  id,
  oneOf,
  orNull,
  since,
  stringMap,
  token,
  type StoredStatic,
  withDefault,
} from './build.ts';
import { DiscoverSchema } from './discover.ts';
import {
  BACKENDS_MAX_COUNT,
  DURATION_MAX_MS,
  PIN_TTL_MAX_MS,
  PRIORITY_MAX,
  TAGS_MAX_COUNT,
  TEXT_MAX_CHARS,
  WEIGHT_MAX,
} from './limits.ts';

const durationMs = (minimum: number, description?: string) =>
  Type.Integer({ minimum, maximum: DURATION_MAX_MS, ...(description === undefined ? {} : { description }) });
const text = (description: string) => Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS, description });

const weight = Type.Integer({ minimum: 0, maximum: WEIGHT_MAX, description: '0: no new requests.' });
const state = oneOf(
  ['enabled', 'draining', 'maintenance'],
  'draining: existing sessions only. maintenance: no requests.',
);

export const BackendSchema = closed({
  id: id('Unique in its pool.'),
  address: Type.String({
    maxLength: 280,
    description: 'HOST:PORT; an IPv6 address in brackets.',
  }),
  weight: withDefault(weight, 100),
  state: withDefault(state, 'enabled'),
  priority: withDefault(
    Type.Integer({
      minimum: 0,
      maximum: PRIORITY_MAX,
      description: 'Backends with a higher number are used only if none with a lower one is available.',
    }),
    0,
  ),
  tags: withDefault(stringMap('^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$', TEXT_MAX_CHARS, TAGS_MAX_COUNT), {}),
});

const BackendTlsSchema = closed({
  verify: withDefault(Type.Boolean(), true),
  ca: orNull(id("Certificate whose PEM is the CA; the system's where not given.")),
  serverName: orNull(text('Expected name in the certificate.')),
  clientCertificate: orNull(id('Client certificate for the backends.')),
});

export const HealthSchema = closed({
  protocol: withDefault(oneOf(['http', 'tcp', 'grpc', 'none']), 'http'),
  path: withDefault(Type.String({ pattern: '^/[^\\s#]*$', maxLength: TEXT_MAX_CHARS }), '/ready'),
  method: withDefault(token('Method.'), 'GET'),
  host: orNull(text('Host header of the check; default: the address of the backend.')),
  expectStatus: withDefault(
    Type.Array(Type.Integer({ minimum: 100, maximum: 599 }), { minItems: 1, maxItems: 100 }),
    [200],
  ),
  port: orNull(
    Type.Integer({ minimum: 1, maximum: 65_535, description: 'Port of the check; default: the port of the backend.' }),
  ),
  tls: since(
    4,
    withDefault(Type.Boolean({ description: 'false: check without TLS, even if the pool has upstream.tls.' }), true),
  ),
  tlsOptions: since(
    5,
    orNull({ ...BackendTlsSchema, description: 'Check with TLS and these options instead of upstream.tls.' }),
  ),
  proxyProtocol: since(
    4,
    withDefault(
      Type.Boolean({ description: 'false: check without a PROXY header, even if the pool sends one.' }),
      true,
    ),
  ),
  timeoutMs: withDefault(durationMs(10, 'At most intervalMs.'), 2_000),
  intervalMs: withDefault(durationMs(50, 'Time between two checks by a node.'), 5_000),
  unhealthyAfter: withDefault(
    Type.Integer({
      minimum: 1,
      maximum: 100,
      description: 'Consecutive failures until a node considers the backend down.',
    }),
    2,
  ),
  healthyAfter: withDefault(
    Type.Integer({
      minimum: 1,
      maximum: 100,
      description: 'Consecutive successes until a node considers the backend up.',
    }),
    2,
  ),
  observers: withDefault(oneOf(['majority', 'any', 'all'], 'How many nodes must consider a backend down.'), 'majority'),
});

/** Attributes of the cookie of `type: cookie`. The path and the domain go into a header field as they are. */
const AffinityCookieSchema = closed({
  sameSite: withDefault(oneOf(['lax', 'strict', 'none'], 'none: also for requests from other sites.'), 'lax'),
  secure: withDefault(
    oneOf(['auto', 'always', 'never'], 'auto: where the client speaks TLS, with Flotilla or with a trusted proxy.'),
    'auto',
  ),
  domain: orNull(
    Type.String({
      pattern: '^\\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$',
      maxLength: 253,
      description: 'The cookie is also for subdomains of this name; default: only for the host of the request.',
    }),
  ),
  path: withDefault(
    Type.String({
      pattern: '^/[!-:<-~]*$',
      maxLength: TEXT_MAX_CHARS,
      description: 'Requests with other paths come without the cookie and begin new sessions.',
    }),
    '/',
  ),
  httpOnly: withDefault(Type.Boolean({ description: 'false: scripts can read the cookie.' }), true),
});

export const PoolSchema = closed(
  {
    name: id('Name.'),
    algorithm: withDefault(
      oneOf(['round-robin', 'least-connections', 'p2c', 'ewma', 'random', 'rendezvous', 'maglev']),
      'round-robin',
    ),
    hash: withDefault(
      closed({
        on: withDefault(
          Type.String({
            pattern: "^(source-ip|path|(header|cookie|query):[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128})$",
            description: 'source-ip, path, header:NAME, cookie:NAME or query:NAME.',
          }),
          'source-ip',
        ),
      }),
      {},
    ),
    boundedLoadRatio: withDefault(
      Type.Number({
        minimum: 0,
        maximum: 100,
        description: 'For rendezvous and maglev: maximum load of a backend relative to the mean. 0: no limit.',
      }),
      0,
    ),
    affinity: orNull(
      closed({
        type: oneOf(
          ['cookie', 'source-ip', 'header', 'cookie-learn'],
          'cookie: a signed cookie set by Flotilla. The other types are stored in the cluster; cookie-learn uses a cookie of the application.',
        ),
        name: withDefault(
          Type.String({ maxLength: 128, description: 'Name of the cookie or header. Default for `cookie`: FLOTILLA.' }),
          '',
        ),
        ttlMs: withDefault(Type.Integer({ minimum: 1_000, maximum: PIN_TTL_MAX_MS }), 3_600_000),
        strict: withDefault(
          Type.Boolean({ description: 'true: answer 503 if the backend of the session is not available.' }),
          false,
        ),
        cookie: since(4, withDefault(AffinityCookieSchema, {})),
      }),
    ),
    health: withDefault(HealthSchema, {}),
    outlier: orNull(
      closed({
        consecutiveErrors: withDefault(
          Type.Integer({ minimum: 1, maximum: 10_000, description: 'Consecutive failed requests.' }),
          5,
        ),
        baseEjectionMs: withDefault(
          durationMs(100, 'Multiplied by the number of ejections, up to five minutes.'),
          30_000,
        ),
        maxEjectedRatio: withDefault(
          Type.Number({
            minimum: 0,
            maximum: 1,
            description:
              'Share of the pool; at least one backend can be ejected, but never the last available one. 0: none.',
          }),
          0.33,
        ),
      }),
    ),
    retry: withDefault(
      closed({
        attempts: withDefault(Type.Integer({ minimum: 0, maximum: 10, description: 'Attempts after the first.' }), 2),
        on: withDefault(
          Type.Array(oneOf(['connect-failure', 'reset', 'timeout', 502, 503, 504] as const), { maxItems: 6 }),
          ['connect-failure', 'reset'],
        ),
        budgetRatio: withDefault(
          Type.Number({
            minimum: 0,
            maximum: 1,
            description: "Limits retries to this share of the pool's recent requests.",
          }),
          0.2,
        ),
        budgetMinCount: withDefault(
          Type.Integer({
            minimum: 0,
            maximum: 1_000,
            description: 'Retries per ten seconds and proxy thread that are always allowed.',
          }),
          3,
        ),
      }),
      {},
    ),
    slowStartMs: withDefault(durationMs(0, 'Time in which a recovered backend returns to its full weight.'), 0),
    failOpen: withDefault(
      Type.Boolean({ description: 'true: if all backends are down, try them anyway instead of answering 503.' }),
      false,
    ),
    closeWhenDown: since(
      4,
      withDefault(
        Type.Boolean({
          description:
            'Listeners tcp and tls: close connections whose backend goes down, so that clients connect anew.',
        }),
        false,
      ),
    ),
    drainDeadlineMs: since(
      4,
      withDefault(durationMs(0, 'A backend that has been draining for so long goes into maintenance. 0: never.'), 0),
    ),
    upstream: withDefault(
      closed({
        protocol: withDefault(oneOf(['http1', 'h2c', 'h2']), 'http1'),
        tls: orNull(BackendTlsSchema),
        proxyProtocol: withDefault(oneOf(['none', 'v1', 'v2']), 'none'),
        connectTimeoutMs: withDefault(durationMs(10), 2_000),
        responseTimeoutMs: withDefault(
          durationMs(0, 'From the end of a request to the start of its response. 0: requestMs of the listener.'),
          0,
        ),
        maxConnections: withDefault(
          Type.Integer({
            minimum: 0,
            maximum: 1_000_000,
            description: 'Concurrent requests or TCP connections per backend and node. 0: no limit.',
          }),
          0,
        ),
        maxPending: withDefault(
          Type.Integer({
            minimum: 0,
            maximum: 1_000_000,
            description: 'Queued requests per backend and proxy thread. 0: 1,024.',
          }),
          0,
        ),
        queueTimeoutMs: withDefault(durationMs(0, 'Maximum time in the queue.'), 1_000),
        reconnectMs: since(
          4,
          withDefault(
            durationMs(
              0,
              'How long requests wait for a backend that refuses connections, if no other is available; also limited by queueTimeoutMs.',
            ),
            0,
          ),
        ),
        keepAliveMs: withDefault(durationMs(0, 'How long idle backend connections stay open.'), 60_000),
        maxConnectionAgeMs: since(
          4,
          withDefault(durationMs(0, 'After this a backend connection takes no more requests. 0: no limit.'), 0),
        ),
      }),
      {},
    ),
    discover: since(4, orNull(DiscoverSchema)),
    backends: withDefault(Type.Array(BackendSchema, { maxItems: BACKENDS_MAX_COUNT }), []),
  },
  'A group of equivalent backends, and how one is selected.',
);

/** What `PATCH …/backends/:id` takes: the numbers that change while traffic runs. */
export const BackendPatchSchema = closed({ weight: Type.Optional(weight), state: Type.Optional(state) });

export type BackendInput = GivenStatic<typeof BackendSchema>;
export type BackendConfig = CompleteStatic<typeof BackendSchema>;
export type HealthConfig = CompleteStatic<typeof HealthSchema>;
export type PoolInput = GivenStatic<typeof PoolSchema>;
export type PoolConfig = CompleteStatic<typeof PoolSchema>;
export type StoredBackend = StoredStatic<typeof BackendSchema>;
export type StoredPool = StoredStatic<typeof PoolSchema>;
export type BackendPatch = Static<typeof BackendPatchSchema>;
