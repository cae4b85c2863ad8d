/** The API route that purges the cache of all nodes. */
import { type ApiResponse, canonicalHost, FlotillaError, hasControlCharacters } from '@flotilla/shared';
import { widerHosts } from '@flotilla/shared/apps';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { PURGE_FIELDS } from './state/index.ts';
import { routedSites } from './state/reads.ts';

export function cacheRoutes(app: FastifyInstance, context: ApiContext): void {
  routeGroup(app, context, 'cache').add('POST /v1/cache/purge', {
    summary: 'Remove stored responses from the cache of all nodes',
    role: 'operator',
    body: closed(PURGE_FIELDS),
    handle: (request) => purge(context, request),
  });
}

async function purge(context: ApiContext, request: FastifyRequest): Promise<ApiResponse<'POST /v1/cache/purge'>> {
  const { host: given, pathPrefix = '/' } = request.body as { host: string; pathPrefix?: string };
  const host = canonicalHost(given);
  if (host === null)
    throw new FlotillaError('BAD_REQUEST', 'host must be a name such as example.com or *.example.com, without a port');
  if (!/^\/[^?#\n]*$/.test(pathPrefix) || hasControlCharacters(pathPrefix))
    throw new FlotillaError('BAD_REQUEST', 'pathPrefix must begin with "/", and have no query or control characters');
  const cluster = context.host();
  await cluster.read('linearizable');
  const fields = { host, ...(pathPrefix !== '/' && { pathPrefix }) };
  const change = await cluster.propose({ type: 'cache.purge', ...fields, ...originOf(request) });
  const members = context.views.members().filter(({ witness }) => !witness);
  const ids = members.map(({ id }) => id);
  const missing = await context.serving.unconfirmed(ids, change, callerOf(request));
  const unconfirmed = members.flatMap(({ id, alive }) => {
    const isRunning = alive || id === context.nodeId;
    const reason = isRunning ? 'it is behind, or does not respond' : 'it has no contact with the cluster';
    return missing.includes(id) ? { id, isRunning, reason } : [];
  });
  const isCached = hasCachedRoute(cluster.state, host);
  const warnings = [
    ...(isCached ? [] : [`no route with a cache filter has the host ${host}`]),
    ...(pathPrefix.includes('*') ? ['"*" is not a wildcard in pathPrefix'] : []),
  ];
  return { host, pathPrefix, isCached, confirmed: ids.filter((id) => !missing.includes(id)), unconfirmed, warnings };
}

function hasCachedRoute(state: ReadonlyState, host: string): boolean {
  const covering = [host, ...widerHosts(host)];
  const overlaps = (site: string): boolean => covering.includes(site) || widerHosts(site).includes(host);
  return [...routedSites(state)].some(([site, hasCache]) => hasCache && overlaps(site));
}
