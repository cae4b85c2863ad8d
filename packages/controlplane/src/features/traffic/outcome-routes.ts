/** The route for the outcomes of a pool's attempts. The counts are collected from all nodes and need no quorum. */
import { FlotillaError, type PoolOutcomes, type ProxyStats } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { idParameter } from '../../api/exchange.ts';
import { fanOut } from '../../api/fan-out.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { addRoute } from '../../api/route.ts';
import { SERIES_PEER_TIMEOUT_MS } from './limits.ts';

type NodeOutcomes = PoolOutcomes['nodes'][number];

interface OutcomeSource {
  hasPool(name: string): boolean;
  /** Returns null if a proxy thread does not respond. */
  collect(): Promise<readonly ProxyStats[] | null>;
}

const schema = {
  tags: ['observation'],
  summary: 'How the attempts at each backend of a pool have ended, on each node',
  params: closed({ name: idParameter }),
  querystring: closed({
    here: Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' })),
  }),
};

/** Returns the counts of this node for a pool. */
export async function ownOutcomes(
  id: string,
  source: Pick<OutcomeSource, 'collect'>,
  pool: string,
): Promise<NodeOutcomes> {
  const stats = await source.collect();
  const error = stats === null ? 'its proxy threads do not report their counters' : null;
  return { id, error, backends: countAttempts(stats ?? [], pool) };
}

export function outcomeRoutes(app: FastifyInstance, context: ApiContext, source: OutcomeSource): void {
  const own = (pool: string) => ownOutcomes(context.nodeId, source, pool);

  addRoute(app, 'GET /v1/pools/:name/outcomes', { config: { role: 'viewer' }, schema }, async (request) => {
    const { name } = request.params as { readonly name: string };
    // A peer may not have applied the change that created the pool yet.
    if ((request.query as { readonly here?: boolean }).here === true) return { nodes: [await own(name)] };
    if (!source.hasPool(name)) throw new FlotillaError('NOT_FOUND', `pool ${name} does not exist`);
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
  });
}

function countAttempts(stats: readonly ProxyStats[], wanted: string): NodeOutcomes['backends'] {
  const backends = new Map<string, Record<'counts' | 'releaseCounts', Record<string, number>>>();
  const add = (
    into: 'counts' | 'releaseCounts',
    rows: readonly (readonly [string, string, string, number])[],
  ): void => {
    for (const [pool, backend, name, count] of rows) {
      if (pool !== wanted) continue;
      const counts = backends.getOrInsertComputed(backend, () => ({ counts: {}, releaseCounts: {} }))[into];
      counts[name] = (counts[name] ?? 0) + count;
    }
  };
  const kindsOf = new Map<string, Map<string, Record<string, number>>>();
  for (const { attempts = [], releaseCounts = [], kinds = [] } of stats) {
    for (const [pool, backend, kind, result, count] of kinds) {
      if (pool !== wanted) continue;
      backends.getOrInsert(backend, { counts: {}, releaseCounts: {} });
      const counts = kindsOf.getOrInsert(backend, new Map()).getOrInsert(kind, {});
      counts[result] = (counts[result] ?? 0) + count;
    }
    add('counts', attempts);
    add('releaseCounts', releaseCounts);
  }
  return Array.from(backends, ([backend, { counts, releaseCounts }]) => ({
    backend,
    counts,
    ...(Object.keys(releaseCounts).length > 0 && { releaseCounts }),
    ...(kindsOf.has(backend) && { kinds: Object.fromEntries(kindsOf.get(backend) ?? []) }),
  }));
}
