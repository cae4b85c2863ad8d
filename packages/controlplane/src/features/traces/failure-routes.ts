/** Lists recent failures of all nodes. They are not replicated, so the receiving node queries its peers. */
import type { ApiResponse, FailedRequest } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fanOut } from '../../api/fan-out.ts';
import { JOURNAL_PARAMETERS, timeOf } from '../../api/journal-query.ts';
import { routeGroup } from '../../api/route.ts';
import type { FailureLog, FailureLogs } from './failure-log.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { FAILURES_KEPT_COUNT, FAILURES_SHOWN_COUNT, FAILURES_SHOWN_MAX_COUNT } from './limits.ts';
import { Holdings } from '../apps/index.ts';
import { APPS_FIELD } from './apps-field.ts';

const text = (description: string) => Type.Optional(Type.String({ minLength: 1, maxLength: 256, description }));
const FailuresQuery = closed({
  requestId: text('`X-Request-Id` of the request or of its response, or the id of its trace.'),
  client: text('IP address of the client.'),
  host: text('Host header, in any case. Without a port, it matches all ports.'),
  apps: APPS_FIELD,
  path: text('Path prefix.'),
  pool: text('Pool.'),
  backend: text('Id of the backend.'),
  status: Type.Optional(Type.Integer({ minimum: 500, maximum: 999 })),
  since: JOURNAL_PARAMETERS.since,
  until: JOURNAL_PARAMETERS.until,
  limit: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: FAILURES_SHOWN_MAX_COUNT,
      description: `For each list. Default: ${FAILURES_SHOWN_COUNT}.`,
    }),
  ),
  here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
});
type Query = Type.Static<typeof FailuresQuery>;
type Failures = ApiResponse<'GET /v1/failures'>;

export function failureRoutes(app: FastifyInstance, context: ApiContext, logs: FailureLogs): void {
  routeGroup(app, context, 'observation').add('GET /v1/failures', {
    summary: 'Search recent failures on all nodes, newest first',
    role: 'operator',
    querystring: FailuresQuery,
    async handle(request) {
      const { limit = FAILURES_SHOWN_COUNT, here = false, since, until, apps, ...fields } = request.query as Query;
      const own = apps === undefined ? undefined : new Holdings(context.host().state, { apps: apps.split(',') });
      const accepts = own && (({ access, time }: FailedRequest) => own.hasRequest(access, Date.parse(time)));
      const filter = { ...fields, accepts, sinceMs: timeOf('since', since), untilMs: timeOf('until', until) };
      const others = here ? [] : await searchPeers(context, request);
      const newest = (log: FailureLog, list: 'items' | 'connections' | 'retried') =>
        [...log.find(filter, limit), ...others.flatMap(({ response }) => response?.[list] ?? [])]
          .sort((a, b) => b.time.localeCompare(a.time))
          .slice(0, limit);
      const { requests, connections, retried } = logs;
      const starts = [requests.since, ...others.flatMap(({ response }) => response?.since ?? [])];
      return {
        items: newest(requests, 'items'),
        connections: newest(connections, 'connections'),
        retried: newest(retried, 'retried'),
        keptCount: FAILURES_KEPT_COUNT,
        since: starts.reduce((latest, start) => (start > latest ? start : latest)),
        nodes: here ? [] : peerErrors(context, others),
      };
    },
  });
}

function searchPeers(context: ApiContext, request: FastifyRequest) {
  const entries = Object.entries({ ...(request.query as Query), here: true });
  const parameters = new URLSearchParams(entries.map(([name, value]): [string, string] => [name, String(value)]));
  return fanOut<Failures>(context, request, { method: 'GET', path: `/v1/failures?${parameters}` });
}
