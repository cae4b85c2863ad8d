/** The route for the outcomes of a pool's attempts. The counts are collected from all nodes and need no quorum. */
import { FlotillaError, type PoolOutcomes, type ProxyStats } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { idParameter } from '../../api/exchange.ts';
import { fanOut } from '../../api/fan-out.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { SERIES_COLLECT_MS, SERIES_PEER_TIMEOUT_MS } from './limits.ts';

type NodeOutcomes = PoolOutcomes['nodes'][number];
type Counts = Record<string, number>;

/** Returns the counts of this node for a pool. `stats` is null if a proxy thread has not responded. */
export function ownOutcomes(id: string, stats: readonly ProxyStats[] | null, pool: string): NodeOutcomes {
  const error = stats === null ? 'its proxy threads do not report their counters' : null;
  return { id, error, backends: countAttempts(stats ?? [], pool) };
}

export function outcomeRoutes(app: FastifyInstance, { api: context, gate, publisher }: NodeServices): void {
  const own = async (pool: string) => ownOutcomes(context.nodeId, await publisher.collectAll(SERIES_COLLECT_MS), pool);

  routeGroup(app, context, 'observation').add('GET /v1/pools/:name/outcomes', {
    summary: 'How the attempts at each backend of a pool have ended, on each node',
    role: 'viewer',
    params: closed({ name: idParameter }),
    querystring: closed({
      here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
    }),
    async handle(request) {
      const { name } = request.params as { readonly name: string };
      // A peer may not have applied the change that created the pool yet.
      if ((request.query as { readonly here?: boolean }).here === true) return { nodes: [await own(name)] };
      if (gate.member?.host.state.pools.has(name) === false)
        throw new FlotillaError('NOT_FOUND', `pool ${name} does not exist`);
      const path = `/v1/pools/${name}/outcomes?here=true`;
      const [local, results] = await Promise.all([
        own(name),
        fanOut<Partial<PoolOutcomes>>(context, request, { method: 'GET', path, timeoutMs: SERIES_PEER_TIMEOUT_MS }),
      ]);
      const peers = peerErrors(context, results).map(({ id, error }) => {
        const reported = results.find((result) => result.id === id)?.response?.nodes?.[0];
        return reported?.id === id ? reported : { id, error: error ?? 'unknown response', backends: [] };
      });
      const witnesses = new Set(context.views.members().flatMap(({ id, witness }) => (witness ? [id] : [])));
      return { nodes: [local, ...peers].filter(({ id }) => !witnesses.has(id)) };
    },
  });
}

function countAttempts(stats: readonly ProxyStats[], wanted: string): NodeOutcomes['backends'] {
  const backends = new Map<string, { counts: Counts; releaseCounts?: Counts; kinds?: Map<string, Counts> }>();
  const rowOf = (backend: string) => backends.getOrInsert(backend, { counts: {} });
  const add = (counts: Counts, name: string, count: number): void => void (counts[name] = (counts[name] ?? 0) + count);
  for (const { attempts = [], releaseCounts = [], kinds = [] } of stats) {
    for (const [pool, backend, kind, result, count] of kinds)
      if (pool === wanted)
        add((rowOf(backend).kinds ??= new Map<string, Counts>()).getOrInsert(kind, {}), result, count);
    for (const [pool, backend, name, count] of attempts) if (pool === wanted) add(rowOf(backend).counts, name, count);
    for (const [pool, backend, name, count] of releaseCounts)
      if (pool === wanted) add((rowOf(backend).releaseCounts ??= {}), name, count);
  }
  return Array.from(backends, ([backend, { kinds, ...counts }]) => ({
    backend,
    ...counts,
    ...(kinds && { kinds: Object.fromEntries(kinds) }),
  }));
}
