/**
 * Decides which counts this node sends to its peers and when, and applies theirs. It has no clock or I/O.
 *
 * A change is sent at once, unless recent messages have used up the budgets. A pool whose load changes faster
 * than the peers can learn of it is reported with only its long-lived connections.
 */
import { LOAD_WATCH, type LoadTable } from '@flotilla/shared';
import type { PeerChannel } from '../../rpc/peer-links.ts';
import { type LoadMessage, slotOf } from './backend-keys.ts';
import { LastingLoad } from './lasting-load.ts';
import {
  BURST_MESSAGES_COUNT,
  COUNTS_PER_MS,
  HEARTBEAT_MS,
  LASTING_MS,
  LEASE_MS,
  MESSAGES_PER_MS,
  PAUSE_MIN_MS,
  SAMPLE_MS,
  SCANNED_SLOTS_PER_MS,
} from './limits.ts';
import { PeerLoad } from './peer-load.ts';
import { Turnover } from './turnover.ts';

/** A pool must clear the thresholds by this factor to be shared again, because each switch sends all of its counts. */
const HYSTERESIS_RATIO = 1.25;
const NEGLIGIBLE_CHANGES_PER_MS = 0.000_01;

interface Pool {
  keys: readonly number[];
  readonly turnover: Turnover;
  readonly lasting: LastingLoad;
  isShared: boolean;
}

interface PoolSample {
  readonly pool: Pool;
  readonly open: number;
  /** The requests that began or ended since the previous sample. */
  readonly changes: number;
}

/**
 * Whether the counts of a pool would reach the peers while they are still useful.
 *
 * - `none`: they would not, or they exceed the budget.
 * - `alone`: they would, but the changes of all eligible pools together make messages wait too long.
 * - `shared`: they would, even with those changes.
 */
type Eligibility = 'none' | 'alone' | 'shared';

type Channel = Pick<PeerChannel<LoadMessage>, 'send' | 'delayMs'>;

export class LoadExchange {
  readonly #table: LoadTable;
  readonly #inFlight: Int32Array;
  readonly #channel: Channel;
  readonly #remote: PeerLoad;
  readonly #peers = new Set<string>();
  readonly #pools = new Map<string, Pool>();
  /** The counts that the peers have, by slot, and their sum. */
  readonly #sent: Int32Array;
  #sentTotal = 0;
  #unsent: number[] = [];
  #slotsCount = 0;
  /** The rate of changes in the pools that could be shared. Counting only shared pools would make them oscillate. */
  #eligiblePerMs = 0;
  #sentMs = -Infinity;
  #pauseEndMs = 0;
  #nextAdmissionMs = 0;
  /** Infinity while sampling is suspended, because no node has any load. */
  #sampleStartMs = Infinity;
  #isIdle = false;

  constructor(nodeId: string, table: LoadTable, inFlight: Int32Array, channel: Channel) {
    this.#table = table;
    this.#inFlight = inFlight;
    this.#channel = channel;
    this.#remote = new PeerLoad(nodeId, table.remote);
    this.#sent = new Int32Array(table.remote.length);
  }

