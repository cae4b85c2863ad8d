/** Decides whether a command starts, joins or resumes a shift, and for which routes. */
import { type Config, type ErrorCode, isSame } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { commitPlan, planConfigCommand } from '../../configuration/state/index.ts';
import { poolCondition } from './availability.ts';
import type { GuardShift } from './commands.ts';
import { type Edit, findEdits, revertEdits } from './edits.ts';
import { announceShift, isActive, isStoppedShift, startGuard } from './lifecycle.ts';
import { overlappingGuards, stillGuarded } from './overlaps.ts';
import { documentWith, tracksEdits } from './owned-edits.ts';
import { matchOf, planStep, shifted, shiftedDocument, stepSummary, WHOLE_PERCENT } from './shift-steps.ts';
import type { ChangeRow, GuardRow, ShiftRow } from './tables.ts';

type Selection = Pick<GuardShift, 'listener' | 'route' | 'from' | 'to'>;

export function applyShift(context: Context, command: GuardShift): CommandResult {
  const { state } = context;
  const latest = tracksEdits(state) ? latestShift(state, command) : undefined;
  const earlier = latest !== undefined && (isActive(latest) || isInEffect(state, latest.shift)) ? latest : undefined;
  if (earlier !== undefined && isRepeated(earlier, command)) return ok(context, false);
  if (earlier !== undefined && isActive(earlier)) return refuse(context, 'CONFLICT', stillGuarded(earlier));
  const resumed = earlier !== undefined && isStoppedShift(earlier) ? earlier : undefined;
  // A step in which requests failed is repeated, and so is a last step that was not found healthy.
  const repeats =
    resumed?.doubt === 'failing' ||
    resumed?.status === 'undo-failed' ||
    resumed?.shift.percent === Math.max(...command.steps);
  const planned = repeats && resumed ? repeatedStep(resumed.shift, command) : planShift(state, command);
  if (Array.isArray(planned)) return refuse(context, ...planned);
  context.changes.beforeLongStep();
  const step = planStep(state, planned);
  if (!step.ok) return refuse(context, step.code, step.message, step.details);
  const failures = resumed?.shift.failures;
  const { accept } = command;
  const shift = tracksEdits(state)
    ? withEdits(context, { ...planned, ...(failures && { failures }), ...(accept && { accept }) }, resumed?.shift)
    : planned;
  const [other] = shift.edits === undefined ? [] : overlappingGuards(state, shift.edits);
  const summary = `traffic of pool ${shift.from} shifted to ${shift.to}`;
  const obstacle = other ? stillGuarded(other) : startGuard(context, { ...step, summary }, command.guard, shift);
  if (obstacle !== null) return refuse(context, 'CONFLICT', obstacle);
  commitPlan(context, step.plan, { target: 'config', summary: stepSummary(shift) });
  if (shift.edits !== undefined) coverAllSteps(context, shift, shift.edits, resumed);
  announceShift(context, context.index);
  return ok(context, true);
}

type ShiftGuard = GuardRow & { readonly shift: ShiftRow };

/** Returns the latest shift to the same pool that covers the selected routes. */
export function latestShift(state: ReadonlyState, selection: Selection): ShiftGuard | undefined {
  const { from, to } = selection;
  const [named, pending] = [namedRoutes(state, selection), selectedRoutes(state, selection)];
  const rows = [...state.guards.entries()].map(([, row]) => row).sort((a, b) => b.revision - a.revision);
  return rows.find((row): row is ShiftGuard => {
    if (row.shift?.to !== to || (from ?? row.shift.from) !== row.shift.from) return false;
    const matches = new Map(Object.entries(row.shift.routes).map(([name, list]) => [name, new Set(list)]));
    const covers = ({ listener, route }: (typeof named)[number]) => matches.get(listener)?.has(matchOf(route));
    return named.filter(covers).length >= Object.values(row.shift.routes).flat().length && pending.every(covers);
  });
}

/** Whether the routes have the shares of the shift's latest step. */
const isInEffect = ({ listeners }: ReadonlyState, shift: ShiftRow): boolean =>
  Object.entries(shift.routes).every(([name, list]) => {
    const [listener, matches] = [listeners.get(name), new Set(list)];
    const pool = shift.percent === WHOLE_PERCENT ? shift.to : shift.from;
    const hasPool = listener?.routes.every((route) => route.pool === pool || !matches.has(matchOf(route))) === true;
    return hasPool && isSame(listener, shifted(listener, shift));
  });

/** Whether the command asks for what a shift is doing or has done. A resumed shift has only the remaining steps. */
function isRepeated(row: ShiftGuard, { steps }: GuardShift): boolean {
  const [first = 0, ...rest] = row.shift.steps;
  const isSameSteps = isSame(rest, stepsAbove(steps, first)) && Math.max(...steps) >= first;
  return isSameSteps && (isActive(row) || row.status === 'healthy' || row.status === 'confirmed');
}

const stepsAbove = (steps: readonly number[], percent: number): number[] =>
  [...new Set(steps)].filter((step) => step > percent).sort((a, b) => a - b);

const repeatedStep = (shift: ShiftRow, { steps }: GuardShift): ShiftRow => ({
  ...shift,
  steps: [shift.percent, ...stepsAbove(steps, shift.percent)],
});

