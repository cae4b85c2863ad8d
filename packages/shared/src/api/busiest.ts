/** The response that lists the busiest clients, and the busiest, slowest and most failing paths. */
import type { Static } from 'typebox';
import { array, boolean, integer, nullable, number, object, string } from './fields.ts';
import { peerResults } from './traffic.ts';

const requestFields = {
  requestsCount: integer('Requests that ended in `windowMs`.'),
  requestsPerSecond: number('The rate of the last 5 to 10 seconds.'),
};
const waitingCount = number('How many requests waited for a response at a time, in the last 5 to 10 seconds.');
const failedCount = integer('Requests whose outcome is a failure.');

const ClientSchema = object({
  client: string('An IPv4 address or an IPv6 /64. Behind `trustedProxies`, it is the forwarded address.'),
  ...requestFields,
  waitingCount,
  failedCount,
  refusedCount: integer('Requests that were invalid, or that a rule or limit did not allow.'),
  connectionsCount: integer('New TCP connections, including refused ones. They have no host, so it is 0 with `host`.'),
  connectionsPerSecond: number(),
  example: nullable(string(), 'The host and path of a recent request.'),
});

const PathSchema = object({
  host: string('In lower case and without the port.'),
  path: string('Without the query. `*` replaces a segment that looks like an ID, and `…` the end of a long path.'),
  ...requestFields,
  waitingCount,
  failedCount,
  failuresPerSecond: number(),
  failure: nullable(string(), 'The outcome of a recent failure.'),
  slowCount: integer('Requests that waited 250 ms or more.'),
  meanMs: number('The mean wait for a response, or until the request ended without one. Long transfers do not count.'),
  maxMs: number('The longest wait that was recorded.'),
});

export const BusiestSchema = object(
  {
    windowMs: integer('The period of the counts: 4 to 6 minutes, or less after a start.'),
    isEstimate: boolean('True if requests were sampled, or if rare clients or paths were left out of the sums.'),
    missingThreadsCount: integer('Proxy threads that did not report in time.'),
    ...requestFields,
    clients: array(
      ClientSchema,
      'By their current rate, or by `waitingCount` if that is higher. Half of them are chosen by their count.',
    ),
    busiestPaths: array(PathSchema, 'By their current rate. Half of them are chosen by their count.'),
    slowestPaths: array(PathSchema, 'By `meanMs`. Half of them are chosen by `slowCount`.'),
    failingPaths: array(PathSchema, 'By `failuresPerSecond`. Half of them are chosen by `failedCount`.'),
    blocked: array(string(), 'Those of `clients` that a block now refuses.'),
    gateways: array(string(), 'Those of `clients` behind which Docker hides the real clients.'),
    nodes: peerResults,
  },
  'The sum over all nodes that responded.',
);

export type BusyClient = Static<typeof ClientSchema>;
export type BusyPath = Static<typeof PathSchema>;
/** The busiest clients and paths of a thread, a node or the cluster. */
export type BusiestReport = Omit<Static<typeof BusiestSchema>, 'blocked' | 'gateways' | 'nodes'>;
