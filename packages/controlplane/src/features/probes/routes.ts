/** The API routes that run probes at once: those of an app, and those that concern one server. */
import { FlotillaError, type ProbeDestination, type ProbeOutcome } from '@flotilla/shared';
import { closed, id } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { callerOf, idParameter } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { existingApp, Holdings, planProbes, probedApps } from '../apps/index.ts';
import { type Dispatcher, preferring } from './dispatcher.ts';

/** Any number of apps can share a pool, so a request to probe one server runs the probes of at most this many apps. */
const APPS_PER_SERVER_MAX_COUNT = 8;

const here = Type.Optional(Type.Boolean({ description: 'Internal: do not pass the request on to another node.' }));

export function probeRoutes(app: FastifyInstance, node: NodeServices, dispatcher: Dispatcher): void {
  const routes = routeGroup(app, node.api, 'apps');
  routes.add('POST /v1/apps/:name/probes', {
    summary: 'Run the probes of an app once',
    role: 'operator',
    params: closed({ name: idParameter }),
    body: Type.Union([
      Type.Null(),
      closed({ pool: Type.Optional(id('The pool that gets them on the routes whose split has it.')), here }),
    ]),
    async handle(request) {
      const { name } = request.params as { name: string };
      const body = (request.body ?? {}) as { pool?: string; here?: boolean };
      existingApp(node.api.host().state, name);
      const deputy = body.here === true ? null : dispatcher.deputy();
      if (deputy === null) return { items: await dispatcher.runForCaller(name, preferring(body.pool ?? null)) };
      return { items: await dispatcher.forward(deputy, `/v1/apps/${name}/probes`, body, callerOf(request)) };
    },
  });
  routes.add('POST /v1/pools/:pool/backends/:name/app-probes', {
    summary: 'Send the probes whose routes lead to the pool to this backend, even if it is out of service',
    role: 'operator',
    params: closed({ pool: idParameter, name: idParameter }),
    body: Type.Union([
      Type.Null(),
      closed({ replaces: Type.Optional(id('The pool that the routes have now, before a shift.')), here }),
    ]),
    async handle(request) {
      const { pool, name } = request.params as { pool: string; name: string };
      const body = (request.body ?? {}) as { replaces?: string; here?: boolean };
      const { state } = node.api.host();
      if (!state.backends.has(backendKey(pool, name)))
        throw new FlotillaError('NOT_FOUND', `there is no backend ${pool}/${name}`);
      const destination = { routedPool: body.replaces ?? pool, pool, backend: name };
      const scope = request.caller?.scope;
      const own = scope && new Holdings(state, scope);
      const apps = appsFor(state, destination).filter((each) => own?.hasApp(each) !== false);
      const deputy = body.here === true || apps.length === 0 ? null : dispatcher.deputy();
      const path = `/v1/pools/${pool}/backends/${name}/app-probes`;
      const all: ProbeOutcome[][] = await Promise.all(
        deputy === null
          ? apps.slice(0, APPS_PER_SERVER_MAX_COUNT).map(async (each) => dispatcher.runForCaller(each, destination))
          : [dispatcher.forward(deputy, path, body, callerOf(request))],
      );
      return { items: all.flat().filter((item) => apps.includes(item.app)) };
    },
  });
}

/** A probe must not take its secret to the pool of another app, unless its own route leads there. */
function appsFor(state: ReadonlyState, { routedPool, pool }: ProbeDestination): string[] {
  const owner = state.appClaims.get(`pool/${pool}`);
  return [...probedApps(state).keys()].filter((app) => {
    const { pools } = planProbes(state, app);
    return pools.has(routedPool) && (pools.has(pool) || (owner ?? app) === app);
  });
}
