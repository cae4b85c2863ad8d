/** Schema of a pool: its backends, balancing, health checks and retries. Cross-field rules are in `relations.ts`. */
import Type from 'typebox';
import {
  closed,
  type CompleteStatic,
  type GivenStatic,
  id,
  oneOf,
  orNull,
  since,
  sparse,
  stringMap,
  token,
  type StoredStatic,
  withDefault,
} from '../language/build.ts';
import { durationMs, portNumber, ratio, text } from '../language/fields.ts';
import { DiscoverSchema } from './discover.ts';
import { BACKENDS_MAX_COUNT, PRIORITY_MAX, TAGS_MAX_COUNT, TEXT_MAX_CHARS, WEIGHT_MAX } from '../limits.ts';
import { AffinitySchema } from './affinity.ts';
import { HEALTH_CONTENT_FIELDS } from './health.ts';
import { BackendTlsSchema, UpstreamSchema } from './upstream.ts';

const weight = Type.Integer({
  minimum: 0,
  maximum: WEIGHT_MAX,
  description: 'The relative share of traffic for the backend. With 0, it gets no new requests.',
});
const state = oneOf(
  ['enabled', 'draining', 'maintenance'],
  'The administrative state. A `draining` backend serves only existing sessions, and a backend in `maintenance` gets no requests.',
);

export const BackendSchema = closed(
  {
    id: id('Identifies the backend in commands, metrics and sticky sessions. It must be unique within its pool.'),
    address: Type.String({
      maxLength: 280,
      description:
        'The address of the backend, as HOST:PORT. Write IPv6 addresses in brackets. `unix:PATH` is a Unix socket on each node. Its default server name for TLS is `localhost`. UDP listeners, `backendPort`, the kernel engine, DNS records and providers cannot use sockets.',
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
    tags: withDefault(
      stringMap(
        '^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$',
        TEXT_MAX_CHARS,
        TAGS_MAX_COUNT,
        'Arbitrary labels. Nodes prefer backends whose `zone` tag equals their own zone.',
      ),
      {},
    ),
    healthPort: sparse(6, portNumber("The port to check on this backend. It overrides the pool's `health.port`.")),
  },
  'A server that receives traffic from a pool.',
);

export const HealthSchema = closed(
  {
    protocol: withDefault(
      oneOf(
        ['http', 'tcp', 'grpc', 'none', 'redis', 'postgresql', 'mysql', 'smtp'],
        'The type of health check. Unless a field of HTTP checks is set, the default is `tcp` for a pool without HTTP listeners that a `tcp` or `tls` listener uses, and `none` for one that only `udp` listeners use, or `tcp` if it has `port`. `none` disables active health checks. `smtp` expects the greeting 220 and a successful EHLO or HELO, so raise `timeoutMs` for a server that delays its greeting, as postscreen does. It uses implicit TLS with `tlsOptions`, and never STARTTLS.',
        { redis: 5, postgresql: 5, mysql: 5, smtp: 5 },
      ),
      'http',
    ),
    path: withDefault(
      Type.String({
        pattern: '^/[^\\s#]*$',
        maxLength: TEXT_MAX_CHARS,
        description:
          'The path that HTTP health checks request. For gRPC, the service name; `/` or `/ready` checks the whole server.',
      }),
      '/ready',
    ),
    method: withDefault(token('The method of HTTP health checks. `HEAD` avoids transferring the body.'), 'GET'),
    host: orNull(
      text(
        "The Host header of health checks. If null, the backend's address is used. For `smtp`, the name in EHLO. For a Unix socket, the default is `localhost`.",
      ),
    ),
    expectStatus: withDefault(
      Type.Array(Type.Integer({ minimum: 100, maximum: 599 }), {
        minItems: 1,
        maxItems: 100,
        description:
          'The HTTP status codes that count as healthy. If `path` is set, the default is 200. Otherwise it is those of pages, redirects, and responses such as 401 and 404.',
      }),
      [200],
    ),
    port: orNull(portNumber("The port to check. If null, the backend's port is used.")),
    tls: since(
      4,
      withDefault(
        Type.Boolean({
          description:
            'If false, health checks do not use TLS, even if the pool has `upstream.tls`. An `h2` pool is then checked over HTTP/1.1.',
        }),
        true,
      ),
    ),
    tlsOptions: since(
      5,
      orNull({
        ...BackendTlsSchema,
        description: 'If set, health checks use TLS with these settings instead of `upstream.tls`.',
      }),
    ),
    proxyProtocol: since(
      4,
      withDefault(
        Type.Boolean({ description: 'If false, health checks send no PROXY protocol header, even if the pool does.' }),
        true,
      ),
    ),
    timeoutMs: withDefault(
      durationMs(10, 'A check that takes longer counts as failed. It must not exceed `intervalMs`.'),
      2_000,
    ),
    intervalMs: withDefault(durationMs(50, 'The time between health checks from each node.'), 5_000),
    unhealthyAfter: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 100,
        description: 'The number of consecutive failures after which a node considers the backend down.',
      }),
      2,
    ),
    healthyAfter: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 100,
        description: 'The number of consecutive successes after which a node considers the backend up.',
      }),
      2,
    ),
    observers: withDefault(
      oneOf(
        ['majority', 'any', 'all'],
        'How many nodes must consider a backend down before the cluster marks it down.',
      ),
      'majority',
    ),
    ...HEALTH_CONTENT_FIELDS,
  },
  'How nodes probe the backends, to keep traffic from those that fail. By default, they request `/ready`, or open a connection if the pool serves only TCP.',
);

