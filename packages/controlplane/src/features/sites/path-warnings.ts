/** Warns if the records of this site contradict its routes, or have addresses that no drain can withdraw. */
import { canonicalIp, isIpv6, routeSplit } from '@flotilla/shared';
import { fixedSiteAddresses } from '../../node/public-addresses.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { ClientPaths } from './client-paths.ts';
import { NAME_WARNINGS_MAX_COUNT } from './limits.ts';
import type { SitePlan } from './plan.ts';

export function poolWarnings({ names, site }: SitePlan, paths: ClientPaths): string[] {
  const warnings = names.flatMap((item) => {
    const { name, pool, targets } = item;
    const addresses = targets.find((target) => target.site === site)?.addresses ?? [];
    if (pool === null || addresses.length === 0) return [];
    const found = addresses.flatMap((address) => paths.path(item, address).visits.map(({ last }) => last));
    if (found.length > 0 ? found.some((hop) => hop.usesRecordPool) : isRouted(paths, pool)) return [];
    const current = found[0]?.pools.join(' and ');
    const conflict = current ? `its route leads to ${current}, which counts instead` : 'none of its routes leads there';
    const advice = `change or remove that field${item.hosts === undefined ? ', and set hosts if clients use a CNAME' : ''}`;
    return `${name} has the pool ${pool} in steering.dns, but ${conflict}; ${advice}`;
  });
  return warnings.slice(0, NAME_WARNINGS_MAX_COUNT);
}

/** A cluster without listeners only serves DNS, so it has no routes to contradict. */
const isRouted = ({ listeners }: ClientPaths, pool: string): boolean =>
  listeners.length === 0 ||
  listeners.some(({ routes }) => routes.some((route) => routeSplit(route).some((share) => share.pool === pool)));

export function addressWarnings(state: ReadonlyState): string[] {
  const rows = Array.from(state.members.entries(), ([, row]) => row);
  const known = new Set(rows.flatMap(({ publicAddresses = [] }) => publicAddresses.map(canonicalIp)));
  const all = fixedSiteAddresses(state);
  // The only address of a family is probably that of a balancer in front of all nodes.
  const hasPeer = (ip: string): boolean => all.some((other) => other !== ip && isIpv6(other) === isIpv6(ip));
  const unknown = all.filter((ip) => !known.has(ip) && !state.siteAddresses.has(ip) && hasPeer(ip));
  if (rows.length === 1 || unknown.length === 0) return [];
  return [
    `no node is known to have ${unknown.join(', ')}, so a drained node stays in the answers; set publicAddresses`,
  ];
}
