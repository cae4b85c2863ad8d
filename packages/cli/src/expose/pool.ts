/** Creates or updates the pool of a site from the `--to` arguments. */
import { formatBackendAddress, isSocketAddress } from '@flotilla/shared';
import { isAddress, type Target } from './arguments.ts';
import { freeName, type Pool } from './document.ts';

export interface Backends {
  readonly to: readonly Target[];
  /** A path that must return 200 or 204. */
  readonly healthPath?: string;
  /** Accepts any certificate from https backends. */
  readonly skipVerify?: boolean;
}

/** Statuses with which a working server responds to `GET /` if it has no such page, or wants a login, a name or TLS. */
const ALIVE_STATUSES = [200, 204, 301, 302, 303, 307, 308, 400, 401, 403, 404, 405, 406, 410, 421, 426, 429];

/** `site` is the host pattern of the site, or null if it serves all hosts. */
export function newPool(name: string, site: string | null): Pool {
  const health = { path: '/', host: exactName(site), expectStatus: ALIVE_STATUSES };
  // The check is a guess. If it is wrong for a server, all backends are down, and requests must still get through.
  return { name, health, failOpen: true, backends: [] };
}

/** Backends that stay keep their id, weight and state, so their sessions and verdicts survive. */
export function withBackends(pool: Pool, { to, healthPath, skipVerify }: Backends, site: string | null): Pool {
  const addresses = to.map(formatBackendAddress);
  const staying = pool.backends.filter(({ address }) => addresses.includes(comparable(address)));
  const backends = [...staying];
  for (const address of addresses) {
    if (staying.some((backend) => comparable(backend.address) === address)) continue;
    const taken = [...pool.backends, ...backends].map(({ id }) => id);
    backends.push({ id: freeName(address.toLowerCase(), taken), address });
  }
  const current = pool.upstream?.tls ?? null;
  let tls: typeof current = null;
  if (to.some(({ scheme }) => scheme === 'https')) {
    // SNI cannot be an address, and a server with several sites needs it to select the certificate.
    const serverName = to.every(({ host }) => isAddress(host)) ? exactName(site) : null;
    const isUnchanged = current !== null && staying.length > 0;
    tls = { ...current, ...(isUnchanged ? {} : { serverName }), verify: skipVerify !== true };
  } else if (staying.length > 0 && to.every(({ scheme }) => scheme === null)) {
    // HOST:PORT does not specify a scheme, so TLS that was configured for these backends stays.
    tls = current;
  }
  return {
    ...pool,
    ...(healthPath === undefined || healthPath === strictPathOf(pool)
      ? {}
      : { health: { ...pool.health, protocol: 'http', path: healthPath, expectStatus: [200, 204] } }),
    ...(tls === current ? {} : { upstream: { ...pool.upstream, tls } }),
    backends,
  };
}

const comparable = (address: string): string => (isSocketAddress(address) ? address : address.toLowerCase());

/** The path of an HTTP check, unless the check accepts missing pages. */
function strictPathOf({ health }: Pool): string | undefined {
  return health?.protocol === 'http' && health.expectStatus?.includes(404) !== true ? health.path : undefined;
}

export const exactName = (site: string | null): string | null =>
  site === null || site.startsWith('*.') || isAddress(site) ? null : site;
