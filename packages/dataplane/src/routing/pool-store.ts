/** The pools of a routing table. Pools from a large update stay encoded until they are first used. */
import type { BackendDelta, EncodedItem, PoolSpec } from '@flotilla/shared';
import type { BackendPool } from './backend-pool.ts';
import type { Pools } from './table.ts';

/** One version of a pool. All tables that have this version share the entry. */
export interface PoolEntry {
  /** Null until the pool is decoded. */
  readonly built: BackendPool | null;
  pool(): BackendPool;
  update(delta: BackendDelta): void;
}

const NO_DELTAS: readonly BackendDelta[] = [];

export class BuiltPool implements PoolEntry {
  readonly built: BackendPool;

  constructor(pool: BackendPool) {
    this.built = pool;
  }

  pool(): BackendPool {
    return this.built;
  }

  update(delta: BackendDelta): void {
    this.built.update(delta);
  }
}

export class EncodedPool implements PoolEntry {
  built: BackendPool | null = null;
  readonly #item: EncodedItem<PoolSpec>;
  readonly #build: (spec: PoolSpec) => BackendPool;
  /** The latest delta per backend. Deferred so that the first round of health checks does not decode every pool. */
  #deltas = NO_DELTAS;

  constructor(item: EncodedItem<PoolSpec>, build: (spec: PoolSpec) => BackendPool) {
    this.#item = item;
    this.#build = build;
  }

  pool(): BackendPool {
    if (this.built !== null) return this.built;
    this.built = this.#build(this.#item.decode());
    for (const delta of this.#deltas) this.built.update(delta);
    this.#deltas = NO_DELTAS;
    return this.built;
  }

  update(delta: BackendDelta): void {
    if (this.built === null) this.#deltas = this.#deltas.filter(({ id }) => id !== delta.id).concat(delta);
    else this.built.update(delta);
  }
}

export class PoolStore implements Pools {
  readonly entries: Map<string, PoolEntry>;

  constructor(original?: PoolStore) {
    this.entries = new Map(original?.entries);
  }

  get(name: string): BackendPool | undefined {
    return this.entries.get(name)?.pool();
  }
}
