/**
 * While the cluster cannot decide, a node routes round what its own probes cannot reach. Local only, and gone as soon as
 * there is a quorum again: verdicts are the cluster's.
 */
import { overlayAfterMs } from '../../limits.ts';
import type { BackendRef, Publisher } from '../../publish/publisher.ts';
import type { Prober } from './prober.ts';

export class Overlay {
  readonly #prober: Prober;
  readonly #publisher: Publisher;
  #withoutSinceMs: number | null = null;
  /** What the threads were told last; null: nothing yet, and they may still follow a control thread that died. */
  #shown: string | null = null;
  #isActive = false;

  constructor(prober: Prober, publisher: Publisher) {
    this.#prober = prober;
    this.#publisher = publisher;
  }

  /** The cluster has been unable to decide for so long that local results count. */
  get isActive(): boolean {
    return this.#isActive;
  }

  get down(): readonly BackendRef[] {
    return this.#publisher.overlay;
  }

  update(quorum: boolean, nowMs: number): void {
    if (quorum) this.#withoutSinceMs = null;
    else this.#withoutSinceMs ??= nowMs;
    const stale = this.#withoutSinceMs !== null && nowMs - this.#withoutSinceMs >= overlayAfterMs;
    this.#isActive = stale;
    const opinions = stale ? [...this.#prober.opinions()] : [];
    // Whoever just started and has no quorum knows less than the threads were told before.
    if (this.#shown === null && !quorum && (opinions.length === 0 || !this.#prober.settled)) return;
    const down: BackendRef[] = opinions.flatMap(({ pool, backend, ok }) => (ok ? [] : [{ pool, id: backend }]));
    const shown = JSON.stringify(down);
    if (shown === this.#shown) return;
    this.#shown = shown;
    this.#publisher.setOverlay(down);
  }
}
