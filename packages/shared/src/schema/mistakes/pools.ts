/** Settings of a pool that conflict with each other, or with the routes that use the pool. */
import type { ErrorDetail } from '../../errors.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { PoolConfig } from '../pools/pool.ts';
import type { RouteConfig } from '../routes/route.ts';

interface Use {
  readonly listener: ListenerConfig;
  readonly route: RouteConfig;
}

const LOCAL_HOSTS = ['localhost', '127.0.0.1', '0.0.0.0', '::1'];

export function usesOfPools(listeners: readonly ListenerConfig[]): Map<string | null, Use[]> {
  const uses = new Map<string | null, Use[]>();
  for (const listener of listeners)
    for (const route of listener.routes)
      for (const { pool } of [route, ...route.split]) uses.getOrInsert(pool, []).push({ listener, route });
  return uses;
}

export function* poolMistakes(pool: PoolConfig, path: string, uses: readonly Use[]): Generator<ErrorDetail> {
  const { upstream, algorithm } = pool;
  const httpUses = uses.filter(({ listener, route }) => listener.protocol.startsWith('http') && !route.passthrough);
  // The listener's timeout does not apply to gRPC calls, which need HTTP/2.
  const limitOf = ({ listener, route }: Use): number =>
    route.timeouts?.requestMs ?? (upstream.protocol === 'http1' ? listener.timeouts.requestMs : Infinity);
  const limitMs = httpUses.reduce((max, use) => Math.max(max, limitOf(use)), 0);
  if (httpUses.length > 0 && upstream.responseTimeoutMs > limitMs)
    yield {
      path: `${path}.upstream.responseTimeoutMs`,
      message: `is never reached, because requests end after ${limitMs / 1_000}s; raise timeouts.requestMs of the route or its listener`,
    };
  if (pool.retry.on.includes('timeout') && pool.retry.attempts > 0 && upstream.responseTimeoutMs === 0)
    yield { path: `${path}.retry.on`, message: '"timeout" has no effect; set upstream.responseTimeoutMs as well' };
  if (pool.hash.on !== 'source-ip' && algorithm !== 'rendezvous' && algorithm !== 'maglev')
    yield {
      path: `${path}.hash.on`,
      message: `has no effect with ${algorithm}; set algorithm to rendezvous or maglev`,
    };

  // A rewritten request may return to its listener on purpose, to take another route.
  const unchanged = uses.filter(({ route }) => Object.values(route.rewrite).every((part) => part === null));
  const listeners = [...new Set(unchanged.map(({ listener }) => listener))];
  for (const [at, { address }] of pool.backends.entries()) {
    const own = listeners.find((listener) => listensOn(listener, address));
    const addressPath = `${path}.backends[${at}].address`;
    if (own !== undefined)
      yield {
        path: addressPath,
        message: `leads back to listener "${own.name}"; use the port of your server, or limit the listener to other addresses`,
      };
    else if (httpUses.length > 0 && upstream.tls === null && address.endsWith(':443'))
      yield { path: addressPath, message: 'gets plain HTTP on port 443; add "upstream: { tls: {} }" to the pool' };
  }
}

function listensOn({ port, addresses }: ListenerConfig, address: string): boolean {
  if (!address.endsWith(`:${port}`)) return false;
  return (addresses.length === 0 ? LOCAL_HOSTS : addresses).includes(address.replaceAll(/[[\]]|:\d+$/g, ''));
}
