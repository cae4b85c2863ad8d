/** The API route that purges the cache of all nodes. */
import {
  type ApiResponse,
  canonicalHost,
  FlotillaError,
  hasControlCharacters,
  LEVEL_OF,
  queryDigest,
  queryOfTarget,
  withoutParameters,
} from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import { PURGE_FIELDS, QUERY_DIGESTS_MAX_COUNT } from './state/index.ts';
import { cachesOfHost } from './state/reads.ts';

const QUERY_FIELD = Type.String({
  description:
    'Removes only the URL with the path `pathPrefix` and this query, which is written without `?` and may be empty. Only a digest of it is stored.',
});

interface Body {
  readonly host: string;
  readonly pathPrefix?: string;
  readonly query?: string;
}

export function cacheRoutes(app: FastifyInstance, context: ApiContext): void {
  routeGroup(app, context, 'cache').add('POST /v1/cache/purge', {
    summary: 'Remove stored responses from the cache of all nodes',
    role: 'operator',
    body: closed({ ...PURGE_FIELDS, query: Type.Optional(QUERY_FIELD) }),
    handle: (request) => purge(context, request),
  });
}

async function purge(context: ApiContext, request: FastifyRequest): Promise<ApiResponse<'POST /v1/cache/purge'>> {
  const { host: given, pathPrefix = '/', query } = request.body as Body;
  const host = canonicalHost(given);
  if (host === null)
    throw new FlotillaError('BAD_REQUEST', 'host must be a name such as example.com or *.example.com, without a port');
  if (!/^\/[^?#\n]*$/.test(pathPrefix) || hasControlCharacters(pathPrefix))
    throw new FlotillaError('BAD_REQUEST', 'pathPrefix must begin with "/", and have no query or control characters');
  const cluster = context.host();
  await cluster.read('linearizable');
  const caches = cachesOfHost(cluster.state, host);
  const queryDigests = query === undefined ? [] : digestsOf(query, caches ?? []);
  // If the log cannot name the URL, the purge removes its whole prefix.
  const isExact =
    query !== undefined &&
    queryDigests.length <= QUERY_DIGESTS_MAX_COUNT &&
    clusterLevel(cluster.state) >= LEVEL_OF.expiredPages;
  const fields = isExact ? { host, pathPrefix, queryDigests } : { host, ...(pathPrefix !== '/' && { pathPrefix }) };
  const change = await cluster.propose({ type: 'cache.purge', ...fields, ...originOf(request) });
  const members = context.views.members().filter(({ witness }) => !witness);
  const ids = members.map(({ id }) => id);
  const missing = await context.serving.unconfirmed(ids, change, callerOf(request));
  const unconfirmed = members.flatMap(({ id, alive }) => {
    const isRunning = alive || id === context.nodeId;
    const reason = isRunning ? 'it is behind, or does not respond' : 'it has no contact with the cluster';
    return missing.includes(id) ? { id, isRunning, reason } : [];
  });
  const [isServed, isCached] = [caches !== null, caches !== null && caches.length > 0];
  const warnings = [
    ...(isCached ? [] : [`no route with a cache filter has the host ${host}`]),
    ...(pathPrefix.includes('*') ? ['"*" is not a wildcard in pathPrefix'] : []),
    ...(query === undefined || isExact
      ? []
      : [`this cluster cannot purge that URL alone, so all paths that begin with ${pathPrefix} were purged`]),
  ];
  const confirmed = ids.filter((id) => !missing.includes(id));
  return { host, pathPrefix, isExact, isServed, isCached, confirmed, unconfirmed, warnings };
}

/**
 * Returns the digests of all queries under which a URL may be cached. A cache filter removes the parameters in its
 * `ignoreQuery` before it stores a page, so a purge must name the query as each of the filters has shortened it.
 */
function digestsOf(query: string, caches: readonly { readonly ignoreQuery?: readonly string[] }[]): string[] {
  const stored = caches.map(({ ignoreQuery }) => queryOfTarget(withoutParameters(`?${query}`, ignoreQuery)));
  return [...new Set([query, ...stored].map(queryDigest))];
}
