/** Knows the backends of the adaptive pools, and their slots. */
import type { PoolSpec, SlotHolder } from '@flotilla/shared';

export interface AdaptiveBackend extends SlotHolder {
  readonly pool: string;
}

export class AdaptivePools {
  readonly #pools = new Map<string, ReadonlyMap<string, AdaptiveBackend>>();

  get(pool: string, id: string): AdaptiveBackend | undefined {
    return this.#pools.get(pool)?.get(id);
  }

  *all(): Generator<AdaptiveBackend> {
    for (const backends of this.#pools.values()) yield* backends.values();
  }

  /** Takes the pools of a routing snapshot. Without `removed`, they replace all others. */
  update(pools: readonly PoolSpec[], removed: readonly string[] = [...this.#pools.keys()]): void {
    for (const name of removed) this.#pools.delete(name);
    for (const { name: pool, adaptive, backends } of pools) {
      if (adaptive !== true) this.#pools.delete(pool);
      else
        this.#pools.set(
          pool,
          new Map(backends.map(({ id, host, port, slot }) => [id, { pool, id, host, port, slot }])),
        );
    }
  }
}
