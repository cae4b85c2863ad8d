/** Reports hidden routes and lost access rules for dry runs and writes. This runs outside the state machine. */
import {
  type ErrorDetail,
  FlotillaError,
  isForOtherHost,
  isObject,
  isProtected,
  mayOverlap,
  requestSet,
} from '@flotilla/shared';
import {
  type AccessView,
  addressIdentity,
  backendIdentities,
  changeWarnings,
  routeFindings,
} from '@flotilla/shared/runtime';
import type { Draft } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { UndoRow } from '../../state/rows.ts';
import { backendKey } from '../../state/state.ts';
import type { ResourcePut } from './state/commands.ts';
import { planConfigCommand } from './state/config-commands.ts';
import { backendIds } from './state/found-backends.ts';
import type { ConfigPlan } from './state/plan-result.ts';
import { poolsIn } from './state/planned-state.ts';
import type { StoredRoute } from './state/tables.ts';

/** The rows by which a configuration differs from the state: a plan, or the undo record of a revision. */
type Overlay = Pick<UndoRow, 'listeners' | 'pools' | 'backends' | 'order'>;

/**
 * Returns the warnings about routes and lost protection that a plan causes. `state` is the state before the plan. The paths
 * are those of the resulting document, such as `listeners[1].routes[4]`.
 */
export const accessWarnings = (state: ReadonlyState, plan: ConfigPlan): ErrorDetail[] =>
  changeWarnings(viewOf(state), viewOf(state, [plan]), { changedPools: poolsIn(plan) });

/** For a dry run. That of a document or a listener also reports the problems that it leaves in place. */
export function plannedRouteWarnings(state: ReadonlyState, draft: Draft, plan: ConfigPlan): ErrorDetail[] {
  const reviews = (name: string): boolean =>
    'kind' in draft ? draft.kind === 'listener' && draft.name === name : draft.type.startsWith('config.');
  const after = viewOf(state, [plan]);
  return relativeTo(draft, after, changeWarnings(viewOf(state), after, { changedPools: poolsIn(plan), reviews }));
}

/** For the write that has created `revision`. Its undo record saves planning it twice, and excludes concurrent writes. */
export function writtenRouteWarnings(state: ReadonlyState, draft: Draft, revision: number): ErrorDetail[] {
  const own = state.history.get(String(revision))?.undo;
  if (own === undefined) return [];
  const later: Overlay[] = [];
  for (let at = state.meta.revision; at > revision; ) {
    const row = state.history.get(String(at));
    if (row === undefined) return [];
    later.unshift(row.undo);
    at = row.previousRevision;
  }
  const after = viewOf(state, later);
  return relativeTo(
    draft,
    after,
    changeWarnings(viewOf(state, [own, ...later]), after, { changedPools: poolsIn(own) }),
  );
}

/** The first overlay that has a row decides it. */
export function viewOf(state: ReadonlyState, overlays: readonly Overlay[] = []): AccessView {
  const rowOf = <P extends keyof Overlay>(part: P, key: string) => {
    for (const { [part]: rows } of overlays)
      if (rows !== undefined && Object.hasOwn(rows, key)) return rows[key] as NonNullable<Overlay[P]>[string];
    return undefined;
  };
  const namesOf = (list: string) => rowOf('order', list) ?? state.order.get(list) ?? [];
  return {
    listeners: namesOf('listeners').flatMap((name) => rowOf('listeners', name) ?? state.listeners.get(name) ?? []),
    pools(backends) {
      if (backends === undefined) return namesOf('pools');
      // One pass over the tables is many times faster than looking up the backends of thousands of pools.
      const found = new Set(overlays.flatMap((overlay) => [...poolsIn(overlay)]));
      for (const [, { pool, config }] of state.backends.entries())
        if (backends.has(addressIdentity(config.address))) found.add(pool);
      for (const [name, { discover }] of state.pools.entries()) if (discover) found.add(name);
      return found;
    },
    checkedPath: (name) => (rowOf('pools', name) ?? state.pools.get(name))?.health.path,
    backendsOf(name) {
      const changed = rowOf('pools', name);
      const pool = changed === undefined ? state.pools.get(name) : changed;
      if (!pool) return [];
      // The servers behind a DNS name may have another pool that lists their addresses.
      const current = pool.discover === undefined ? undefined : state.pools.get(name);
      const found = current === undefined ? [] : backendIds(state, current).slice(current.backends.length);
      const backends = [...pool.backends, ...found]
        .map((id) => backendKey(name, id))
        .map((key) => rowOf('backends', key) ?? state.backends.get(key)?.config)
        .filter((backend) => backend !== undefined);
      return backendIdentities({ backends, discover: pool.discover ?? null });
    },
  };
}

/** The paths within a listener that is written, or whose route is, are relative to it. */
function relativeTo(draft: Draft, { listeners }: AccessView, warnings: readonly ErrorDetail[]): ErrorDetail[] {
  const written = !('kind' in draft) ? null : draft.kind === 'listener' ? draft.name : draft.listener;
  const prefix = `listeners[${listeners.findIndex(({ name }) => name === written)}].`;
  return warnings.map(({ path, message }) => ({ path: path.replace(prefix, ''), message }));
}

/** Throws if the client left the position of a new route open, and the route would take requests from a protected one. */
export function checkSingleRoute(state: ReadonlyState, draft: Draft, force: boolean): void {
  if (draft.type !== 'resource.put' || draft.kind !== 'route' || draft.before !== undefined) return;
  const command = { v: 1, ...draft } as ResourcePut;
  const previous = state.listeners.get(draft.listener ?? '');
  if (force || previous === undefined || !mayOverlapRule(previous.routes, command)) return;
  const planned = planConfigCommand(state, command);
  const [next] = planned.ok && planned.created === true ? Object.values(planned.plan.listeners) : [];
  if (!next) return;
  const details = routeFindings(next, previous, { scope: 'changed', allowsOtherSites: true })
    .filter(({ kind }) => kind === 'lost')
    .map(({ at, message }) => ({ path: `routes[${at}]`, message }));
  if (details.length === 0) return;
  const message = `route ${draft.name} would take requests from a protected route; nothing was changed`;
  throw new FlotillaError('CONFLICT', message, {
    details,
    hint: 'Give the new route an access filter too. If it is meant to be open, add ?force=true.',
  });
}

/** Few of thousands of routes overlap a protected one, and planning the others for the analysis would double their cost. */
function mayOverlapRule(routes: readonly StoredRoute[], { value }: ResourcePut): boolean {
  // The body is not validated yet. Ignoring a condition only makes the route overlap more.
  const match = isObject(value) && isObject(value['match']) ? value['match'] : {};
  const fields = ['host', 'sni', 'path', 'pathPrefix'].filter((field) => typeof match[field] === 'string');
  const own = requestSet(Object.fromEntries(fields.map((field) => [field, match[field]])));
  return routes.some(
    (route) => !isForOtherHost(route.match, own.host) && mayOverlap(requestSet(route.match), own) && isProtected(route),
  );
}
