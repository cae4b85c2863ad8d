/** The API routes that list providers, and remove the resources of one that is gone for good. */
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { ForceQuery, fresh, idParameter, list, originOf } from '../../api/exchange.ts';
import { checkedMembers } from '../../api/fan-out.ts';
import { routeGroup } from '../../api/route.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { BATCH_MAX_COUNT } from './limits.ts';
import { keysForRemoval } from './stale-reports.ts';
import type { Source } from './state/commands.ts';
import { sourceKey, sourceOf } from './state/reports.ts';
import { providerViews, sourceText } from './views.ts';

const RemoveQuery = closed({
  ...ForceQuery.properties,
  node: Type.Optional({ ...idParameter, description: 'The node, for a provider that runs on each node.' }),
});

export function providerRoutes(app: FastifyInstance, context: ApiContext): void {
  const routes = routeGroup(app, context, 'observation');
  routes.read('GET /v1/providers', {
    summary: 'List the providers, such as Kubernetes and Docker, with their errors and rejected resources',
    handle: async (host, request) => list(host, request, providerViews(host.state, await checkedMembers(context))),
  });
  routes.add('DELETE /v1/providers/:name', {
    tags: ['configuration'],
    summary: 'Remove all resources of a provider that is gone for good; 409 if it is running',
    params: closed({ name: idParameter }),
    querystring: RemoveQuery,
    async handle(request, reply) {
      const { name } = request.params as { name: string };
      const { node, force } = request.query as { node?: string; force?: boolean };
      const source = sourceOf({ provider: name, node });
      const host = await fresh(context, request, reply);
      const report = host.state.providerReports.get(sourceKey(source));
      if (report === undefined) return { name, found: false, removed: 0 };
      if (report.condition === 'running' && force !== true)
        throw new FlotillaError('CONFLICT', `${sourceText(source)} is running and would add its resources again`, {
          hint: 'Restart the nodes without its settings first. If its node is down, use ?force=true (--force).',
        });
      const removed = await removeResources(host, source, originOf(request));
      return { name, found: true, removed };
    },
  });
}

/** The report goes last, so that a request that fails halfway can be repeated. */
async function removeResources(
  host: ClusterHost,
  source: Source,
  audit: { readonly author: string; readonly source: string },
): Promise<number> {
  const keys = keysForRemoval(host.state, source);
  for (let at = 0; at < keys.length; at += BATCH_MAX_COUNT) {
    const remove = keys.slice(at, at + BATCH_MAX_COUNT);
    await host.propose({ type: 'provider.update', ...source, put: [], remove, ...audit });
  }
  await host.propose({ type: 'provider.forget', ...source, ...audit });
  return keys.length;
}
