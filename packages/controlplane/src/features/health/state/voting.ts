/**
 * Tracks which observers may vote, and re-evaluates the verdicts when that changes.
 *
 * An observer may vote if it is a live member that is not draining, has not timed out and is not isolated. An observer
 * becomes isolated if it alone sees most backends down, for longer than the probes of the other nodes can lag behind.
 * A large cluster stores too few observations to compute that, so each node reports it (see check-plan.ts).
 */
import type { Context } from '../../../state/context.ts';
import { ISOLATION_MIN_COUNT } from '../../../state/limits.ts';
import type { State } from '../../../state/state.ts';
import { dropMachineObservations, reviewMachines } from './machines.ts';
import { chosenFor, nextObserverSets, observes } from './observer-sets.ts';
import { storedReach } from './reads.ts';
import type { Observation, ObservationsRow } from './tables.ts';
import { detectionLagMs, observedLossCount } from './unreachable-pools.ts';
import { reviewBackend } from './verdict-review.ts';
import { isTimed, servedVoter } from './verdict-rule.ts';

export function reviewAll(context: Context): void {
  const { state } = context;
  for (const key of state.observations.keys()) dropReplaced(state, key);
  dropMachineObservations(context, (node, machine) => !observes(state, node, machine));
  reviewMachines(context);
  for (const key of state.verdicts.sortedKeys()) reviewBackend(context, key);
}

/** Drops the results of a backend's former observers, which would be stale if those nodes were chosen again. */
export function dropReplaced(state: State, key: string): void {
  const { observations, observers, derived } = state;
  const row = observations.get(key);
  if (derived.observerSets === null || row === undefined) return;
  const chosen = chosenFor(state, key);
  const rest = row.filter(({ node }) => chosen?.has(node) ?? observers.get(node)?.fresh === true);
  if (rest.length === 0) observations.delete(key);
  else if (rest.length < row.length) observations.set(key, rest);
  indexContested(state, key, rest);
}

/**
 * Recomputes the voters and, if they changed, suspects and verdicts. Call this after any change to members, drains or
 * observers.
 */
export function reviewVoters(context: Context): void {
  const { derived } = context.state;
  const before = derived.voters;
  const participantsBefore = derived.participants;
  const setsBefore = derived.observerSets;
  refreshVoters(context.state);
  const same = sameSet(before, derived.voters) && sameSet(participantsBefore, derived.participants);
  if (same && setsBefore === derived.observerSets) return;
  if (setsBefore === null && derived.observerSets !== null) keepLostPools(context.state);
  recount(context.state);
  reviewSuspects(context);
  reviewAll(context);
}

/** Summarizes the results that a growing cluster drops, so that no address returns to a node that has lost a pool. */
function keepLostPools(state: State): void {
  for (const [node, row] of state.observers.entries()) {
    const lostPoolCount = observedLossCount(state, node);
    if (lostPoolCount > 0) state.observers.set(node, { ...row, reach: { ...storedReach(state, node), lostPoolCount } });
  }
}

/** Derives the voters and the participants (voters plus isolated observers) from the tables. */
function refreshVoters(state: State): void {
  const voters = new Set<string>();
  const participants = new Set<string>();
  for (const id of state.members.sortedKeys()) {
    const observer = state.observers.get(id);
    if (state.members.get(id)?.alive !== true || state.drains.has(id) || observer?.fresh !== true) continue;
    participants.add(id);
    if (!observer.isolated) voters.add(id);
  }
  state.derived.voters = voters;
  state.derived.participants = participants;
  state.derived.observerSets = nextObserverSets(state, voters);
}

function sameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((item) => b.has(item));
}

/**
 * Adds (1) or subtracts (-1) one backend's observations in the per-observer counts of observed and disputed backends.
 */
