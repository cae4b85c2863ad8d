/** Rejects Unix sockets in pools that are used in a way that needs an IP address or a port. */
import { LEVEL_OF } from '../../feature-levels.ts';
import { isSocketAddress } from '../../net/index.ts';
import type { Config } from '../config.ts';
import type { RelationContext } from '../language/relation-context.ts';

export function checkSocketUses(config: Config, { errors, level }: RelationContext): void {
  if (level < LEVEL_OF.unixSockets) return;
  let obstacles: ReadonlyMap<string | null, string> | undefined;
  for (const [at, { name, health, backends }] of config.pools.entries()) {
    for (const [index, { address }] of backends.entries()) {
      if (!isSocketAddress(address)) continue;
      obstacles ??= obstaclesByPool(config);
      const obstacle = health.port === null ? obstacles.get(name) : 'the pool sets health.port; use healthPort instead';
      if (obstacle !== undefined)
        errors.add(`pools[${at}].backends[${index}].address`, `must not be a Unix socket, because ${obstacle}`);
    }
  }
}

/** The kernel engine is not listed, because its own rules demand IP addresses. */
function obstaclesByPool({ listeners, steering }: Config): Map<string | null, string> {
  const obstacles = new Map<string | null, string>();
  for (const { name, protocol, backendPort = 'fixed', routes } of listeners) {
    if (protocol !== 'udp' && backendPort === 'fixed') continue;
    const obstacle = `listener "${name}" uses the pool ${protocol === 'udp' ? 'for UDP' : 'with backendPort'}`;
    for (const route of routes) for (const { pool } of [route, ...route.split]) obstacles.set(pool, obstacle);
  }
  for (const zone of steering.dns?.zones ?? [])
    for (const { pool } of zone.records) obstacles.set(pool, `a record of DNS zone "${zone.name}" uses the pool`);
  return obstacles;
}
