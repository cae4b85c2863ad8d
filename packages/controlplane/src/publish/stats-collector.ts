/** Collects the traffic counters of the proxy threads. */
import type { ProxyStats } from '@flotilla/shared';
import type { ThreadLink } from './thread-link.ts';

interface Collection {
  missing: number;
  done: () => void;
}

export class StatsCollector {
  readonly #links: ReadonlyMap<number, ThreadLink>;
  readonly #retired: ProxyStats[] = [];
  readonly #collections = new Map<number, Collection>();
  #collectId = 0;

  constructor(links: ReadonlyMap<number, ThreadLink>) {
    this.#links = links;
  }

  /** Keeps the counters of an ended thread, so that totals never decrease. Its current values are dropped. */
  retire({ lastStats }: ThreadLink): void {
    if (lastStats !== null) this.#retired.push({ ...lastStats, connections: [], queued: [], gauges: [] });
  }

  current(): ProxyStats[] {
    const live = [...this.#links.values()].flatMap(({ lastStats }) => (lastStats === null ? [] : [lastStats]));
    return [...this.#retired, ...live];
  }

  /** Requests the counters of all threads. Returns whether all of them responded in time. */
  async refresh(timeoutMs: number): Promise<boolean> {
    const id = (this.#collectId += 1);
    if (this.#links.size === 0) return true;
    const { promise, resolve } = Promise.withResolvers<void>();
    const collection: Collection = { missing: this.#links.size, done: resolve };
    const timer = setTimeout(resolve, timeoutMs);
    this.#collections.set(id, collection);
    for (const link of this.#links.values()) link.post({ type: 'collect', id });
    await promise;
    clearTimeout(timer);
    this.#collections.delete(id);
    return collection.missing <= 0;
  }

  onResponse(id: number): void {
    const collection = this.#collections.get(id);
    if (collection === undefined) return;
    collection.missing -= 1;
    if (collection.missing <= 0) collection.done();
  }
}
