/** The defaults of a pool that serves a site. `flotilla proxy` gives them to its pool too. */
import { ALIVE_STATUSES } from '../schema/index.ts';
import type { Pool, Route } from './document.ts';
import { isAddress, isExactName } from './hosts.ts';

const READY_STATUSES = [200, 204];

interface Site {
  readonly host: string;
  readonly routes: readonly Route[];
  /** Its HTTPS listener, if it has one. */
  readonly https: object | null;
}

/** Makes the health check and the TLS handshake look like the requests of the site, where the app does not set them. */
export function withSiteDefaults(pool: Pool, sites: readonly Site[]): Pool {
  const forwards = ({ pool: name, split = [] }: Route): boolean =>
    name === pool.name || split.some((share) => share.pool === pool.name);
  const users = sites.filter(({ routes }) => routes.some(forwards));
  const site = users.find(({ host }) => isExactName(host)) ?? users[0];
  const name = site !== undefined && isExactName(site.host) ? site.host : null;
  const named = withServerName(pool, name);
  const { health = {} } = pool;
  if ((health.protocol ?? 'http') !== 'http') return named;
  // The check of `/` is a guess. If it is wrong for a server, all backends are down, and requests must still get through.
  const isGuess = health.path === undefined;
  const check = isGuess ? { path: '/', expectStatus: ALIVE_STATUSES } : { expectStatus: READY_STATUSES };
  const checked = { ...(isGuess && { failOpen: true }), ...named, health: { ...check, ...health } };
  // A check of another port does not go to the application.
  if (site === undefined || health.host !== undefined || health.port) return checked;
  const host = site.routes.findLast(forwards)?.rewrite?.host ?? name;
  const forwarded = { ...(name !== null && { 'X-Forwarded-Host': name }), 'X-Forwarded-Proto': schemeOf(site) };
  const given = new Set(Object.keys(health.headers ?? {}).map((header) => header.toLowerCase()));
  const added = Object.entries(forwarded).filter(([header]) => !given.has(header.toLowerCase()));
  const headers = { ...Object.fromEntries(added), ...health.headers };
  return { ...checked, health: { ...checked.health, host, headers } };
}

const schemeOf = ({ https }: Site): string => (https === null ? 'http' : 'https');

/** SNI cannot be an address, and a server with several sites needs it to select the certificate. */
function withServerName(pool: Pool, serverName: string | null): Pool {
  const { upstream, backends = [] } = pool;
  const hasOnlyAddresses =
    backends.length > 0 && backends.every(({ address }) => isAddress(address.replace(/:\d+$/, '')));
  if (!upstream?.tls || !hasOnlyAddresses) return pool;
  return { ...pool, upstream: { ...upstream, tls: { serverName, ...upstream.tls } } };
}
