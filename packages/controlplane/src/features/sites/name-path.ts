/** Finds the listeners and pools behind a record at one address, or the reason why they are not known. */
import { type Destination, hopAt, lastHopFor, listenerAt, type Visit, visit } from './client-path.ts';
import { impliedVisit } from './implied-host.ts';
import type { SiteName } from './plan.ts';

export interface NamePath {
  /** One for each host. Empty if no listener has the record's `checkPort`. */
  readonly visits: readonly Visit[];
  /** True if the record has no `hosts`, and no route accepts the name itself. */
  readonly lacksRoute: boolean;
  /** Why the backends of the name are not known, and what to do. Empty if they are, or if it needs none. */
  readonly doubt: string;
}

export function namePath(destination: Destination, { name, hosts, pool, checkPort }: SiteName): NamePath {
  const unlessPool = (doubt: string): string => (pool === null ? doubt : '');
  const first = checkPort === null ? undefined : listenerAt(destination, checkPort);
  if (first === undefined) {
    const doubt = checkPort === null ? 'its record has no checkPort; set pool' : missingListener(checkPort);
    // A cluster without listeners only serves DNS, so it has no backends.
    return { visits: [], lacksRoute: false, doubt: destination.listeners.length === 0 ? '' : unlessPool(doubt) };
  }
  if (hosts !== undefined) {
    const visits = hosts.map((host) => visit(destination, first, host));
    return { visits, lacksRoute: false, doubt: unlessPool(doubtOf(visits)) };
  }
  const implied = impliedVisit(destination, first, name);
  const { earlier, last } = implied.visit;
  const { listener } = lastHopFor(implied.visit, name) ?? earlier[0] ?? last;
  const assumed = last.pools.length === 0 ? 'no pool' : `pool ${last.pools[0]}`;
  const guess = `listener ${listener.name} has no route for exactly that name, so ${assumed} counts; set hosts in its record to the names that clients use`;
  return {
    visits: [implied.visit],
    lacksRoute: hopAt(destination, listener, name).route === 'none',
    doubt: unlessPool(implied.isGuess ? guess : doubtOf([implied.visit])),
  };
}

const missingListener = (port: number): string =>
  `its clients use port ${port}, which no listener has; set pool in its record, or checkPort`;

const doubtOf = (visits: readonly Visit[]): string => lostRedirect(visits) || skippedPools(visits);

/** The route of a host for some paths may lead to its application, or only to an exception. */
function skippedPools(visits: readonly Visit[]): string {
  const hop = visits.find(({ last }) => last.skipsOwnPools)?.last;
  if (hop === undefined) return '';
  return `the routes of ${hop.host} take only some of its requests, so pool ${hop.pools[0]} counts; set pool in its record`;
}

/** A redirect to another port of the same host leads back to this site, for example through a forwarded port. */
function lostRedirect(visits: readonly Visit[]): string {
  const lost = visits.find(({ last }) => last.redirect?.host === last.host && last.pools.length === 0)?.last.redirect;
  return lost === undefined || lost === null ? '' : missingListener(lost.port);
}
