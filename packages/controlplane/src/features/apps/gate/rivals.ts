/** Tells those who have lost a host to an app, and whom no refusal could reach: providers, and the owners of wildcards. */
import { siteOf, widerHosts } from '@flotilla/shared/apps';
import { DigestCache, type ReadonlyState } from '../../../state-machine/index.ts';
import type { Finding } from '../../../node/finding.ts';
import { gainingVersion, keyOf, namesIn } from '../state/rows.ts';

const WARNINGS_MAX_COUNT = 20;
/** An exact name below the wildcard of another app may be meant to stay, so it is not reported for ever. */
const TAKEN_REPORTED_MS = 24 * 3_600_000;

/** The problems are evaluated far more often than routes change. */
const [rivals, taken] = [new DigestCache<string[]>(), new DigestCache<Finding[]>()];

export function providedRivals(state: ReadonlyState): string[] {
  const { providedRoutes, meta } = state;
  return rivals.get(providedRoutes, [providedRoutes.lo, providedRoutes.hi, meta.revision], () => findRivals(state));
}

function findRivals({ providedRoutes, appClaims, listeners }: ReadonlyState): string[] {
  if (appClaims.size === 0) return [];
  const warnings = new Set<string>();
  const configured = new Map<string, ReadonlySet<string>>();
  for (const [, { listener, route, owner }] of providedRoutes.entries()) {
    const host = siteOf(route);
    const sites = configured.getOrInsertComputed(listener, () => new Set(listeners.get(listener)?.routes.map(siteOf)));
    const winner = [host, ...widerHosts(host)].find((site) => sites.has(site) && appClaims.has(keyOf('host', site)));
    const app = appClaims.get(keyOf('host', winner ?? host));
    if (app === undefined) continue;
    const outcome =
      winner === undefined
        ? `gets the requests for ${host} on listener ${listener}, although that host belongs to app ${app}`
        : `gets no requests for ${host}, because app ${app} has that host`;
    warnings.add(`provider ${owner.provider}: ${owner.object} ${outcome}. Remove the host from one of them`);
    if (warnings.size >= WARNINGS_MAX_COUNT) break;
  }
  return [...warnings];
}

/** Reports the names that an app has recently taken from the wildcard of another one. */
export function takenHosts(state: ReadonlyState): Finding[] {
  return taken
    .get(state.apps, [state.meta.revision], () => findTaken(state))
    .filter(({ sinceLogMs = 0 }) => state.meta.logTimeMs < sinceLogMs + TAKEN_REPORTED_MS)
    .slice(0, WARNINGS_MAX_COUNT);
}

function findTaken({ apps, appClaims }: ReadonlyState): Finding[] {
  const hosts = namesIn(appClaims.keys(), 'host');
  const wildcards = new Set(hosts.filter((host) => host.startsWith('*')));
  if (wildcards.size === 0) return [];
  const ownerOf = (host: string) => apps.get(appClaims.get(keyOf('host', host)) ?? '');
  return hosts.flatMap((host): Finding[] => {
    const wildcard = widerHosts(host).find((site) => site !== host && wildcards.has(site));
    if (wildcard === undefined) return [];
    const [winner, loser] = [ownerOf(host), ownerOf(wildcard)];
    if (winner === undefined || loser === undefined || winner === loser) return [];
    const gained = gainingVersion(winner, keyOf('host', host));
    const held = gainingVersion(loser, keyOf('host', wildcard)) ?? loser.versions.at(-1);
    if (gained === undefined || gained.revision <= (held?.revision ?? 0)) return [];
    const summary = `app ${winner.name} has taken ${host} from ${wildcard} of app ${loser.name}`;
    return [{ code: 'host-taken', subject: host, summary, sinceLogMs: gained.at }];
  });
}
