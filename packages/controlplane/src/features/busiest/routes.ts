/** Lists the busiest clients and paths of all nodes. They are not replicated, so the receiving node queries its peers. */
import { BUSIEST_MAX_COUNT, type BusiestReport, busiestPartLimit, mergeBusiest } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fanOut } from '../../api/fan-out.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { addRoute } from '../../api/route.ts';
import { containerGateways, withGateway } from '../blocks/index.ts';
import { THREADS_TIMEOUT_MS, type ThreadReports } from './thread-reports.ts';

const SHOWN_COUNT = 20;
const PEER_TIMEOUT_MS = THREADS_TIMEOUT_MS + 1_000;

const BusiestQuery = closed({
  host: Type.Optional(
    Type.String({ minLength: 1, maxLength: 256, description: 'Only requests for this host, in any case.' }),
  ),
  limit: Type.Optional(
    Type.Integer({ minimum: 1, maximum: BUSIEST_MAX_COUNT, description: `For each list. Default: ${SHOWN_COUNT}.` }),
  ),
  here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
});
type Query = { readonly host?: string; readonly limit?: number; readonly here?: boolean };

export interface BusiestContext extends ApiContext {
  isBlocked(client: string): boolean;
}

export function busiestRoutes(app: FastifyInstance, context: BusiestContext, threads: ThreadReports): void {
  addRoute(
    app,
    'GET /v1/busiest',
    {
      config: { role: 'operator' },
      schema: {
        tags: ['observation'],
        summary: 'List the busiest clients, and the busiest, slowest and most failing paths, of all nodes',
        querystring: BusiestQuery,
      },
    },
    async (request) => {
      const { host, limit = SHOWN_COUNT, here = false } = request.query as Query;
      const partLimit = busiestPartLimit(limit);
      const query = new URLSearchParams({ ...(host !== undefined && { host }), limit: `${partLimit}`, here: 'true' });
      const call = { method: 'GET', path: `/v1/busiest?${query}`, timeoutMs: PEER_TIMEOUT_MS } as const;
      const [own, others] = await Promise.all([
        threads.collect(host ?? null, partLimit),
        here ? [] : fanOut<BusiestReport & { gateways?: string[] }>(context, request, call),
      ]);
      const merged = mergeBusiest([...own.reports, ...others.flatMap(({ response }) => response ?? [])], limit);
      const clients = merged.clients.map(({ client }) => client);
      const gateways = new Set([
        ...withGateway(clients, containerGateways()),
        ...others.flatMap(({ response }) => response?.gateways ?? []),
      ]);
      return {
        ...merged,
        missingThreadsCount: merged.missingThreadsCount + own.missingCount,
        blocked: clients.filter((client) => context.isBlocked(client)),
        gateways: clients.filter((client) => gateways.has(client)),
        nodes: here ? [] : peerErrors(context, others),
      };
    },
  );
}
