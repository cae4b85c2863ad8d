/** Applies the backend options to a pool. `expandApp` then fills in the fields that this leaves out. */
import { formatBackendAddress, isSocketAddress } from '@flotilla/shared';
import { freeName, isAddress, type Pool } from '@flotilla/shared/apps';
import type { Target } from './arguments.ts';

export interface Backends {
  readonly to: readonly Target[];
  /** A path that must return 200 or 204. */
  readonly healthPath?: string;
  /** Accepts any certificate from https backends. */
  readonly skipVerify?: boolean;
}

/** Even a check with a given path is a guess, because it is all that the command line can express. */
export const newPool = (name: string): Pool => ({ name, failOpen: true });

/** Backends that stay keep their id, weight and state, so their sessions and verdicts survive. */
export function withBackends(pool: Pool, options: Backends): Pool {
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

function withPath(pool: Pool, path: string | undefined): Pool {
  const { expectStatus, ...health } = pool.health ?? {};
  const isStrict = health.protocol === 'http' && expectStatus?.includes(404) !== true;
  if (path === undefined || (isStrict && health.path === path)) return pool;
  return { ...pool, health: { ...health, protocol: 'http', path } };
}

const comparable = (address: string): string => (isSocketAddress(address) ? address : address.toLowerCase());
