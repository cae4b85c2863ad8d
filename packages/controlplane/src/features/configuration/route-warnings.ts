/** Reports hidden routes and lost access filters for dry runs and writes. This runs outside the state machine. */
import {
  effectivePosition,
  type ErrorDetail,
  FlotillaError,
  isForOtherHost,
  isObject,
  isProtected,
  isWholeSite,
  LEVEL_OF,
  mayOverlap,
  requestSet,
} from '@flotilla/shared';
import { type RoutedListener, type RouteFinding, routeFindings } from '@flotilla/shared/runtime';
import type { Draft } from '../../host/cluster-host.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { heldHint } from '../../state/held-version.ts';
import { planConfigCommand } from './state/config-commands.ts';
import type { ConfigPlan, ResourceCommand } from './state/plan-result.ts';
import { keyOfRoute, routesWithKey } from './state/route-keys.ts';
import type { StoredRoute } from './state/tables.ts';

const detailsOf = (findings: readonly RouteFinding[], prefix = ''): ErrorDetail[] =>
  findings.map(({ at, message }) => ({ path: `${prefix}routes[${at}]`, message }));

export const documentRouteWarnings = (listeners: readonly RoutedListener[]): ErrorDetail[] =>
  listeners.flatMap((listener, at) => detailsOf(routeFindings(listener), `listeners[${at}].`));

/** Returns the listeners that a write of a document or a listener covers, each with the prefix of its paths. */
function listenersOf(draft: Draft, order: readonly string[] = []): (readonly [name: string, prefix: string])[] {
  if (draft.type.startsWith('config.')) return order.map((name, at) => [name, `listeners[${at}].`]);
  return 'kind' in draft && draft.kind === 'listener' ? [[draft.name, '']] : [];
}

/**
 * Returns the warnings about routes and lost protection that a plan causes. `state` is the state before the plan. The paths
 * are those of the resulting document, such as `listeners[1].routes[4]`.
 */
export function accessWarnings(state: ReadonlyState, plan: ConfigPlan): ErrorDetail[] {
  return (plan.order['listeners'] ?? state.order.get('listeners') ?? []).flatMap((name, at) => {
    const next = Object.hasOwn(plan.listeners, name) ? plan.listeners[name] : null;
    return next ? detailsOf(routeFindings(next, state.listeners.get(name), 'changed'), `listeners[${at}].`) : [];
  });
}

/** For the dry run of a document or a listener. */
export function plannedRouteWarnings(state: ReadonlyState, draft: Draft, plan: ConfigPlan): ErrorDetail[] {
  return listenersOf(draft, plan.order.listeners ?? state.order.get('listeners')).flatMap(([name, prefix]) => {
    const previous = state.listeners.get(name);
    const next = Object.hasOwn(plan.listeners, name) ? plan.listeners[name] : previous;
    return next ? detailsOf(routeFindings(next, previous ?? onPortOf(state, next)), prefix) : [];
  });
}

/** A listener that is renamed still gets the same requests. */
function onPortOf(state: ReadonlyState, next: RoutedListener & { readonly addresses?: readonly string[] }) {
  for (const [, row] of state.listeners.entries())
    if (row.port === next.port && row.protocol === next.protocol && String(row.addresses) === String(next.addresses))
      return row;
  return undefined;
}

/** Call this before a document or a listener is written, and its result afterwards. That saves planning the write twice. */
export function watchRoutes(stateOf: () => ReadonlyState, draft: Draft): () => ErrorDetail[] {
  const covered = () => listenersOf(draft, stateOf().order.get('listeners'));
  const before = new Map(covered().map(([name]) => [name, stateOf().listeners.get(name)]));
  return () =>
    covered().flatMap(([name, prefix]) => {
      const next = stateOf().listeners.get(name);
      return next && next !== before.get(name)
        ? detailsOf(routeFindings(next, before.get(name), 'changed'), prefix)
        : [];
    });
}

