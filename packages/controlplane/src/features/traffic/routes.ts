/**
 * Routes for the traffic charts of the last 15 minutes. Each node has only its own samples, so the receiving node
 * queries its peers and sums the results. Nothing is replicated, so this works without a quorum.
 */
import { FlotillaError, type TrafficSeries } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { idParameter } from '../../api/exchange.ts';
import { fanOut } from '../../api/fan-out.ts';
import { routeGroup } from '../../api/route.ts';
import { SERIES_STEP_MS } from '../../limits.ts';
import {
  SERIES_PEER_TIMEOUT_MS,
  SERIES_LAG_MS,
  SERIES_SHOWN_COUNT,
  SERIES_SHOWN_MAX,
  SERIES_STEPS_COUNT,
} from './limits.ts';
import type { TrafficSampler } from './sampler.ts';
import type { SeriesSelection, SeriesScope } from './series-store.ts';
import { nodeSeries, seriesView, type Source } from './series-view.ts';

export interface TrafficContext extends ApiContext {
  readonly series: TrafficSampler;
}

const scope = {
  pool: Type.Optional(idParameter),
  backend: Type.Optional(Type.String({ ...idParameter, description: 'Only this backend of `pool`.' })),
};
const KEY = /^[^/]{1,63}\/[^/]{1,63}$/;
const key = Type.String({ pattern: KEY.source, maxLength: 127 });
const show = Type.Optional(
  Type.Union([Type.Array(key, { maxItems: SERIES_SHOWN_MAX }), key], {
    description: 'Backends to list, as `pool/backend`; default: those with the most traffic.',
  }),
);
const SeriesQuery = closed({
  node: Type.Optional(Type.String({ ...idParameter, description: 'Only the traffic of this node.' })),
  ...scope,
  show,
  since: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: 'Only samples after this time, in ms since 1970: `lastMs` of the previous response.',
    }),
  ),
});
const OwnQuery = closed({ ...scope, show, steps: Type.Integer({ minimum: 1, maximum: SERIES_STEPS_COUNT }) });
const RankingQuery = closed(scope);

type SeriesParameters = Static<typeof SeriesQuery>;

const GET = { method: 'GET', timeoutMs: SERIES_PEER_TIMEOUT_MS } as const;

export function seriesRoutes(app: FastifyInstance, context: TrafficContext): void {
  const routes = routeGroup(app, context, 'observation');
  routes.add('GET /v1/series', {
    summary:
      'Traffic of the last 15 minutes in steps of `stepMs`: for the cluster, each node and the busiest backends. `requests` and `errors` are per second; `null` means unknown',
    role: 'viewer',
    querystring: SeriesQuery,
    handle: (request) => seriesOf(context, request),
  });
  routes.add('GET /v1/series/own', {
    summary: 'Samples of this node, for calls between nodes',
    role: 'viewer',
    querystring: OwnQuery,
    handle(request) {
      const { show: shown = [], ...query } = request.query as Static<typeof OwnQuery>;
      return context.series.store.read({ ...query, shown: [shown].flat() });
    },
  });
  routes.add('GET /v1/series/ranking', {
    summary: 'Backends of this node by traffic, for calls between nodes',
    role: 'viewer',
    querystring: RankingQuery,
    handle: (request) => ({ items: context.series.store.ranking(request.query as SeriesScope) }),
  });
}

async function seriesOf(context: TrafficContext, request: FastifyRequest): Promise<TrafficSeries> {
  const { node, pool, backend, since = 0, show: requested } = request.query as SeriesParameters;
  if (backend !== undefined && pool === undefined)
    throw new FlotillaError('BAD_REQUEST', 'backend requires pool', { hint: 'Specify both: ?pool=api&backend=b1' });
  const newest = Math.floor((Date.now() - SERIES_LAG_MS) / SERIES_STEP_MS);
  const count = Math.min(SERIES_STEPS_COUNT, Math.max(0, newest - Math.floor(since / SERIES_STEP_MS)));
  const chosen = backend === undefined ? requested : `${pool}/${backend}`;
  const only = { pool, backend };
  const shown = chosen === undefined ? await ranked(context, request, only) : [chosen].flat();
  const sources = await sourcesOf(context, request, { ...only, shown, steps: Math.min(SERIES_STEPS_COUNT, count + 1) });
  if (node !== undefined && sources.length === 0) throw new FlotillaError('NOT_FOUND', `${node} is not a member`);
  return seriesView(sources, shown, { newest, count });
}

/** Returns the busiest backends of the cluster, or of the node selected in the query. */
async function ranked(context: TrafficContext, request: FastifyRequest, only: SeriesScope): Promise<string[]> {
  const { node } = request.query as SeriesParameters;
  const path = `/v1/series/ranking${search({ ...only })}`;
  const results = await fanOut<{ readonly items?: unknown }>(context, request, { ...GET, path }, node);
  const own = node === undefined || node === context.nodeId ? context.series.store.ranking(only) : [];
  const traffic = new Map<string, number>();
  for (const item of [own, ...results.map(({ response }) => response?.items)].flat()) {
    const [name, count] = Array.isArray(item) ? (item as unknown[]) : [];
    if (typeof name === 'string' && KEY.test(name)) traffic.set(name, (traffic.get(name) ?? 0) + (Number(count) || 0));
  }
  const sorted = [...traffic].sort(([a, ofA], [b, ofB]) => ofB - ofA || (a < b ? -1 : 1));
  return sorted.slice(0, SERIES_SHOWN_COUNT).map(([name]) => name);
}

async function sourcesOf(context: TrafficContext, request: FastifyRequest, query: SeriesSelection): Promise<Source[]> {
  const { node } = request.query as SeriesParameters;
  const { shown, ...rest } = query;
  const path = `/v1/series/own${search({ ...rest, show: shown })}`;
  const results = await fanOut(context, request, { ...GET, path }, node);
  // The member list is empty until the node has joined a cluster.
  const members = context.views.members().filter(({ witness }) => !witness);
  const ids = members.length === 0 ? [context.nodeId] : members.map(({ id }) => id);
  return ids
    .filter((id) => node === undefined || id === node)
    .map((id) => {
      if (id === context.nodeId) return { id, error: null, series: context.series.store.read(query), remembered: null };
      const remembered = query.pool === undefined ? context.series.remembered(id, query.steps) : null;
      const { response = null, error = 'down' } = results.find((item) => item.id === id) ?? {};
      const series = nodeSeries(response);
      return { id, error: error ?? (series === null ? 'unknown response' : null), series, remembered };
    });
}

function search(parameters: Readonly<Record<string, string | number | readonly string[] | undefined>>): string {
  const pairs = Object.entries(parameters).flatMap(([name, value]) =>
    value === undefined ? [] : [value].flat().map((item) => [name, String(item)]),
  );
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs)}`;
}
