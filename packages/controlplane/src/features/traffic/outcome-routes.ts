/** The route for the outcomes of a pool's attempts. The counts are collected from all nodes and need no quorum. */
import { FlotillaError, type PoolOutcomes, type ProxyStats } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { idParameter } from '../../api/exchange.ts';
import { fanOut } from '../../api/fan-out.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { SERIES_COLLECT_MS, SERIES_PEER_TIMEOUT_MS } from './limits.ts';
import type { ResponseLog } from './response-log.ts';

const CURSOR_MAX_CHARS = 8_192;

type NodeOutcomes = PoolOutcomes['nodes'][number];

/** Returns the counts of this node for a pool. With `after`, it adds the responses since that cursor. */
export type OwnOutcomes = (pool: string, after: string | undefined) => Promise<PoolOutcomes>;

export function ownOutcomesOf({ api: { nodeId: id }, publisher }: NodeServices, log: ResponseLog): OwnOutcomes {
  return async (pool, after) => {
    const stats = await publisher.collectAll(SERIES_COLLECT_MS);
    // Readers skip a node with an error, so its position must not advance.
    if (stats === null)
      return { nodes: [{ id, error: 'its proxy threads do not report their counters', backends: [] }] };
    const outcomes = { id, error: null, backends: countAttempts(stats, pool) };
    if (after === undefined) return { nodes: [outcomes] };
    const { position, slices } = log.read({ pool }, positionIn(after, id), performance.now());
    return { cursor: `${id}:${position}`, nodes: [{ ...outcomes, responses: slices }] };
  };
}

export function outcomeRoutes(app: FastifyInstance, { api: context, gate }: NodeServices, own: OwnOutcomes): void {
  async function ofPeers(request: FastifyRequest, pool: string, after: string | undefined) {
    const call = (query: string, only?: string) => {
      const path = `/v1/pools/${pool}/outcomes?here=true${query}`;
      const options = { method: 'GET', path, timeoutMs: SERIES_PEER_TIMEOUT_MS } as const;
      return fanOut<Partial<PoolOutcomes>>(context, request, options, only);
    };
    if (after === undefined) return call('');
    const results = await call(`&after=${encodeURIComponent(after)}`);
    // A node of 0.9.0 rejects `after`.
    const repeated = results.map(async (result) => (result.code === 'BAD_REQUEST' ? call('', result.id) : result));
    return (await Promise.all(repeated)).flat();
  }

  routeGroup(app, context, 'observation').add('GET /v1/pools/:name/outcomes', {
    summary: 'How the attempts at each backend of a pool have ended, on each node',
    role: 'viewer',
    params: closed({ name: idParameter }),
    querystring: closed({
      here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
      after: Type.Optional(
        Type.String({
          maxLength: CURSOR_MAX_CHARS,
          description: 'Internal: also return the responses since this `cursor`, or all recent ones for `start`.',
        }),
      ),
    }),
    async handle(request) {
      const { name } = request.params as { readonly name: string };
      const { here, after } = request.query as { readonly here?: boolean; readonly after?: string };
      // A peer may not have applied the change that created the pool yet.
      if (here === true) return own(name, after);
      if (gate.member?.host.state.pools.has(name) === false)
        throw new FlotillaError('NOT_FOUND', `pool ${name} does not exist`);
      const [local, results] = await Promise.all([own(name, after), ofPeers(request, name, after)]);
      const peers = peerErrors(context, results).map(({ id, error }) => {
        const reported = results.find((result) => result.id === id)?.response?.nodes?.[0];
        return reported?.id === id ? reported : { id, error: error ?? 'unknown response', backends: [] };
      });
      const witnesses = new Set(context.views.members().flatMap(({ id, witness }) => (witness ? [id] : [])));
      const nodes = [...local.nodes, ...peers].filter(({ id }) => !witnesses.has(id));
      if (after === undefined) return { nodes };
      // A node that has not responded keeps its position.
      const cursors = [local.cursor, ...results.map(({ response }) => response?.cursor), after].join();
      return { cursor: nodes.map(({ id }) => `${id}:${positionIn(cursors, id)}`).join(), nodes };
    },
  });
}

/** Returns a node's position in a cursor, which has the form `ID:POSITION,ID:POSITION`. */
function positionIn(cursor: string, id: string): string {
  const entry = cursor.split(',').find((each) => each.startsWith(`${id}:`));
  return entry?.slice(id.length + 1) ?? '';
}

function countAttempts(stats: readonly ProxyStats[], wanted: string): NodeOutcomes['backends'] {
  const backends = new Map<string, Record<string, number>>();
  for (const [pool, backend, name, count] of stats.flatMap(({ attempts = [] }) => attempts)) {
    if (pool !== wanted) continue;
    const counts = backends.getOrInsert(backend, {});
    counts[name] = (counts[name] ?? 0) + count;
  }
  return Array.from(backends, ([backend, counts]) => ({ backend, counts }));
}
