/** Moves the traffic of routes to another pool in steps. Each step is a revision, and one guard covers them all. */
import { type Config, isSame, LEVEL_OF, type StoredListener } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { commitPlan, planConfigCommand, type Planned } from '../../configuration/state/index.ts';
import { poolCondition } from './availability.ts';
import { announceShift, endGuard, GUARD_AUTHOR } from './lifecycle.ts';
import { documentWith, tracksEdits } from './owned-edits.ts';
import type { ChangeRow, GuardRow, ShiftRow } from './tables.ts';
import { undoChange } from './undo.ts';

export const WHOLE_PERCENT = 100;

type Route = Pick<StoredListener['routes'][number], 'match' | 'pool' | 'split'>;
type Listener = { readonly name: string; readonly routes: readonly Route[] };

/** Continues with the next step. Returns false if the last one has been reached. */
export function advanceShift(given: Context, row: GuardRow, evidence: readonly string[]): boolean {
  const { shift: previous } = row;
  const percent = previous?.steps.find((step) => step > previous.percent);
  if (previous === null || percent === undefined) return false;
  const context = {
    ...given,
    author: given.action === 'guard.confirm' ? given.author : GUARD_AUTHOR,
    action: 'guard.shift',
  };
  const { state, index, timeMs } = context;
  const key = String(row.revision);
  const change = state.guardedChanges.get(key) as ChangeRow;
  const { failures: _failures, ...shift } = { ...previous, percent };
  context.changes.beforeLongStep();
  if (tracksEdits(state) && poolCondition(state, shift.to) !== 'up') {
    const reason = `the shift stopped at ${previous.percent} %, because pool ${shift.to} has no healthy backend`;
    if (clusterLevel(state) >= LEVEL_OF.deployments) undoChange(given, row, 'pool', [reason]);
    else endGuard(context, { ...row, status: 'inconclusive', doubt: 'failing', evidence: [reason] }, reason);
    return true;
  }
  const step = row.kept.length === 0 && isUntouched(state, change, shift) ? planStep(state, shift) : null;
  if (step?.ok !== true) {
    const reason = `the shift stopped at ${previous.percent} %, because a later change has edited its routes or pools`;
    const doubt = tracksEdits(state) && ({ doubt: 'replaced' } as const);
    endGuard(context, { ...row, status: 'inconclusive', evidence: [reason], ...doubt }, reason);
    return true;
  }
  commitPlan(context, step.plan, { target: 'config', summary: stepSummary(shift) });
  // The current rows may include later changes of other routes, which the undo must not revert.
  const listeners = Object.entries(change.before.listeners ?? {}).map(([name, before]) => [
    name,
    before && shifted(before, shift),
  ]);
  state.guardedChanges.set(key, {
    ...change,
    after: { listeners: Object.fromEntries(listeners) as typeof change.after.listeners & object },
  });
  state.guards.set(key, {
    ...row,
    shift,
    evidence,
    stepRevision: index,
    watchUntilMs: timeMs + (row.settings.watchMs ?? 0),
  });
  announceShift(context, row.revision);
  return true;
}

export const stepSummary = ({ from, to, percent }: ShiftRow): string =>
  `pool ${to} gets ${percent} % of the traffic of ${from}`;
export const matchOf = ({ match }: Route): string => JSON.stringify(match);

/** Whether the routes still have the pools and shares that the previous step gave them. */
function isUntouched(state: ReadonlyState, { after }: ChangeRow, shift: ShiftRow): boolean {
  return Object.entries(shift.routes).every(([name, list]) => {
    const matches = new Set(list);
    const sharesIn = (listener: Listener | null | undefined) =>
      listener?.routes.flatMap((route) => (matches.has(matchOf(route)) ? [[route.pool, route.split]] : []));
    return isSame(sharesIn(state.listeners.get(name)), sharesIn(after.listeners?.[name]));
  });
}

export function planStep(state: ReadonlyState, shift: ShiftRow): Planned {
  return planConfigCommand(state, {
    v: 1,
    type: 'config.replace',
    document: shiftedDocument(documentWith(state), shift),
  });
}

export function shiftedDocument(config: Config, shift: ShiftRow): Config {
  return { ...config, listeners: config.listeners.map((listener) => shifted(listener, shift)) };
}

export function shifted<L extends Listener>(listener: L, { routes, from, to, percent }: ShiftRow): L {
  if (!Object.hasOwn(routes, listener.name)) return listener;
  const matches = new Set(routes[listener.name]);
  const shift = (route: Route): Route => {
    if (route.pool !== from || !matches.has(matchOf(route))) return route;
    // Other pools keep their shares.
    const others = route.split.filter(({ pool }) => pool !== to);
    if (percent === WHOLE_PERCENT) return { ...route, pool: to, split: others };
    const left = others.reduce((rest, { weight }) => rest - weight, WHOLE_PERCENT);
    return { ...route, split: [...others, { pool: to, weight: Math.ceil((left * percent) / WHOLE_PERCENT) }] };
  };
  return { ...listener, routes: listener.routes.map(shift) };
}
