/**
 * Derives this node's own opinion of a backend from the results of its probes.
 *
 * The first result sets the initial opinion, so that a new node or backend needs only one probe. After that, and for a
 * backend whose health the cluster already knows, the pool's thresholds apply. A backend that is starting has not failed,
 * so one pass brings it up.
 */
import { type FailureKind, isRejection } from '@flotilla/shared';
import type { WeighedResult } from './late-checks.ts';
import { failureKind, type RoleMemory } from './role-memory.ts';
import type { ObservationInput } from './state/commands.ts';

export interface Opinion extends ObservationInput {
  readonly check: number;
  /** Set if the probe got no response at all, which may be the fault of this node's own network. */
  readonly isUnreachable?: true;
}

export interface OpinionMemory extends RoleMemory {
  /** When this node began to check a starting backend; null after its first pass, and for other backends. */
  startingSinceMs: number | null;
  opinion: Opinion | null;
  /** True from a pause of this node until new results have confirmed or changed the opinion. */
  isStale: boolean;
  /** The `detail` last passed to `onOpinion`. */
  reportedDetail: string;
  /**
   * Number of consecutive checks whose result differs from this node's opinion of the backend. A check that has failed,
   * but is treated as passed (`isExcused`), counts too.
   */
  streak: number;
  /** Number of consecutive results that agree with the opinion, but have another kind of failure. */
  kindStreak: number;
  /** True if the last result was a failure of a backend that is known to be up, and there was no opinion yet. */
  isFalling: boolean;
}

/** True if a backend needs as many results for its first opinion as for a change of opinion. */
export interface PriorHealth {
  readonly isKnownUp: (pool: string, backend: string) => boolean;
  readonly isKnownDown: (pool: string, backend: string) => boolean;
}

interface Outcome {
  /** False while a backend that is known to be up has failed, but not often enough for a first opinion. */
  readonly isSettled: boolean;
  /** True if the next probe should come early, to confirm a failure (a soft state, in Nagios terms). */
  readonly isSoft: boolean;
  /** The opinion to report, or null if there is nothing new. */
  readonly report: Opinion | null;
}

export const UNREACHABLE_CODES = new Set([
  'ETIMEDOUT',
  'ENETUNREACH',
  'ENETDOWN',
  'EHOSTUNREACH',
  'EADDRNOTAVAIL',
  'EAI_AGAIN',
  'ENOTFOUND',
]);

/** Updates `memory` with the result of one probe. `code` is the error code of that probe, or empty. */
export function updateOpinion(memory: OpinionMemory, result: WeighedResult, code: string, prior: PriorHealth): Outcome {
  const { health, pool, backend } = memory.target;
  const { ok, detail, isLate } = result;
  const before = memory.opinion;

  const isFalling = before === null && !ok && prior.isKnownUp(pool, backend);
  // Before the first opinion, a streak consists either of passes or of failures.
  if (before === null && isFalling !== memory.isFalling) memory.streak = 0;
  memory.isFalling = isFalling;
  if (isFalling && ++memory.streak < health.unhealthyAfter) return { isSettled: false, isSoft: true, report: null };

  const healthyAfter = memory.startingSinceMs === null ? health.healthyAfter : 1;
  if (ok) memory.startingSinceMs = null;
  const isRecovering = before === null && ok && prior.isKnownDown(pool, backend);
  if (isRecovering && ++memory.streak < healthyAfter) return { isSettled: true, isSoft: false, report: null };

  const contradicts = before !== null && before.ok !== ok;
  // One timeout must not close the connections of a busy server, so a new kind needs as many results as a failure.
  const kind = ok && isLate ? 'busy' : failureKind(memory, ok, code);
  memory.kindStreak = before === null || contradicts || kind === before.failure ? 0 : memory.kindStreak + 1;
  const hasNewLateness = !contradicts && before?.isLate !== isLate;
  const hasNewKind = memory.kindStreak >= health.unhealthyAfter || (ok && hasNewLateness);
  if (hasNewKind) memory.kindStreak = 0;
  const opinion = opinionOf(memory, result, code, memory.kindStreak > 0 ? before?.failure : kind);

  memory.streak = contradicts || result.isExcused === true ? memory.streak + 1 : 0;
  const needed = ok ? healthyAfter : health.unhealthyAfter;
  const decided = before === null || (contradicts ? memory.streak >= needed : memory.isStale);
  if (decided || !contradicts) memory.opinion = opinion;
  else if (ok && memory.opinion !== null) memory.opinion = { ...memory.opinion, isRecovering: true };
  if (decided) {
    memory.streak = 0;
    memory.isStale = false;
  }

  const isFailureUnconfirmed = contradicts ? !decided : memory.kindStreak > 0;
  const isSoft = ok ? result.isExcused === true && !contradicts : isFailureUnconfirmed;
  // Report a new failure reason only after it occurs twice in a row, so that alternating reasons cause no reports.
  const hasNewReason = !ok && before?.detail === detail && detail !== memory.reportedDetail;
  const isNewPass = ok && !contradicts && detail !== memory.reportedDetail;
  // A rejection begins or ends with a change of the pool, whose author must not wait an interval for the warning.
  const hasNewRejection = isNewPass && isRejection(detail) !== isRejection(memory.reportedDetail);
  const isNew = decided || hasNewReason || hasNewRejection || hasNewKind || hasNewLateness;
  if (isNew) memory.reportedDetail = detail;
  return { isSettled: true, isSoft, report: isNew ? opinion : null };
}

function opinionOf({ target }: OpinionMemory, result: WeighedResult, code: string, failure?: FailureKind): Opinion {
  const { pool, backend, check = 0 } = target;
  const { ok, latencyMs, detail, isLate } = result;
  return {
    pool,
    backend,
    ok,
    latencyMs,
    detail,
    check,
    atMs: Date.now(),
    ...(failure !== undefined && { failure }),
    ...(isLate && { isLate }),
    ...(!ok && UNREACHABLE_CODES.has(code) && { isUnreachable: true }),
  };
}
