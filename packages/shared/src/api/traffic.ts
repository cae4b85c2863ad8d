/** Responses about traffic: time series, traces and failed requests. */
import Type, { type Static } from 'typebox';
import type { ResponseRow } from '../responses/index.ts';
import { array, boolean, integer, map, nullable, number, object, optional, string } from './fields.ts';

const column = (description: string) => array(nullable(number()), `${description} Null if it is not known.`);

const figureFields = {
  requests: column('Per second.'),
  errors: column('Per second.'),
  connections: column('Open at the end of the step.'),
  p50Ms: column('Median latency.'),
  p99Ms: column('99th percentile of the latency.'),
};
const shareFields = { ...figureFields, share: column('Share of all requests, from 0 to 1.') };
const FiguresSchema = object(figureFields);
const nodeError = nullable(string(), 'Why the data of this node is missing.');

export const SeriesSchema = object({
  stepMs: integer(),
  firstMs: integer('Time of the first step, in milliseconds since 1970.'),
  lastMs: integer('Time of the last step.'),
  total: FiguresSchema,
  nodes: array(object({ id: string(), error: nodeError, ...shareFields })),
  backends: array(object({ pool: string(), backend: string(), ...shareFields })),
  others: nullable(object(shareFields), 'The sum of all backends that are not listed.'),
});

const steps = array(Type.Union([array(number()), Type.Literal(0), Type.Null()]), 'Packed samples, one for each step.');

export const NodeSeriesSchema = object({
  newest: integer('Number of the newest step, counted from 1970.'),
  total: steps,
  rows: map(steps, 'By `pool/backend`.'),
  others: steps,
});

export const RankingSchema = Type.Unsafe<readonly [key: string, traffic: number]>({
  type: 'array',
  prefixItems: [string('`pool/backend`'), number('Traffic of the last 15 minutes.')],
  minItems: 2,
  maxItems: 2,
});

const phaseMs = optional(nullable(number(), 'For the last attempt; null if it did not reach this phase.'));

const AccessRecordSchema = object(
  {
    listener: string(),
    client: string(),
    requestId: string(),
    status: integer(),
    reason: string('The value of `X-Flotilla-Error`; empty if the proxy saw no error.'),
    outcome: string('How it ended, such as `response-cut`.'),
    retried: optional(boolean('True for a failed attempt that was followed by another.')),
    serverName: optional(string('For TCP and TLS: the server name that the client requested.')),
    method: optional(string()),
    host: optional(string()),
    target: optional(string()),
    protocol: optional(string()),
    pool: optional(string()),
    backend: optional(string()),
    cache: optional(string('With a `cache` filter: how it served the request, or why it did not store the response.')),
    attempts: optional(integer('Number of retries.')),
    clientRequestId: optional(string()),
    responseRequestId: optional(string('`X-Request-Id` of the response, if the backend or a rule set another one.')),
    traceId: optional(string()),
    durationMs: optional(number()),
    queueMs: phaseMs,
    queueReason: optional(
      string(
        "Why it waited in the pool's queue: `max-connections`, `session`, `overload`, `heavy-client` or `hanging-path`.",
      ),
    ),
    connectMs: phaseMs,
    headMs: phaseMs,
    bodyMs: phaseMs,
    bytesIn: optional(integer()),
    bytesOut: optional(integer()),
  },
  'A line of the access log. A request that could not be parsed has only the required fields.',
);

const requestFields = { node: string(), time: string('ISO 8601.'), access: AccessRecordSchema };
export const FailedRequestSchema = object(requestFields);
export const TracedRequestSchema = object({ ...requestFields, number: integer('Sequence number on that node.') });

export const peerResults = array(object({ id: string(), error: nodeError }), 'The other nodes that were queried.');

const ResponseSliceSchema = object({
  ageMs: integer('Age of the latest of these responses.'),
  revision: integer('The revision of the configuration that was served.'),
  route: string('`listener/route ID`'),
  pool: string(),
  backend: string('Empty for requests that got no backend.'),
  rows: array(
    Type.Unsafe<ResponseRow>({
      type: 'array',
      prefixItems: [string('Client, or empty for all others.'), string('Group.'), map(integer(), 'Counts by class.')],
      minItems: 3,
      maxItems: 3,
    }),
  ),
});

export const NodeResponsesSchema = object({
  position: string('Pass it as `after` to get only newer responses.'),
  slices: array(ResponseSliceSchema),
});

export const PoolOutcomesSchema = object({
  cursor: optional(string('Internal: with `after`, its value for the next request.')),
  nodes: array(
    object({
      id: string(),
      error: nodeError,
      responses: optional(array(ResponseSliceSchema, 'Internal: with `after`, the responses since then.')),
      backends: array(
        object({
          backend: string(),
          counts: map(integer(), 'Ended attempts by outcome, since the node started. A count falls only at a restart.'),
        }),
        'Backends without attempts are omitted.',
      ),
    }),
    'All members except witnesses.',
  ),
});

export const traceFields = {
  id: string(),
  client: nullable(string()),
  path: nullable(string()),
  apps: optional(string('If set, only requests for the hosts of these apps are traced.')),
  requestId: nullable(string()),
  active: boolean(),
  until: string('End of the trace, in ISO 8601.'),
  count: integer('Matching requests so far.'),
  skipped: integer('Matching requests that were not stored because there were too many.'),
};
export const TraceSchema = object(traceFields);

export type TrafficFigures = Static<typeof FiguresSchema>;
export type TrafficSeries = Static<typeof SeriesSchema>;
export type NodeSeries = Static<typeof NodeSeriesSchema>;
export type AccessRecord = Static<typeof AccessRecordSchema>;
export type FailedRequest = Static<typeof FailedRequestSchema>;
export type TracedRequest = Static<typeof TracedRequestSchema>;
export type PoolOutcomes = Static<typeof PoolOutcomesSchema>;
export type ResponseSlice = Static<typeof ResponseSliceSchema>;
export type NodeResponses = Static<typeof NodeResponsesSchema>;
export type Trace = Static<typeof TraceSchema>;
