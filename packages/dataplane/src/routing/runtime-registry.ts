/**
 * Per-backend state that survives table swaps: in-flight counters, suspicion, latency and pooled connections.
 *
 * Each proxy thread has its own registry. In-flight counts are in memory shared by all proxy threads, so that
 * least-connections and limits apply to the whole node.
 *
 * A backend keeps its slot when its address changes, because pins refer to the slot. The slot's count describes the
 * server at the current address, so the connections that remain at a previous one are taken out of it. While the
 * backend is out of service they count again, because a drain must wait for them.
 */
import { BACKEND_SLOTS_MAX, ownerOf, sharedClockMs } from '@flotilla/shared';
import type { BackendSpec, BackendState, Quotas, SharedMemory, UpstreamSpec } from '@flotilla/shared';
import { type ConditionSource, TrackRecord } from '../balancing/track-record.ts';
import { Refusals } from './refusals.ts';
import type { BackendRuntime, Pool, PoolWaiting } from './table.ts';
import { Reservation } from './waiting-order.ts';

/** Time constant of the latency average. Older samples have a weight below 1/e. */
const LATENCY_DECAY_MS = 10_000;
const LATENCY_STALE_MS = 1_000;

/** Summarizes whether any backend of a pool is suspect or unreachable, so that picks can avoid checking each one. */
export interface PoolMark extends PoolWaiting {
  /** The latest `suspectUntilMs` of any backend in the pool. */
  suspectUntilMs: number;
  locallyDownCount: number;
  latest: Pool | null;
}

export interface InFlightCounts {
  /** Requests in flight per backend slot, summed over all threads. */
  readonly inFlight: Int32Array;
  /** Requests in flight per backend slot on this thread. */
  readonly own: Int32Array;
  /** If absent, cluster-wide connection limits apply to this node alone. */
  readonly quotas?: () => Quotas;
  /** Is notified after each change of a count, so that the peers can learn of it. */
  readonly load?: { changed(slot: number): void };
  /** If absent, each thread has its own records of the backends. */
  readonly conditions?: ConditionSource;
}

/** Returns a proxy thread's views of the node's shared counters. */
export function sharedCounts(memory: SharedMemory, threadId: number): InFlightCounts {
  const rowBytes = BACKEND_SLOTS_MAX * Int32Array.BYTES_PER_ELEMENT;
  const own = new Int32Array(memory.inFlightByThread, threadId * rowBytes, BACKEND_SLOTS_MAX);
  return { inFlight: new Int32Array(memory.inFlight), own };
}

/** Returns unshared counters, for tests and for tables that serve no real traffic. */
export function privateCounts(slotCount: number): InFlightCounts {
  return { inFlight: new Int32Array(slotCount), own: new Int32Array(slotCount) };
}

export class RuntimeRegistry {
  readonly #inFlight: Int32Array;
  /** This thread's contribution to `#inFlight`. See SharedMemory. */
  readonly #own: Int32Array;
  readonly #quotas: InFlightCounts['quotas'];
  readonly #load: InFlightCounts['load'];
  readonly #conditions: InFlightCounts['conditions'];
  readonly #runtimes = new Map<string, SharedRuntime>();
  /** The newest runtime of each slot that is in the table. */
  readonly #holders = new Map<number, SharedRuntime>();
  /** The retired runtimes that still have requests in flight, by slot. */
  readonly #lingering = new Map<number, Set<SharedRuntime>>();
  readonly #marks = new Map<string, PoolMark>();
  readonly #retire: (runtime: BackendRuntime) => void;

  /** `retire` is called for each runtime whose backend has left the table, to close its pooled connections. */
  constructor(counts: InFlightCounts, retire: (runtime: BackendRuntime) => void = () => {}) {
    this.#inFlight = counts.inFlight;
    this.#own = counts.own;
    this.#quotas = counts.quotas;
    this.#load = counts.load;
    this.#conditions = counts.conditions;
    this.#retire = retire;
  }

