/** Tracks which cluster-wide limits the configuration has, from full and partial routing snapshots. */
import {
  type ListenerSpec,
  type PoolSpec,
  type RemovedNames,
  type RoutingSnapshot,
  spliceBetween,
} from '@flotilla/shared';
import { hasRateLimit } from './limit-catalog.ts';

export class ConfiguredLimits {
  /** The listeners that have a rate limit. */
  readonly #listeners = new Set<string>();
  readonly #pools = new Set<string>();
  /** The last version of each listener without a rate limit, so that only its changed routes must be read. */
  readonly #unlimited = new Map<string, ListenerSpec>();

  get isEmpty(): boolean {
    return this.#listeners.size + this.#pools.size === 0;
  }

  get hasRates(): boolean {
    return this.#listeners.size > 0;
  }

  update({ listeners, pools }: RoutingSnapshot, removed?: RemovedNames): void {
    for (const name of removed?.listeners ?? this.#listeners) this.#listeners.delete(name);
    for (const name of removed?.listeners ?? this.#unlimited.keys()) this.#unlimited.delete(name);
    for (const name of removed?.pools ?? this.#pools.keys()) this.#pools.delete(name);
    for (const listener of listeners) {
      const { name, routes } = listener;
      const { added } = spliceBetween(this.#unlimited.get(name)?.routes ?? [], routes);
      if (hasRateLimit(listener) || added.some(hasRateLimit)) {
        this.#listeners.add(name);
        this.#unlimited.delete(name);
      } else {
        this.#listeners.delete(name);
        this.#unlimited.set(name, listener);
      }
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
