/** Computes the UPDATE messages that take a neighbor from the routes it has to the routes it should have. */
import type { NextHops } from './next-hop.ts';
import { FAMILIES, type Family } from './open.ts';
import { announce, GRACEFUL_SHUTDOWN, type SessionAttributes, withdraw } from './update.ts';

export interface Route {
  readonly ip: string;
  readonly family: Family;
  /** Whether the route is about to be withdrawn. Routers should prefer other paths while it still works. */
  readonly leaving: boolean;
}

interface SentRoute extends Route {
  /** The next hop and attributes, serialized for comparison. Null if the neighbor requested a route refresh. */
  readonly attributes: string | null;
}

/** The routes that a neighbor has, by address (Adj-RIB-Out). */
export type SentRoutes = ReadonlyMap<string, SentRoute>;

/** Returns the UPDATE messages and the resulting Adj-RIB-Out. Routes of a family without a next hop are withdrawn. */
export function routeChanges(before: SentRoutes, wanted: readonly Route[], hops: NextHops, attrs: SessionAttributes) {
  const sent = new Map<string, SentRoute>();
  const messages: Buffer[] = [];
  for (const family of FAMILIES) {
    const hop = hops[family];
    const attributes = JSON.stringify([hop, attrs]);
    const routes = hop === null ? [] : wanted.filter((route) => route.family === family);
    for (const route of routes) sent.set(route.ip, { ...route, attributes });
    const withdrawn = [...before.values()].filter((route) => route.family === family && !sent.has(route.ip));
    messages.push(...withdraw(ips(withdrawn), family));
    if (hop === null) continue;
    const changed = routes.filter(({ ip, leaving }) => {
      const known = before.get(ip);
      return known?.attributes !== attributes || known.leaving !== leaving;
    });
    const leavingAttrs = { ...attrs, communities: [...attrs.communities, GRACEFUL_SHUTDOWN] };
    messages.push(
      ...announce(ips(changed.filter((route) => !route.leaving)), hop, attrs),
      ...announce(ips(changed.filter((route) => route.leaving)), hop, leavingAttrs),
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
