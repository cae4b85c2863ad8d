/**
 * Lists the busiest clients and paths of all nodes. The proxy threads keep the counts, so this feature works only during
 * a query. They are not replicated, so the receiving node queries its peers.
 * @dependsOn blocks
 */
import { BUSIEST_MAX_COUNT, type BusiestReport, busiestPartLimit, mergeBusiest } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { fanOut } from '../../api/fan-out.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { blockOf, containerGateways, withGateway } from '../blocks/index.ts';
import { THREADS_TIMEOUT_MS, ThreadReports } from './thread-reports.ts';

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

export const busiest: Feature = ({ api, gate, publisher }) => {
  const threads = new ThreadReports(publisher);
  return {
    routes: (app) =>
      routeGroup(app, api, 'observation').add('GET /v1/busiest', {
        summary: 'List the busiest clients, and the busiest, slowest and most failing paths, of all nodes',
        role: 'operator',
        querystring: BusiestQuery,
        async handle(request) {
          const { host, limit = SHOWN_COUNT, here = false } = request.query as Static<typeof BusiestQuery>;
          const partLimit = busiestPartLimit(limit);
          const query = new URLSearchParams({
            ...(host !== undefined && { host }),
            limit: `${partLimit}`,
            here: 'true',
          });
          const call = { method: 'GET', path: `/v1/busiest?${query}`, timeoutMs: PEER_TIMEOUT_MS } as const;
          const [own, others] = await Promise.all([
            threads.collect(host ?? null, partLimit),
            here ? [] : fanOut<BusiestReport & { gateways?: string[] }>(api, request, call),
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
            blocked: clients.filter((client) => gate.member !== null && blockOf(gate.member, client) !== null),
            gateways: clients.filter((client) => gateways.has(client)),
            nodes: here ? [] : peerErrors(api, others),
          };
        },
      }),
  };
};
