/**
 * Records which certificates the hosts have when a cluster reaches the level `assignedCertificates`. Before it, any site
 * gets any certificate of its listener that has its name. Afterwards that holds only for those that the cluster offers.
 */
import { LEVEL_OF, type StoredListener } from '@flotilla/shared';
import { type App, type Document, siteOf } from '@flotilla/shared/apps';
import { DEFAULT_ACME_DIRECTORY } from '@flotilla/shared/schema';
import { OF_CLUSTER } from '../../features/apps/state/item-owners.ts';
import { namedCertificate } from '../../features/apps/state/reservations.ts';
import { currentVersion, keyOf, liveApps, namesIn } from '../../features/apps/state/rows.ts';
import type { AppRow } from '../../features/apps/state/tables.ts';
import { readSettings, rowsOf } from '../../features/configuration/state/index.ts';
import type { Context } from '../../state/context.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import type { ReadonlyState, State } from '../../state/state.ts';
import { byCodeUnit } from '../../state/table.ts';
import { ChoiceByName, wildcardOf } from './choice-by-name.ts';

type Held = Map<string, readonly string[]>;

interface Upgrade {
  readonly state: ReadonlyState;
  readonly choice: ChoiceByName;
  /** The file of each app, by its name. */
  readonly files: ReadonlyMap<string, App>;
  /** The certificates that any stored file names, including earlier files and those of deleted apps. */
  readonly everNamed: ReadonlySet<string>;
}

export function recordAssignedCertificates({ state, changes, timeMs }: Context, previous: number): void {
  const level = LEVEL_OF.assignedCertificates;
  if (previous >= level || clusterLevel(state) < level || state.apps.size === 0) return;
  changes.beforeLongStep();
  const rows = liveApps(state);
  const files = new Map(rows.map((row) => [row.name, parsed<App>(currentVersion(row).app, { app: '', hosts: [] })]));
  const stored = Array.from(state.apps.entries()).flatMap(([, { versions }]) => versions);
  const everNamed = new Set(stored.flatMap(({ app }) => namedCertificate(app) ?? []));
  const upgrade = { state, files, everNamed, choice: new ChoiceByName(state, timeMs) };
  const held: Held = new Map();
  const secure = new Set<string>();
  const listeners = Array.from(rowsOf(state, 'listeners').entries(), ([, row]) => row)
    .filter(({ protocol }) => protocol === 'https')
    .sort((a, b) => byCodeUnit(a.name, b.name));
  for (const listener of listeners) {
    const hosts = hostsOn(state, listener);
    for (const host of hosts) secure.add(host);
    const recorded = withRecords(upgrade, listener, hosts, held);
    if (recorded === listener) continue;
    state.listeners.set(listener.name, recorded);
    recordReservations(state, recorded);
    changes.items.listeners.add(listener.name);
    changes.config = true;
  }
  for (const row of rows) {
    const hosts = namesIn(row.owns, 'host');
    // A host with plain HTTP must not get HTTPS from a certificate that the cluster has offered since its last apply.
    for (const host of files.get(row.name)?.plainHttp ? [] : hosts)
      if (!secure.has(host) && upgrade.choice.covering(host).some((name) => !ownerOf(state, name))) held.set(host, []);
    const own = hosts.flatMap((host) => (held.has(host) ? [[host, held.get(host)] as const] : []));
    const marks = {
      ...(own.length > 0 && { held: Object.fromEntries(own) }),
      ...(hasOtherCa(upgrade, row) && { isDerived: false }),
    };
    if (Object.keys(marks).length === 0) continue;
    const versions = row.versions.map((version) => ({
      ...version,
      expansion: JSON.stringify({ ...parsed(version.expansion, {}), ...marks }),
    }));
    state.apps.set(row.name, { ...row, versions });
  }
}

/** Earlier files and revisions list these certificates like offered ones, so the reservation is also stored outside the configuration. */
function recordReservations(state: State, { name: listener, port, tls }: StoredListener): void {
  if (state.appClaims.has(keyOf('listener', listener))) return;
  for (const name of Object.keys(tls?.reserved ?? {})) {
    const key = keyOf('certificate', name);
    const row = state.itemOwners.get(key) ?? OF_CLUSTER;
    if (row.app === null && !state.appClaims.has(key))
      state.itemOwners.set(key, { ...row, reservedOnPorts: [...(row.reservedOnPorts ?? []), port] });
  }
}

/** The state machine has stored these texts without checking them. */
function parsed<T extends object>(text: string, fallback: T): T {
  try {
    return { ...fallback, ...(JSON.parse(text) as T) };
  } catch {
    return fallback;
  }
}

const ownerOf = (state: ReadonlyState, certificate: string) => state.appClaims.get(keyOf('certificate', certificate));

function hostsOn(state: ReadonlyState, { name, routes }: StoredListener): string[] {
  const provided = Array.from(state.providedRoutes.entries()).flatMap(([, row]) =>
    row.listener === name ? row.route : [],
  );
  return [...new Set([...routes, ...provided].map(siteOf))]
    .filter((host) => host !== '' && host !== '*')
    .sort(byCodeUnit);
}