  get(pool: string, spec: BackendSpec): BackendRuntime {
    const key = `${pool}/${spec.id}/${spec.host}:${spec.port}#${spec.slot}`;
    let runtime = this.#runtimes.get(key);
    if (runtime === undefined) {
      runtime = new SharedRuntime(key, {
        counts: this.#inFlight,
        own: this.#own,
        quotas: this.#quotas,
        load: this.#load,
        slot: spec.slot,
        record: new TrackRecord(this.#conditions, spec.slot, ownerOf(pool, spec)),
        mark: this.mark(pool),
        lingering: this.#lingering,
      });
      this.#runtimes.set(key, runtime);
      this.#holders.set(spec.slot, runtime);
    }
    runtime.setState(spec.state);
    return runtime;
  }

  mark(pool: string): PoolMark {
    return this.#marks.getOrInsert(pool, {
      suspectUntilMs: 0,
      locallyDownCount: 0,
      queue: null,
      adaptive: null,
      latest: null,
    });
  }

  /**
   * Retires all runtimes that are not in `keep`. Requests in flight continue, because they hold their own reference.
   */
  sweep(keep: ReadonlySet<BackendRuntime>): void {
    if (keep.size === this.#runtimes.size) return;
    for (const runtime of this.#runtimes.values()) if (!keep.has(runtime)) this.remove(runtime);
  }

  remove(runtime: BackendRuntime): void {
    const retired = this.#runtimes.get(runtime.key);
    if (retired === undefined) return;
    this.#runtimes.delete(runtime.key);
    runtime.locallyDown = false;
    runtime.record.retire();
    this.#retire(runtime);
    const holder = this.#holders.get(retired.slot);
    if (holder === retired) this.#holders.delete(retired.slot);
    else if (holder !== undefined) retired.countFor(holder);
    if (!retired.isIdle) this.#linger(retired);
  }

  /** Remembers a runtime until its last request ends, because its slot may get another address, or its own again. */
  #linger(runtime: SharedRuntime): void {
    const { slot } = runtime;
    const others = this.#lingering.getOrInsert(slot, new Set()).add(runtime);
    runtime.onIdle = () => {
      runtime.onIdle = null;
      others.delete(runtime);
      if (others.size === 0) this.#lingering.delete(slot);
    };
  }

  removeMark(pool: string): void {
    this.#marks.delete(pool);
  }
}

interface RuntimeOptions {
  readonly lingering: ReadonlyMap<number, ReadonlySet<SharedRuntime>>;
  readonly counts: Int32Array;
  readonly own: Int32Array;
  readonly quotas: InFlightCounts['quotas'];
  readonly load: InFlightCounts['load'];
  readonly slot: number;
  readonly record: TrackRecord;
  readonly mark: PoolMark;
}

class SharedRuntime implements BackendRuntime {
  readonly key: string;
  readonly slot: number;
  /** Is called when the last request of this thread has ended. */
  onIdle: (() => void) | null = null;
  upstream: unknown = null;
  consecutiveErrors = 0;
  readonly refusals = new Refusals();
  readonly record: TrackRecord;
  readonly #counts: Int32Array;
  readonly #own: Int32Array;
  readonly #quotas: InFlightCounts['quotas'];
  readonly #load: InFlightCounts['load'];
  readonly #mark: PoolMark;
  readonly #lingering: RuntimeOptions['lingering'];
  /** Null until the backend has a connection limit. */
  #reservation: Reservation | null = null;
  /** This thread's requests in flight at this address. They are part of the slot's count if `#isCounted` is true. */
  #openCount = 0;
  #isCounted = true;
  #isInService = true;
  #errorsBeforeSuccess = 0;
  #suspectUntilMs = 0;
  #locallyDown = false;
  #averageMs = 0;
  #averageAtMs = 0;

  constructor(key: string, options: RuntimeOptions) {
    this.key = key;
    this.#counts = options.counts;
    this.#own = options.own;
    this.#quotas = options.quotas;
    this.#load = options.load;
    this.slot = options.slot;
    this.record = options.record;
    this.#mark = options.mark;
    this.#lingering = options.lingering;
  }

  get waiting(): PoolWaiting {
    return this.#mark;
  }

  get suspectUntilMs(): number {
    return this.#suspectUntilMs;
  }

  set suspectUntilMs(untilMs: number) {
    this.#suspectUntilMs = untilMs;
    this.#mark.suspectUntilMs = Math.max(this.#mark.suspectUntilMs, untilMs);
  }

  get locallyDown(): boolean {
    return this.#locallyDown;
  }

