/**
 * Sends extra health checks to the backends that proxy threads report as strained, and gives the threads the limits that
 * follow from them. It has no clock or I/O.
 */
import { CONDITION, type ConditionTable, type SlotHolder } from '@flotilla/shared';
import { Gauge, type PoolPressure, withHeadroom } from './gauge.ts';

export const TICK_MS = 25;
/** The limits end if the control thread is blocked for this long. */
const LEASE_MS = 1_500;
/** The pause between two checks of a backend. An expensive check has a longer one, so that it takes little of a worker. */
const PAUSE_MIN_MS = 100;
const PAUSE_RATIO = 3;
/** The pause while the backend has room. */
const RELAXED_PAUSE_MS = 500;
/** A watch that finds no backlog costs a token, so that long polls cause no steady stream of checks. */
const TOKENS_MAX_COUNT = 12;
const TOKEN_MS = 2_000;
/** These bound the work of the control thread if a large pool is overloaded. */
const WATCHED_MAX_COUNT = 512;
const CHECKS_PER_TICK_COUNT = 4;
const GAVE_UP_RECENT_MS = 3_000;
/** The counts of flows are cleared when no backend has been watched for this long. */
const CLEAR_AFTER_MS = 5_000;

export interface WatchedBackend extends SlotHolder {
  readonly pool: string;
  /** The same object for all backends of the pool. */
  readonly pressure: PoolPressure;
}

export type CheckEnd = 'responded' | 'timeout' | 'failed';

export interface WatcherOptions {
  readonly table: ConditionTable;
  readonly inFlight: Int32Array;
  nowMs(): number;
  /** Starts a check, and returns a function that cancels it. */
  check(backend: WatchedBackend, done: (end: CheckEnd) => void): () => void;
  /** Called when the limit of a backend begins or ceases to hold requests back. */
  onOverload(backend: WatchedBackend, limit: number | null): void;
}

interface Watch {
  readonly backend: WatchedBackend;
  readonly state: BackendState;
  readonly values: Float64Array;
  /** When the outstanding check was sent, or when the next one is due. */
  checkMs: number;
  cancel: (() => void) | null;
  isReported: boolean;
}

interface BackendState {
  readonly gauge: Gauge;
  /** When the backend will have all its tokens again. */
  tokensFullMs: number;
}

