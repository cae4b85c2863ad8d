/** Tracks which cluster-wide limits the configuration has, from full and partial routing snapshots. */
import type { PoolSpec, RemovedNames, RoutingSnapshot } from '@flotilla/shared';
import { hasRateLimit } from './limit-catalog.ts';

export class ConfiguredLimits {
  /** The listeners that have a rate limit. */
  readonly #listeners = new Set<string>();
  readonly #pools = new Set<string>();

  get isEmpty(): boolean {
    return this.#listeners.size + this.#pools.size === 0;
  }

  get hasRates(): boolean {
    return this.#listeners.size > 0;
  }

  update({ listeners, pools }: RoutingSnapshot, removed?: RemovedNames): void {
    for (const name of removed?.listeners ?? this.#listeners) this.#listeners.delete(name);
    for (const name of removed?.pools ?? this.#pools.keys()) this.#pools.delete(name);
    for (const listener of listeners) {
      if ([listener, ...listener.routes].some(hasRateLimit)) this.#listeners.add(listener.name);
      else this.#listeners.delete(listener.name);
    }
    for (const pool of pools) {
      if (clusterLimit(pool) > 0) this.#pools.add(pool.name);
      else this.#pools.delete(pool.name);
    }
  }
}

function clusterLimit({ upstream }: PoolSpec): number {
  return upstream.maxConnectionsScope === 'cluster' ? upstream.maxConnections : 0;
}
