/**
 * Finds the listener, hosts and pools that a client of a name reaches at an address. A client may use another host name
 * through a CNAME, or a forwarded port. The configuration shows neither, so the record's `pool` decides in case of doubt.
 */
import { canonicalIp, commonPortCount, coversHost, type ListenerSpec, routeSplit } from '@flotilla/shared';
import type { RouteSpec } from '@flotilla/shared/schema';
import type { SiteName } from './plan.ts';

const HTTPS_PORT = 443;

type Name = Pick<SiteName, 'name' | 'pool' | 'checkPort'>;

export interface ClientPath {
  readonly listener: ListenerSpec;
  /** The name itself, or the host that is taken to be its alias. */
  readonly host: string;
  /** Whether the listener has a route for the name itself, only one for all hosts, or neither. */
  readonly route: 'named' | 'general' | 'none';
  readonly terminatesTls: boolean;
  /** Empty if the routes do not identify a pool. */
  readonly pools: readonly string[];
  readonly usesRecordPool: boolean;
}

const hostOf = ({ match }: RouteSpec): string => match.host ?? match.sni ?? '*';
const sharesOf = (route: RouteSpec) => routeSplit(route).filter(({ weight }) => weight > 0);
const leadsTo = (route: RouteSpec, pool: string | null): boolean => sharesOf(route).some((item) => item.pool === pool);

function isUnconditional({ match }: RouteSpec): boolean {
  const { host: _host, sni: _sni, pathPrefix, ...others } = match;
  return (pathPrefix ?? '/') === '/' && Object.values(others).every((value) => Object.keys(value ?? {}).length === 0);
}

/** Returns the routes that requests for a host can reach. The last one is its main route. */
function routesFor({ routes }: ListenerSpec, host: string): RouteSpec[] {
  const matching = routes.filter((route) => coversHost(hostOf(route), host));
  return matching.slice(0, matching.findIndex(isUnconditional) + 1 || undefined);
}

function listenerAt(all: readonly ListenerSpec[], address: string, port: number): ListenerSpec | undefined {
  const onPort = all.filter((item) => item.protocol !== 'udp' && commonPortCount(item, { port }) > 0);
  return (
    onPort.find(({ addresses }) => addresses.includes(canonicalIp(address) ?? address)) ??
    // Behind NAT, the only listener on the port has a private address.
    onPort.find(({ addresses }) => addresses.length === 0 || onPort.length === 1)
  );
}

/** Returns null if the listener of the name is not known. */
export function clientPath(listeners: readonly ListenerSpec[], name: Name, address: string): ClientPath | null {
  const first = name.checkPort === null ? undefined : listenerAt(listeners, address, name.checkPort);
  if (first === undefined) return null;
  let path = pathThrough(first, name);
  const action = routesFor(first, path.host).at(-1)?.action;
  if (action?.type === 'redirect' && action.scheme === 'https' && (action.host ?? path.host) === path.host) {
    const secure = listenerAt(listeners, address, action.port ?? HTTPS_PORT);
    if (secure !== undefined) path = pathThrough(secure, name);
  }
  if (path.usesRecordPool || path.route === 'named') return path;
  // The name of a database may have the port of a web listener as its `checkPort`.
  const streams = listeners.filter(({ protocol }) => protocol !== 'http' && protocol !== 'https');
  return streams.map((item) => pathThrough(item, name)).find((item) => item.usesRecordPool) ?? path;
}

function pathThrough(listener: ListenerSpec, { name, pool }: Name): ClientPath {
  const own = routesFor(listener, name);
  const isNamed = own.some((route) => hostOf(route) !== '*');
  const isDirect = isNamed || own.some((route) => leadsTo(route, pool));
  const forwards = own.some((route) => sharesOf(route).length > 0);
  const host = isDirect ? name : (aliasOf(listener, pool, forwards) ?? name);
  const routes = host === name ? own : routesFor(listener, host);
  const recorded = routes.findLast((route) => leadsTo(route, pool));
  const main = recorded ?? routes.findLast((route) => sharesOf(route).length > 0);
  const shares = main === undefined ? [] : sharesOf(main);
  // A failing canary is a matter for its guard, and must not move all clients to another site.
  const largest = Math.max(...shares.map(({ weight }) => weight));
  const isRefused = own.every(({ action }) => action.type === 'respond' && action.status >= 400);
  return {
    listener,
    host,
    route: isRefused ? 'none' : isNamed ? 'named' : 'general',
    terminatesTls: listener.tls !== null && main?.passthrough !== true,
    pools: shares.flatMap((share) => (share.weight === largest ? share.pool : [])),
    usesRecordPool: recorded !== undefined,
  };
}

/** Returns the host that leads to the record's pool, or else the only host that the listener forwards. */
function aliasOf({ routes }: ListenerSpec, pool: string | null, hasGeneralPool: boolean): string | undefined {
  const recorded = routes.find((route) => leadsTo(route, pool) && hostOf(route) !== '*');
  if (recorded !== undefined) return hostOf(recorded);
  const [only, other] = new Set(routes.filter((route) => sharesOf(route).length > 0).map(hostOf));
  return hasGeneralPool || other !== undefined ? undefined : only;
}