  /** When `tick` must be called next. Only `tick` and a signal of the table change this. */
  get dueMs(): number {
    return Math.min(this.#table.isSignalled ? this.#pauseEndMs : Infinity, this.#sampleStartMs + SAMPLE_MS);
  }

  get remoteCount(): number {
    return this.#remote.total;
  }

  /** Sets the backends of the changed pools. A pool without any is removed. */
  configure(changed: ReadonlyMap<string, readonly number[]>): void {
    // All removals come first, because a slot may move to another pool.
    for (const [name, keys] of changed) {
      const remaining = new Set(keys);
      const previous = this.#pools.get(name)?.keys ?? [];
      for (const key of previous) if (!remaining.has(key)) this.#removeBackend(key);
      this.#slotsCount += remaining.size - previous.length;
      if (remaining.size === 0) this.#pools.delete(name);
    }
    for (const [name, keys] of changed) {
      if (keys.length === 0) continue;
      const lasting = new LastingLoad(this.#inFlight);
      const pool = this.#pools.getOrInsert(name, { keys, turnover: new Turnover(), lasting, isShared: false });
      pool.keys = keys;
      for (const key of keys) this.#remote.addBackend(key);
      this.#setShared(pool, pool.isShared);
    }
    this.#table.signal();
  }

  addPeer(peer: string): void {
    this.#peers.add(peer);
    const message: number[] = [];
    for (const { keys } of this.#pools.values())
      for (const key of keys) if (this.#sent[slotOf(key)] !== 0) message.push(key, this.#sent[slotOf(key)] as number);
    if (message.length > 0) this.#channel.send(peer, message);
  }

  removePeer(peer: string): void {
    this.#peers.delete(peer);
    this.#remote.removePeer(peer);
  }

  receive(peer: string, message: LoadMessage, nowMs: number): void {
    this.#remote.receive(peer, message, nowMs);
    this.#table.setLeaseEnd(nowMs + LEASE_MS);
    // Sampling must resume, because it also expires the counts.
    if (this.#isIdle) this.#table.signal();
  }

  tick(nowMs: number): void {
    const isPaused = nowMs < this.#pauseEndMs;
    // The signal is armed before the counts are read, so that no change is missed.
    if (isPaused || this.#table.arm(this.#isIdle ? LOAD_WATCH.sampled : LOAD_WATCH.shared)) this.#isIdle = false;
    this.#sampleStartMs = Math.min(this.#sampleStartMs, nowMs);
    if (nowMs >= this.#sampleStartMs + SAMPLE_MS) this.#sample(nowMs);
    if (!isPaused) this.#sendChanges(nowMs);
  }

  get #scanPauseMs(): number {
    return Math.max(PAUSE_MIN_MS, this.#slotsCount / SCANNED_SLOTS_PER_MS);
  }

  get #pauseMs(): number {
    return Math.max(this.#scanPauseMs, this.#peers.size / MESSAGES_PER_MS);
  }

  /** Estimates how long a change waits for its message. If changes are rare, few of them fall into a pause. */
  #waitMs(changesPerMs: number): number {
    return Math.max(PAUSE_MIN_MS, this.#pauseMs * Math.min(1, changesPerMs * this.#pauseMs) ** 2) / 2;
  }

  #sendChanges(nowMs: number): void {
    for (const { keys, isShared } of this.#pools.values()) {
      // The cleanup after a crashed proxy thread can leave a negative count.
      if (isShared) for (const key of keys) this.#report(key, Math.max(0, this.#inFlight[slotOf(key)] as number));
    }
    const message = this.#unsent;
    const isDue = message.length > 0 || (this.#sentTotal > 0 && nowMs - this.#sentMs >= HEARTBEAT_MS);
    const startMs = Math.max(this.#pauseEndMs, nowMs - BURST_MESSAGES_COUNT * this.#pauseMs);
    this.#pauseEndMs = startMs + (isDue ? this.#pauseMs : this.#scanPauseMs);
    if (!isDue) return;
    this.#unsent = [];
    this.#sentMs = nowMs;
    for (const peer of this.#peers) this.#channel.send(peer, message);
  }

  #sample(nowMs: number): void {
    const hasRemoteLoad = this.#expireRemote(nowMs);
    const active = this.#measurePools(nowMs);
    let eligiblePerMs = 0;
    const delayMs = Math.max(0, ...this.#peers.values().map((peer) => this.#channel.delayMs(peer)));
    for (const { pool, open } of active) {
      this.#sampleLasting(pool, open, nowMs);
      const eligibility = this.#eligibility(pool, eligiblePerMs, delayMs);
      if (eligibility !== 'none') eligiblePerMs += pool.turnover.changesPerMs;
      this.#switchSharing(pool, eligibility === 'shared', open, nowMs);
    }
    this.#eligiblePerMs = eligiblePerMs;
    this.#endWindows(active, nowMs);
    this.#scheduleSample(!hasRemoteLoad && active.every(({ open, changes }) => open + changes === 0), nowMs);
  }

  /** Drops the counts of unresponsive peers, and renews the lease on the others. Returns true if any remain. */
  #expireRemote(nowMs: number): boolean {
    this.#remote.expire(nowMs);
    const hasLoad = !this.#remote.isEmpty;
    this.#table.setLeaseEnd(hasLoad ? nowMs + LEASE_MS : 0);
    return hasLoad;
  }

  /** Updates the turnover of the pools that have load or had some recently, and returns these pools. */
  #measurePools(nowMs: number): PoolSample[] {
    const active: PoolSample[] = [];
    for (const pool of this.#pools.values()) {
      let open = 0;
      let changes = 0;
      for (const key of pool.keys) {
        open += Math.max(0, this.#inFlight[slotOf(key)] as number);
        changes += this.#table.takeChanges(slotOf(key));
      }
      if (open + changes === 0 && pool.turnover.changesPerMs < NEGLIGIBLE_CHANGES_PER_MS) continue;
      pool.turnover.add({ open, changes, periodMs: nowMs - this.#sampleStartMs, nowMs });
      active.push({ pool, open, changes });
    }
    return active;
  }

  /** `takenPerMs` is the rate of changes in the earlier eligible pools. `delayMs` is that of the farthest peer. */
  #eligibility({ keys, turnover, isShared }: Pool, takenPerMs: number, delayMs: number): Eligibility {
    const margin = isShared ? 1 : HYSTERESIS_RATIO;
    const { changesPerMs } = turnover;
    const waitMaxMs = turnover.usefulForMs(keys.length, this.#peers.size) / margin - delayMs;
    const fitsBudget = (takenPerMs + margin * changesPerMs) * this.#peers.size <= COUNTS_PER_MS;
    const isEligible = fitsBudget && this.#waitMs(changesPerMs) <= waitMaxMs;
    if (!isEligible) return 'none';
    return this.#waitMs(this.#eligiblePerMs) <= waitMaxMs ? 'shared' : 'alone';
  }

  /** A pool stops being shared at once, but starts only if it is admitted. Otherwise the next sample tries again. */
  #switchSharing(pool: Pool, isShared: boolean, open: number, nowMs: number): void {
    if (isShared === pool.isShared) return;
    if (!isShared || this.#admit(Math.min(open, pool.keys.length), nowMs)) this.#setShared(pool, isShared);
  }

  /**
   * Suspends sampling after two idle samples in a row. One is not enough: only after it does `tick` arm the signal for
   * the pools that are not shared, so a request that began before then would not resume the sampling.
   */
  #scheduleSample(isIdle: boolean, nowMs: number): void {
    this.#sampleStartMs = isIdle && this.#isIdle ? Infinity : nowMs;
    this.#isIdle = isIdle;
  }

  #sampleLasting(pool: Pool, open: number, nowMs: number): void {
    if (open > 0) pool.lasting.sample(pool.keys, nowMs);
    else if (pool.lasting.windowStartMs < Infinity) {
      pool.lasting.clear();
      this.#reportLasting(pool);
    }
  }

  /** The oldest complete window ends first, so that the pools take turns if the budget does not suffice for all. */
  #endWindows(active: readonly PoolSample[], nowMs: number): void {
    const due = active.map(({ pool }) => pool).filter(({ lasting }) => nowMs - lasting.windowStartMs >= LASTING_MS);
    due.sort((a, b) => a.lasting.windowStartMs - b.lasting.windowStartMs);
    for (const pool of due) this.#endWindow(pool, nowMs);
  }

  #endWindow(pool: Pool, nowMs: number): void {
    if (pool.isShared) pool.lasting.endWindow(nowMs, pool.turnover.durationMs >= LASTING_MS);
    else if (nowMs >= this.#nextAdmissionMs) {
      pool.lasting.endWindow(nowMs, false);
      this.#admit(this.#reportLasting(pool), nowMs);
    }
  }

  /** Returns the number of counts that have changed. */
  #reportLasting({ keys, lasting, isShared }: Pool): number {
    const before = this.#unsent.length;
    for (const key of keys) {
      if (!isShared) this.#report(key, lasting.countOf(key));
      this.#remote.setOwnLasting(key, isShared || lasting.isEmpty ? null : lasting.countOf(key));
    }
    return (this.#unsent.length - before) / 2;
  }

  /** Limits the rate at which pools become shared, because all their counts are sent then, and again when that ends. */
  #admit(busyCount: number, nowMs: number): boolean {
    if (nowMs < this.#nextAdmissionMs) return false;
    const costMs = (2 * busyCount * this.#peers.size) / COUNTS_PER_MS;
    this.#nextAdmissionMs = Math.max(this.#nextAdmissionMs, nowMs - SAMPLE_MS) + costMs;
    return true;
  }

  #setShared(pool: Pool, isShared: boolean): void {
    pool.isShared = isShared;
    for (const key of pool.keys) this.#table.watches[slotOf(key)] = isShared ? LOAD_WATCH.shared : LOAD_WATCH.sampled;
    this.#reportLasting(pool);
  }

  #removeBackend(key: number): void {
    this.#report(key, 0);
    this.#remote.removeBackend(key);
    this.#table.watches[slotOf(key)] = LOAD_WATCH.none;
    this.#table.takeChanges(slotOf(key));
  }

  #report(key: number, count: number): void {
    const difference = count - (this.#sent[slotOf(key)] as number);
    if (difference === 0) return;
    this.#sent[slotOf(key)] = count;
    this.#sentTotal += difference;
    this.#unsent.push(key, count);
  }
}
