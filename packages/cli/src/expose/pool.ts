/** Applies the backend options to a pool. `expandApp` then fills in the fields that this leaves out. */
import { formatBackendAddress, isSocketAddress } from '@flotilla/shared';
import { type Document, freeName, isAddress, type Pool } from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import type { Target } from './arguments.ts';

export interface Backends {
  readonly to: readonly Target[];
  /** A path that must return 200 or 204. */
  readonly healthPath?: string;
  /** Accepts any certificate from https backends. */
  readonly skipVerify?: boolean;
}

/** A pool has these fields, and an app has them for the pool of its `backends`. */
type PoolFields = Omit<Pool, 'name'>;

/** Even a check with a given path is a guess, because it is all that the command line can express. */
export const newPool = (name: string): Pool => ({ name, failOpen: true });

/** Backends that stay keep their id, weight and state, so their sessions and verdicts survive. */
export function withBackends<P extends PoolFields>(pool: P, options: Backends): P {
  const { backends: previous = [], upstream } = pool;
  const addresses = options.to.map(formatBackendAddress);
  const staying = previous.filter(({ address }) => addresses.includes(comparable(address)));
  const backends = [...staying];
  for (const address of addresses) {
    if (staying.some((backend) => comparable(backend.address) === address)) continue;
    const taken = [...previous, ...backends].map(({ id }) => id);
    backends.push({ id: freeName(address.toLowerCase(), taken), address });
  }
  const current = upstream?.tls ?? null;
  const tls = tlsFor(options, current, staying.length > 0);
  return {
    ...withPath(pool, options.healthPath),
    ...(tls !== current && { upstream: { ...upstream, tls } }),
    backends,
  };
}

type Tls = NonNullable<NonNullable<Pool['upstream']>['tls']>;

function tlsFor({ to, skipVerify = false }: Backends, current: Tls | null, keepsServers: boolean): Tls | null {
  if (to.some(({ scheme }) => scheme === 'https')) {
    const { serverName: _serverName, ...anyServer } = current ?? {};
    const named = to.every(({ host }) => isAddress(host)) ? anyServer : { ...anyServer, serverName: null };
    return { ...(keepsServers && current !== null ? current : named), verify: !skipVerify };
  }
  // HOST:PORT does not specify a scheme, so TLS that was configured for these backends stays.
  if (current === null || !keepsServers || to.some(({ scheme }) => scheme !== null)) return null;
  return skipVerify ? { ...current, verify: false } : current;
}

/** Without `expectStatus` and `host`, the new check needs a success, and names the site. */
function withPath<P extends PoolFields>(pool: P, path: string | undefined): P {
  const { expectStatus, host, protocol = 'http', ...health } = pool.health ?? {};
  const isStrict = protocol === 'http' && expectStatus?.includes(404) !== true;
  if (path === undefined || (isStrict && health.path === path)) return pool;
  return { ...pool, health: { ...health, ...(host && { host }), path } };
}

/** Whether the pool has one of the backends. `localhost` and `127.0.0.1` count as the same. */
export function sharesBackend({ pools }: Document, pool: string | null | undefined, { to }: Backends): boolean {
  const wanted = backendIdentities({ backends: to.map((target) => ({ address: formatBackendAddress(target) })) });
  return backendIdentities(pools.find(({ name }) => name === pool) ?? {}).some((backend) => wanted.includes(backend));
}

const comparable = (address: string): string => (isSocketAddress(address) ? address : address.toLowerCase());