/**
 * Returns the warnings for a write of one route. Throws if the client left the position of a new route open, and the route
 * would not take effect, or only by removing protection.
 */
export function checkSingleRoute(state: ReadonlyState, draft: Draft, force: boolean): ErrorDetail[] {
  if (!('kind' in draft) || draft.kind !== 'route') return [];
  const { listener = '', name, before } = draft;
  const command = { v: 1, ...draft } as ResourceCommand;
  if (before === undefined && clusterLevel(state) < LEVEL_OF.routePlacement) refuseHiddenRoute(state, command);
  if (isIsolated(state.listeners.get(listener)?.routes ?? [], command)) return [];
  const planned = planConfigCommand(state, command);
  const [next] = planned.ok ? Object.values(planned.plan.listeners) : [];
  if (!planned.ok || !next) return [];
  const findings = routeFindings(next, state.listeners.get(listener), 'changed');
  const lost = findings.filter(({ kind }) => kind === 'lost');
  if (lost.length === 0 || planned.created !== true || before !== undefined || force) return detailsOf(findings);
  throw new FlotillaError('CONFLICT', `route ${name} would take requests from a protected route; nothing was changed`, {
    details: detailsOf(lost),
    hint: 'Give the new route an access filter too. If it is meant to be open, add ?force=true.',
  });
}

/** Until the cluster can place a new route, it goes after all but a default route, even if one takes its requests. */
function refuseHiddenRoute(state: ReadonlyState, command: ResourceCommand): void {
  const { listener = '', name } = command;
  if (command.type !== 'resource.put' || routesWithKey(state, command).length > 0) return;
  const planned = planConfigCommand(state, command);
  const routes = (planned.ok && planned.plan.listeners[listener]?.routes) || [];
  const added = routes.find((route) => keyOfRoute(route) === name);
  if (added === undefined) return;
  const earlier = routes.slice(0, routes.indexOf(added));
  const at = effectivePosition(earlier, added);
  const hider = earlier[at];
  if (hider === undefined) return;
  const key = keyOfRoute(hider);
  const isAddressable = key !== null && routesWithKey(state, { ...command, name: key }).length === 1;
  const remedy = isAddressable ? `Add ?before=${key}.` : 'Put it ahead of that route in the whole configuration.';
  const upgrade = heldHint(state) ?? 'The cluster chooses the position itself once all members are upgraded.';
  throw new FlotillaError(
    'CONFLICT',
    `route ${name} would come after routes[${at}], which takes its requests; nothing was changed`,
    {
      hint: `${remedy} ${upgrade}`,
    },
  );
}

/**
 * Whether a write concerns an unprotected route that overlaps nothing but an unprotected default route at the end. That is
 * usual among thousands of routes, where planning the write for the analysis would double its cost.
 */
function isIsolated(routes: readonly StoredRoute[], command: ResourceCommand): boolean {
  const present = routes.find((route) => keyOfRoute(route) === command.name);
  if (present !== undefined && isProtected(present)) return false;
  if (command.type === 'resource.delete') return true;
  // The body is not validated yet. Ignoring a condition only makes the route overlap more.
  const body = command.type === 'resource.put' ? command.value : { ...present, ...(command.patch as object) };
  const match = isObject(body) && isObject(body['match']) ? body['match'] : {};
  const fields = ['host', 'sni', 'path', 'pathPrefix'].filter((field) => typeof match[field] === 'string');
  const own = requestSet(Object.fromEntries(fields.map((field) => [field, match[field]])));
  const isDefault = (set: typeof own): boolean => set.host === '*' && isWholeSite(set);
  const other = routes.find(
    (route) => route !== present && !isForOtherHost(route.match, own.host) && mayOverlap(requestSet(route.match), own),
  );
  if (other === undefined) return true;
  return other === routes.at(-1) && isDefault(requestSet(other.match)) && !isDefault(own) && !isProtected(other);
}
