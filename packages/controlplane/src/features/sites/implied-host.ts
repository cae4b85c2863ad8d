/**
 * Finds the routes of a record without `hosts`. Its clients may use the name itself or a CNAME, which the configuration
 * does not show. Records that are older than that field depend on this inference for their failover.
 */
import type { ListenerSpec } from '@flotilla/shared';
import { type Destination, leadsTo, namesHost, sharesOf, type Visit, visit } from './client-path.ts';

export interface ImpliedVisit {
  readonly visit: Visit;
  /** True if clients may well use another host, with other backends. */
  readonly isGuess: boolean;
}

export function impliedVisit(destination: Destination, first: ListenerSpec, name: string): ImpliedVisit {
  const { listeners, pool } = destination;
  const own = visit(destination, first, name);
  const { listener, route, pools, usesRecordPool } = own.last;
  if (route === 'named' || usesRecordPool) return { visit: own, isGuess: false };
  // The name of a database may have the port of a web listener as its `checkPort`.
  const streams = listeners.filter(({ protocol }) => protocol !== 'http' && protocol !== 'https');
  for (const item of [listener, ...streams]) {
    const recorded = item.routes.find((other) => leadsTo(other, pool));
    const found = recorded && visit(destination, item, recorded.match.host ?? recorded.match.sni ?? name);
    if (found?.last.usesRecordPool === true) return { visit: found, isGuess: false };
  }
  const forwarded = listener.routes.filter((other) => sharesOf(other).length > 0);
  const [only = null, ...others] = new Set(forwarded.map(({ match }) => match.host ?? match.sni));
  const isOnlyHost = only !== null && others.length === 0 && pools.length === 0;
  return { visit: isOnlyHost ? visit(destination, listener, only) : own, isGuess: listener.routes.some(namesHost) };
}
