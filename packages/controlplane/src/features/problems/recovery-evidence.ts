/**
 * Decides whether a success shows that a failing site works again. A monitor's request for `robots.txt` does not, because
 * that may never have failed. Pure.
 */
import type { Tally } from './tally.ts';

const TARGETS_MAX_COUNT = 64;
/** A failed URL may never be requested again, so this many successes on other URLs also end the problem. */
const OTHER = { targetsCount: 5, requestsCount: 200 };

export class RecoveryEvidence {
  readonly failed = new Set<number>();
  /** The targets that were served even while the site failed. */
  readonly #unaffected = new Set<number>();
  readonly #servedSince = new Set<number>();
  #servedCount = 0;

  noteFailing({ failedTargets, servedTargets }: Pick<Tally, 'failedTargets' | 'servedTargets'>): void {
    this.#servedSince.clear();
    this.#servedCount = 0;
    for (const target of failedTargets) if (this.failed.size < TARGETS_MAX_COUNT) this.failed.add(target);
    for (const target of servedTargets) if (this.#unaffected.size < TARGETS_MAX_COUNT) this.#unaffected.add(target);
  }

  isShownBy({ served, servedTargets }: Tally): boolean {
    if (served === 0) return false;
    // Streams and handshakes have no target.
    if (this.failed.size === 0 || servedTargets.length === 0) return true;
    for (const target of servedTargets)
      if (!this.#unaffected.has(target) && this.#servedSince.size < TARGETS_MAX_COUNT) this.#servedSince.add(target);
    this.#servedCount += served;
    const isBroad = this.#servedSince.size >= OTHER.targetsCount && this.#servedCount >= OTHER.requestsCount;
    return isBroad || servedTargets.some((target) => this.failed.has(target));
  }
}
