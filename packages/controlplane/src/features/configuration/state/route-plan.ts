/**
 * Plans changes to some routes of a listener without validating the others. Those keep their object identity, which
 * spares the digest and the publisher from reading them. A null result means that the whole listener must be validated.
 */
import { isObject, isSame, LEVEL_OF, type Splice, spliceBetween, spliced, type StoredListener } from '@flotilla/shared';
import { complete, ListenerSchema, ROUTES_MAX_COUNT, ROUTES_TOTAL_MAX_COUNT } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../../state/state.ts';
import { emptyPlan } from './config-plan.ts';
import { validateInIsolation } from './item-relations.ts';
import { KINDS, rowsOf } from './kinds.ts';
import type { PlannedOk } from './plan-result.ts';
import { planSummary } from './summary.ts';
import type { StoredRoute } from './tables.ts';

/** Plans to replace a listener with the unvalidated `value`, if that differs only in its routes. */
export function planChangedRoutes(state: ReadonlyState, name: string, value: unknown, level: number): PlannedOk | null {
  const row = rowsOf(state, 'listeners').get(name);
  if (level < LEVEL_OF.routeResources || row === undefined || !isObject(value) || !Array.isArray(value['routes']))
    return null;
  const rowWith = (routes: readonly unknown[]): StoredListener | undefined => {
    const validated = KINDS.listeners.validate({ ...value, routes }, level, state);
    return validated.ok ? KINDS.listeners.row(validated.value) : undefined;
  };
  if (!isSame(rowWith([]), { ...row, routes: [] })) return null;
  const splice = spliceBetween<unknown>(row.routes, value['routes']);
  const added = rowWith(splice.added)?.routes;
  return added === undefined ? null : planRoutes(state, row, spliced(row.routes, { ...splice, added }), level);
}

/** `routes` must conform to the schema. */
export function planRoutes(
  state: ReadonlyState,
  row: StoredListener,
  routes: readonly StoredRoute[],
  level: number,
): PlannedOk | null {
  const splice = spliceBetween(row.routes, routes);
  if (!isValid(state, row, splice, level)) return null;
  const next = { ...row, routes: spliced(row.routes, splice) };
  const plan = emptyPlan();
  if (splice.removedCount + splice.added.length > 0) plan.listeners[row.name] = next;
  return {
    ok: true,
    plan,
    target: `listener ${row.name}`,
    summary: planSummary(state, plan),
    created: false,
    // Warnings depend on the other routes, and only a dry run reads them.
    get warnings() {
      return validate(state, next, level)?.warnings ?? [];
    },
  };
}

/** Validates only the changed routes. That suffices, because only size limits and the kernel engine involve the others. */
function isValid(state: ReadonlyState, row: StoredListener, splice: Splice<StoredRoute>, level: number): boolean {
  const growth = splice.added.length - splice.removedCount;
  let totalCount = growth;
  for (const [, { routes }] of state.listeners.entries()) totalCount += routes.length;
  if (row.routes.length + growth > ROUTES_MAX_COUNT || totalCount > ROUTES_TOTAL_MAX_COUNT) return false;
  if ((row.engine ?? 'proxy') !== 'proxy') return false;
  const tls = row.tls && { ...row.tls, certificates: row.tls.certificates.slice(0, 1) };
  return validate(state, { ...row, tls, routes: [...splice.added] }, level) !== null;
}

const validate = (state: ReadonlyState, row: StoredListener, level: number) =>
  validateInIsolation(state, { list: 'listeners', item: complete(ListenerSchema, row), level });