/** Returns the listener with its entries, and adds the hosts of apps that the new rules would give others to `held`. */
function withRecords(upgrade: Upgrade, listener: StoredListener, hosts: readonly string[], held: Held): StoredListener {
  const { state, files, choice } = upgrade;
  if (listener.tls === null) return listener;
  const sites = hosts.map((host) => {
    const app = state.appClaims.get(keyOf('host', host));
    return { host, app, file: files.get(app ?? ''), presented: choice.presented(listener, host) };
  });
  const reserved = reservedOn(upgrade, listener, sites);
  const assigned = sites.flatMap((site) => {
    const { host, file, presented } = site;
    const kept = file === undefined ? null : keptCertificates(upgrade, listener, { ...site, file }, reserved);
    if (kept !== null) held.set(host, kept);
    const named = file?.certificate && !ownerOf(state, file.certificate) ? [file.certificate] : [];
    const names = kept ?? (presented.some((name) => reserved.has(name)) ? presented : named);
    return names.length === 0 ? [] : [[host, [...names]] as const];
  });
  if (assigned.length + reserved.size === 0) return listener;
  const tls = {
    ...listener.tls,
    ...(assigned.length > 0 && { assigned: Object.fromEntries(assigned) }),
    ...(reserved.size > 0 && { reserved: Object.fromEntries(Array.from(reserved, (name) => [name, 'apps' as const])) }),
  };
  return { ...listener, tls };
}

interface Site {
  readonly host: string;
  readonly app: string | undefined;
  readonly file: App | undefined;
  readonly presented: readonly string[];
}

const isOrderedWildcard = ({ state, choice }: Upgrade, name: string): boolean =>
  state.certificates.get(name)?.acme !== undefined && choice.namesOf(name).some((item) => item.startsWith('*'));

/**
 * Nothing has recorded who put a certificate on a listener. One that an app names, or that a team has stored, counts as added
 * for apps, even if a site of the cluster has borrowed it. One that an app used to name, or an ordered wildcard, counts only if
 * no such site gets it.
 */
function reservedOn(upgrade: Upgrade, listener: StoredListener, sites: readonly Site[]): Set<string> {
  const { state, files, everNamed, choice } = upgrade;
  const ofCluster = new Set(sites.flatMap(({ app, presented }) => (app === undefined ? presented : [])));
  const ofApps = new Set(sites.flatMap(({ app, presented }) => (app === undefined ? [] : presented)));
  const named = new Set(sites.flatMap(({ file }) => file?.certificate ?? []));
  const listenerFile = files.get(state.appClaims.get(keyOf('listener', listener.name)) ?? '');
  const isReserved = (name: string): boolean => {
    const owner = ownerOf(state, name);
    const isOthers = (host: string) => host.startsWith('*') || state.appClaims.get(keyOf('host', host)) !== owner;
    if (owner !== undefined) return choice.namesOf(name).some(isOthers);
    if (state.itemOwners.get(keyOf('certificate', name))?.app) return true;
    if (listenerFile !== undefined) return listenerFile.listener?.tls?.certificates?.includes(name) !== true;
    const isOrdered = isOrderedWildcard(upgrade, name);
    if (named.has(name) && !isOrdered) return true;
    return !ofCluster.has(name) && (everNamed.has(name) || (isOrdered && ofApps.has(name)));
  };
  return new Set(listener.tls?.certificates.filter(isReserved));
}

/** Returns the certificates that the host of an app has now, if the new rules might give it others. */
function keptCertificates(
  upgrade: Upgrade,
  listener: StoredListener,
  { host, app, file, presented }: Site & { readonly file: App },
  reserved: ReadonlySet<string>,
): readonly string[] | null {
  const { state, choice } = upgrade;
  const isOwn = (name: string): boolean => ownerOf(state, name) === app;
  const { own = [], foreign = [] } = Object.groupBy(choice.covering(host), (name) => (isOwn(name) ? 'own' : 'foreign'));
  // The host is already waiting for a successor.
  if ([...own, ...(file.certificate ? [file.certificate] : [])].some((name) => !choice.isIssued(name))) return null;
  if (file.certificate) return presented.every((name) => name === file.certificate) ? null : presented;
  if (presented.length === 0)
    return foreign.length + own.length > 0 ? null : (listener.tls?.certificates.slice(0, 1) ?? null);
  if (presented.every(isOwn)) {
    const isListed = file.certificates?.some(({ name }) => presented.includes(name)) === true;
    const hasOwnWildcard = host !== wildcardOf(host) && file.hosts.includes(wildcardOf(host));
    const mayGiveWay = !file.acme && !isListed && !hasOwnWildcard && foreign.some((name) => !ownerOf(state, name));
    return mayGiveWay ? presented : null;
  }
  const isOffered = (name: string): boolean =>
    !ownerOf(state, name) && (!reserved.has(name) || (isOrderedWildcard(upgrade, name) && foreign.length === 1));
  return presented.every(isOffered) && own.length === 0 && !file.acme ? null : presented;
}

/** Whether `settings.acme` has named another CA since the app was last applied. */
function hasOtherCa({ state, files }: Upgrade, row: AppRow): boolean {
  const file = files.get(row.name);
  const wanted = file?.acme?.directory ?? readSettings(state).acme?.directory ?? DEFAULT_ACME_DIRECTORY;
  const { certificates } = parsed<Pick<Document, 'certificates'>>(currentVersion(row).expansion, { certificates: [] });
  return certificates
    .filter(({ name, acme }) => acme && !file?.certificates?.some((item) => item.name === name))
    .some(({ acme }) => (acme?.directory ?? DEFAULT_ACME_DIRECTORY) !== wanted);
}
