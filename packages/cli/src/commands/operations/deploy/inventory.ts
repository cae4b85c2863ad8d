/** Reads the backends, pools, routes and site names that concern a deployment. */
import type { BackendUsage, PoolConfig, TopologyListener } from '@flotilla/shared';
import { FAILOVER } from '../../../limits.ts';
import type { pages } from '../../../releases/index.ts';
import type { DeployContext } from './context.ts';
import { addressOf, type Backend, isServing, type Reserve, targetOf } from './servers.ts';
import { plainName, type SiteNeed, siteNeeds } from './standby.ts';

export class Inventory {
  /** The backends of the deployed pool, and of all pools that have shared a server with it, as last read. */
  backends: readonly Backend[] = [];
  listeners: readonly TopologyListener[] = [];
  readonly #context: DeployContext;
  readonly #pools = new Map<string, PoolConfig>();
  /** By pool: the failure of its check with which a backend still counts as healthy. */
  readonly #tolerated = new Map<string, string>();

  constructor(context: DeployContext) {
    this.#context = context;
  }

  async read(): Promise<readonly Backend[]> {
    const { client, pool: own } = this.#context;
    const { listeners, pools } = await client.get('GET /v1/topology', FAILOVER);
    const addresses = new Set(pools.find(({ name }) => name === own)?.backends.map(addressOf));
    const related = pools.filter(
      ({ name, backends }) =>
        name === own || this.#pools.has(name) || backends.some((backend) => addresses.has(addressOf(backend))),
    );
    for (const { name } of related)
      if (!this.#pools.has(name))
        this.#pools.set(name, await client.get('GET /v1/pools/:name', { params: { name }, ...FAILOVER }));
    const query = related.length === 1 ? { pool: own } : {};
    const { items } = await client.get('GET /v1/health', { query, ...FAILOVER });
    const health = new Map(items.map((item) => [targetOf({ pool: item.pool, id: item.backend }), item]));
    this.listeners = listeners;
    this.backends = related.flatMap(({ name: pool, backends }) =>
      backends.map(({ id, address, state, weight, isShared }): Backend => {
        const listed = { pool, id, address, state, weight, ...(isShared && { isShared }) };
        const { verdict = 'unknown', failure, reason = '' } = health.get(targetOf({ pool, id })) ?? {};
        if (verdict === 'down' && this.isTolerated(pool, reason)) return { ...listed, verdict: 'unknown', reason };
        return { ...listed, verdict, reason, ...(failure && { failure }) };
      }),
    );
    return this.backends;
  }

  tolerate(pool: string, failure: string): void {
    this.#tolerated.set(pool, failure);
  }

  isTolerated(pool: string, reason: string): boolean {
    const failure = this.#tolerated.get(pool);
    return failure !== undefined && reason.includes(failure);
  }

  /** Returns how many other backends serve a pool. The nodes do not count those whose failed check is tolerated. */
  othersInService({ pool, backend, othersInService }: BackendUsage): number {
    if (!this.#tolerated.has(pool)) return othersInService;
    return this.of(pool).filter((each) => each.id !== backend && isServing(each)).length;
  }

  /** Returns the settings of a pool that `read` has found. */
  pool(name: string): PoolConfig {
    return this.#pools.get(name) as PoolConfig;
  }

  of(pool: string): Backend[] {
    return this.backends.filter((backend) => backend.pool === pool);
  }

  get reserve(): Reserve {
    const failOpen = new Set(this.#pools.values().flatMap((pool) => (pool.failOpen ? [pool.name] : [])));
    return { pool: this.#context.pool, minInService: this.#context.options.minInService, failOpen };
  }

  async routing(): Promise<pages.Routing> {
    const { items } = await this.#context.client.get('GET /v1/listeners', FAILOVER);
    return { listeners: this.listeners, configured: items };
  }

  /** Returns what this site needs for the names that it serves now, and that another site could take. */
  async siteNeeds(): Promise<SiteNeed[]> {
    const { client } = this.#context;
    const { site, names } = await client.get('GET /v1/sites', FAILOVER);
    const movable = names
      .filter(({ answers }) => site !== null && answers.includes(site))
      .filter(({ targets }) =>
        targets.some((each) => each.site !== site && ['serving', 'standby'].includes(each.state)),
      )
      .map(({ name }) => plainName(name));
    if (movable.length === 0) return [];
    const { steering } = await client.get('GET /v1/config', FAILOVER);
    return siteNeeds(steering.dns?.zones ?? [], this.listeners).filter(({ name }) => movable.includes(name));
  }
}
