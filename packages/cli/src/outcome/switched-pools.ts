/** Finds the pools through which a change sends the requests of existing routes to other servers. */
import type { Config, PoolConfig } from '@flotilla/shared';

/** A route is recognized by its name or its conditions. One with a host may also move, as from HTTP to HTTPS. */
function routesOf({ listeners }: Config) {
  return listeners.flatMap(({ port, routes }) =>
    routes.map(({ name, match, pool, split }) => ({
      keys: [JSON.stringify([match.host ?? port, match]), ...(name ? [`${port} ${name}`] : [])],
      pools: pool === null ? [] : [pool, ...split.filter(({ weight }) => weight > 0).map((share) => share.pool)],
    })),
  );
}

export const routedPools = (config: Config): Set<string> => new Set(routesOf(config).flatMap(({ pools }) => pools));

/**
 * Identifies each server together with how it is reached and checked. The pace of the checks does not count. Timeouts
 * and limits can break only a pool that worked.
 */
function targetsOf({ backends, discover, health, upstream }: PoolConfig, wasDown: boolean): Set<string> {
  const check = { ...health, intervalMs: 0, healthyAfter: 0, unhealthyAfter: 0, ...(wasDown && { timeoutMs: 0 }) };
  const transport = wasDown ? [upstream.protocol, upstream.tls, upstream.proxyProtocol] : upstream;
  const servers = [
    ...backends.map(({ address, healthPort }) => [address, healthPort]),
    ...(discover ? [{ ...discover, refreshMinMs: 0, refreshMaxMs: 0 }] : []),
  ];
  return new Set(servers.map((server) => JSON.stringify([server, check, transport])));
}

/**
 * Returns the pools that are new to an existing route, and those in use that give up a target in favor of others.
 * `down` has the pools that failed even before the change.
 */
export function switchedPools(before: Config, after: Config, down: ReadonlySet<string>): Set<string> {
  const uses = (config: Config) =>
    routesOf(config).flatMap(({ keys, pools }) => keys.flatMap((key) => pools.map((pool) => ({ key, pool }))));
  const previousUses = Map.groupBy(uses(before), ({ key }) => key);
  const moved = uses(after).filter(({ key, pool }) => previousUses.get(key)?.every((use) => use.pool !== pool));
  const inUse = routedPools(before).intersection(routedPools(after));
  const previousPools = new Map(before.pools.map((pool) => [pool.name, pool]));
  const replaced = after.pools.filter((pool) => {
    const wasDown = down.has(pool.name);
    const [previous, current] = [targetsOf(previousPools.get(pool.name) ?? pool, wasDown), targetsOf(pool, wasDown)];
    return inUse.has(pool.name) && current.size > 0 && !previous.isSubsetOf(current);
  });
  return new Set([...moved.map(({ pool }) => pool), ...replaced.map(({ name }) => name)]);
}
