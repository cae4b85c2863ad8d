/**
 * Compiles a routing update into the next routing table. The cost follows the size of the update, not that of the table, and
 * everything that can wait for the first request of its pool or host waits.
 */
import type { BackendSpec, PoolSpec, RouteSpec, RoutingPart, RoutingSnapshot, RoutingUpdate } from '@flotilla/shared';
import { weightedRandom } from '../balancing/weighted-random.ts';
import { BackendPool } from './backend-pool.ts';
import { CertificateStore } from './certificate-store.ts';
import { CompiledListener } from './compiled-listener.ts';
import type { PickInputs } from './pick-plan.ts';
import type { RuntimeRegistry } from './runtime-registry.ts';
import type { Backend, BackendRuntime, ListenerTable, Pool, RouteTable, RoutingTable } from './table.ts';

/** A table that can follow deltas and updates. Only `apply-delta.ts` and the owner of the table know it as such. */
export interface LiveTable extends RoutingTable {
  readonly pools: Map<string, BackendPool>;
  readonly certificates: CertificateStore;
  /** Shared with all earlier tables. Routes find their pools here, so replacing a pool does not touch its routes. */
  readonly newest: { pools: ReadonlyMap<string, Pool> };
}

export interface TableSources {
  readonly registry: RuntimeRegistry;
  readonly inputs: PickInputs;
}

export function buildTable(snapshot: RoutingSnapshot, registry: RuntimeRegistry, inputs: PickInputs): LiveTable {
  return new TableBuilder(null, { snapshot }, { registry, inputs }).finish();
}

/** Every runtime that a table uses: what {@link RuntimeRegistry.sweep} must keep. */
export function runtimesOf(table: RoutingTable): Set<BackendRuntime> {
  const runtimes = new Set<BackendRuntime>();
  for (const pool of table.pools.values()) for (const backend of pool.backends) runtimes.add(backend.runtime);
  return runtimes;
}

/**
 * An update with parts works on copies, so the previous table stays in use until `finish`. One without parts changes the pools and
 * certificates of the previous table in place, and must be finished at once.
 */
export class TableBuilder {
  readonly #update: RoutingUpdate;
  readonly #sources: TableSources;
  readonly #previous: LiveTable | null;
  readonly #pools: Map<string, BackendPool>;
  readonly #certificates: CertificateStore;
  readonly #newest: LiveTable['newest'];
  readonly #listeners: ReadonlyMap<string, CompiledListener>;
  /** Backends that came ahead of their pool. */
  readonly #backends = new Map<string, Backend[]>();
  /** Pools of the previous table that the next one does not have. Their backends may have to be retired. */
  readonly replaced: BackendPool[] = [];

