/**
 * Decides whether a success shows that a failing site works again. A monitor's request for `robots.txt` does not, because
 * that may never have failed. Pure.
 */
import { HOME_TARGET, type Tally } from './tally.ts';

const TARGETS_MAX_COUNT = 64;
/** The request that failed may never be repeated, so a success on this many others counts too. */
const OTHER_TARGETS_COUNT = 5;

export class RecoveryEvidence {
  readonly failed = new Set<number>();
  /** The targets that were served even while the site failed. */
  readonly #unaffected = new Set<number>();
  readonly #servedSince = new Set<number>();

  noteFailing({ failedTargets, servedTargets }: Pick<Tally, 'failedTargets' | 'servedTargets'>): void {
    this.#servedSince.clear();
    for (const target of failedTargets) if (this.failed.size < TARGETS_MAX_COUNT) this.failed.add(target);
    for (const target of servedTargets) if (this.#unaffected.size < TARGETS_MAX_COUNT) this.#unaffected.add(target);
  }

  isShownBy({ served, servedTargets }: Tally): boolean {
    if (served === 0) return false;
    // Streams and handshakes have no target.
    if (this.failed.size === 0 || servedTargets.length === 0) return true;
    for (const target of servedTargets)
      if (!this.#unaffected.has(target) && this.#servedSince.size < TARGETS_MAX_COUNT) this.#servedSince.add(target);
    const isBroad = this.#servedSince.has(HOME_TARGET) || this.#servedSince.size >= OTHER_TARGETS_COUNT;
    return isBroad || servedTargets.some((target) => this.failed.has(target));
  }
}
