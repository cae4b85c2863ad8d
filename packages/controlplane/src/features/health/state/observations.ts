/** Applies the health commands: probe observations, and outlier ejections that nodes propose after failed requests. */
import { isInService, isSocketAddress } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { EJECTION_FORGET_MS, EJECTION_MAX_MS, OBSERVATION_DELAY_MAX_MS } from '../../../state/limits.ts';
import { incarnationOf } from '../../../state/members.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { PoolRow } from '../../../state/rows.ts';
import { backendKey, type State } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { backendIds } from '../../configuration/state/index.ts';
import { checkId, checkText, hasStrictObservations } from './checks.ts';
import type { ObservationInput, Observe, OutlierPropose, Reach } from './commands.ts';
import { dropMachineObservations } from './machines.ts';
import { heartbeatScale, observes, requestHeartbeats } from './observer-sets.ts';
import { noVoteReason, storedReach } from './reads.ts';
import type { Observation, ObservationsRow, ObserverRow, VerdictRow } from './tables.ts';
import { reviewBackend } from './verdict-review.ts';
import { countRow, indexContested, reviewSuspects, reviewVoters } from './voting.ts';

export function applyObserve(context: Context, command: Observe): CommandResult {
  const { state } = context;
  const member = state.members.get(command.node);
  if (member === undefined) return refuse(context, 'NOT_FOUND', `${command.node} has not announced itself`);
  if (incarnationOf(member.replica) !== command.incarnation) {
    const message = `${command.node} is now ${member.replica}: reports of ${command.incarnation} no longer count`;
    return refuse(context, 'CONFLICT', message);
  }
  recordHeartbeat(context, command.node, command.incarnation);
  const { proposedMs = context.timeMs } = command;
  const isLate = proposedMs < Math.max(member.aliveSinceMs, context.timeMs - OBSERVATION_DELAY_MAX_MS);
  if (isLate && hasStrictObservations(state) && command.observations.length > 0) {
    // The node was paused or cut off after it proposed these results. The notice makes it check again.
    context.changes.notify('forgotten', command.node);
    return ok(context, false);
  }
  let edges = 0;
  for (const input of command.observations) edges += storeObservation(context, command.node, input) ? 1 : 0;
  if (command.reach === undefined) dropReach(state, command.node);
  if (edges > 0) reviewSuspects(context);
  if (command.reach !== undefined && !isLate) storeReach(context, command.node, command.reach);
  return ok(context, edges > 0);
}

/** After the cluster has become small, a node's summary applies until the node sends its results instead. */
function dropReach(state: State, node: string): void {
  const row = state.observers.get(node);
  if (row?.reach === undefined || state.derived.observerSets !== null) return;
  const { reach: _reach, ...rest } = row;
  state.observers.set(node, rest);
}

function storeReach(context: Context, node: string, { isSuspect, lostPoolCount }: Reach): void {
  const { state, changes } = context;
  const row = state.observers.get(node);
  if (row === undefined || state.derived.observerSets === null) return;
  const before = storedReach(state, node);
  if (before.isSuspect === isSuspect && before.lostPoolCount === lostPoolCount) return;
  state.observers.set(node, { ...row, reach: { isSuspect, lostPoolCount } });
  changes.touch();
  reviewSuspects(context);
}

/** Records a heartbeat from an observer. An observer that had timed out regains its vote. */
export function recordHeartbeat(context: Context, node: string, incarnation: string): void {
  const { state, timeMs } = context;
  const row = state.observers.get(node);
  const next: ObserverRow =
    row === undefined
      ? { incarnation, heardMs: timeMs, fresh: true, suspectSinceMs: 0, isolated: false }
      : { ...row, incarnation, heardMs: timeMs, fresh: true };
  const scale = heartbeatScale(state);
  const { heartbeatScale: _scale, ...plain } = next;
  state.observers.set(node, scale === 1 ? plain : { ...next, heartbeatScale: scale });
  if (row?.fresh !== true) reviewVoters(context);
}

/**
 * Stores an observation. Returns true if it is the node's first for the backend or if `ok` changed. Unknown backends,
 * results of a previous check and results of a node that does not observe the backend are ignored.
 */
function storeObservation(context: Context, node: string, input: ObservationInput): boolean {
  const { state, timeMs } = context;
  const key = backendKey(input.pool, input.backend);
  const backend = state.backends.get(key);
  if (backend === undefined || (input.check !== undefined && input.check !== checkId(state, key))) return false;
  if (!observes(state, node, key)) return false;
  const row = state.observations.get(key) ?? [];
  const before = row.find((existing) => existing.node === node);
  const edge = before?.ok !== input.ok;
  const { ok: isUp, latencyMs, detail, atMs, failure, isLate, isRecovering } = input;
  // A pool that the node lost while the cluster was large stays lost when results replace the summary.
  const firstMs = !isUp && storedReach(state, node).lostPoolCount > 0 ? 0 : timeMs;
  const sinceMs = before === undefined ? firstMs : edge ? timeMs : before.sinceMs;
  const kind = { ...(failure !== undefined && { failure }), ...(isLate && { isLate }) };
  const result = { node, ok: isUp, latencyMs, detail, atMs, sinceMs, ...kind, ...(isRecovering && { isRecovering }) };
  const observation: Observation = isSocketAddress(backend.config.address) ? { ...result, isLocal: true } : result;
  const next = [...row.filter((existing) => existing.node !== node), observation].sort((a, b) =>
    byCodeUnit(a.node, b.node),
  );
  replaceRow(state, key, row, next);
  if (edge && observation.isLocal !== true) requestHeartbeats(context, key, isUp);
  if (edge || failure !== before?.failure || isLate !== before?.isLate) reviewBackend(context, key);
  return edge;
}

