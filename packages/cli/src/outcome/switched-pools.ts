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

/** Identifies each server together with how it is reached and checked. The pace of the checks does not count. */
function targetsOf({ backends, discover, health, upstream }: PoolConfig): Set<string> {
  const check = { ...health, intervalMs: 0, healthyAfter: 0, unhealthyAfter: 0 };
  const servers = [
    ...backends.map(({ address, healthPort }) => [address, healthPort]),
    ...(discover ? [discover] : []),
  ];
  return new Set(servers.map((server) => JSON.stringify([server, check, upstream])));
}

/** Returns the pools that are new to an existing route, and those in use that give up a target in favor of others. */
export function switchedPools(before: Config, after: Config): Set<string> {
  const uses = (config: Config) =>
    routesOf(config).flatMap(({ keys, pools }) => keys.flatMap((key) => pools.map((pool) => ({ key, pool }))));
  const previousUses = Map.groupBy(uses(before), ({ key }) => key);
  const moved = uses(after).filter(({ key, pool }) => previousUses.get(key)?.every((use) => use.pool !== pool));
  const inUse = routedPools(before).intersection(routedPools(after));
  const previousPools = new Map(before.pools.map((pool) => [pool.name, pool]));
  const replaced = after.pools.filter((pool) => {
    const [previous, current] = [targetsOf(previousPools.get(pool.name) ?? pool), targetsOf(pool)];
    return inUse.has(pool.name) && current.size > 0 && !previous.isSubsetOf(current);
  });
  return new Set([...moved.map(({ pool }) => pool), ...replaced.map(({ name }) => name)]);
}