/** From its start, a shift owns everything that its first and its last step write. */
function withEdits({ state, index }: Context, shift: ShiftRow, resumed: ShiftRow | undefined): ShiftRow {
  const current = documentWith(state);
  const start = resumed?.edits === undefined ? current : beforeShift(current, shift.to, resumed.edits);
  const editsAt = (percent: number) =>
    findEdits(start, shiftedDocument(start, { ...shift, percent }), { revision: index });
  // If only the last step is left, the smallest share stands for the earlier ones, which wrote the split.
  const first = resumed !== undefined && shift.percent === WHOLE_PERCENT ? 1 : shift.percent;
  return { ...shift, edits: [first, WHOLE_PERCENT].flatMap(editsAt) };
}

/** Reverts a stopped shift. Other pools keep their present shares, which may have been changed since it stopped. */
function beforeShift(current: Config, to: string, edits: readonly Edit[]): Config {
  const listeners = revertEdits(current, edits).listeners.map((listener, at) => ({
    ...listener,
    routes: listener.routes.map((route, position) => {
      const split = current.listeners[at]?.routes[position]?.split ?? [];
      if (isSame(split, route.split)) return route;
      const own = route.split.filter(({ pool }) => pool === to);
      return { ...route, split: [...split.filter(({ pool }) => pool !== to), ...own] };
    }),
  }));
  return { ...current, listeners };
}

/** Makes the new guard watch and undo the whole shift, including the steps before it was resumed. */
function coverAllSteps({ state, index }: Context, shift: ShiftRow, edits: readonly Edit[], resumed?: GuardRow): void {
  const key = String(index);
  const change = { ...(state.guardedChanges.get(key) as ChangeRow), edits };
  state.guardedChanges.set(key, change);
  if (resumed === undefined) return;
  const undo = planConfigCommand(state, {
    v: 1,
    type: 'config.replace',
    document: revertEdits(documentWith(state), edits),
  });
  const listeners = Object.fromEntries(
    Object.keys(shift.routes).map((name) => [name, state.listeners.get(name) ?? null]),
  );
  const before = { listeners: { ...listeners, ...(undo.ok ? undo.plan.listeners : change.before.listeners) } };
  state.guardedChanges.set(key, { ...change, before, after: { listeners } });
  const baseline = state.guardBaselines.get(String(resumed.revision));
  if (baseline !== undefined) state.guardBaselines.set(key, baseline);
}

function namedRoutes(state: ReadonlyState, { listener: only, route: name }: Selection) {
  return (state.order.get('listeners') ?? []).flatMap((listener) =>
    (state.listeners.get(listener)?.routes ?? []).flatMap((route) => {
      const isNamed = name === undefined || [route.name, route.match.host, route.match.sni].includes(name);
      return isNamed && (only ?? listener) === listener && route.pool !== null
        ? { listener, route, pool: route.pool }
        : [];
    }),
  );
}

export const selectedRoutes = (state: ReadonlyState, selection: Selection) =>
  namedRoutes(state, selection).filter(({ pool }) => pool !== selection.to && (selection.from ?? pool) === pool);

/** A step is a percentage of what the other pools of the split leave. */
function reachedPercent(state: ReadonlyState, split: readonly { pool: string; weight: number }[], to: string): number {
  const own = split.find(({ pool }) => pool === to)?.weight ?? 0;
  const left = split.reduce((rest, { weight }) => rest - weight, WHOLE_PERCENT + own);
  return own > 0 && tracksEdits(state) ? Math.floor((own * WHOLE_PERCENT) / left) : own;
}

export function planShift(
  state: ReadonlyState,
  command: Selection & Pick<GuardShift, 'steps'>,
): ShiftRow | [ErrorCode, string] {
  const { to } = command;
  if (!state.pools.has(to)) return ['NOT_FOUND', `there is no pool ${to}`];
  const selected = selectedRoutes(state, command);
  const [from, ...others] = new Set(selected.map(({ pool }) => pool));
  if (from === undefined) return ['NOT_FOUND', `no such route forwards to a pool other than ${to}`];
  if (others.length > 0)
    return ['CONFLICT', `the routes use several pools, such as ${from} and ${others[0]}; name the one to shift from`];
  if (poolCondition(state, to) !== 'up') return ['CONFLICT', `pool ${to} has no healthy backend`];
  const affinityOf = (pool: string): string => state.pools.get(pool)?.affinity?.type ?? 'none';
  if (affinityOf(from) !== affinityOf(to))
    return [
      'CONFLICT',
      `pool ${from} has affinity ${affinityOf(from)} and ${to} has ${affinityOf(to)}, so clients would switch between them`,
    ];
  // The hash of a sticky client selects an entry by its position, which a step must therefore not change.
  if (selected.some(({ route }) => route.split.slice(0, -1).some(({ pool }) => pool === to)))
    return ['CONFLICT', `make pool ${to} the last entry of the split first`];
  // A shift that has stopped continues where it was.
  const reached = Math.min(...selected.map(({ route }) => reachedPercent(state, route.split, to)));
  const steps = [...new Set(command.steps)]
    .filter((step) => step > reached || step === WHOLE_PERCENT)
    .sort((a, b) => a - b);
  const [percent] = steps;
  if (percent === undefined) return ['CONFLICT', `pool ${to} already gets ${reached} %`];
  const groups = Map.groupBy(selected, ({ listener }) => listener);
  const routes = Array.from(
    groups,
    ([listener, items]) => [listener, items.map(({ route }) => matchOf(route))] as const,
  );
  return { from, to, steps, percent, routes: Object.fromEntries(routes) };
}
