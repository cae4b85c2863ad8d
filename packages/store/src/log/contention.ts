/**
 * Shares the tail among the writing nodes. Compare-and-swap favors the last writer and the node nearest to the store,
 * so a random backoff alone can exclude a node forever. Such a node flags its heartbeats, and its peers pause for it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Index, ReplicaId } from '@flotilla/raft';
import type { Peer } from './heartbeats.ts';
import { CONFLICT_PAUSE_MAX_MS, CONFLICT_PAUSE_MS, STARVED_CONFLICTS_COUNT, YIELD_MAX_MS } from './limits.ts';

export class Contention {
  #conflicts = 0;
  /** The index of each peer's latest batch. */
  readonly #written = new Map<ReplicaId, Index>();
  #yield = { to: '', untilMs: -Infinity };

  get isStarved(): boolean {
    return this.#conflicts >= STARVED_CONFLICTS_COUNT;
  }

  get isYielding(): boolean {
    return this.#yield.to !== '' && performance.now() < this.#yield.untilMs;
  }

  /** Records a lost race, and waits for a random time. */
  backOff(): Promise<void> {
    return sleep(Math.random() * Math.min(++this.#conflicts * CONFLICT_PAUSE_MS, CONFLICT_PAUSE_MAX_MS));
  }

  /** Call this when the node has written its batch, or has nothing to write. */
  reset(): void {
    this.#conflicts = 0;
  }

  noteBatch(origin: ReplicaId, index: Index): void {
    this.#written.set(origin, index);
    if (origin === this.#yield.to) this.#yield.to = '';
  }

  /** Starts a pause for a starved peer whose heartbeat has changed since `sinceMs`. Pauses take at most half of the time. */
  notePeers(peers: ReadonlyMap<ReplicaId, Peer>, sinceMs: number): void {
    for (const id of this.#written.keys()) if (!peers.has(id)) this.#written.delete(id);
    const nowMs = performance.now();
    if (this.isStarved || nowMs < this.#yield.untilMs + YIELD_MAX_MS) return;
    for (const [id, { isStarved, lastSeenMs, appliedIndex }] of peers)
      if (isStarved === true && lastSeenMs >= sinceMs && (this.#written.get(id) ?? 0) <= appliedIndex)
        this.#yield = { to: id, untilMs: nowMs + YIELD_MAX_MS };
  }
}
