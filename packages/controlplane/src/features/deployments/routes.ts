/** The API routes with which `flotilla deploy` keeps its record, and with which others read it. */
import { type Deployment, FlotillaError, LEVEL_OF } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { conditions, fresh, idParameter, list, ReadQuery } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { failedDeployments } from './findings.ts';
import { BackendSchema, EndSchema, StartSchema } from './state/commands.ts';
import { idOf, openRows, releasesWhere, viewOf } from './state/reads.ts';
import type { DeploymentRow } from './state/tables.ts';

const LISTED_MAX_COUNT = 200;

const ListQuery = closed({
  ...ReadQuery.properties,
  pool: Type.Optional({ ...idParameter, description: 'Only the deployments of this pool, and shifts to or from it.' }),
  current: Type.Optional(Type.Boolean({ description: 'Only those that are running, or are still a problem.' })),
});

/** The deployments that are running or are still a problem, oldest first. */
export function currentDeployments(state: ReadonlyState): DeploymentRow[] {
  const failed = failedDeployments(state);
  return openRows(state).filter((row) => row.status === 'running' || failed.get(row.pool)?.row === row);
}

export function deploymentRoutes(app: FastifyInstance, context: ApiContext): void {
  const routes = routeGroup(app, context, 'deployments');
  const params = closed({ name: idParameter });
  const propose = async (request: FastifyRequest, command: object) => {
    const host = context.host();
    const { ifMatch: _ifMatch, ...origin } = conditions(request, host, () => true);
    return host.propose({ ...(request.body as object), ...command, ...origin } as Draft);
  };
  routes.add('GET /v1/deployments', {
    summary: 'List deployments and shifts, newest first',
    role: 'viewer',
    querystring: ListQuery,
    async handle(request, reply) {
      const { pool, current } = request.query as { pool?: string; current?: boolean };
      const host = await fresh(context, request, reply);
      const { state } = host;
      const rows =
        current === true ? currentDeployments(state) : Array.from(state.deployments.entries(), ([, row]) => row);
      const wanted = rows.filter((row) => pool === undefined || row.pool === pool || row.shift?.from === pool);
      const newest = wanted.slice(-LISTED_MAX_COUNT).reverse();
      return list(
        host,
        request,
        newest.map((row) => viewOf(state, row)),
      );
    },
  });
  routes.add('POST /v1/deployments', {
    summary: 'Internal: record the start of `flotilla deploy`',
    role: 'operator',
    body: StartSchema,
    handle: async (request) => viewById(context.host(), (await propose(request, { type: 'deployment.start' })).index),
  });
  routes.add('POST /v1/deployments/:id/end', {
    summary: 'Internal: record the end of `flotilla deploy`',
    role: 'operator',
    params: closed({ id: Type.Integer({ minimum: 0 }) }),
    body: EndSchema,
    async handle(request) {
      const { id } = request.params as { id: number };
      if (context.featureLevel() < LEVEL_OF.servedPaths) delete (request.body as { servedPaths?: string }).servedPaths;
      await propose(request, { type: 'deployment.end', id });
      return viewById(context.host(), id);
    },
  });
  routes.add('GET /v1/pools/:name/releases', {
    summary: 'Which release each backend has, during and after an unfinished deployment',
    role: 'viewer',
    params,
    querystring: ReadQuery,
    async handle(request, reply) {
      const { name } = request.params as { name: string };
      const host = await fresh(context, request, reply);
      const rows = releasesWhere(host.state, (_, pool) => pool === name);
      const items = rows.map(([key, { removedAt: _removedAt, ...row }]) => ({ backend: idOf(key), ...row }));
      return list(host, request, items);
    },
  });
  routes.add('POST /v1/pools/:name/releases/forget', {
    summary: 'Forget what the failed deployments of a pool have left, which ends their problem',
    role: 'operator',
    params,
    async handle(request) {
      const { name: pool } = request.params as { name: string };
      return { changed: (await propose(request, { type: 'deployment.forget', pool })).changed };
    },
  });
  routes.add('PATCH /v1/pools/:pool/backends/:name/release', {
    summary: 'Internal: record which release a backend has',
    role: 'operator',
    params: closed({ pool: idParameter, name: idParameter }),
    body: BackendSchema,
    async handle(request) {
      const { pool, name: backend } = request.params as { pool: string; name: string };
      const host = context.host();
      await host.read('linearizable');
      // Every `drain` and `maintenance` ends a possible hold, and most backends have none.
      const isNeeded =
        'deployment' in (request.body as object) || host.state.backendReleases.has(backendKey(pool, backend));
      return { changed: isNeeded && (await propose(request, { type: 'deployment.backend', pool, backend })).changed };
    },
  });
}

function viewById({ state }: ClusterHost, id: number): Deployment {
  const row = state.deployments.get(String(id));
  if (row === undefined) throw new FlotillaError('NOT_FOUND', `there is no deployment ${id}`);
  return viewOf(state, row);
}
