/** A compiled route: its match conditions and the weighted choice among its pools. */
import { routeReadsPath, type RouteSpec, routeSplit } from '@flotilla/shared';
import { weightedRandom } from '../balancing/weighted-random.ts';
import type { RouteCounters } from '../metrics/route-counters.ts';
import { retainAuthPools } from './auth-pools.ts';
import { Conditions } from './conditions.ts';
import { FilterCondition } from './filter-condition.ts';
import { isAmbiguousPath } from './path-normalization.ts';
import { isAccessRule, type Reading, type RouteQuery } from './readings.ts';
import type { Pool, Pools, PoolShare, RouteTable } from './table.ts';

/** The pools of the newest table. Routes look up their pools here, so replacing a pool does not rebuild its routes. */
export interface NewestPools {
  pools: Pools;
  /** Increases whenever `pools` is replaced. A route that compared the pools themselves would retain old ones. */
  version: number;
}

interface Share extends PoolShare {
  readonly name: string;
  /** The most recent pool with this name. Connections of a removed listener keep using it after it is deleted. */
  pool: Pool;
}

/** Replaces the action of a route with invalid conditions. Skipping the route could hand its requests to a more open one. */
const UNAVAILABLE: RouteSpec['action'] = { type: 'respond', status: 503, body: '', headers: {} };

const NO_NAMES: readonly string[] = [];

export class CompiledRoute implements RouteTable {
  readonly spec: RouteSpec;
  readonly match: Conditions;
  readonly readsPath: boolean;
  counters: RouteCounters | null = null;
  /** The filters that are access rules, by their configuration as JSON. Compiled on first use. */
  #rules: ReadonlyMap<string, FilterCondition> | null = null;
  readonly #shares: readonly Share[];
  readonly #newest: NewestPools;
  readonly #choose: ((random: () => number) => number) | null;
  #isSticky = false;
  #identityHeaders = NO_NAMES;
  /** The version of the pools from which `#isSticky` and `#identityHeaders` were derived. */
  #poolsVersion = -1;

  constructor(spec: RouteSpec, newest: NewestPools) {
    this.match = Conditions.ofRoute(spec);
    this.spec = this.match.error === null ? spec : { ...spec, action: UNAVAILABLE };
    this.readsPath = routeReadsPath(spec);
    // Validation rejects unknown pool names. If one gets through anyway, leave it out of the split.
    this.#shares = routeSplit(spec).flatMap(({ pool: name, weight }, at) => {
      const pool = weight === 0 ? undefined : newest.pools.get(name);
      return pool === undefined ? [] : [{ name, weight, pool, isOwn: at === 0 }];
    });
    retainAuthPools(spec.filters, newest.pools);
    this.#newest = newest;
    this.#choose = this.#shares.length > 1 ? chooserFor(this.#shares.map(({ weight }) => weight)) : null;
  }

  /** Whether this route would apply an access filter to a reading of a request, and `taken` does not have that filter. */
  hasRuleBeyond(taken: CompiledRoute | null, request: RouteQuery, reading: Reading): boolean {
    for (const [config, { conditions, readsPath }] of this.#accessRules()) {
      if (taken !== null && taken.#accessRules().has(config)) continue;
      // Earlier filters could change the headers, and the path may not have been normalized.
      if (conditions.readsHeaders || (readsPath && isAmbiguousPath(request.path))) return true;
      if (conditions.accepts(request, request.path, reading)) return true;
    }
    return false;
  }

  #accessRules(): ReadonlyMap<string, FilterCondition> {
    return (this.#rules ??= new Map(
      this.spec.filters?.filter(isAccessRule).map((filter) => [JSON.stringify(filter), new FilterCondition(filter)]),
    ));
  }

  pool(random: () => number): Pool | null {
    const share = this.#shares[this.#choose === null ? 0 : this.#choose(random)];
    if (share === undefined) return null;
    return (share.pool = this.#newest.pools.get(share.name) ?? share.pool);
  }

  stickyShares(): readonly PoolShare[] | null {
    if (this.#choose === null) return null;
    if (this.#newest.version !== this.#poolsVersion) this.#readPools();
    return this.#isSticky ? this.#shares : null;
  }

  identityHeaders(): readonly string[] {
    if (this.#newest.version !== this.#poolsVersion) this.#readPools();
    return this.#identityHeaders;
  }

  #readPools(): void {
    const { pools, version } = this.#newest;
    this.#poolsVersion = version;
    for (const share of this.#shares) share.pool = pools.get(share.name) ?? share.pool;
    this.#isSticky = this.#shares.some(({ pool }) => pool.spec.affinity !== null);
    const names = this.#shares.flatMap(({ pool }) => pool.spec.identityHeaders ?? []);
    this.#identityHeaders = names.length === 0 ? NO_NAMES : [...new Set(names)];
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
