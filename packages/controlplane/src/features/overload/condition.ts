/** What other features can read about a backend of an adaptive pool. */
import { type AffectedBackend, type AvoidReason, avoidReasonOf, CONDITION, limitOf } from '@flotilla/shared';

/** How this node treats a backend, and why. */
export interface BackendCondition {
  /** Why the backend gets only trial requests, or null if it gets its share. */
  readonly avoided: AvoidReason | null;
  /** The most requests that this node lets it have pending because it has no free worker, or null. */
  readonly limit: number | null;
  /** The time since one of its workers last began a response that was no failure. Infinity if none excuses a late check. */
  readonly sinceResponseMs: number;
}

export interface Conditions {
  /** Returns null if the pool is not adaptive, or if this node has sent the backend no request. */
  of(pool: string, id: string): BackendCondition | null;
  /** Lists the backends that this node avoids or limits, except those that get no requests anyway. */
  affected(): AffectedBackend[];
}

export function conditionOf(values: Float64Array, nowMs: number): BackendCondition {
  const isOverloaded = (values[CONDITION.overloadedUntilMs] as number) > nowMs;
  const respondedMs = values[CONDITION.respondedMs] as number;
  return {
    avoided: avoidReasonOf(values, nowMs),
    limit: isOverloaded ? limitOf(values) : null,
    sinceResponseMs: respondedMs === 0 ? Infinity : Math.max(0, nowMs - respondedMs),
  };
}