export function countRow(state: State, row: ObservationsRow, sign: 1 | -1): void {
  if (row[0]?.isLocal === true || state.derived.observerSets !== null) return;
  const { derived } = state;
  // The timeouts of a busy backend make no voter suspect, but a node that is already isolated stays so.
  const isBusy = servedVoter(row, derived.voters) !== undefined;
  const passes = ({ node, ok, isLate }: Observation): boolean =>
    ok || (isBusy && isLate === true && derived.voters.has(node));
  let up = 0;
  let down = 0;
  for (const observation of row) {
    const { node } = observation;
    if (!derived.participants.has(node)) continue;
    add(derived.observed, node, sign);
    if (!derived.voters.has(node)) continue;
    if (passes(observation)) up++;
    else down++;
  }
  if (up === 0) return;
  for (const observation of row) {
    const { node } = observation;
    if (passes(observation) || !derived.participants.has(node)) continue;
    // A voter that alone has met a short restart reaches the backend again, and only awaits further passes.
    if (observation.isRecovering === true && derived.voters.has(node)) continue;
    const others = derived.voters.has(node) ? down - 1 : down;
    if (others === 0) add(derived.disputed, node, sign);
  }
}

function add(map: Map<string, number>, node: string, by: number): void {
  map.set(node, (map.get(node) ?? 0) + by);
}

/** Rebuilds the per-observer counts after the participants have changed. */
function recount(state: State): void {
  state.derived.disputed.clear();
  state.derived.observed.clear();
  for (const [, row] of state.observations.entries()) countRow(state, row, 1);
}

/** Marks observers that alone see most backends down as suspect, and clears suspicion and isolation for the rest. */
export function reviewSuspects(context: Context): void {
  const { state, timeMs, changes } = context;
  let hasRegainedVote = false;
  for (const node of state.observers.sortedKeys()) {
    const row = state.observers.get(node);
    if (row === undefined) continue;
    const suspect = isAlone(state, node);
    if (suspect === row.suspectSinceMs > 0) continue;
    state.observers.set(node, { ...row, suspectSinceMs: suspect ? timeMs : 0, isolated: false });
    if (row.isolated) {
      changes.isolated.add(node);
      hasRegainedVote = true;
    }
  }
  if (!hasRegainedVote) return;
  refreshVoters(state);
  recount(state);
  reviewAll(context);
}

function isAlone(state: State, node: string): boolean {
  const { derived } = state;
  if (!derived.participants.has(node)) return false;
  if (derived.observerSets !== null || state.observers.get(node)?.reach !== undefined)
    return storedReach(state, node).isSuspect;
  const disputed = derived.disputed.get(node) ?? 0;
  return disputed >= ISOLATION_MIN_COUNT && disputed * 2 >= (derived.observed.get(node) ?? 0);
}

/** Isolates observers that have been suspect for long enough. */
export function isolateSuspects(context: Context): void {
  const { state, timeMs, changes } = context;
  const { observerSets, participants, voters } = state.derived;
  // In a large cluster, many nodes can be suspect at once. At least half of the nodes stay in service.
  let spareCount = observerSets === null ? Infinity : voters.size - Math.ceil(participants.size / 2);
  let delayMs: number | undefined;
  for (const node of state.observers.sortedKeys()) {
    const row = state.observers.get(node);
    if (row === undefined || row.isolated || row.suspectSinceMs === 0) continue;
    delayMs ??= isolationDelayMs(state);
    if (timeMs - row.suspectSinceMs < delayMs || spareCount <= 0) continue;
    spareCount--;
    state.observers.set(node, { ...row, isolated: true });
    changes.isolated.add(node);
  }
}

/** The longest time that other nodes may need to detect a failure that one observer has already seen. */
function isolationDelayMs(state: State): number {
  let longest = 0;
  for (const [, pool] of state.pools.entries()) {
    if (pool.health.protocol === 'none') continue;
    longest = Math.max(longest, pool.health.intervalMs + pool.health.timeoutMs);
  }
  return detectionLagMs(longest);
}

export function indexContested({ derived }: State, key: string, row: ObservationsRow): void {
  if (row.some(({ ok }) => ok) && row.some(({ ok }) => !ok)) derived.contested.add(key);
  else derived.contested.delete(key);
}

/** Recomputes the health part of `state.derived` from the tables. */
export function rebuildHealth(state: State): void {
  state.derived.contested.clear();
  for (const [key, row] of state.observations.entries()) indexContested(state, key, row);
  state.derived.timed.clear();
  for (const [key, row] of state.verdicts.entries()) if (isTimed(row)) state.derived.timed.add(key);
  refreshVoters(state);
  recount(state);
}
