/**
 * Tracks a listener's previous bucket table while its backends change, so that connections which this node did not see
 * open still reach their backend. After one idle timeout, every live connection has sent a packet and is in the flow
 * table, so the previous table can be dropped.
 */
import type { KernelService } from '@flotilla/shared';
import { type Buckets, bucketsOf, configuredTable, isSameTable } from './buckets.ts';
import { TRANSITION_GRACE_MS } from './limits.ts';
import type { History } from './flow-table.ts';

/** `new`: connections may follow the previous table. `seen`: all are in the flow table. `over`: on the peers too. */
type Phase = 'new' | 'seen' | 'over';

type Balancing = Pick<KernelService, 'backends' | 'idleMs' | 'isBySource'>;

export class Transition {
  #idleMs: number;
  /** The bucket table from before the recent changes. */
  #previous: Int32Array;
  #fresh: Int32Array;
  /** Whether `#previous` and `#fresh` are indexed by a hash of the client's address alone. */
  #wasBySource: boolean;
  #isBySource: boolean;
  #changedMs: number;
  #startedMs: number;
  /** The phase as of the last `update`. */
  #phase: Phase = 'new';
  /** Whether the kernel's flow table may contain entries. */
  isLearning = false;

  constructor({ backends, idleMs, isBySource }: Balancing, nowMs: number) {
    this.#idleMs = idleMs;
    this.#previous = this.#fresh = configuredTable(backends);
    this.#wasBySource = this.#isBySource = isBySource;
    this.#changedMs = this.#startedMs = nowMs;
  }

  update({ backends, idleMs, isBySource }: Balancing, nowMs: number): Buckets {
    this.#idleMs = idleMs;
    const { fresh } = bucketsOf(backends, null);
    if (!isSameTable(fresh, this.#fresh) || isBySource !== this.#isBySource) this.#changedMs = nowMs;
    this.#isBySource = isBySource;
    this.#fresh = fresh;
    this.#phase = this.#phaseAt(nowMs);
    // Keep the previous table through the grace period, so that peers that lag behind still get packet copies.
    if (this.#phase === 'over') [this.#previous, this.#wasBySource] = [fresh, isBySource];
    this.isLearning ||= !this.isSettled;
    const isNew = this.#phase === 'new';
    const buckets = { ...bucketsOf(backends, isNew ? this.#previous : fresh), previous: this.#previous };
    if (this.#wasBySource === isBySource) return buckets;
    return { ...buckets, rehash: { isBySource: isNew ? this.#wasBySource : isBySource } };
  }

  /** Whether `update` must be called because the phase has changed with time. */
  isDue(nowMs: number): boolean {
    return !this.isSettled && this.#phaseAt(nowMs) !== this.#phase;
  }

  /** Whether no bucket has moved, so that the hash alone determines the backend of new connections. */
  get isSettled(): boolean {
    return isSameTable(this.#fresh, this.#previous) && this.#isBySource === this.#wasBySource;
  }

  history(nowMs: number): History {
    const [unchangedMs, followedMs] = [nowMs - this.#changedMs, nowMs - this.#startedMs];
    return { fresh: this.#fresh, previous: this.#previous, wasBySource: this.#wasBySource, unchangedMs, followedMs };
  }

  /** Adopts a peer's history if it goes back further than this node's. Returns true if the previous table changed. */
  adopt({ fresh, previous, wasBySource, unchangedMs, followedMs }: History, nowMs: number): boolean {
    if (followedMs <= nowMs - this.#startedMs) return false;
    this.#startedMs = nowMs - followedMs;
    const hasChanged = !isSameTable(previous, this.#previous) || wasBySource !== this.#wasBySource;
    this.#wasBySource = wasBySource;
    this.#previous = previous;
    // If the current tables differ, only one of the two nodes has seen the latest change, so keep the local time.
    if (isSameTable(fresh, this.#fresh)) this.#changedMs = nowMs - unchangedMs;
    return hasChanged;
  }

  #phaseAt(nowMs: number): Phase {
    const leftMs = this.#changedMs + this.#idleMs - nowMs;
    if (leftMs >= 0) return 'new';
    return leftMs + TRANSITION_GRACE_MS >= 0 ? 'seen' : 'over';
  }
}