  constructor(previous: LiveTable | null, update: RoutingUpdate, sources: TableSources) {
    this.#update = update;
    this.#sources = sources;
    this.#previous = previous;
    const base = update.removed === undefined ? null : previous;
    const isInPlace = base !== null && update.parts === undefined;
    this.#pools = isInPlace ? base.pools : new Map(base?.pools);
    this.#certificates = isInPlace ? base.certificates : new CertificateStore(base?.certificates);
    this.#newest = previous?.newest ?? { pools: this.#pools };
    this.#listeners = new Map(
      update.snapshot.listeners.map((spec) => [
        spec.name,
        new CompiledListener(spec, previous?.listeners.get(spec.name)),
      ]),
    );
  }

  add(part: RoutingPart): void {
    switch (part.type) {
      case 'certificates':
        for (const spec of part.items) this.#certificates.set(spec, this.#previous?.certificates ?? this.#certificates);
        return;
      case 'backends': {
        const backends = this.#backends.get(part.pool) ?? [];
        backends.push(...part.items.map((spec) => this.#buildBackend(part.pool, spec)));
        this.#backends.set(part.pool, backends);
        return;
      }
      case 'pools':
        for (const spec of part.items) this.#setPool(spec);
        return;
      case 'routes':
        for (const spec of part.items)
          this.#listeners.get(part.listener)?.addRoute(spec, (one) => this.#compileRoute(one));
    }
  }

  finish(): LiveTable {
    const { snapshot, removed } = this.#update;
    this.add({ type: 'certificates', items: snapshot.certificates });
    this.add({ type: 'pools', items: snapshot.pools });
    for (const { name, routes } of snapshot.listeners) this.add({ type: 'routes', listener: name, items: routes });
    const listeners = new Map<string, ListenerTable>(removed && this.#previous?.listeners);
    for (const [name, listener] of this.#listeners) {
      listener.finish();
      listeners.set(name, listener);
    }
    for (const name of removed?.listeners ?? []) listeners.delete(name);
    for (const name of removed?.certificates ?? []) this.#certificates.delete(name);
    for (const name of removed?.pools ?? []) this.#removePool(name);
    if (removed === undefined) for (const pool of this.#previous?.pools.values() ?? []) this.replaced.push(pool);
    this.#newest.pools = this.#pools;
    const { index, revision, settings, virtualAddresses } = snapshot;
    const { inputs } = this.#sources;
    return {
      index,
      revision,
      settings,
      virtualAddresses,
      listeners,
      pools: this.#pools,
      certificates: this.#certificates,
      newest: this.#newest,
      logNowMs: () => inputs.logNowMs(),
    };
  }

  #setPool(spec: PoolSpec): void {
    const { registry, inputs } = this.#sources;
    const { name } = spec;
    const backends = this.#backends.get(name) ?? spec.backends.map((backend) => this.#buildBackend(name, backend));
    const before = this.#pools.get(name);
    if (before !== undefined) this.replaced.push(before);
    this.#pools.set(name, new BackendPool(spec, backends, { inputs, mark: registry.mark(name) }));
  }

  #removePool(name: string): void {
    const pool = this.#pools.get(name);
    if (pool !== undefined && this.#pools.delete(name)) this.replaced.push(pool);
  }

  #buildBackend(pool: string, spec: BackendSpec): Backend {
    const { id, host, port, slot } = spec;
    return { pool, id, host, port, slot, spec, runtime: this.#sources.registry.get(pool, spec) };
  }

  #compileRoute(spec: RouteSpec): RouteTable {
    // A dangling name cannot pass validation; if one did, its share is simply not served here.
    const shares = (spec.action.type === 'pool' ? spec.action.split : []).flatMap(({ pool: name, weight }) => {
      const pool = this.#pools.get(name);
      return pool === undefined || weight === 0 ? [] : [{ name, weight, pool }];
    });
    return new CompiledRoute(spec, shares, this.#newest);
  }
}

interface Share {
  readonly name: string;
  readonly weight: number;
  /** The last pool of that name. A connection of a removed listener keeps using it. */
  pool: Pool;
}

class CompiledRoute implements RouteTable {
  readonly spec: RouteSpec;
  readonly #shares: readonly Share[];
  readonly #newest: LiveTable['newest'];
  readonly #choose: ((random: () => number) => number) | null;

  constructor(spec: RouteSpec, shares: readonly Share[], newest: LiveTable['newest']) {
    this.spec = spec;
    this.#shares = shares;
    this.#newest = newest;
    this.#choose = shares.length > 1 ? chooserFor(shares.map(({ weight }) => weight)) : null;
  }

  pool(random: () => number): Pool | null {
    const share = this.#shares[this.#choose === null ? 0 : this.#choose(random)];
    if (share === undefined) return null;
    return (share.pool = this.#newest.pools.get(share.name) ?? share.pool);
  }
}

function chooserFor(weights: readonly number[]): (random: () => number) => number {
  let source: () => number = () => 0;
  const chooser = weightedRandom(weights, () => source());
  return (random) => {
    source = random;
    return chooser.choose(0, null);
  };
}
