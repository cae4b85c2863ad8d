/**
 * Computes a backend's verdict as a pure function of its previous verdict, the votes and log time.
 *
 * The pool's `observers` policy sets how many votes a decision needs. Without enough votes, the previous verdict
 * (initially `unknown`) stands, so a tie or missing reports change nothing.
 */
import { downVerdict, type FailureKind, type HealthSpec } from '@flotilla/shared';
import { FLAP_FREE_COUNT, FLAP_WINDOW_MS, HOLD_DOWN_MAX_MS, HOLD_DOWN_STEP_MS } from '../../../state/limits.ts';
import type { Observation, ObservationsRow, VerdictRow } from './tables.ts';

export interface Tally {
  /** Number of voters that see the backend up; `down` counts those that see it down. */
  readonly up: number;
  readonly down: number;
  /** How many of `up` are timeouts that do not count, because the backend serves the requests of another voter. */
  readonly excused: number;
  /** Number of eligible voters, including those without an observation. */
  readonly voters: number;
  /** The failing observations, by node id. */
  readonly failures: readonly Observation[];
}

export const UNKNOWN_VERDICT: Omit<VerdictRow, 'sinceMs' | 'reason'> = {
  verdict: 'unknown',
  probe: 'unknown',
  upSinceMs: 0,
  flapCount: 0,
  lastDownMs: 0,
  holdUntilMs: 0,
  ejectedUntilMs: 0,
  ejectionCount: 0,
  lastEjectedMs: 0,
  ejectedBy: '',
};

/**
 * Returns a voter whose own check has timed out although the backend serves its requests. The backend is then only busy,
 * which explains the timeouts of nodes without traffic. A prompt pass does not: it suggests that their links are broken.
 */
export function servedVoter(observations: ObservationsRow, voters: ReadonlySet<string>): string | undefined {
  return observations.find(({ node, ok, isLate, isLocal }) => ok && isLate && !isLocal && voters.has(node))?.node;
}

export function tally(observations: ObservationsRow, voters: ReadonlySet<string>): Tally {
  const isBusy = servedVoter(observations, voters) !== undefined;
  let up = 0;
  let excused = 0;
  const failures: Observation[] = [];
  for (const observation of observations) {
    if (!voters.has(observation.node)) continue;
    if (observation.ok) up++;
    else if (isBusy && observation.isLate) excused++;
    else failures.push(observation);
  }
  return { up: up + excused, excused, down: failures.length, voters: voters.size, failures };
}

/** Applies the policy to the votes. Returns null if there are too few for a decision. */
export function decide(policy: HealthSpec['observers'], votes: Tally): 'up' | 'down' | null {
  const { up, down, voters } = votes;
  const majority = Math.floor(voters / 2) + 1;
  switch (policy) {
    case 'majority':
      return down >= majority ? 'down' : up >= majority ? 'up' : null;
    case 'any':
      return down >= 1 ? 'down' : up >= majority ? 'up' : null;
    case 'all':
      return up >= 1 ? 'up' : down >= 1 && down === voters ? 'down' : null;
  }
}

/** The kind of failure of a backend that is down. It is `busy` if it would be up with the busy votes counted as passes. */
function decideFailure(policy: HealthSpec['observers'], votes: Tally): FailureKind | undefined {
  const fatal = votes.failures.filter(({ failure }) => downVerdict(failure) === 'down');
  const lenient = { ...votes, up: votes.up + votes.down - fatal.length, down: fatal.length };
  if (fatal.length === 0 || decide(policy, lenient) === 'up') return 'busy';
  return (fatal.find(({ failure }) => failure === 'other-role') ?? fatal[0])?.failure;
}

