/**
 * Finds the routes of a record without `hosts`. Its clients may use the name itself or a CNAME, which the configuration
 * does not show. Records that are older than that field depend on this inference for their failover.
 *
 * The first of these decides:
 *
 * | the listener has                                  | it is a guess                   |
 * |---------------------------------------------------|---------------------------------|
 * | a route for exactly the name                      | no                              |
 * | a route that takes the name to the record's pool  | no                              |
 * | a host expression that leads to the record's pool | no                              |
 * | a wildcard or expression that matches the name    | if it also forwards other hosts |
 * | another host that leads to the record's pool      | no                              |
 * | a route for all hosts, or a host expression       | if any route names a host       |
 * | only one host that it forwards                    | yes                             |
 */
import { coversHost, type ListenerSpec, type RouteSpec } from '@flotilla/shared';
import {
  type Destination,
  hopAt,
  hostOf,
  lastHopFor,
  leadsTo,
  namesHost,
  sharesOf,
  type Visit,
  visit,
} from './client-path.ts';

export interface ImpliedVisit {
  readonly visit: Visit;
  /** True if clients may well use another host, with other backends. */
  readonly isGuess: boolean;
}

const hasExpression = ({ match }: RouteSpec): boolean => match.hostRegex !== undefined;

export function impliedVisit(destination: Destination, first: ListenerSpec, name: string): ImpliedVisit {
  const { listeners, hostRoutes, pool } = destination;
  const own = visit(destination, first, name);
  // The host to which a route for all hosts redirects says nothing about the clients of this name.
  const { listener, route } = lastHopFor(own, name) ?? own.last;
  const reached = hostRoutes(listener, name).routes;
  if (own.last.usesRecordPool || reached.some((item) => hostOf(item) === name)) return { visit: own, isGuess: false };

  const forwarded = listener.routes.filter((item) => sharesOf(item).length > 0);
  const expression = forwarded.find((item) => hasExpression(item) && leadsTo(item, pool));
  if (expression !== undefined) return { visit: visitThrough(destination, listener, expression, name), isGuess: false };
  if (route === 'named')
    return { visit: own, isGuess: forwarded.some((item) => namesHost(item) && !reached.includes(item)) };

  // The name of a database may have the port of a web listener as its `checkPort`.
  const streams = listeners.filter(({ protocol }) => protocol !== 'http' && protocol !== 'https');
  for (const item of [listener, own.last.listener, ...streams]) {
    const recorded = item.routes.find((other) => leadsTo(other, pool));
    const found = recorded && visitThrough(destination, item, recorded, name);
    if (found?.last.usesRecordPool === true) return { visit: found, isGuess: false };
  }

  const general = forwarded.findLast(
    (item) => reached.includes(item) || (hasExpression(item) && coversHost(hostOf(item) ?? '*', name)),
  );
  const assumed = general ?? (new Set(forwarded.map(hostOf)).size === 1 ? forwarded.at(-1) : undefined);
  return {
    visit: assumed === undefined ? own : visitThrough(destination, listener, assumed, name),
    isGuess: [listener, own.last.listener].some(({ routes }) => routes.some(namesHost)),
  };
}

/** Returns the visit of a client whose host a route accepts. */
function visitThrough(destination: Destination, listener: ListenerSpec, route: RouteSpec, name: string): Visit {
  const host = hostOf(route) ?? name;
  if (!hasExpression(route)) return visit(destination, listener, host);
  // An expression gives no host to look up, so its route counts as it is, but not as one for the name.
  const hop = hopAt(destination, listener, host, { routes: [route], redirect: null });
  return { earlier: [], last: { ...hop, route: 'general' } };
}