export class Watcher {
  readonly #options: WatcherOptions;
  readonly #states = new WeakMap<WatchedBackend, BackendState>();
  /** The backend that was checked last comes last. */
  readonly #watches = new Map<WatchedBackend, Watch>();
  #clearMs = Infinity;

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  /** The time until `tick` must be called, or null. It becomes shorter after a call of `watch`. */
  get tickAfterMs(): number | null {
    if (this.#watches.size > 0) return TICK_MS;
    return this.#clearMs < Infinity ? CLEAR_AFTER_MS : null;
  }

  noteScheduledCheck(backend: WatchedBackend, latencyMs: number): void {
    const watch = this.#watches.get(backend);
    if (watch === undefined) return this.#stateOf(backend).gauge.noteUsual(latencyMs);
    // The outstanding check has been overtaken. It may never end, if the backend's machine has restarted.
    const sentMs = this.#options.nowMs() - latencyMs;
    if (watch.cancel === null || sentMs <= (watch.values[CONDITION.checkDueMs] as number)) return;
    watch.cancel();
    watch.cancel = null;
    watch.values[CONDITION.checkDueMs] = watch.values[CONDITION.abandonedCount] = 0;
  }

  watch(backend: WatchedBackend): void {
    const nowMs = this.#options.nowMs();
    const state = this.#stateOf(backend);
    const values = this.#options.table.of(backend.pool, backend);
    const hasToken = !backend.pressure.isCalm(nowMs) || state.tokensFullMs - nowMs < TOKENS_MAX_COUNT * TOKEN_MS;
    if (values === null || !hasToken || this.#watches.has(backend) || this.#watches.size >= WATCHED_MAX_COUNT) return;
    const watch: Watch = { backend, state, values, checkMs: nowMs, cancel: null, isReported: false };
    this.#watches.set(backend, watch);
    this.#clearMs = nowMs + CLEAR_AFTER_MS;
    this.#check(watch, nowMs);
  }

  unwatch(backend: WatchedBackend): void {
    const watch = this.#watches.get(backend);
    if (watch === undefined) return;
    this.#watches.delete(backend);
    watch.cancel?.();
    watch.state.gauge.endWatch();
    watch.values[CONDITION.checkDueMs] = watch.values[CONDITION.abandonedCount] = 0;
    this.#publish(watch, 0);
  }

  tick(): void {
    const nowMs = this.#options.nowMs();
    if (this.#watches.size > 0) this.#clearMs = nowMs + CLEAR_AFTER_MS;
    let checksCount = 0;
    for (const watch of Array.from(this.#watches.values())) {
      const { backend, values, state } = watch;
      backend.pressure.noteWaiting(values[CONDITION.waitingMs] || -Infinity);
      if (watch.cancel === null) {
        if (nowMs >= watch.checkMs && checksCount++ < CHECKS_PER_TICK_COUNT) this.#check(watch, nowMs);
      } else if (nowMs > (values[CONDITION.checkDueMs] as number) && !wasOvertaken(values))
        state.gauge.noteOverdue(
          {
            latencyMs: nowMs - watch.checkMs,
            openCount: this.#openCount(backend),
            gaveUpAfterMs: gaveUpAfterMs(values, nowMs),
          },
          nowMs,
        );
      this.#publish(watch, nowMs + LEASE_MS);
    }
    if (nowMs < this.#clearMs) return;
    this.#clearMs = Infinity;
    this.#options.table.flows.clear();
  }

  close(): void {
    for (const backend of Array.from(this.#watches.keys())) this.unwatch(backend);
  }

  #check(watch: Watch, sentMs: number): void {
    const { backend, values, state } = watch;
    const openCount = this.#openCount(backend);
    const endedBefore = values[CONDITION.endedCount] as number;
    watch.checkMs = sentMs;
    // After a timeout, the backend has been unresponsive since the earlier check.
    values[CONDITION.checkDueMs] ||= sentMs + state.gauge.dueMs;
    this.#watches.delete(backend);
    this.#watches.set(backend, watch);
    this.#publish(watch, sentMs + LEASE_MS);
    watch.cancel = this.#options.check(backend, (end) => {
      watch.cancel = null;
      const nowMs = this.#options.nowMs();
      const result = {
        latencyMs: nowMs - sentMs,
        openCount,
        endedCount: (values[CONDITION.endedCount] as number) - endedBefore,
        abandonedCount: values[CONDITION.abandonedCount] as number,
        wasOvertaken: wasOvertaken(values),
        gaveUpAfterMs: gaveUpAfterMs(values, nowMs),
      };
      if (end === 'responded' && sentMs > (values[CONDITION.newestServedMs] as number))
        values[CONDITION.newestServedMs] = sentMs;
      if (end !== 'timeout') values[CONDITION.checkDueMs] = values[CONDITION.abandonedCount] = 0;
      const hasWaited = end !== 'failed' && state.gauge.noteResult(result, nowMs);
      const isBusy = hasWaited || withHeadroom(this.#openCount(backend)) > state.gauge.limit;
      watch.checkMs = nowMs + Math.max(isBusy ? PAUSE_MIN_MS : RELAXED_PAUSE_MS, state.gauge.usualMs * PAUSE_RATIO);
      const isCalm = backend.pressure.isCalm(nowMs);
      const isNeeded = hasWaited ? end !== 'timeout' || this.#openCount(backend) > 0 : end !== 'failed' && !isCalm;
      if (isNeeded) return this.#publish(watch, nowMs + LEASE_MS);
      if (isCalm || end === 'failed') state.tokensFullMs = Math.max(state.tokensFullMs, nowMs) + TOKEN_MS;
      this.unwatch(backend);
    });
  }

  #publish(watch: Watch, untilMs: number): void {
    const { backend, values } = watch;
    const { limit, surplusCount, excessCount, provenCount, queuedMs } = watch.state.gauge;
    const isLimitForAll = limit > 0 && backend.pressure.isOverloaded(this.#options.nowMs());
    values[CONDITION.limit] = limit;
    values[CONDITION.surplusCount] = surplusCount;
    values[CONDITION.excessCount] = excessCount;
    values[CONDITION.isLimitForAll] = Number(isLimitForAll);
    values[CONDITION.provenCount] = provenCount;
    values[CONDITION.queuedMs] = queuedMs;
    values[CONDITION.watchedUntilMs] = untilMs;
    const isOverloaded = isLimitForAll || (limit > 0 && backend.pressure.hasWaiting(this.#options.nowMs()));
    values[CONDITION.isOverloaded] = Number(isOverloaded);
    if (isOverloaded === watch.isReported) return;
    watch.isReported = isOverloaded;
    this.#options.onOverload(backend, isOverloaded ? limit : null);
  }

  /** The cleanup after a crashed proxy thread can leave a negative count. */
  #openCount({ slot }: WatchedBackend): number {
    return Math.max(0, this.#options.inFlight[slot] as number);
  }

  #stateOf(backend: WatchedBackend): BackendState {
    return this.#states.getOrInsertComputed(backend, () => ({
      gauge: new Gauge(backend.pressure),
      tokensFullMs: -Infinity,
    }));
  }
}

/** A check needs a new connection, so only a request that was sent after it was due has certainly arrived later. */
function wasOvertaken(values: Float64Array): boolean {
  return (values[CONDITION.newestServedMs] as number) > (values[CONDITION.checkDueMs] as number);
}

function gaveUpAfterMs(values: Float64Array, nowMs: number): number {
  const isRecent = nowMs - (values[CONDITION.gaveUpMs] || -Infinity) < GAVE_UP_RECENT_MS;
  return isRecent ? (values[CONDITION.gaveUpAfterMs] as number) : Infinity;
}
