/**
 * How a backend has served the recent requests of this node, and when it gets its next trial. All proxy threads share it.
 *
 * It has two readers. Load-aware algorithms count consecutive failures as extra load, because a backend that fails
 * quickly looks idle and fast. An adaptive pool compares the records of its backends, and avoids one that is clearly worse.
 *
 * Times are passed by the clock of the calling thread.
 */
import {
  AVOID_REASONS,
  AVOIDANCE_EXPIRY_MS,
  type AvoidReason,
  avoidReasonOf,
  CONDITION,
  CONDITION_LENGTH,
  type ConditionTable,
  sharedClockMs,
} from '@flotilla/shared';
import { HISTORY_MAX_COUNT, type History, trailingOnes } from './peer-comparison.ts';

const GROWTH_FACTOR = 4;
/** Gives a load of four million, which is still an exact integer if multiplied by a weight. */
const PENALTY_MAX_COUNT = 12;
const TRIAL_PAUSE_MIN_MS = 1_000;
const TRIAL_PAUSE_MAX_MS = 10_000;
/** The good attempts in a row that end an avoidance. A backend that relapses within `RELAPSE_MS` needs twice as many. */
const RECOVERY_COUNT = 8;
const RELAPSE_MS = 60_000;
/** A backend serves nothing if this many attempts in a row were bad, and it has sent no response for this long. */
const USELESS_COUNT = 5;
const USELESS_MS = 2_000;
/** Late attempts belong to one period if they are at most this far apart. It must last longer than a pause to count. */
const LATE_GAP_MS = 1_500;
const LASTING_MS = 500;
const SEVERAL_CLIENTS = -1;
const HISTORY_MASK = 2 ** HISTORY_MAX_COUNT - 1;
const REGISTERS = { errors: CONDITION.failures, slow: CONDITION.lates } as const;

type Field = (typeof CONDITION)[keyof typeof CONDITION];
type Register = (typeof REGISTERS)[AvoidReason];

/** The table is null until the control thread has sent it, and is replaced if that thread restarts. */
export interface ConditionSource {
  readonly table: ConditionTable | null;
}

const UNSHARED: ConditionSource = { table: null };

export class TrackRecord {
  #source: ConditionSource;
  readonly #slot: number;
  readonly #owner: number;
  #table: ConditionTable | null = null;
  #values: Float64Array | null = null;

  constructor(source: ConditionSource | undefined, slot: number, owner: number) {
    this.#source = source ?? UNSHARED;
    this.#slot = slot;
    this.#owner = owner;
  }

  /** Stops sharing, because the slot may now describe another server. */
  retire(): void {
    this.#source = UNSHARED;
  }

  get(field: Field): number {
    return this.#open()[field] as number;
  }

  set(field: Field, value: number): void {
    this.#open()[field] = value;
  }

