/**
 * Keeps the certificates of apps reserved, whatever a document says. A cluster file or a revision from before the upgrade
 * lists them on a listener like those that the cluster offers to all sites.
 */
import { type Config, isObject, LEVEL_OF, type ListenerConfig, type StoredListener } from '@flotilla/shared';
import { certificateFacts, siteOf, wildcardOf } from '@flotilla/shared/apps';
import { acmeDomains } from '@flotilla/shared/schema';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { existedAt, storedVersionAt } from './lifecycle.ts';
import { currentVersion, keyOf } from './rows.ts';

type Tls = NonNullable<ListenerConfig['tls']>;
type Document = Pick<Config, 'listeners' | 'certificates'>;

interface Surroundings {
  readonly state: ReadonlyState;
  readonly isRollback: boolean;
  /** The app of each key once the document is written. */
  readonly claims: Pick<ReadonlyState['appClaims'], 'get'>;
  /** The files of the apps that a rollback restores. */
  readonly files: readonly string[];
  readonly serverNames: (certificate: string) => readonly string[];
}

/** Whether a certificate was stored for an app, or was on the port for an app at the upgrade. Only a move ends that. */
export function isKeptForApps({ itemOwners }: ReadonlyState, name: string, port: number, isRollback = false): boolean {
  const row = itemOwners.get(keyOf('certificate', name));
  if (row === undefined || (row.removedIndex !== undefined && !isRollback)) return false;
  return row.app !== null || row.reservedOnPorts?.includes(port) === true;
}

/** Adds the entries of `tls.reserved` and `tls.assigned` that the document lacks. `revision` is that of a rollback. */
export function withReservations(state: ReadonlyState, document: Document, revision?: number): Config['listeners'] {
  if (clusterLevel(state) < LEVEL_OF.assignedCertificates || state.apps.size + state.itemOwners.size === 0)
    return document.listeners;
  const given = new Map(document.certificates.map((item) => [item.name, item]));
  const serverNames = (name: string): readonly string[] => {
    const { acme, certPem = '' } = given.get(name) ?? state.certificates.get(name) ?? {};
    return acme ? acmeDomains(acme) : (certificateFacts(certPem)?.dnsNames ?? []);
  };
  const apps = revision === undefined ? { claims: state.appClaims, files: [] } : appsAt(state, revision);
  const around = { state, serverNames, isRollback: revision !== undefined, ...apps };
  return document.listeners.map((listener) => {
    const isShared = listener.protocol === 'https' && around.claims.get(keyOf('listener', listener.name)) === undefined;
    return isShared && listener.tls ? completed(around, listener, listener.tls) : listener;
  });
}

function appsAt({ apps }: ReadonlyState, revision: number): Pick<Surroundings, 'claims' | 'files'> {
  const [claims, files] = [new Map<string, string>(), [] as string[]];
  for (const [name, row] of apps.entries()) {
    if (!existedAt(row, revision)) continue;
    const { app, owns } = storedVersionAt(row, revision) ?? currentVersion(row);
    for (const key of owns) claims.set(key, name);
    files.push(app);
  }
  return { claims, files };
}

/** Returns the `certificate` in the stored file of an app. */
export function namedCertificate(file: string): string | undefined {
  try {
    const app: unknown = JSON.parse(file);
    return isObject(app) && typeof app['certificate'] === 'string' ? app['certificate'] : undefined;
  } catch {
    // The log accepts any text as the file of an app.
    return undefined;
  }
}

const entryOf = <T>(entries: Readonly<Record<string, T>> | undefined, key: string): T | undefined =>
  entries !== undefined && Object.hasOwn(entries, key) ? entries[key] : undefined;

