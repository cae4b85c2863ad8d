/**
 * Log time is the timestamp that leaders put on entries, and the only clock that replicated state may read.
 *
 * It never goes back, and continues from the log's last timestamp at the rate of a monotonic clock. A new leader whose wall
 * clock is off by hours therefore neither expires all sessions nor freezes time. Wall clocks change it only in these ways:
 *
 * | if | log time |
 * |---|---|
 * | the leader has seen no entry since it started, because the whole cluster was down | skips the outage, as far as a majority's clocks support that |
 * | it differs from a majority's clocks | slews toward them by 0.5 ms per second, as in NTP |
 * | it has been far ahead of a majority's clocks for ten minutes | runs a tenth slower. A lease then lasts longer, which is safe |
 */
import type { Entry } from './types.ts';

const SLEW_MAX_RATIO = 0.0005;
const SLOWDOWN_RATIO = 0.1;
const FAR_AHEAD_MS = 30_000;
/** Clocks that have booted with a time in the past get this long to be corrected. */
const SLOWDOWN_AFTER_MS = 600_000;

/** A *lead* is the offset of some time from the local monotonic clock. */
export interface LogClock {
  /** Monotonic time of the current event. Never decreases. */
  nowMs: number;
  /** Wall-clock time at the monotonic time `wallAtMs`. Used only for timestamps. */
  wallMs: number;
  wallAtMs: number;
  /** The lead of log time, or null if no entry has been seen since startup. */
  logLeadMs: number | null;
  /** Monotonic time at which this replica last stamped or received an entry. */
  stampedAtMs: number;
  /** The lead of the wall clock with which this replica has ended an outage, until a majority has confirmed it. */
  unconfirmedLeadMs?: number | undefined;
  /** Since when this replica, as the leader, has found log time far ahead. */
  aheadSinceMs?: number | undefined;
}

/** The lead that a majority's wall clocks have reached is between these bounds, depending on the clocks that are unknown. */
export interface MajorityClock {
  readonly lowLeadMs: number;
  readonly highLeadMs: number;
  /** False if log time must keep its usual rate although it is far ahead, because no majority confirms the clocks. */
  readonly maySlowDown: boolean;
}

export const wallLeadOf = (s: LogClock): number => s.wallMs - s.wallAtMs;

/**
 * Updates the lead of log time from a received entry. The largest observed lead wins, since entries can arrive late. It
 * decays faster than the leader can slow down, or a new leader would jump by the accumulated difference.
 */
export function noteStamp(s: LogClock, entry: Pick<Entry, 'stampMs'>): void {
  const leadMs = entry.stampMs - s.nowMs;
  const slowdownRatio = leadMs - wallLeadOf(s) > FAR_AHEAD_MS / 2 ? SLOWDOWN_RATIO : SLEW_MAX_RATIO;
  const lossMs = Math.max(0, s.nowMs - s.stampedAtMs) * 2 * slowdownRatio;
  s.logLeadMs = Math.max((s.logLeadMs ?? -Infinity) - lossMs, leadMs);
  // The current leader has already slewed the time up to this point.
  s.stampedAtMs = s.nowMs;
  s.aheadSinceMs = s.unconfirmedLeadMs = undefined;
}

/**
 * Returns the timestamp for the entries that the leader appends now. It is never less than the previous entry's. It is
 * a whole number because the codec drops fractions, and the leader must apply the same timestamp as its followers.
 */
export function nextStamp(
  s: LogClock,
  previous: Pick<Entry, 'stampMs'> | undefined,
  majority: MajorityClock = { lowLeadMs: wallLeadOf(s), highLeadMs: wallLeadOf(s), maySlowDown: false },
): number {
  if (s.logLeadMs === null) {
    // Wall clocks that were set back while the cluster was down must not freeze log time.
    s.logLeadMs = Math.max(majority.lowLeadMs, (previous?.stampMs ?? 0) - s.nowMs);
    s.unconfirmedLeadMs = wallLeadOf(s);
  } else s.logLeadMs = adjusted(s, s.logLeadMs, majority);
  s.stampedAtMs = s.nowMs;
  return Math.max(previous?.stampMs ?? 0, Math.floor(s.nowMs + s.logLeadMs));
}

function adjusted(s: LogClock, leadMs: number, { lowLeadMs, highLeadMs, maySlowDown }: MajorityClock): number {
  // The voter that has held the time back may be the one whose clock was wrong.
  const confirmedMs = Math.min(s.unconfirmedLeadMs ?? -Infinity, lowLeadMs);
  if (confirmedMs - leadMs > FAR_AHEAD_MS) return confirmedMs;
  if ((s.unconfirmedLeadMs ?? 0) - leadMs <= FAR_AHEAD_MS || wallLeadOf(s) - leadMs <= FAR_AHEAD_MS)
    s.unconfirmedLeadMs = undefined;

  const elapsedMs = Math.max(0, s.nowMs - s.stampedAtMs);
  s.aheadSinceMs = leadMs - highLeadMs > FAR_AHEAD_MS ? (s.aheadSinceMs ?? s.nowMs) : undefined;
  const slowsDown = maySlowDown && s.nowMs - (s.aheadSinceMs ?? Infinity) >= SLOWDOWN_AFTER_MS;
  if (leadMs > highLeadMs)
    return Math.max(highLeadMs, leadMs - elapsedMs * (slowsDown ? SLOWDOWN_RATIO : SLEW_MAX_RATIO));
  return leadMs < lowLeadMs ? Math.min(lowLeadMs, leadMs + elapsedMs * SLEW_MAX_RATIO) : leadMs;
}
