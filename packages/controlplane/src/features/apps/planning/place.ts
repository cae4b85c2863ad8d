/** Places an app in the cluster. `choosePlacement` gets only the few items that concern its hosts. */
import { isDeepStrictEqual } from 'node:util';
import { FlotillaError, type StoredListener } from '@flotilla/shared';
import {
  type App,
  type Certificate,
  choosePlacement,
  type CertificateContext,
  DEFAULT_PORTS,
  freeName,
  namesOf,
  type Listener,
  type Placement,
  PlacementError,
  type PlacementObstacle,
  siteOf,
  widerHosts,
  wildcardOf,
} from '@flotilla/shared/apps';
import { resolveListenerAddress } from '@flotilla/shared/schema';
import {
  activeSteering,
  ownerOf,
  readSettings,
  rowsOf,
  servedCertificate,
  virtualAddressesOf,
} from '../../configuration/state/index.ts';
import { matchesAny } from '../../tokens/index.ts';
import type { Batch } from './batch.ts';
import { positionOn } from '../resources/certificate-choice.ts';
import { joinPath } from '../input/file-paths.ts';
import { droppedUpload } from './leftovers.ts';
import { listenerAt, listenersOn } from '../resources/host-views.ts';
import { ownerRowOf } from '../owners/owner-of.ts';
import { currentVersion, keyOf, namesIn } from '../state/rows.ts';
import type { AppRow } from '../state/tables.ts';
import type { Wish } from './target.ts';
import { appOf, expansionOf, interimsOf } from '../resources/versions.ts';

const REMEDIES: Readonly<Record<PlacementObstacle, readonly [path: string, remedy: string]>> = {
  'unknown-certificate': ['certificate', 'store it first, or add it to certificates'],
  'acme-for-address': ['acme', 'list a certificate for the address, or set plainHttp'],
  'private-name': ['acme', 'set acme.directory to your own CA, list a certificate, or set plainHttp'],
  'unnamed-ca': ['acme', 'or name the CA for all apps in settings.acme'],
  'several-listeners': ['address', 'select one with address'],
  'http-port-taken': ['httpPort', 'use another port or address'],
  'https-port-taken': ['httpsPort', 'use another port or address'],
  'no-port': ['httpPort', 'set httpPort, or list a certificate'],
};

/** A listener with this port is not selected, but its name stays taken. */
const NO_PORT = 0;

/** Whether a listener has routes of other sites than these hosts. */
export const servesOthers = ({ state }: Pick<Batch, 'state'>, row: StoredListener, hosts: readonly string[]): boolean =>
  row.routes.some((route) => !hosts.includes(siteOf(route))) ||
  Iterator.from(state.providedRoutes.entries()).some(([, { listener }]) => listener === row.name);