/** Returns the next verdict row, or `previous` itself if nothing changed. */
export function nextVerdict(
  previous: VerdictRow,
  health: Pick<HealthSpec, 'protocol' | 'observers'> & { readonly isLocal?: true },
  votes: Tally,
  timeMs: number,
): VerdictRow {
  const unprobed = health.protocol === 'none';
  const decision = unprobed ? 'up' : decide(health.observers, votes);
  const probe = decision ?? previous.probe;
  const hasFallen = previous.probe === 'up' && probe === 'down';
  const flap = hasFallen && health.isLocal !== true ? recordFlap(previous, timeMs) : null;
  const row = flap === null ? previous : { ...previous, ...flap };
  const verdict = effectiveVerdict(row, probe, decision, timeMs);
  const stable = row.flapCount > 0 && verdict === 'up' && isStable(row, timeMs);
  const lastFailure = decision === 'down' ? decideFailure(health.observers, votes) : previous.failure;
  const failure = verdict === 'down' ? lastFailure : undefined;
  const isSame = verdict === previous.verdict && probe === previous.probe && failure === previous.failure;
  if (isSame && flap === null && !stable) return previous;
  const next = { ...row, probe, verdict, ...(stable ? { flapCount: 0, holdUntilMs: 0 } : {}) };
  if (probe === 'up') delete next.joining;
  if (failure === undefined) delete next.failure;
  else next.failure = failure;
  if (verdict === previous.verdict) return next;
  return {
    ...next,
    sinceMs: timeMs,
    upSinceMs: verdict === 'up' ? timeMs : next.upSinceMs,
    ejectedUntilMs: verdict === 'up' ? 0 : next.ejectedUntilMs,
    reason: unprobed && verdict === 'up' ? 'not probed' : reasonFor(next, votes, timeMs),
  };
}

/**
 * Counts a transition to down. After `FLAP_FREE_COUNT` of them, each within the flap window of the last, the backend is
 * held down for increasingly long.
 */
function recordFlap(
  previous: VerdictRow,
  timeMs: number,
): Pick<VerdictRow, 'flapCount' | 'lastDownMs' | 'holdUntilMs'> {
  const isRepeat = previous.lastDownMs > 0 && timeMs - previous.lastDownMs <= FLAP_WINDOW_MS;
  const flapCount = isRepeat ? previous.flapCount + 1 : 1;
  const excess = flapCount - FLAP_FREE_COUNT;
  const holdMs = excess > 0 ? Math.min(excess * HOLD_DOWN_STEP_MS, HOLD_DOWN_MAX_MS) : 0;
  return { flapCount, lastDownMs: timeMs, holdUntilMs: holdMs > 0 ? timeMs + holdMs : 0 };
}

function isStable(row: VerdictRow, timeMs: number): boolean {
  return timeMs - Math.max(row.lastDownMs, row.upSinceMs) > FLAP_WINDOW_MS;
}

function effectiveVerdict(
  row: VerdictRow,
  probe: VerdictRow['probe'],
  decision: 'up' | 'down' | null,
  timeMs: number,
): VerdictRow['verdict'] {
  if (row.outage !== undefined) return 'down';
  if (probe !== 'up') return probe;
  if (row.holdUntilMs > timeMs) return 'down';
  if (row.ejectedUntilMs > timeMs) return 'ejected';
  // An expired ejection ends only if the observers currently see the backend up.
  if (row.verdict === 'ejected' && decision !== 'up') return 'ejected';
  return 'up';
}

export function reasonFor(row: VerdictRow, votes: Tally, timeMs: number): string {
  const { up, excused, down, voters, failures } = votes;
  const [firstFailure] = failures;
  switch (row.verdict) {
    case 'up':
      return `${up - excused} of ${voters} observers see it up`;
    case 'unknown':
      return 'not enough observers have reported';
    case 'ejected':
      return `ejected for ${row.ejectedUntilMs - row.lastEjectedMs} ms: ${row.ejectedBy} saw it fail traffic`;
    case 'down':
      if (row.outage !== undefined) return row.outage;
      if (row.probe === 'up')
        return `held down for ${row.holdUntilMs - timeMs} ms more: ${row.flapCount} falls in a row`;
      return `${down} of ${voters} observers see it down${firstFailure === undefined ? '' : `; ${firstFailure.node}: ${firstFailure.detail}`}`;
  }
}

/** Whether the row can change through the passage of time alone. */
export function isTimed(row: VerdictRow): boolean {
  return row.flapCount > 0 || row.holdUntilMs > 0 || row.ejectedUntilMs > 0;
}