export const PoolSchema = closed(
  {
    name: id('Routes, filters and commands refer to the pool by this unique name.'),
    algorithm: withDefault(
      oneOf(
        ['round-robin', 'least-connections', 'p2c', 'ewma', 'random', 'rendezvous', 'maglev'],
        'The algorithm that selects a backend for each request. `rendezvous` and `maglev` ignore `slowStartMs` and zones.',
      ),
      'round-robin',
    ),
    hash: withDefault(
      closed(
        {
          on: withDefault(
            Type.String({
              pattern: "^(source-ip|path|(header|cookie|query):[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128})$",
              description:
                'The part of the request to hash: `source-ip`, `path`, `header:NAME`, `cookie:NAME` or `query:NAME`. If a request lacks it, its source address is hashed.',
            }),
            'source-ip',
          ),
        },
        'The hash key for the `rendezvous` and `maglev` algorithms.',
      ),
      {},
    ),
    boundedLoadRatio: withDefault(
      Type.Number({
        minimum: 0,
        maximum: 100,
        description:
          'The maximum load of a backend as a multiple of the mean, for `rendezvous` and `maglev`. 0 means no limit.',
      }),
      0,
    ),
    loadScope: sparse(
      8,
      oneOf(
        ['cluster', 'node'],
        'Whose open requests `least-connections`, `p2c`, `ewma` and `boundedLoadRatio` count: those of all nodes (the default), or only those of the node that selects the backend.',
      ),
    ),
    adaptive: sparse(
      9,
      Type.Boolean({
        description:
          'If true, HTTP requests avoid backends that do clearly worse than their peers, and the queue is fair. If the checks of most backends time out, those that serve requests stay up. If unset, `settings.adaptive` applies.',
      }),
    ),
    learnLimit: sparse(
      11,
      Type.Boolean({
        description:
          'If true, an adaptive pool finds how many requests its backends can take, and further reads wait in its queue. Set it only for servers with a fixed number of workers, because others would complete less. If unset, it is on with `reserveWorkers`.',
      }),
    ),
    reserveWorkers: sparse(
      9,
      Type.Boolean({
        description:
          'If true, an adaptive pool keeps a path whose requests are stuck from taking the last workers, however long its clients wait. This can delay long polls and reports. By default, no request waits because of its path.',
      }),
    ),
    affinity: orNull(AffinitySchema),
    health: withDefault(HealthSchema, {}),
    outlier: orNull(
      closed(
        {
          consecutiveErrors: withDefault(
            Type.Integer({
              minimum: 1,
              maximum: 10_000,
              description: 'The number of consecutive failed requests after which a backend is ejected.',
            }),
            5,
          ),
          baseEjectionMs: withDefault(
            durationMs(
              100,
              'The base duration of an ejection. It is multiplied by the number of ejections, up to five minutes.',
            ),
            30_000,
          ),
          maxEjectedRatio: withDefault(
            ratio(
              'The maximum fraction of the pool that can be ejected. At least one backend can be ejected, but never the last available one. 0 disables ejection.',
            ),
            0.33,
          ),
        },
        'Outlier detection, which temporarily ejects backends that fail real requests.',
      ),
    ),
    retry: withDefault(
      closed(
        {
          attempts: withDefault(
            Type.Integer({
              minimum: 0,
              maximum: 10,
              description:
                'The maximum number of retries after the first attempt. A failover to a backup is allowed in addition. 0 disables retries.',
            }),
            2,
          ),
          on: withDefault(
            Type.Array(oneOf(['connect-failure', 'reset', 'timeout', 502, 503, 504] as const), {
              maxItems: 6,
              description:
                'The failures that cause a retry. Except for `connect-failure`, they apply only to requests that are safe to repeat.',
            }),
            ['connect-failure', 'reset'],
          ),
          budgetRatio: withDefault(ratio("Limits retries to this fraction of the pool's recent requests."), 0.2),
          budgetMinCount: withDefault(
            Type.Integer({
              minimum: 0,
              maximum: 1_000,
              description:
                'The number of retries per ten seconds and proxy thread that are allowed regardless of `budgetRatio`.',
            }),
            3,
          ),
          hedge: sparse(
            10,
            Type.Boolean({
              description:
                'If true, an adaptive pool also sends a GET, HEAD or OPTIONS to a second backend if it is late at one that is avoided or has stopped responding. Such a request can run twice, so it must have no effect. It needs `reset` in `on`. A request is hedged at most once, and that counts as a retry. One that is still connecting moves to another backend even without `hedge`.',
            }),
          ),
        },
        'When and how often failed requests are retried.',
      ),
      {},
    ),
    slowStartMs: withDefault(
      durationMs(0, 'The time over which a recovered backend ramps up to its full weight. 0 disables slow start.'),
      0,
    ),
    failOpen: withDefault(
      Type.Boolean({
        description:
          'If true and all backends are down, requests are sent to them anyway instead of getting a 503 response. It has no effect if the check has a `role`.',
      }),
      false,
    ),
    closeWhenDown: since(
      4,
      withDefault(
        Type.Boolean({
          description:
            'If true, connections of `tcp` and `tls` listeners are closed when their backend goes down, so that clients reconnect. A database that is only `busy` keeps them.',
        }),
        false,
      ),
    ),
    drainDeadlineMs: since(
      4,
      withDefault(
        durationMs(0, 'A backend that has been draining for this long goes into maintenance. 0 means no deadline.'),
        0,
      ),
    ),
    upstream: withDefault(UpstreamSchema, {}),
    discover: since(4, orNull(DiscoverSchema)),
    backends: withDefault(
      Type.Array(BackendSchema, {
        maxItems: BACKENDS_MAX_COUNT,
        description: 'The servers that share the traffic of the pool. `HOST:PORT` is enough for each.',
      }),
      [],
    ),
  },
  'A group of equivalent backends, and the rules for selecting one.',
);

/** The body of `PATCH …/backends/:id`: the fields that operators change at runtime. */
export const BackendPatchSchema = closed({ weight: Type.Optional(weight), state: Type.Optional(state) });

export type BackendConfig = CompleteStatic<typeof BackendSchema>;
export type HealthConfig = CompleteStatic<typeof HealthSchema>;
export type PoolInput = GivenStatic<typeof PoolSchema>;
export type PoolConfig = CompleteStatic<typeof PoolSchema>;
export type StoredBackend = StoredStatic<typeof BackendSchema>;
export type StoredPool = StoredStatic<typeof PoolSchema>;