export function placeApp(batch: Batch, wish: Wish, previous: AppRow | undefined): Placement {
  const { state, newListeners, newCertificates } = batch;
  const { app } = wish;
  const own = ownListenerOf(batch, app, previous);
  const ownerOfListener = (name: string): string | undefined =>
    name === own
      ? app.app
      : (newListeners.get(name)?.owner ?? ownerInRequest(state.appClaims.get(keyOf('listener', name))));
  const ownerInRequest = (owner: string | undefined) => (owner === previous?.name && owner ? app.app : owner);
  const certificates = certificatesFor(batch, app);
  const hosts = [...new Set([...app.hosts, ...app.hosts.flatMap(widerHosts)])];
  const origins = hosts.flatMap((host) => batch.routes.get(host) ?? []);
  const narrowed = (row: StoredListener): Listener => {
    const { name, protocol, addresses = [], tls } = row;
    const isElsewhere = !app.address && addresses.length > 0 && ownerOfListener(name) !== undefined;
    const isHidden = name === own || isElsewhere || ownerOf(state, { kind: 'listener', name }) !== undefined;
    const listed = certificates.map((item) => item.name).filter((item) => positionOn(row, item) !== -1);
    return {
      ...{ name, protocol, addresses, port: isHidden ? NO_PORT : row.port },
      tls: tls && { certificates: listed.toSorted((a, b) => positionOn(row, a) - positionOn(row, b)) },
      routes: origins.flatMap(({ listener, routes }) => (listener.name === name ? routes : [])),
    };
  };
  const listeners = [
    ...Array.from(state.listeners.entries(), ([, row]) => narrowed(row)),
    ...Array.from(newListeners.values(), ({ ref }) => ({ ...ref, routes: [] })),
  ];
  const placement = withRemedy(wish, () =>
    reachable(
      batch,
      app,
      choosePlacement(app, {
        ...{ listeners, certificates, ownerOfListener, steering: activeSteering(state), nowMs: Date.now() },
        settings: readSettings(state),
        ...certificateRules(batch, wish, previous, certificates),
      }),
    ),
  );
  for (const ref of placement.hosts.flatMap(({ http, https }) => [http, https]))
    if (ref !== null && !state.listeners.has(ref.name))
      newListeners.getOrInsert(ref.name, { ref, owner: ref.name === placement.ownListener ? app.app : undefined });
  for (const certificate of placement.ordered) newCertificates.set(certificate.name, certificate);
  return placement;
}

/** Throws if the connections to the app's address go to the listener of a provider, which has only its own routes. */
function reachable({ state }: Batch, { address }: App, placement: Placement): Placement {
  const ip = address ? resolveListenerAddress(address, virtualAddressesOf(state)) : null;
  for (const ref of ip === null ? [] : placement.hosts.flatMap(({ http, https }) => [http ?? [], https ?? []].flat())) {
    const name = listenerAt(listenersOn(state, ref.port), ip ?? '')?.name ?? '';
    const owner = ownerOf(state, { kind: 'listener', name });
    const obstacle = ref.protocol === 'https' ? 'https-port-taken' : 'http-port-taken';
    if (owner)
      throw new PlacementError(obstacle, `port ${ref.port} of ${ip} belongs to ${owner.object} of ${owner.provider}`);
  }
  return placement;
}

function withRemedy({ prefix }: Wish, place: () => Placement): Placement {
  try {
    return place();
  } catch (error) {
    if (!(error instanceof PlacementError)) throw error;
    const [path, remedy] = REMEDIES[error.obstacle];
    const details = [{ path: joinPath(prefix, path), message: `${error.message}; ${remedy}` }];
    const code = error.obstacle.endsWith('-taken') ? 'CONFLICT' : 'INVALID_CONFIG';
    throw new FlotillaError(code, 'the app does not fit into this cluster; nothing was changed', {
      details,
      hint: 'Correct what is listed in details.',
    });
  }
}

/** A team has the key of the certificate that it has uploaded, and can replace it at any time. */
function isOfOtherTeam(state: Batch['state'], name: string, { app }: App): boolean {
  const { app: owner, team, allowed } = ownerRowOf(state, keyOf('certificate', name));
  return owner !== null && !matchesAny(team ?? [owner], app) && !allowed.some((each) => each.app === app);
}

/** Returns the listener whose settings the app may replace: its own, or one that serves only the site that it takes over. */
function ownListenerOf(batch: Batch, app: App, previous: AppRow | undefined): string | undefined {
  const listeners = rowsOf(batch.state, 'listeners');
  const hosts = [...app.hosts, ...namesIn(previous?.owns ?? [], 'host')];
  const own = listeners.get(namesIn(previous?.owns ?? [], 'listener')[0] ?? '');
  if (own !== undefined) return app.listener || !servesOthers(batch, own, hosts) ? own.name : undefined;
  if (!app.listener) return undefined;
  const [protocol, port] =
    app.plainHttp === true
      ? ['http', app.httpPort ?? DEFAULT_PORTS.http]
      : ['https', app.httpsPort ?? DEFAULT_PORTS.https];
  const isCandidate = (row: StoredListener): boolean =>
    row.protocol === protocol &&
    row.port === port &&
    (row.addresses ?? []).join() === (app.address ?? '') &&
    row.routes.length > 0 &&
    !batch.state.appClaims.has(keyOf('listener', row.name)) &&
    !servesOthers(batch, row, hosts);
  return Iterator.from(listeners.entries()).find(([, row]) => isCandidate(row))?.[0];
}

