/**
 * Proposes this node's opinions to the cluster as observations. Only changes are sent; they are batched and retried
 * until they are committed. Heartbeats in between confirm that the earlier observations still hold. Passive health
 * checks do not use this path.
 */
import { type BackendKey, backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import {
  OBSERVE_BATCH_MAX,
  OBSERVE_BATCH_MS,
  OBSERVE_HEARTBEAT_MS,
  OBSERVE_RETRY_MS,
  OBSERVE_SOON_MS,
} from './limits.ts';
import type { Opinion } from './opinion.ts';
import type { Prober } from './prober.ts';
import { checkId } from './state/checks.ts';
import type { ObservationInput, Observe } from './state/commands.ts';

/** The fields of an `observe` command, without results of checks that have changed. */
export function observeFields(
  state: ReadonlyState,
  all: readonly ObservationInput[],
): Pick<Observe, 'observations' | 'proposedMs'> {
  const observations = all.filter(({ pool, backend, check }) => check === checkId(state, backendKey(pool, backend)));
  return { observations, proposedMs: Math.ceil(state.meta.logTimeMs) };
}

export interface ObserverOptions {
  readonly prober: Prober;
  /** Commits the observations, or rejects. An empty list is a heartbeat. */
  readonly propose: (observations: readonly ObservationInput[]) => Promise<unknown>;
  /** Returns true while nothing can be committed, so that proposing would only add load. */
  readonly isPaused: () => boolean;
  readonly onError?: (error: unknown) => void;
  /** Multiplies the interval of heartbeats. */
  readonly heartbeatScale?: () => number;
}

export class Observer {
  readonly #options: ObserverOptions;
  /** Targets whose latest opinion has not been committed yet. */
  readonly #dirty = new Map<string, BackendKey>();
  #timer: NodeJS.Timeout | null = null;
  /** When `#timer` fires. */
  #dueMs = 0;
  #flushing = false;
  #closed = false;
  #lastSentMs = -Infinity;

  constructor(options: ObserverOptions) {
    this.#options = options;
  }

  /** Queues a new or changed opinion. */
  note({ pool, backend: id }: Opinion): void {
    this.#dirty.set(backendKey(pool, id), { pool, id });
    const wasIdle = performance.now() - this.#lastSentMs > OBSERVE_BATCH_MS;
    this.#schedule(wasIdle ? OBSERVE_SOON_MS : OBSERVE_BATCH_MS);
  }

  /** Probes and reports all backends again. Earlier results are not resent, because this node may have been paused. */
  repeatAll(): void {
    this.#options.prober.recheck();
    this.#schedule(OBSERVE_BATCH_MS);
  }

  repeat(backends: readonly BackendKey[]): void {
    for (const { pool, id } of backends) {
      const opinion = this.#options.prober.opinion(pool, id);
      if (opinion !== null) this.note(opinion);
    }
  }

  /** Sends a heartbeat without waiting for its interval. A suspicion that is withdrawn late would isolate the node. */
  hurry(): void {
    this.#lastSentMs = -Infinity;
    this.#schedule(OBSERVE_BATCH_MS);
  }

  start(): void {
    this.#schedule(0);
  }

  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  #schedule(delayMs: number): void {
    if (this.#closed || this.#flushing) return;
    const dueMs = performance.now() + delayMs;
    if (this.#timer !== null) {
      // Only move the timer forward: a change must not wait for the next heartbeat, or delay an earlier change.
      if (dueMs >= this.#dueMs) return;
      clearTimeout(this.#timer);
    }
    this.#dueMs = dueMs;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      void this.#flush();
    }, delayMs);
  }

  async #flush(): Promise<void> {
    this.#flushing = true;
    const delayMs = await this.#send().catch((error: unknown) => {
      this.#options.onError?.(error);
      return OBSERVE_RETRY_MS;
    });
    this.#flushing = false;
    this.#schedule(delayMs);
  }

  /** Proposes one batch or a heartbeat, if either is due. Returns the delay until the next attempt. */
  async #send(): Promise<number> {
    if (this.#options.isPaused()) return OBSERVE_RETRY_MS;
    const batch = this.#dirty.entries().take(OBSERVE_BATCH_MAX).toArray();
    const due = performance.now() - this.#lastSentMs >= OBSERVE_HEARTBEAT_MS * (this.#options.heartbeatScale?.() ?? 1);
    if (batch.length > 0 || due) {
      for (const [key] of batch) this.#dirty.delete(key);
      try {
        await this.#options.propose(batch.flatMap(([, backend]) => this.#observation(backend)));
      } catch (error) {
        for (const [key, backend] of batch) this.#dirty.set(key, backend);
        throw error;
      }
      this.#lastSentMs = performance.now();
    }
    return this.#dirty.size > 0 ? OBSERVE_BATCH_MS : OBSERVE_HEARTBEAT_MS;
  }

  /** Uses the latest opinion, because the queued one may have changed since. */
  #observation({ pool, id }: BackendKey): ObservationInput[] {
    const opinion = this.#options.prober.freshOpinion(pool, id);
    if (opinion === null) return [];
    const { isUnreachable: _isUnreachable, ...observation } = opinion;
    return [observation];
  }
}
