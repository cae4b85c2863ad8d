/** Routes for the current traffic. Like the series, it is collected from all nodes and needs no quorum. */
import { type CurrentTraffic, FlotillaError, type NodeTraffic } from '@flotilla/shared';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { ReadQuery } from '../../api/exchange.ts';
import { fanOut, type PeerResult } from '../../api/fan-out.ts';
import { routeGroup } from '../../api/route.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { currentView, isNodeTraffic } from './current-view.ts';
import { SERIES_PEER_TIMEOUT_MS } from './limits.ts';

/**
 * A result is shared, so that the cost does not grow with the number of open dashboards. One that took long to compute is
 * shared for longer.
 */
const REUSE_MIN_MS = 1_000;
const REUSE_MAX_MS = 5_000;
const NOT_MEASURED = 'its proxy threads do not report their counters';

/** `measure` returns null if the traffic of this node is unknown. */
export function currentTrafficRoutes(
  app: FastifyInstance,
  context: ApiContext,
  measure: () => Promise<NodeTraffic | null>,
): void {
  const routes = routeGroup(app, context, 'observation');
  const own = shared(measure);
  const cluster = shared(async (request: FastifyRequest) =>
    JSON.stringify(await clusterTraffic(context, request, own())),
  );
  routes.add('GET /v1/traffic', {
    summary: 'Traffic of about the last 10 seconds on each listener, route, pool and backend, summed over all nodes',
    role: 'viewer',
    querystring: ReadQuery,
    handle(request, reply) {
      void reply.type('application/json; charset=utf-8');
      return cluster(request);
    },
  });
  routes.add('GET /v1/traffic/own', {
    summary: 'Current traffic of this node, for calls between nodes',
    role: 'viewer',
    querystring: null,
    async handle() {
      const traffic = await own();
      if (traffic === null) throw new FlotillaError('UNREACHABLE', NOT_MEASURED);
      return traffic;
    },
  });
}

async function clusterTraffic(
  context: ApiContext,
  request: FastifyRequest,
  measured: Promise<NodeTraffic | null>,
): Promise<CurrentTraffic> {
  const call = { method: 'GET', path: '/v1/traffic/own', timeoutMs: SERIES_PEER_TIMEOUT_MS } as const;
  const [own, results] = await Promise.all([measured, fanOut(context, request, call)]);
  const checked = results.map(peerTraffic);
  // A witness has no traffic that could be missing.
  const witnesses = new Set(context.views.members().flatMap(({ id, witness }) => (witness ? [id] : [])));
  const peers = peerErrors(context, checked).filter(({ id }) => !witnesses.has(id));
  const reported = [{ id: context.nodeId, response: own }, ...checked].flatMap(({ id, response }) =>
    response === null ? [] : [[id, response] as const],
  );
  return {
    ...(await currentView(new Map(reported))),
    nodes: own === null ? [...peers, { id: context.nodeId, error: NOT_MEASURED }] : peers,
  };
}

function peerTraffic(result: PeerResult<unknown>): PeerResult<NodeTraffic> {
  const { response } = result;
  if (isNodeTraffic(response)) return { ...result, response };
  return { ...result, response: null, error: result.error ?? 'unknown response' };
}

/** Wraps a function so that its result is reused while it is pending, and for twice that time afterwards. */
function shared<A extends unknown[], T>(compute: (...parameters: A) => Promise<T>): (...parameters: A) => Promise<T> {
  let result: Promise<T> | null = null;
  return (...parameters) => {
    const startMs = performance.now();
    return (result ??= compute(...parameters).finally(() => {
      const reuseMs = Math.min(REUSE_MAX_MS, Math.max(REUSE_MIN_MS, 2 * (performance.now() - startMs)));
      setTimeout(() => (result = null), reuseMs).unref();
    }));
  };
}