/** Returns the certificates that the app could use, those whose names an order must avoid, and a model for each CA. */
function certificatesFor({ state, uses, newCertificates, listedBy, clusterOrders }: Batch, app: App): Certificate[] {
  const read = (name: string): Certificate | undefined =>
    state.certificates.get(name) ??
    newCertificates.get(name) ??
    (listedBy.has(keyOf('certificate', name)) ? { name } : undefined);
  const names = [...app.hosts, ...app.hosts.map(wildcardOf)].flatMap((host) => uses.choice.named(host));
  for (const host of app.hosts)
    for (const taken: string[] = []; read(freeName(host, taken)) !== undefined; names.push(...taken))
      taken.push(freeName(host, taken));
  const defaults = Array.from(state.listeners.entries()).flatMap(([, { tls }]) => tls?.certificates[0] ?? []);
  return [...new Set([app.certificate ?? '', ...names, ...defaults, ...clusterOrders])].flatMap(
    (name) => read(name) ?? [],
  );
}

function certificateRules(
  batch: Batch,
  { app, restores }: Wish,
  previous: AppRow | undefined,
  certificates: readonly Certificate[],
): Pick<CertificateContext, 'mayShare' | 'mayBorrow' | 'isIssued' | 'isFormer' | 'keptOrders' | 'isInherited'> {
  const { state, listedBy, uses } = batch;
  const version = previous && currentVersion(previous);
  const before = version && appOf(version);
  const listedBefore = namesOf(before?.certificates ?? []);
  const dropped = droppedUpload(state, previous, app).filter((name) =>
    uses.ofCertificate(name).every((user) => batch.replaces(user)),
  );
  const restored = state.apps.get(app.app)?.versions.find(({ revision }) => revision === restores);
  const [applied, earlier] = [version, restored ?? version].map((item) => item && expansionOf(item));
  const asked = [before?.certificate, ...namesOf(applied?.certificates ?? [])];
  const isSameAcme = before === undefined || isDeepStrictEqual(before.acme ?? null, app.acme ?? null);
  const isIssued = (name: string): boolean => servedCertificate(state, name) !== undefined;
  const mayShare = ({ name, acme }: Certificate): boolean => {
    const key = keyOf('certificate', name);
    if (!rowsOf(state, 'certificates').get(name) || listedBy.has(key) || isOfOtherTeam(state, name, app)) return false;
    const owner = state.appClaims.get(key);
    if (owner === undefined) return true;
    // An order for a single host stays, even if the file used to list it, because a new one would take time.
    const isOrder = acme?.domains.length === 1 && app.hosts.includes(acme.domains[0] ?? '');
    if (owner !== previous?.name) return isOrder && batch.outsideOwner(key) === undefined;
    return isOrder || !listedBefore.includes(name);
  };
  const kept = certificates.filter((item) => isSameAcme && mayShare(item) && !listedBefore.includes(item.name));
  return {
    ...{ mayShare, isIssued, keptOrders: restored && earlier ? earlier.certificates : kept },
    isInherited: ({ name }) => earlier?.isDerived !== true || !namesOf(earlier.certificates).includes(name),
    mayBorrow: ({ name }) => ![undefined, previous?.name].includes(state.appClaims.get(keyOf('certificate', name))),
    // A valid certificate that came with a takeover is not former, because no file has asked for it.
    isFormer: ({ name }) =>
      previous?.owns.includes(keyOf('certificate', name))
        ? asked.includes(name) || !isIssued(name) || interimsOf(previous).includes(keyOf('certificate', name))
        : dropped.includes(name),
  };
}