  history(reason: AvoidReason): History {
    const register = REGISTERS[reason];
    return { bits: this.get(register), count: this.#open()[register + 1] as number };
  }

  /** True unless the backend is avoided, or the control thread may be measuring it. */
  get isCalm(): boolean {
    const values = this.#open();
    return values[CONDITION.avoided] === 0 && values[CONDITION.watchedUntilMs] === 0;
  }

  /** True if a timely response to a request of this time would change nothing, as for most of a busy backend's. */
  isUpToDate(sentMs: number, nowMs: number): boolean {
    const values = this.#open();
    return (
      values[CONDITION.lates] === 0 &&
      values[CONDITION.latesCount] === HISTORY_MAX_COUNT &&
      values[CONDITION.badClient] === 0 &&
      values[CONDITION.avoided] === 0 &&
      values[CONDITION.watchedUntilMs] === 0 &&
      (values[CONDITION.newestServedMs] as number) >= sharedClockMs(sentMs) &&
      (values[CONDITION.respondedMs] as number) >= sharedClockMs(nowMs)
    );
  }

  // ---- outcomes ----

  responded(): void {
    this.#push(CONDITION.failures, 0);
  }

  /** `hadResponded` takes back the last success, for a response that broke off. */
  failed(nowMs: number, hadResponded = false): void {
    this.#expire(nowMs);
    const before = this.get(CONDITION.failures);
    if (hadResponded && (before & 1) === 0) this.set(CONDITION.failures, before | 1);
    else this.#push(CONDITION.failures, 1);
    this.#noteBad(CONDITION.failures, nowMs);
  }

  late(nowMs: number): void {
    this.#expire(nowMs);
    this.#push(CONDITION.lates, 1);
    const sharedMs = sharedClockMs(nowMs);
    if (sharedMs - this.get(CONDITION.lastLateMs) > LATE_GAP_MS) this.set(CONDITION.firstLateMs, sharedMs);
    this.set(CONDITION.lastLateMs, sharedMs);
    this.#noteBad(CONDITION.lates, nowMs);
  }

  /** One pause of a backend makes all its open requests late at once, which is no reason to avoid it afterwards. */
  isLatenessLasting(nowMs: number): boolean {
    return sharedClockMs(nowMs) - this.get(CONDITION.firstLateMs) >= LASTING_MS;
  }

  /** Records a response that is no failure. Unchanged values are not written, so that threads keep them cached. */
  served(nowMs: number, isTimely: boolean): void {
    if (isTimely) this.#push(CONDITION.lates, 0);
    const values = this.#open();
    const sharedMs = sharedClockMs(nowMs);
    if (sharedMs > (values[CONDITION.respondedMs] as number)) values[CONDITION.respondedMs] = sharedMs;
    if (values[CONDITION.badClient] !== 0) values[CONDITION.badClient] = 0;
  }

  /** `client` is a positive number that identifies the client of a bad attempt. */
  noteBadClient(client: number): void {
    const before = this.get(CONDITION.badClient);
    this.set(CONDITION.badClient, before === 0 || before === client ? client : SEVERAL_CLIENTS);
  }

  /** Takes back failures, because their request has failed at another backend too. An avoided one loses only the last. */
  excuse(): void {
    const bits = this.get(CONDITION.failures);
    this.set(CONDITION.failures, this.isAvoided ? bits & (bits - 1) : 0);
  }

  reset(): void {
    const values = this.#open();
    values[CONDITION.failures] = values[CONDITION.lates] = values[CONDITION.avoided] = 0;
  }

  // ---- the penalty of load-aware algorithms ----

  /** A single failure has no effect. */
  get hasPenalty(): boolean {
    const values = this.#open();
    return ((values[CONDITION.failures] as number) & 3) === 3 && values[CONDITION.avoided] === 0;
  }

  /** Returns 0 if a trial request is due. */
  penaltyLoad(nowMs: number): number {
    if (this.trialOverdueMs(nowMs) >= 0) return 0;
    return GROWTH_FACTOR ** (Math.min(trailingOnes(this.get(CONDITION.failures)), PENALTY_MAX_COUNT) - 1);
  }

  // ---- trials ----

  /** Is negative until the next trial is due. */
  trialOverdueMs(nowMs: number): number {
    return sharedClockMs(nowMs) - this.get(CONDITION.nextTrialMs);
  }

  /** The pause is as long as the backend has been bad, which makes it an exponential backoff. */
  postponeTrial(nowMs: number): void {
    this.#expire(nowMs);
    const badMs = this.get(CONDITION.lastBadMs) - this.get(CONDITION.firstBadMs);
    const pauseMs = Math.min(Math.max(badMs, TRIAL_PAUSE_MIN_MS), TRIAL_PAUSE_MAX_MS);
    this.set(CONDITION.nextTrialMs, sharedClockMs(nowMs) + pauseMs);
  }

  // ---- avoidance in an adaptive pool ----

  /** May be true after the avoidance has expired, which `avoidReason` finds out. */
  get isAvoided(): boolean {
    return this.get(CONDITION.avoided) !== 0;
  }

  avoidReason(nowMs: number): AvoidReason | null {
    if (!this.isAvoided) return null;
    this.#expire(nowMs);
    return avoidReasonOf(this.#open(), sharedClockMs(nowMs));
  }

  avoid(reason: AvoidReason, nowMs: number): void {
    const isRelapse = sharedClockMs(nowMs) - (this.get(CONDITION.recoveredMs) || -Infinity) < RELAPSE_MS;
    this.set(CONDITION.recoveryCount, isRelapse ? 2 * RECOVERY_COUNT : RECOVERY_COUNT);
    this.set(CONDITION.avoided, AVOID_REASONS.indexOf(reason) + 1);
    this.postponeTrial(nowMs);
  }

  pardon(): void {
    this.set(CONDITION.avoided, 0);
  }

  /** After a good attempt, the next trial is due at once. Returns true if the backend has recovered instead. */
  passTrial(nowMs: number): boolean {
    const reason = this.avoidReason(nowMs);
    if (reason === null) return false;
    this.set(CONDITION.nextTrialMs, sharedClockMs(nowMs));
    if (trailingOnes(~this.get(REGISTERS[reason])) < this.get(CONDITION.recoveryCount)) return false;
    this.reset();
    this.set(CONDITION.recoveredMs, sharedClockMs(nowMs));
    return true;
  }

  /** One client can provoke any number of bad attempts, so they count only if the backend `isUnresponsive` too. */
  servesNothing(nowMs: number, isUnresponsive: boolean): boolean {
    const reason = this.avoidReason(nowMs);
    return (
      reason !== null &&
      trailingOnes(this.get(REGISTERS[reason])) >= USELESS_COUNT &&
      sharedClockMs(nowMs) - this.get(CONDITION.respondedMs) >= USELESS_MS &&
      (isUnresponsive || this.get(CONDITION.badClient) === SEVERAL_CLIENTS)
    );
  }

  #noteBad(register: Register, nowMs: number): void {
    const values = this.#open();
    values[CONDITION.lastBadMs] = sharedClockMs(nowMs);
    if (((values[register] as number) & 2) === 0 && !this.isAvoided)
      values[CONDITION.firstBadMs] = sharedClockMs(nowMs);
    this.postponeTrial(nowMs);
  }

  /** The backend of a one-way protocol never responds, so bad attempts must also expire without a success. */
  #expire(nowMs: number): void {
    if (sharedClockMs(nowMs) - this.get(CONDITION.lastBadMs) > AVOIDANCE_EXPIRY_MS) this.reset();
  }

  /** The number of valid bits follows each register. */
  #push(register: Register, bit: number): void {
    const values = this.#open();
    const bits = values[register] as number;
    const count = values[register + 1] as number;
    if ((bits | bit) !== 0) values[register] = ((bits << 1) | bit) & HISTORY_MASK;
    if (count < HISTORY_MAX_COUNT) values[register + 1] = count + 1;
  }

  #open(): Float64Array {
    const values = this.#values;
    const isCurrent = this.#source.table === this.#table && values !== null && values[CONDITION.owner] === this.#owner;
    return isCurrent ? values : this.#claim();
  }

  #claim(): Float64Array {
    const table = (this.#table = this.#source.table);
    const start = this.#slot * CONDITION_LENGTH;
    const values = table?.values.subarray(start, start + CONDITION_LENGTH) ?? new Float64Array(CONDITION_LENGTH);
    if (values[CONDITION.owner] !== this.#owner) values.fill(0)[CONDITION.owner] = this.#owner;
    return (this.#values = values);
  }
}
