/** Computes the UPDATE messages that take a neighbor from the routes it has to the routes it should have. */
import type { NextHops } from './next-hop.ts';
import { FAMILIES, type Family } from './open.ts';
import { announce, GRACEFUL_SHUTDOWN, type Terms, withdraw } from './update.ts';

export interface Route {
  readonly ip: string;
  readonly family: Family;
  /** About to be withdrawn: routers should prefer other paths while this one still works. */
  readonly leaving: boolean;
}

interface SentRoute extends Route {
  /** Next hop and attributes, for comparison. null: the neighbor asked for the route again. */
  readonly attributes: string | null;
}

/** The routes that a neighbor has, by address (Adj-RIB-Out). */
export type SentRoutes = ReadonlyMap<string, SentRoute>;

/** Routes of a family without a next hop are withdrawn. */
export function routeChanges(before: SentRoutes, wanted: readonly Route[], hops: NextHops, terms: Terms) {
  const sent = new Map<string, SentRoute>();
  const messages: Buffer[] = [];
  for (const family of FAMILIES) {
    const hop = hops[family];
    const attributes = JSON.stringify([hop, terms]);
    const routes = hop === null ? [] : wanted.filter((route) => route.family === family);
    for (const route of routes) sent.set(route.ip, { ...route, attributes });
    const gone = [...before.values()].filter((route) => route.family === family && !sent.has(route.ip));
    messages.push(...withdraw(ips(gone), family));
    if (hop === null) continue;
    const changed = routes.filter(({ ip, leaving }) => {
      const known = before.get(ip);
      return known?.attributes !== attributes || known.leaving !== leaving;
    });
    const leavingTerms = { ...terms, communities: [...terms.communities, GRACEFUL_SHUTDOWN] };
    messages.push(
      ...announce(ips(changed.filter((route) => !route.leaving)), hop, terms),
      ...announce(ips(changed.filter((route) => route.leaving)), hop, leavingTerms),
    );
  }
  return { sent: sent as SentRoutes, messages };
}

/** The next `routeChanges` announces the routes of these families again (RFC 2918). */
export function markForRefresh(sent: SentRoutes, families: readonly Family[]): SentRoutes {
  return new Map(
    [...sent].map(([ip, route]) => [ip, families.includes(route.family) ? { ...route, attributes: null } : route]),
  );
}

function ips(routes: readonly Route[]): string[] {
  return routes.map(({ ip }) => ip);
}
