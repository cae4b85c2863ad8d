/** The API routes that show, confirm and abort guarded changes, and start shifts. */
import { FlotillaError, type Guard, type NodeReports, routeId } from '@flotilla/shared';
import { hasRules } from '@flotilla/shared/runtime';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { conditions, fresh, list, NoQuery } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import { guardOf, type GuardParameters, refuseOpeningPlan, withGuardParameters } from '../configuration/index.ts';
import { compiledRoute } from '../configuration/state/index.ts';
import { lostFailover } from '../sites/index.ts';
import { type ShiftRequest, ShiftSchema } from './state/commands.ts';
import { planStep, shifted, WHOLE_PERCENT } from './state/shift-steps.ts';
import { latestShift, planShift, selectedRoutes } from './state/shift.ts';
import type { GuardRow } from './state/tables.ts';

const params = closed({ revision: Type.Integer({ minimum: 0 }) });
const ReportsQuery = closed({ cursor: Type.Optional(Type.String({ maxLength: 64 })) });

const SUMMARIES = {
  confirm: 'Accept a guarded change, or the current step of a shift',
  abort: 'Undo a guarded change or a shift now',
} as const;

export function guardRoutes(
  app: FastifyInstance,
  { api: context, links }: Pick<NodeServices, 'api' | 'links'>,
  readOwn: (cursor: string) => NodeReports,
): void {
  const routes = routeGroup(app, context, 'configuration');
  routes.read('GET /v1/guards', {
    summary: 'List active and recent guards, newest first',
    handle(host, request) {
      const items = Array.from(host.state.guards.entries(), ([, row]) => viewOf(host, row));
      return list(
        host,
        request,
        items.sort((a, b) => b.revision - a.revision),
      );
    },
  });
  routes.read('GET /v1/guards/:revision', {
    summary: 'Get the guard of a change',
    params,
    handle: (host, request) => readGuard(host, revisionOf(request)),
  });
  for (const action of ['confirm', 'abort'] as const)
    routes.add(`POST /v1/guards/:revision/${action}`, {
      summary: SUMMARIES[action],
      params,
      async handle(request) {
        const host = context.host();
        const { ifMatch: _ifMatch, ...origin } = conditions(request, host, () => true);
        await host.propose({ type: `guard.${action}`, revision: revisionOf(request), ...origin });
        return readGuard(host, revisionOf(request));
      },
    });
  routes.add('POST /v1/shifts', {
    summary: 'Move the traffic of routes to another pool in steps, each under a guard',
    querystring: withGuardParameters(NoQuery),
    body: ShiftSchema,
    async handle(request) {
      const host = context.host();
      const guard = guardOf(host.state, request.query as GuardParameters, true);
      if (guard?.watchMs === undefined || guard.confirmWithinMs !== undefined)
        throw new FlotillaError(
          'BAD_REQUEST',
          'a shift needs guardMs, the time of each step, and cannot have confirmWithinMs',
        );
      const { ifMatch: _ifMatch, ...origin } = conditions(request, host, () => true);
      const body = request.body as ShiftRequest;
      // The remedy for a refusal may have just been applied through another node.
      await host.read('linearizable');
      checkFailover(host, links, body);
      const warnings = refuseOpeningShift(host, body);
      const { index, changed } = await host.propose({ type: 'guard.shift', ...body, guard, ...origin });
      const started = readGuard(host, changed ? index : (latestShift(host.state, body)?.revision ?? index));
      return { ...started, ...(warnings.length > 0 && { warnings }) };
    },
  });
  planRoute(app, context);
  routes.add('GET /v1/traffic/reports', {
    summary: 'Latest counts of this node, for calls between nodes',
    tags: ['observation'],
    role: 'viewer',
    querystring: ReportsQuery,
    handle: (request) => readOwn((request.query as { cursor?: string }).cursor ?? ''),
  });
}

function planRoute(app: FastifyInstance, context: NodeServices['api']): void {
  routeGroup(app, context, 'configuration').add('POST /v1/shifts/plan', {
    summary: 'Which routes a shift would move, and from which pool; this changes nothing',
    body: ShiftSchema,
    async handle(request, reply) {
      const { state } = await fresh(context, request, reply);
      const shift = request.body as ShiftRequest;
      const planned = planShift(state, shift);
      if (Array.isArray(planned) || latestShift(state, shift)?.endedAt === null) return { from: null, routes: [] };
      const routes = selectedRoutes(state, shift).map(({ listener, route }) => ({
        listener,
        key: routeId(compiledRoute(route)),
      }));
      return { from: planned.from, routes };
    },
  });
}

/** Refuses a shift that would end the failover of a name. This needs the router, which the state machine lacks. */
function checkFailover(host: ClusterHost, { hostRoutes }: NodeServices['links'], request: ShiftRequest): void {
  // Before the last step, the routes still lead to the pool that a record names.
  if (hostRoutes === undefined || !request.steps.includes(WHOLE_PERCENT)) return;
  const planned = planShift(host.state, request);
  if (Array.isArray(planned)) return;
  const last = { ...planned, percent: WHOLE_PERCENT };
  const lost = lostFailover(host.state, hostRoutes, { ...planned, edit: (listener) => shifted(listener, last) });
  if (lost !== null) throw new FlotillaError('CONFLICT', lost.message, { hint: lost.remedy });
}

/** Refuses a shift whose last step would open a protected path. Returns warnings. */
function refuseOpeningShift({ state }: ClusterHost, request: ShiftRequest): string[] {
  if (![...state.listeners.entries()].some(([, listener]) => hasRules(listener))) return [];
  const planned = planShift(state, request);
  // The state machine reports why a shift is invalid.
  if (Array.isArray(planned)) return [];
  const last = planStep(state, { ...planned, percent: Math.max(...planned.steps) });
  return last.ok ? refuseOpeningPlan(state, last.plan).map(({ path, message }) => `${path}: ${message}`) : [];
}

const revisionOf = ({ params: given }: FastifyRequest): number => (given as { revision: number }).revision;

function readGuard(host: ClusterHost, revision: number): Guard {
  const row = host.state.guards.get(String(revision));
  if (row !== undefined) return viewOf(host, row);
  throw new FlotillaError('NOT_FOUND', `revision ${revision} has no guard`, {
    hint: 'GET /v1/guards lists the recent guards.',
  });
}

function viewOf({ state }: ClusterHost, row: GuardRow): Guard {
  const { settings: _settings, stepRevision: _stepRevision, watchUntilMs, confirmUntilMs, shift, ...shown } = row;
  const leftMs = (untilMs: number | null) => untilMs && Math.max(0, Math.round(untilMs - state.meta.logTimeMs));
  return {
    ...shown,
    watchLeftMs: leftMs(watchUntilMs),
    confirmLeftMs: leftMs(confirmUntilMs),
    shift: shift && { from: shift.from, to: shift.to, steps: shift.steps, percent: shift.percent },
  };
}
