/** Decides which pool a site gets, and which parts of its health check are derived from the site again. */
import { isDeepStrictEqual } from 'node:util';
import { type Document, freeName, isForHost, isPoolShared, namesOf, type Pool } from '@flotilla/shared/apps';
import { type Backends, newPool, withBackends } from './pool.ts';
import { mainRouteOf, type RunningSite, type SitePlace } from './running-site.ts';

/** The check headers with which `expandApp` names a scheme, as lines in lower case. */
const [SAYS_HTTP, SAYS_HTTPS] = ['x-forwarded-proto: http', 'x-forwarded-proto: https'];

/**
 * Other sites, and other ports of this one, keep their backends, so the site may get a copy of its pool. A check that has
 * verdicts changes only if it must, so that repeating a command takes no backend down. The first row that applies decides.
 *
 * | the pool                                             | its check                                         |
 * |------------------------------------------------------|---------------------------------------------------|
 * | is a copy, and its check names another site          | names this site instead                           |
 * | is a copy, or has a new `--health-path`              | names the site, unless it has another host        |
 * | belongs to the site alone, which moves to HTTPS      | names HTTPS, if it is already the site's check    |
 * | any other                                            | stays                                             |
 */
export function poolFor(
  document: Document,
  { host, target }: SitePlace,
  running: RunningSite,
  options: Backends,
): Pool {
  const freePoolName = freeName(host, namesOf(document.pools));
  const { listener, main, pools } = running;
  const [previous] = pools;
  if (previous === undefined) return withBackends(newPool(freePoolName), options);

  const edited = withBackends(previous, options);
  const isShared = isPoolShared(document, previous.name, host);
  const isRepeated = main !== undefined && isForHost(main, host) && isDeepStrictEqual(edited, previous);
  const isFurtherPort = listener !== target && listener.protocol === target.protocol;
  const isCopy = isFurtherPort || (isShared && !isRepeated);
  const pool = isCopy ? { ...edited, name: freePoolName } : edited;

  const checkedHost = previous.health?.host ?? null;
  const checksOtherSite =
    checkedHost !== null && checkedHost !== host && document.listeners.some((item) => mainRouteOf(item, checkedHost));
  if (isCopy && checksOtherSite)
    return withoutSiteCheck(pool, [checkedHost], [SAYS_HTTP, SAYS_HTTPS, `x-forwarded-host: ${checkedHost}`]);
  const ownHosts = [host, ...(main?.rewrite?.host ? [main.rewrite.host] : [])];
  const movesToHttps = target.protocol === 'https' && listener.protocol === 'http';
  if (isCopy || pool.health !== previous.health)
    return withoutSiteCheck(pool, [null, ...ownHosts], movesToHttps ? [SAYS_HTTP] : []);
  // The check of a wildcard has no host.
  if (movesToHttps && !isShared) return withoutSiteCheck(pool, host.startsWith('*') ? [null] : ownHosts, [SAYS_HTTP]);
  return pool;
}

/**
 * Removes what the check has taken from a site, so that `expandApp` derives it again. A check for another host than
 * `hosts` was written by hand, and stays. `staleHeaders` are lines in lower case.
 */
function withoutSiteCheck(pool: Pool, hosts: readonly (string | null)[], staleHeaders: readonly string[]): Pool {
  const { host = null, headers = {}, ...health } = pool.health ?? {};
  if (pool.health === undefined || health.port || (health.protocol ?? 'http') !== 'http' || !hosts.includes(host))
    return pool;
  const kept = Object.entries(headers).filter(
    ([name, value]) => !staleHeaders.includes(`${name.toLowerCase()}: ${value}`),
  );
  return { ...pool, health: { ...health, ...(kept.length > 0 && { headers: Object.fromEntries(kept) }) } };
}