function completed(around: Surroundings, listener: ListenerConfig, tls: Tls): ListenerConfig {
  const { state, claims, files, isRollback, serverNames } = around;
  const stored = state.listeners.get(listener.name)?.tls;
  const unreserved = new Set(stored?.certificates.filter((name) => entryOf(stored.reserved, name) === undefined));
  // Since the upgrade, a host whose app names a certificate always has an entry in `assigned`.
  const named = new Set(tls.assigned === undefined && tls.reserved === undefined ? files.map(namedCertificate) : []);
  const mustReserve = (name: string): boolean => {
    const app = claims.get(keyOf('certificate', name));
    if (app === undefined && isKeptForApps(state, name, listener.port, isRollback)) return true;
    if (unreserved.has(name)) return false;
    if (app === undefined) return named.has(name);
    return serverNames(name).some((host) => host.startsWith('*') || claims.get(keyOf('host', host)) !== app);
  };
  const added = tls.certificates.filter((name) => entryOf(tls.reserved, name) === undefined && mustReserve(name));
  if (added.length === 0) return listener;
  const entries = assignments(around, listener, { tls, stored, added: new Set(added), unreserved });
  const assigned = inStoredOrder(stored?.assigned, entries, tls.assigned);
  const reasons = added.map((name) => [name, 'apps'] as const);
  const reserved = inStoredOrder(stored?.reserved, reasons, tls.reserved);
  return { ...listener, tls: { ...tls, ...(Object.keys(assigned).length > 0 && { assigned }), reserved } };
}

interface Reservation {
  readonly tls: Tls;
  readonly stored: StoredListener['tls'] | undefined;
  /** The certificates that the document lists without their reservation. */
  readonly added: ReadonlySet<string>;
  /** The certificates that any site of the stored listener can get by name. */
  readonly unreserved: ReadonlySet<string>;
}

/** Returns the entries with which the hosts keep the certificates that they would have got by name. */
function assignments(around: Surroundings, listener: ListenerConfig, { tls, stored, added, unreserved }: Reservation) {
  const { state, claims, isRollback, serverNames } = around;
  const listed = new Set(tls.certificates);
  const byName = new Map<string, string[]>();
  const pairs = tls.certificateByName
    ? Object.entries(tls.certificateByName)
    : tls.certificates.flatMap((name) => serverNames(name).map((host) => [host, name] as const));
  for (const [host, name] of pairs)
    if (entryOf(tls.reserved, name) === undefined) byName.getOrInsert(host, []).push(name);
  const mayGet = (host: string, name: string): boolean => {
    const key = keyOf('certificate', name);
    const app = claims.get(key) ?? state.itemOwners.get(key)?.app ?? null;
    return isRollback || unreserved.has(name) || app === (claims.get(keyOf('host', host)) ?? null);
  };
  const provided = Array.from(state.providedRoutes.entries()).flatMap(([, row]) =>
    row.listener === listener.name ? row.route : [],
  );
  const hosts = [...new Set([...listener.routes, ...provided].map(siteOf))].sort();
  return hosts.flatMap((host): [string, string[]][] => {
    const covering = [host, wildcardOf(host)].flatMap((name) => byName.get(name) ?? []);
    const chosen = covering.find((name) => !added.has(name) || mayGet(host, name));
    const current = entryOf(stored?.assigned, host) ?? [];
    const isNeeded =
      claims.get(keyOf('host', host)) === undefined ? current.some((name) => added.has(name)) : current.length > 0;
    const isOutdated = isRollback && chosen !== undefined && !current.includes(chosen);
    if (isNeeded && !isOutdated && current.every((name) => listed.has(name))) return [[host, [...current]]];
    // A site that the listener serves with an offered certificate does not change to a reserved one.
    const hasOffer = !isRollback && covering.some((name) => unreserved.has(name) && !added.has(name));
    return chosen !== undefined && added.has(chosen) && !hasOffer ? [[host, [chosen]]] : [];
  });
}

/** The stored order is kept, so that an unchanged document changes nothing. The entries of the document prevail. */
export function inStoredOrder<T>(
  stored: object | undefined,
  entries: readonly (readonly [string, T])[],
  given: Readonly<Record<string, T>> = {},
): Record<string, T> {
  const all = new Map([...entries, ...Object.entries(given)]);
  const keys = new Set([...Object.keys(stored ?? {}).filter((key) => all.has(key)), ...all.keys()]);
  return Object.fromEntries(Array.from(keys, (key) => [key, all.get(key) as T]));
}