function replaceRow(state: State, key: string, before: ObservationsRow, after: ObservationsRow): void {
  countRow(state, before, -1);
  if (after.length === 0) state.observations.delete(key);
  else state.observations.set(key, after);
  countRow(state, after, 1);
  indexContested(state, key, after);
}

/**
 * Drops the observations of a node that died or timed out, because they may be stale when it returns. The node is
 * listed in `changes.forgotten`, so that it resends them if it was only partitioned. Call `reviewVoters` afterwards.
 */
export function dropObservations(context: Context, node: string): void {
  const { state, changes } = context;
  changes.notify('forgotten', node);
  const observer = state.observers.get(node);
  if (state.derived.observerSets !== null && observer !== undefined) {
    // A returning node must show that it can report before it displaces its replacements.
    state.observers.set(node, { ...observer, fresh: false });
    // The change of voters drops the observations in one pass, however many nodes have died together.
    if (state.derived.voters.has(node)) return;
  }
  for (const key of state.observations.sortedKeys()) {
    const row = state.observations.get(key) ?? [];
    const rest = row.filter((existing) => existing.node !== node);
    if (rest.length < row.length) replaceRow(state, key, row, rest);
  }
  dropMachineObservations(context, (other) => other === node);
}

/** Removes an observer whose member was removed or has returned as a new replica. */
export function forgetObserver(context: Context, node: string): void {
  const { state } = context;
  state.observers.delete(node);
  dropObservations(context, node);
  state.derived.disputed.delete(node);
  state.derived.observed.delete(node);
}

/** Drops all observations of a backend that was removed or has a new address. */
export function forgetBackend(state: State, key: string): void {
  replaceRow(state, key, state.observations.get(key) ?? [], []);
}

/**
 * Ends the observations and hold-downs of a pool whose check changes. The observers' last decision stands until the new
 * check has results, so that an edit sends no traffic to a backend that is known to be down.
 */
export function forgetPreviousCheck({ state, changes }: Context, name: string, next: PoolRow | null): void {
  const pool = state.pools.get(name);
  if (pool === undefined || next === null || !hasStrictObservations(state) || checkText(pool) === checkText(next))
    return;
  for (const id of backendIds(state, pool)) {
    const key = backendKey(name, id);
    const row = state.verdicts.get(key);
    if (row === undefined) continue;
    forgetBackend(state, key);
    changes.backend(key, name, id);
    // A hold-down that has expired, unlike one that is cleared, makes the next tick review the verdict.
    const holdUntilMs = Math.min(row.holdUntilMs, row.lastDownMs);
    if (row.flapCount > 0) state.verdicts.set(key, { ...row, lastDownMs: 0, holdUntilMs });
  }
}

export function applyOutlier(context: Context, command: OutlierPropose): CommandResult {
  const { state, timeMs } = context;
  const key = backendKey(command.pool, command.backend);
  const pool = state.pools.get(command.pool);
  const verdict = state.verdicts.get(key);
  if (pool === undefined || verdict === undefined) return refuse(context, 'NOT_FOUND', `there is no backend ${key}`);
  if (pool.outlier === null) return refuse(context, 'CONFLICT', `pool ${pool.name} ejects no outliers`);
  const reason = noVoteReason(state, command.node);
  if (reason !== '') return refuse(context, 'CONFLICT', `${command.node} has no vote: ${reason}`);
  // Each node ejects Unix sockets for itself.
  if (verdict.verdict !== 'up' || isSocketAddress(state.backends.get(key)?.config.address ?? ''))
    return ok(context, false);
  const own = state.observations.get(key)?.find(({ node }) => node === command.node);
  if (own?.ok === false && hasStrictObservations(state))
    return refuse(context, 'CONFLICT', `${key} fails the checks of ${command.node}, but not those of the cluster`);
  const keys = backendIds(state, pool).map((id) => backendKey(pool.name, id));
  const cap = ejectionCap(keys.length, pool.outlier.maxEjectedRatio);
  const ejected = keys.filter((each) => state.verdicts.get(each)?.verdict === 'ejected').length;
  if (ejected >= cap) {
    return refuse(context, 'CONFLICT', `${ejected} of pool ${pool.name} are ejected already; its cap is ${cap}`);
  }
  if (!keys.some((other) => other !== key && isServing(state, other)))
    return refuse(context, 'CONFLICT', `${key} is the last that serves in its pool`);
  const ejection = nextEjection(verdict, pool.outlier.baseEjectionMs, timeMs);
  state.verdicts.set(key, { ...verdict, ...ejection, ejectedBy: command.node });
  reviewBackend(context, key);
  return ok(context, true);
}

export type Ejection = Pick<VerdictRow, 'ejectionCount' | 'lastEjectedMs' | 'ejectedUntilMs'>;

/** Each ejection that closely follows another one lasts longer. */
export function nextEjection(previous: Ejection, baseMs: number, timeMs: number): Ejection {
  const isRepeat = previous.lastEjectedMs > 0 && timeMs - previous.lastEjectedMs <= EJECTION_FORGET_MS;
  const ejectionCount = isRepeat ? previous.ejectionCount + 1 : 1;
  const durationMs = Math.min(baseMs * ejectionCount, EJECTION_MAX_MS);
  return { ejectionCount, lastEjectedMs: timeMs, ejectedUntilMs: timeMs + durationMs };
}

/** The maximum number of ejected backends in a pool. It is at least one, unless the ratio is zero. */
export function ejectionCap(backends: number, ratio: number): number {
  return ratio === 0 ? 0 : Math.max(1, Math.floor(backends * ratio));
}

function isServing(state: State, key: string): boolean {
  const backend = state.backends.get(key);
  return backend !== undefined && isInService(backend.config) && state.verdicts.get(key)?.verdict === 'up';
}
