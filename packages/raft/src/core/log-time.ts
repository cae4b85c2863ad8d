/**
 * Log time is the timestamp that leaders put on entries, and the only clock that replicated state may read.
 *
 * It continues from the log's last timestamp at the rate of a monotonic clock. A new leader whose wall clock is off by
 * hours therefore neither expires all sessions nor freezes time. Only a replica that has seen no entry since it started
 * (after the whole cluster was down) starts from its wall clock. Drift is corrected by slewing, as in NTP: log time
 * approaches the leader's wall clock by at most 0.5 ms per second.
 */
import type { RaftState } from './state.ts';
import type { Entry } from './types.ts';

const SLEW_MAX_RATIO = 0.0005;
/** Decay of the observed offset per elapsed millisecond: the leader may slew backward, and its clock may be slower. */
const LEAD_LOSS_RATIO = 2 * SLEW_MAX_RATIO;

export type LogClock = Pick<RaftState, 'nowMs' | 'wallMs' | 'wallAtMs' | 'logLeadMs' | 'stampedAtMs'>;

/**
 * Updates the offset between log time and the local monotonic clock from a received entry. The largest observed offset
 * wins, since entries can arrive late. It decays over time, or a new leader would jump by the accumulated drift.
 */
export function noteStamp(s: LogClock, entry: Pick<Entry, 'stampMs'>): void {
  const lossMs = Math.max(0, s.nowMs - s.stampedAtMs) * LEAD_LOSS_RATIO;
  s.logLeadMs = Math.max((s.logLeadMs ?? -Infinity) - lossMs, entry.stampMs - s.nowMs);
  // The current leader has already slewed the time up to this point.
  s.stampedAtMs = s.nowMs;
}

/**
 * Returns the timestamp for the entries that the leader appends now. It is never less than the previous entry's. It is
 * a whole number because the codec drops fractions, and the leader must apply the same timestamp as its followers.
 */
export function nextStamp(s: LogClock, previous: Pick<Entry, 'stampMs'> | undefined): number {
  const wallLeadMs = s.wallMs - s.wallAtMs;
  // A wall clock that was set back while the cluster was down must not freeze log time.
  const firstLeadMs = Math.max(wallLeadMs, (previous?.stampMs ?? -Infinity) - s.nowMs);
  s.logLeadMs = s.logLeadMs === null ? firstLeadMs : slewed(s.logLeadMs, wallLeadMs, s.nowMs - s.stampedAtMs);
  s.stampedAtMs = s.nowMs;
  return Math.max(previous?.stampMs ?? 0, Math.floor(s.nowMs + s.logLeadMs));
}

function slewed(leadMs: number, goalMs: number, elapsedMs: number): number {
  const step = Math.max(0, elapsedMs) * SLEW_MAX_RATIO;
  return leadMs + Math.max(-step, Math.min(step, goalMs - leadMs));
}
