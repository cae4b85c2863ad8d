/**
 * What the threads of a node know about each backend from its requests, in shared memory. Proxy threads record outcomes
 * and decide which backends to avoid. The control thread measures backlogs, and sets limits under a lease.
 *
 * The values are statistics, so they need no locks: a race can lose one sample. Times are those of `sharedClockMs`.
 */
import { hash32 } from '../balancing/index.ts';
import { BACKEND_SLOTS_MAX } from '../contract/index.ts';
import { FLOW_COUNTS_BYTES, FlowCounts } from './flows.ts';

/** The offsets of a backend's values. Those that every request reads come first. */
export const CONDITION = {
  /** Identifies the server that the other values describe, because slots are reused. */
  owner: 0,
  /** One bit for each recent attempt, the newest lowest, that is set if it failed; and the number of valid bits. */
  failures: 1,
  failuresCount: 2,
  /** The same for attempts whose response was late. */
  lates: 3,
  latesCount: 4,
  /** When the last response that was no failure began. */
  respondedMs: 5,
  /** An index of `AVOID_REASONS` plus one, or 0 if the backend is not avoided. */
  avoided: 6,
  /** The end of the control thread's lease. Until then it measures the backlog, and `limit` is valid. */
  watchedUntilMs: 7,
  /** The backend has had a free worker with this many requests of this node. */
  provenCount: 8,

  /** When the current series of bad attempts began, and when the last of them was recorded. */
  firstBadMs: 9,
  lastBadMs: 10,
  /** The client of all bad attempts since the last response, or -1 if there were several. */
  badClient: 11,
  nextTrialMs: 12,
  /** The good attempts in a row that end the avoidance, and when they last did. */
  recoveryCount: 13,
  recoveredMs: 14,
  /** While the backend is watched: how many waits for its responses have ended, and when a client last gave up. */
  endedCount: 15,
  gaveUpMs: 16,
  /** When the newest request or check that has got a response was sent. */
  newestServedMs: 17,

  /** The most requests that this node should have open, or 0. Unless `isLimitForAll`, it holds only for heavy users. */
  limit: 18,
  isLimitForAll: 19,
  /** When the outstanding check should have had its response, or 0 if there is none. */
  checkDueMs: 20,
  /** When a check was last seen to wait for a worker. */
  queuedMs: 21,
  /** The requests that were cancelled since the last check was sent. The backend probably still has them. */
  abandonedCount: 22,
  /** How long the client that gave up last had waited. */
  gaveUpAfterMs: 23,
  /** When a request was last seen to wait in the pool's queue for more than a moment. */
  waitingMs: 24,
  /** 1 if the limit holds requests back. A single check that has waited gives a limit too, but is not worth a report. */
  isOverloaded: 25,
  /** The part of `limit` that heavy flows may not use. */
  surplusCount: 26,
  /** When the current period of late attempts began, and when the last of them became late. */
  firstLateMs: 27,
  lastLateMs: 28,
  /** By how much a request that has waited in the queue may exceed `limit`. */
  excessCount: 29,
} as const;

/** `errors`: it fails more requests than its peers. `slow`: more of its responses are late. */
export const AVOID_REASONS = ['errors', 'slow'] as const;
export type AvoidReason = (typeof AVOID_REASONS)[number];

/** A backend that has had no bad attempt for this long is no longer avoided, even if it has had no good one either. */
export const AVOIDANCE_EXPIRY_MS = 120_000;
export const CONDITION_LENGTH = 30;

export interface SlotHolder {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly slot: number;
}

export const ownerOf = (pool: string, { id, host, port }: SlotHolder): number =>
  hash32(`${pool}/${id}/${host}:${port}`, 0) + 1;

export function allocateConditions(slotsCount = BACKEND_SLOTS_MAX): SharedArrayBuffer {
  return new SharedArrayBuffer(FLOW_COUNTS_BYTES + slotsCount * CONDITION_LENGTH * Float64Array.BYTES_PER_ELEMENT);
}

export class ConditionTable {
  readonly values: Float64Array;
  readonly flows: FlowCounts;

  constructor(memory: SharedArrayBuffer) {
    this.flows = new FlowCounts(memory);
    this.values = new Float64Array(memory, FLOW_COUNTS_BYTES);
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
