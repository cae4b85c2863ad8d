/** Lists recent failures of all nodes. They are not replicated, so the receiving node queries its peers. */
import type { ApiResponse } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fanOut } from '../../api/fan-out.ts';
import { addRoute } from '../../api/route.ts';
import { FAILURES_KEPT_COUNT, FAILURES_SHOWN_COUNT, FAILURES_SHOWN_MAX_COUNT } from '../../limits.ts';
import type { FailureLog, FailureLogs } from './failure-log.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import type { FailureFilter } from './types.ts';

export interface FailureContext extends ApiContext {
  readonly failures: FailureLogs;
}

const text = (description: string) => Type.Optional(Type.String({ minLength: 1, maxLength: 256, description }));
const FailuresQuery = closed({
  requestId: text('`X-Request-Id` of the request or of its response, or the id of its trace.'),
  client: text('IP address of the client.'),
  host: text('Host header, in any case. Without a port, it matches all ports.'),
  path: text('Path prefix.'),
  pool: text('Pool.'),
  backend: text('Id of the backend.'),
  status: Type.Optional(Type.Integer({ minimum: 500, maximum: 999 })),
  limit: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: FAILURES_SHOWN_MAX_COUNT,
      description: `For each list. Default: ${FAILURES_SHOWN_COUNT}.`,
    }),
  ),
  here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
});
type Query = FailureFilter & { readonly limit?: number; readonly here?: boolean };

export function failureRoutes(app: FastifyInstance, context: FailureContext): void {
  addRoute(
    app,
    'GET /v1/failures',
    {
      config: { role: 'operator' },
      schema: {
        tags: ['observation'],
        summary: 'Search recent failures on all nodes, newest first',
        querystring: FailuresQuery,
      },
    },
    async (request) => {
      const { limit = FAILURES_SHOWN_COUNT, here = false, ...filter } = request.query as Query;
      const entries = Object.entries({ ...filter, limit, here: true });
      const query = new URLSearchParams(entries.map(([name, value]): [string, string] => [name, String(value)]));
      const call = { method: 'GET', path: `/v1/failures?${query}` } as const;
      const others = here ? [] : await fanOut<ApiResponse<'GET /v1/failures'>>(context, request, call);
      const newest = (log: FailureLog, list: 'items' | 'connections' | 'retried') =>
        [...log.find(filter, limit), ...others.flatMap(({ response }) => response?.[list] ?? [])]
          .sort((a, b) => b.time.localeCompare(a.time))
          .slice(0, limit);
      const { requests, connections, retried } = context.failures;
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
  );
}