  set locallyDown(down: boolean) {
    if (down === this.#locallyDown) return;
    this.#locallyDown = down;
    this.#mark.locallyDownCount += down ? 1 : -1;
  }

  countSuccess(): void {
    this.#errorsBeforeSuccess = this.consecutiveErrors;
    this.consecutiveErrors = 0;
  }

  countError(hadSucceeded: boolean): void {
    if (hadSucceeded) this.consecutiveErrors ||= this.#errorsBeforeSuccess;
    this.consecutiveErrors++;
  }

  forgetFailures(): void {
    this.#suspectUntilMs = this.consecutiveErrors = this.#errorsBeforeSuccess = 0;
    this.record.reset();
  }

  noteReturn(nowMs: number): void {
    this.#suspectUntilMs = 0;
    this.refusals.connected(nowMs);
  }

  get isIdle(): boolean {
    return this.#openCount === 0;
  }

  setState(state: BackendState): void {
    this.#isInService = state === 'enabled';
    for (const retired of this.#lingering.get(this.slot) ?? []) retired.countFor(this);
  }

  /** Adds the open requests to the count of the slot that `holder` has now, or takes them out of it. */
  countFor(holder: SharedRuntime): void {
    const isCounted = holder.key === this.key || !holder.#isInService;
    if (isCounted === this.#isCounted) return;
    this.#isCounted = isCounted;
    if (isCounted) this.#add(this.#openCount);
    else this.#subtract(this.#openCount);
  }

  inFlight(): number {
    return this.#counts[this.slot] as number;
  }

  hasRoom(upstream: UpstreamSpec, inFlight = this.inFlight()): boolean {
    if (upstream.maxConnections === 0) return true;
    return this.#mayTake(this.#allowed(upstream) - inFlight, upstream.maxConnectionsScope === 'cluster');
  }

  isBelow(limit: number): boolean {
    return this.#mayTake(limit - this.inFlight(), false);
  }

  #mayTake(free: number, isClusterWide: boolean): boolean {
    if (this.#quotas === undefined) return free > 0;
    const reservation = (this.#reservation ??= new Reservation(this.#quotas, this.slot));
    if (free > 1 || (free === 1 && !reservation.isForAnother)) return true;
    reservation.refused(free <= 0, isClusterWide);
    return false;
  }

  borrowablePermits(upstream: UpstreamSpec): Quotas['connections'] | null {
    const hasAll = Math.max(this.#allowed(upstream), this.inFlight()) >= upstream.maxConnections;
    return hasAll ? null : (this.#quotas?.().connections ?? null);
  }

  #allowed({ maxConnections, maxConnectionsScope }: UpstreamSpec): number {
    if (maxConnectionsScope !== 'cluster' || this.#quotas === undefined) return maxConnections;
    return this.#quotas().connections.allowed(this.slot, maxConnections, sharedClockMs(performance.now()));
  }

  /** The control thread may have given the permit to another node just before the request was counted. */
  #confirmPermit({ maxConnections, maxConnectionsScope }: UpstreamSpec, othersCount: number): boolean {
    if (maxConnectionsScope !== 'cluster' || this.#quotas === undefined) return true;
    const { connections } = this.#quotas();
    const nowMs = sharedClockMs(performance.now());
    connections.noteUse(this.slot, nowMs);
    if (othersCount < connections.allowed(this.slot, maxConnections, nowMs)) return true;
    this.end();
    return false;
  }

  tryBegin(upstream: UpstreamSpec): boolean {
    if (upstream.maxConnections === 0 || !this.#isCounted) {
      this.begin();
      return true;
    }
    for (;;) {
      const count = Atomics.load(this.#counts, this.slot);
      if (!this.hasRoom(upstream, count)) return false;
      this.#own[this.slot] = (this.#own[this.slot] as number) + 1;
      if (Atomics.compareExchange(this.#counts, this.slot, count, count + 1) === count) {
        this.#openCount++;
        this.#load?.changed(this.slot);
        this.#reservation?.onTaken();
        return this.#confirmPermit(upstream, count);
      }
      this.#own[this.slot] = (this.#own[this.slot] as number) - 1;
    }
  }

  begin(): void {
    this.#openCount++;
    if (this.#isCounted) this.#add(1);
    this.#reservation?.onTaken();
  }

  end(): void {
    this.#openCount--;
    if (this.#isCounted) this.#subtract(1);
    if (this.#openCount === 0) this.onIdle?.();
  }

  // Increment the thread's own count first and decrement it last. If the thread dies in between, the cleanup then
  // leaves the shared count too low rather than stuck too high.
  #add(count: number): void {
    this.#own[this.slot] = (this.#own[this.slot] as number) + count;
    Atomics.add(this.#counts, this.slot, count);
    this.#load?.changed(this.slot);
  }

  #subtract(count: number): void {
    Atomics.sub(this.#counts, this.slot, count);
    this.#own[this.slot] = (this.#own[this.slot] as number) - count;
    this.#load?.changed(this.slot);
    this.#reservation?.notifyRelease();
  }

  observeLatency(latencyMs: number, nowMs: number): void {
    const decayed = this.latencyMs(nowMs);
    // A slow response raises the average immediately. A fast one lowers it only gradually.
    const keep = Math.exp(-Math.max(0, nowMs - this.#averageAtMs) / LATENCY_DECAY_MS);
    this.#averageMs = latencyMs > decayed ? latencyMs : this.#averageMs * keep + latencyMs * (1 - keep);
    this.#averageAtMs = nowMs;
  }

  isLatencyStale(nowMs: number): boolean {
    return this.#averageMs === 0 || nowMs - this.#averageAtMs > this.#averageMs + LATENCY_STALE_MS;
  }

  latencyMs(nowMs: number): number {
    if (this.#averageMs === 0) return 0;
    return this.#averageMs * Math.exp(-Math.max(0, nowMs - this.#averageAtMs) / LATENCY_DECAY_MS);
  }
}
