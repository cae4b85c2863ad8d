/**
 * What the proxy threads of a node know about each backend from its requests, in shared memory. The control thread only
 * reads it. `packages/dataplane/src/adaptive/README.md` defines the terms.
 *
 * The values are statistics, so they need no locks: a race can lose one sample. Times are those of `sharedClockMs`.
 */
import { hash32 } from '../balancing/index.ts';
import { BACKEND_SLOTS_MAX } from '../contract/index.ts';

/** The offsets of a backend's values. */
export const CONDITION = {
  /** Identifies the server that the other values describe, because slots are reused. */
  owner: 0,

  // The penalty of load-aware algorithms, in all pools.
  /** One bit for each recent attempt, the newest lowest, that is set if it failed. */
  failures: 1,
  /** When the current series of failures began, when the last one occurred, and when the penalty pauses for a trial. */
  firstFailureMs: 2,
  lastFailureMs: 3,
  penaltyUntilMs: 4,

  // Avoidance.
  /** An index of `AVOID_REASONS` plus one, or 0 if the backend is not avoided. */
  avoided: 5,
  /** The kind of request that the backend serves badly. */
  avoidedKind: 6,
  /** When the avoidance began, and when an attempt last failed or was late. */
  avoidedMs: 7,
  lastBadMs: 8,
  nextTrialMs: 9,
  /** The good attempts in a row since the avoidance began. */
  passedCount: 10,
  stalledUntilMs: 11,
  /** Until this time, the backend has late attempts that its histories omit. */
  excusedUntilMs: 12,

  // The backlog.
  /** The sequence number of the last request, and the highest one that has had a response. */
  sentNumber: 13,
  servedNumber: 14,
  /** When the newest request was sent that has had any response, a response from a worker, and a timely page. */
  servedSentMs: 15,
  workerSentMs: 16,
  timelySentMs: 17,
  /** When a response from a worker last began. */
  respondedMs: 18,
  /** The most requests that may be pending. */
  limit: 19,
  /** Until this time, the backend is reported as overloaded, because its limit has recently made a request wait. */
  overloadedUntilMs: 20,

  // Histories of the last attempts.
  /** Which responses have needed no work, among those to quick requests and among the others. */
  quickShortcuts: 21,
  shortcuts: 22,
  /** The first of six: which attempts have failed and which were late, for each kind of request. */
  histories: 23,
} as const;
export const CONDITION_LENGTH = 29;

/** `errors`: it fails more requests than its peers. `slow`: more of its responses are late. */
export const AVOID_REASONS = ['errors', 'slow'] as const;
export type AvoidReason = (typeof AVOID_REASONS)[number];

/** Why a request has waited in the queue of its pool. */
export type QueueReason = 'max-connections' | 'overload' | 'heavy-client' | 'hanging-path' | 'session';

/** A backend that has had no bad attempt for this long is no longer avoided, even if it has had no good one either. */
export const AVOIDANCE_EXPIRY_MS = 120_000;

/** With fewer pending requests, a worker would be idle between a response and the next request. */
const LIMIT_MIN_COUNT = 2;

/** The space for what the proxy threads know about pools, request classes and clients. */
const TRAFFIC_BYTES = 5 * 2 ** 20;

export interface SlotHolder {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly slot: number;
}

export const ownerOf = (pool: string, { id, host, port }: SlotHolder): number =>
  hash32(`${pool}/${id}/${host}:${port}`, 0) + 1;

export function allocateConditions(slotsCount = BACKEND_SLOTS_MAX): SharedArrayBuffer {
  return new SharedArrayBuffer(TRAFFIC_BYTES + slotsCount * CONDITION_LENGTH * Float64Array.BYTES_PER_ELEMENT);
}

export class ConditionTable {
  readonly values: Float64Array;
  /** Its layout is private to the proxy threads. */
  readonly traffic: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.traffic = new Float64Array(memory, 0, TRAFFIC_BYTES / Float64Array.BYTES_PER_ELEMENT);
    this.values = new Float64Array(memory, TRAFFIC_BYTES);
  }

  /** Returns the values of a backend, or null if no request has gone to it from this node. */
  of(pool: string, backend: SlotHolder): Float64Array | null {
    const start = backend.slot * CONDITION_LENGTH;
    if (this.values[start + CONDITION.owner] !== ownerOf(pool, backend)) return null;
    return this.values.subarray(start, start + CONDITION_LENGTH);
  }
}

/** Returns why this node avoids the backend that has these values, or null if it does not. */
export function avoidReasonOf(values: Float64Array, nowMs: number): AvoidReason | null {
  if (nowMs - (values[CONDITION.lastBadMs] as number) > AVOIDANCE_EXPIRY_MS) return null;
  return AVOID_REASONS[(values[CONDITION.avoided] as number) - 1] ?? null;
}

export const limitOf = (values: Float64Array): number =>
  Math.max(LIMIT_MIN_COUNT, Math.round(values[CONDITION.limit] as number));
