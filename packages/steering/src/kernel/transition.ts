/**
 * What a node remembers of a listener while its backends change: where connections may be that it did not see begin. Once every
 * connection that is not silent has been seen, that is forgotten.
 */
import type { KernelService } from '@flotilla/shared';
import { type Buckets, bucketsOf, configuredTable, isSameTable } from './buckets.ts';
import { TOLD_LONGER_MS } from './limits.ts';
import type { History } from './memory.ts';

/** After a change: connections may be where they were; all have been seen; the other nodes know that, too. */
type Phase = 'new' | 'seen' | 'over';

export class Transition {
  readonly #idleMs: number;
  /** Of connections that began before the last changes. */
  #former: Int32Array;
  #fresh: Int32Array;
  #changedMs: number;
  #startedMs: number;
  /** What was made of its silence last. */
  #phase: Phase = 'new';
  /** The kernel may remember connections of which the hash alone does not say where they are. */
  isLearning = false;

  constructor({ backends, idleMs }: Pick<KernelService, 'backends' | 'idleMs'>, nowMs: number) {
    this.#idleMs = idleMs;
    this.#former = this.#fresh = configuredTable(backends);
    this.#changedMs = this.#startedMs = nowMs;
  }

  follow({ backends }: Pick<KernelService, 'backends'>, nowMs: number): Buckets {
    const { fresh } = bucketsOf(backends, null);
    if (!isSameTable(fresh, this.#fresh)) this.#changedMs = nowMs;
    this.#fresh = fresh;
    this.#phase = this.#phaseAt(nowMs);
    // Others may be a little behind: connections that begin are told to them until then.
    if (this.#phase === 'over') this.#former = fresh;
    this.isLearning ||= !this.isSettled;
    return { ...bucketsOf(backends, this.#phase === 'new' ? this.#former : fresh), former: this.#former };
  }

  /** To be followed again, though nothing has changed but the time. */
  isDue(nowMs: number): boolean {
    return !this.isSettled && this.#phaseAt(nowMs) !== this.#phase;
  }

  /** The hash alone says where connections are that begin. */
  get isSettled(): boolean {
    return isSameTable(this.#fresh, this.#former);
  }

  history(nowMs: number): History {
    const [unchangedMs, followedMs] = [nowMs - this.#changedMs, nowMs - this.#startedMs];
    return { fresh: this.#fresh, former: this.#former, unchangedMs, followedMs };
  }

  /** Goes on with what another node knows, where that has been there for longer. True where that differs. */
  adopt({ fresh, former, unchangedMs, followedMs }: History, nowMs: number): boolean {
    if (followedMs <= nowMs - this.#startedMs) return false;
    this.#startedMs = nowMs - followedMs;
    const isOther = !isSameTable(former, this.#former);
    this.#former = former;
    // Otherwise only one of the two has heard of a change that has just been made.
    if (isSameTable(fresh, this.#fresh)) this.#changedMs = nowMs - unchangedMs;
    return isOther;
  }

  #phaseAt(nowMs: number): Phase {
    const leftMs = this.#changedMs + this.#idleMs - nowMs;
    if (leftMs >= 0) return 'new';
    return leftMs + TOLD_LONGER_MS >= 0 ? 'seen' : 'over';
  }
}
