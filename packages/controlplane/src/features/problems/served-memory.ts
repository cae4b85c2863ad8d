/** Remembers a sample of what this node has served, to tell a new fault from an odd request or an odd client. Pure. */
import type { RouteCounts } from '@flotilla/shared';

const ROUTES_MAX_COUNT = 25_000;
const TARGETS_MAX_COUNT = 32;
/** The route of a wildcard can have a certificate for each name. */
const OFFERS_MAX_COUNT = 16;

/** In both sets, the oldest come first. */
interface Served {
  readonly targets: Set<number>;
  readonly offers: Set<number>;
}

export class ServedMemory {
  /** By `listener/route ID`. */
  readonly #routes = new Map<string, Served>();

  of(key: string): Served | undefined {
    return this.#routes.get(key);
  }

  add({ keys, servedTargets = [], acceptedOffers = [] }: RouteCounts): void {
    for (const [position, targets] of servedTargets.entries()) {
      if (targets.length === 0) continue;
      const served = this.#routes.getOrInsertComputed(keys[position] ?? '', () => ({
        targets: new Set(),
        offers: new Set(),
      }));
      for (const target of targets) served.targets.add(target);
      for (const offer of acceptedOffers[position] ?? []) served.offers.add(offer);
      dropOldest(served.targets, TARGETS_MAX_COUNT);
      dropOldest(served.offers, OFFERS_MAX_COUNT);
    }
    dropOldest(this.#routes, ROUTES_MAX_COUNT);
  }
}

function dropOldest<Key>(items: Set<Key> | Map<Key, unknown>, maxCount: number): void {
  for (const key of items.keys()) {
    if (items.size <= maxCount) return;
    items.delete(key);
  }
}
