/** Responses that describe the paths of requests through the cluster, and the current traffic on each part. */
import type { Static } from 'typebox';
import { oneOf, ACTION_TYPES } from '../schema/index.ts';
import { affectedBackends, backendState, ClusterConditionSchema } from './backends.ts';
import { owner } from './configuration.ts';
import { array, boolean, integer, map, nullable, number, object, optional, string, strings } from './fields.ts';
import { peerResults } from './traffic.ts';

const routeKey = string(
  'Identifies the route in its listener. It changes only if the conditions of this route change.',
);
const filters = strings('In the order in which they run: the type, or `plugin:` and the name of the plug-in.');
const app = optional(string('The app that owns it.'));

const RouteSchema = object({
  key: routeKey,
  position: optional(integer('If the list has only the routes of some apps: the position in the complete list.')),
  name: optional(string('The label `route` of its metrics. Several routes can have the same name.')),
  host: nullable(string(), 'The host or server name that it matches. Null if it matches all.'),
  path: nullable(
    string(),
    'A path, a prefix followed by `*`, or `~ ` and a regular expression. Null if it matches all.',
  ),
  conditions: strings('The other conditions, in short form, such as `method POST`.'),
  filters,
  action: oneOf(ACTION_TYPES),
  response: string('For `redirect` and `respond`: the status and the location. Otherwise empty.'),
  pools: array(object({ pool: string(), percent: integer() })),
  owner,
  app,
});

const ListenerSchema = object({
  name: string(),
  protocol: string(),
  ports: string('As configured, such as `443` or `8000-8009`.'),
  addresses: strings('The IP addresses that it is bound to. Empty if it accepts connections on all.'),
  virtualAddresses: strings('The names of the virtual addresses that lead to it.'),
  filters,
  routes: array(
    RouteSchema,
    'In the order in which they are tried. `GET /v1/explain` reports a position in this list.',
  ),
  owner,
  app,
});

const BackendSchema = object({
  id: string(),
  address: string(),
  weight: integer(),
  state: backendState,
  owner,
  isShared: optional(boolean('Only for a token for apps: a pool outside its apps uses this server too.')),
});

const PoolSchema = object({
  name: string(),
  algorithm: string(),
  affinity: nullable(string(), 'The type of session affinity, or null without any.'),
  backends: array(
    BackendSchema,
    'Including those from DNS and from providers. These have an `owner`, unless their pool has one.',
  ),
  owner,
  app,
});

export const TopologySchema = object({
  revision: integer(),
  listeners: array(ListenerSchema),
  pools: array(PoolSchema),
});

const usageFields = {
  requests: number('Finished requests per second. For TCP, TLS and UDP: connections and flows that reached a backend.'),
  errors: number(
    'Failures that clients saw, per second. They can exceed `requests`, which omits connections that reached no backend.',
  ),
  p50Ms: nullable(number(), 'Median latency, or null without responses.'),
  p99Ms: nullable(number(), '99th percentile of the latency, or null without responses.'),
  queued: integer(
    'Requests that are waiting now for free capacity. For a backend: only those that cannot use another one.',
  ),
};
const open = optional(
  integer('Requests, tunnels, TCP connections and UDP sessions that the proxies have open at backends now.'),
);
const condition = optional(ClusterConditionSchema);
const UsageSchema = object({ ...usageFields, open, condition });

export const CurrentTrafficSchema = object(
  {
    windowMs: integer('The period over which the rates and latencies are measured.'),
    open,
    listeners: array(object({ listener: string(), ...usageFields })),
    routes: array(
      object({
        listener: string(),
        route: routeKey,
        ...usageFields,
        filtered: number('Requests per second that a filter rejected or responded to.'),
      }),
    ),
    pools: array(object({ pool: string(), ...usageFields, open })),
    backends: array(object({ pool: string(), backend: string(), ...usageFields, open, condition })),
    filters: array(
      object({ listener: string(), filter: string(), event: string(), rate: number('Per second.') }),
      'The events of `flotilla_filter_events_total`.',
    ),
    nodes: peerResults,
  },
  'The sum over all nodes that responded. Parts without traffic are omitted.',
);

const counts = array(
  object({
    key: string(),
    counts: array(
      integer(),
      'Requests, errors, queued requests, one bit for each latency bucket that is not empty, and the counts of these buckets.',
    ),
  }),
);

export const NodeTrafficSchema = object(
  {
    windowMs: integer(),
    listeners: counts,
    routes: counts,
    backends: counts,
    open: optional(map(integer(), 'What is open now, by backend.')),
    affected: affectedBackends,
    filters: map(integer()),
    filtered: map(integer(), 'The responses of filters, by route.'),
  },
  'The counts of one node. The keys are `listener`, `listener/route`, `pool/backend` and `listener/filter/event`. `pool/` has the requests that reached no backend.',
);

export type NodeTraffic = Static<typeof NodeTrafficSchema>;
export type Topology = Static<typeof TopologySchema>;
export type TopologyListener = Static<typeof ListenerSchema>;
export type TopologyRoute = Static<typeof RouteSchema>;
export type TopologyPool = Static<typeof PoolSchema>;
export type TopologyBackend = Static<typeof BackendSchema>;
export type Usage = Static<typeof UsageSchema>;
export type CurrentTraffic = Static<typeof CurrentTrafficSchema>;
