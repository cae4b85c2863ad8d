/** Keeps one object for each backend of the adaptive pools, for as long as its address and its check stay the same. */
import { isDeepStrictEqual } from 'node:util';
import { type BackendSpec, checkSharesBacklog, type PoolSpec } from '@flotilla/shared';
import { PoolPressure } from './gauge.ts';
import type { WatchedBackend } from './watcher.ts';

export interface AdaptiveBackend extends WatchedBackend {
  /** True if its health check can wait in the same backlog as its requests. */
  readonly isMeasurable: boolean;
  /** False if `maxConnections` replaces the measured limit, which then holds no request back. */
  readonly usesLimit: boolean;
}

interface AdaptivePool {
  readonly health: PoolSpec['health'];
  readonly pressure: PoolPressure;
  readonly backends: ReadonlyMap<string, AdaptiveBackend>;
}

export class AdaptivePools {
  readonly #pools = new Map<string, AdaptivePool>();
  readonly #onRemoved: (backend: WatchedBackend) => void;

  constructor(onRemoved: (backend: WatchedBackend) => void) {
    this.#onRemoved = onRemoved;
  }

  get(pool: string, id: string): AdaptiveBackend | undefined {
    return this.#pools.get(pool)?.backends.get(id);
  }

  *all(): Generator<AdaptiveBackend> {
    for (const { backends } of this.#pools.values()) yield* backends.values();
  }

  /** Takes the pools of a routing snapshot. Without `removed`, they replace all others. */
  update(pools: readonly PoolSpec[], removed: readonly string[] = [...this.#pools.keys()]): void {
    const changed = new Map<string, PoolSpec | null>(removed.map((name) => [name, null]));
    for (const pool of pools) changed.set(pool.name, pool.adaptive === true ? pool : null);
    for (const [name, pool] of changed) {
      const previous = this.#pools.get(name);
      if (pool === null) this.#pools.delete(name);
      else this.#pools.set(name, successorOf(previous, pool));
      for (const [id, backend] of previous?.backends ?? [])
        if (this.get(name, id) !== backend) this.#onRemoved(backend);
    }
  }
}

function successorOf(previous: AdaptivePool | undefined, pool: PoolSpec): AdaptivePool {
  const kept = isDeepStrictEqual(previous?.health, pool.health) ? previous?.backends : undefined;
  const pressure = previous?.pressure ?? new PoolPressure();
  const backends = pool.backends.map((spec): [string, AdaptiveBackend] => {
    const [before, backend] = [kept?.get(spec.id), { ...backendOf(pool, spec), pressure }];
    return [spec.id, before !== undefined && isDeepStrictEqual(before, backend) ? before : backend];
  });
  return { health: pool.health, pressure, backends: new Map(backends) };
}

function backendOf({ name, health, upstream }: PoolSpec, spec: BackendSpec) {
  const { id, host, port, slot } = spec;
  const abilities = { isMeasurable: checkSharesBacklog(health, spec), usesLimit: upstream.maxConnections === 0 };
  return { pool: name, id, host, port, slot, ...abilities };
}
