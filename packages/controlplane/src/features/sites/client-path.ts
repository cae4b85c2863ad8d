/** Follows a client of one host through this site's listeners. The data plane's router selects the routes. */
import { canonicalIp, commonPortCount, type HostRoutes, type ListenerSpec, routeSplit } from '@flotilla/shared';
import type { RouteSpec } from '@flotilla/shared/schema';
import type { ControlLinks } from '../../ports.ts';
import { REDIRECTS_MAX_COUNT } from './limits.ts';

/** The routing of this site, as a client of one of its addresses meets it. */
export interface Destination {
  readonly listeners: readonly ListenerSpec[];
  readonly hostRoutes: NonNullable<ControlLinks['hostRoutes']>;
  readonly address: string;
  /** The record's `pool`, which selects among the routes of a host. */
  readonly pool: string | null;
}

/** What one listener does with the requests for one host. */
export interface Hop {
  readonly listener: ListenerSpec;
  readonly host: string;
  /** Whether the listener has a route for this host in particular, only one for all hosts, or neither. */
  readonly route: 'named' | 'general' | 'none';
  readonly terminatesTls: boolean;
  /** The pools that must be healthy. Empty if the listener forwards nothing for the host. */
  readonly pools: readonly string[];
  readonly usesRecordPool: boolean;
  /** True if the pools are those of a route for many hosts, although this host has routes to others. */
  readonly skipsOwnPools: boolean;
  readonly redirect: { readonly host: string; readonly port: number } | null;
}

/** The listener that finally serves a host, and those that have redirected the client there. */
export interface Visit {
  readonly last: Hop;
  readonly earlier: readonly Hop[];
}

export const sharesOf = (route: RouteSpec) => routeSplit(route).filter(({ weight }) => weight > 0);
export const leadsTo = (route: RouteSpec, pool: string | null): boolean =>
  sharesOf(route).some((item) => item.pool === pool);
export const hostOf = ({ match }: RouteSpec): string | null => match.host ?? match.sni;
export const namesHost = ({ match }: RouteSpec): boolean =>
  (match.host ?? match.sni ?? match.hostRegex ?? null) !== null;

export function listenerAt({ listeners, address }: Destination, port: number): ListenerSpec | undefined {
  const onPort = listeners.filter((item) => item.protocol !== 'udp' && commonPortCount(item, { port }) > 0);
  return (
    onPort.find(({ addresses }) => addresses.includes(canonicalIp(address) ?? address)) ??
    // Behind NAT, the only listener on the port has a private address.
    onPort.find(({ addresses }) => addresses.length === 0 || onPort.length === 1)
  );
}

export function visit(destination: Destination, listener: ListenerSpec, host: string): Visit {
  const earlier: Hop[] = [];
  let last = hopAt(destination, listener, host);
  while (earlier.length < REDIRECTS_MAX_COUNT) {
    const next = nextHop(destination, last);
    if (next === null) break;
    earlier.push(last);
    last = next;
  }
  return { last, earlier };
}

function nextHop(destination: Destination, { host, pools, redirect }: Hop): Hop | null {
  const listener = redirect === null ? undefined : listenerAt(destination, redirect.port);
  if (redirect === null || listener === undefined) return null;
  const next = hopAt(destination, listener, redirect.host);
  // Another host may be served elsewhere, and says nothing about the backends that this one has itself.
  return redirect.host === host || (next.route === 'named' && pools.length === 0) ? next : null;
}

/** Returns the last step of a visit at which the client still uses this host. */
export function lastHopFor({ earlier, last }: Visit, host: string): Hop | undefined {
  return [...earlier, last].findLast((hop) => hop.host === host);
}

export function hopAt(
  { hostRoutes, pool }: Destination,
  listener: ListenerSpec,
  host: string,
  { routes, redirect }: HostRoutes = hostRoutes(listener, host),
): Hop {
  const recorded = routes.findLast((route) => leadsTo(route, pool));
  const main = recorded ?? routes.findLast((route) => sharesOf(route).length > 0);
  const shares = main === undefined ? [] : sharesOf(main);
  // A failing canary is a matter for its guard, and must not move all clients to another site.
  const largest = Math.max(...shares.map(({ weight }) => weight));
  const pools = shares.flatMap((share) => (share.weight === largest ? share.pool : []));
  const own = routes.filter((route) => hostOf(route) === host && sharesOf(route).length > 0);
  const isRefused = routes.every(({ action }) => action.type === 'respond' && action.status >= 400);
  return {
    listener,
    host,
    route: isRefused ? 'none' : routes.some(namesHost) ? 'named' : 'general',
    terminatesTls: listener.tls !== null && main?.passthrough !== true,
    pools,
    usesRecordPool: recorded !== undefined,
    skipsOwnPools: own.length > 0 && !own.some((route) => pools.some((item) => leadsTo(route, item))),
    redirect,
  };
}
