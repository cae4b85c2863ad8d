/**
 * Finds out when the backends of a pool were away, and whether all were away at once. The cluster's verdicts show that to
 * every thread. Refused connections show it sooner, and also for a restart that no health check has noticed.
 */
import { isHealthy } from '@flotilla/shared';
import type { Backend, Pool } from '../routing/table.ts';

/** After an outage of all backends, sessions wait this long for theirs, unless it had failed this long before the others. */
const RETURN_MS = 30_000;
/** A pool that fails open may serve for good with failing checks, which must not count as an endless outage. */
const FAIL_OPEN_OUTAGE_MAX_MS = 600_000;

export interface Moment {
  /** Monotonic time, in which all results are given. */
  readonly nowMs: number;
  readonly logNowMs: number;
}

interface Period {
  readonly sinceMs: number;
  /** In the future while the period lasts. */
  readonly untilMs: number;
}

export interface Absence {
  readonly awayMs: number;
  /**
   * `ongoing` while all backends of the same priority are away too, and `ending` for a while after the first has
   * returned. `none` if this backend alone has failed.
   */
  readonly outage: 'none' | 'ongoing' | 'ending';
}

/** Returns null unless the backend is down or refuses connections. One that was stopped on purpose is not expected back. */
export function absenceOf(pool: Pool, backend: Backend, moment: Moment): Absence | null {
  const { state, shedsSessions } = backend.spec;
  const { sinceMs, untilMs } = lastPeriodAway(backend, moment);
  if (untilMs <= moment.nowMs || state === 'maintenance' || shedsSessions === true) return null;
  return { awayMs: moment.nowMs - sinceMs, outage: outageAround(pool, backend, sinceMs, moment) };
}

function outageAround(pool: Pool, backend: Backend, sinceMs: number, moment: Moment): Absence['outage'] {
  const { nowMs } = moment;
  let lastFailureMs = -Infinity;
  let firstReturnMs = Infinity;
  for (const peer of pool.equalsOf(backend)) {
    if (peer.runtime === backend.runtime) continue;
    const period = lastPeriodAway(peer, moment);
    const isEndless = period.untilMs === Infinity && nowMs - period.sinceMs > FAIL_OPEN_OUTAGE_MAX_MS;
    if (period.untilMs <= sinceMs || isEndless) return 'none';
    lastFailureMs = Math.max(lastFailureMs, period.sinceMs);
    firstReturnMs = Math.min(firstReturnMs, period.untilMs);
  }
  if (firstReturnMs > nowMs) return 'ongoing';
  const failedTogether = lastFailureMs <= firstReturnMs && lastFailureMs - sinceMs <= RETURN_MS;
  return failedTogether && nowMs - firstReturnMs < RETURN_MS ? 'ending' : 'none';
}

/** Joins the periods that the verdict and the refusals show if they overlap. Otherwise the later one counts. */
function lastPeriodAway({ spec, runtime: { refusals } }: Backend, { nowMs, logNowMs }: Moment): Period {
  if (spec.lastDown === undefined) return refusals;
  const offsetMs = nowMs - logNowMs;
  const sinceMs = spec.lastDown.sinceMs + offsetMs;
  const untilMs = isHealthy(spec.verdict) ? spec.upSinceMs + offsetMs : Infinity;
  if (refusals.sinceMs > untilMs) return refusals;
  if (refusals.untilMs < sinceMs) return { sinceMs, untilMs };
  return { sinceMs: Math.min(sinceMs, refusals.sinceMs), untilMs: Math.max(untilMs, refusals.untilMs) };
}
