/** Makes the decisions about an app that depend on the cluster: its listeners, its certificates and when HTTP redirects. */
import { coversHost } from '../route-order/index.ts';
import { resolveListenerAddress } from '../schema/index.ts';
import { type CertificateContext, chooseCertificate } from './certificates.ts';
import { type Certificate, type Document, freeName, type Listener, namesOf } from './document.ts';
import { hostOf, isConditional, isForHost } from './hosts.ts';
import { PlacementError } from './placement-error.ts';
import { type App, DEFAULT_PORTS } from './schema.ts';

export { PlacementError, type PlacementObstacle } from './placement-error.ts';

type Scheme = 'http' | 'https';

export interface Cluster extends CertificateContext, Pick<Document, 'steering'> {
  /** Returns the name of the app that has the listener to itself, if any. */
  readonly ownerOfListener: (listener: string) => string | undefined;
}

export type ListenerRef = Pick<Listener, 'name' | 'port' | 'protocol' | 'addresses'>;

export interface HostPlacement {
  readonly host: string;
  readonly http: ListenerRef | null;
  readonly https: ListenerRef | null;
  /** The names of the certificates that `https` presents for the host. */
  readonly certificates: readonly string[];
  /** True if HTTP keeps serving the host, because its certificate is not issued yet. */
  readonly isRedirectDeferred: boolean;
}

export interface Placement {
  readonly hosts: readonly HostPlacement[];
  /** The certificates that are ordered for single hosts. */
  readonly ordered: readonly Certificate[];
  /** The name of the listener that the app has to itself, because it has `listener` settings. */
  readonly ownListener: string | null;
  /** They concern the app's `acme`. */
  readonly warnings?: readonly string[];
}

/** Throws a `PlacementError` if the app does not fit. */
export function choosePlacement(app: App, cluster: Cluster): Placement {
  const [ordered, warnings]: [Certificate[], string[]] = [[], []];
  const choose = (host: string) => {
    const choice = chooseCertificate(app, host, cluster, ordered);
    if (choice.ordered !== null) ordered.push(choice.ordered);
    if (choice.warning !== undefined) warnings.push(choice.warning);
    return choice.presented;
  };
  // The wildcards go first, because the other hosts can use their certificates.
  const wildcards = new Map(app.hosts.filter((host) => host.startsWith('*')).map((host) => [host, choose(host)]));
  const choices = app.hosts.map((host) => ({ host, presented: wildcards.get(host) ?? choose(host) }));
  const mainScheme: Scheme = choices.some(({ presented }) => presented.length > 0) ? 'https' : 'http';
  const listenerOn = (scheme: Scheme, port: number): ListenerRef =>
    app.listener && scheme === mainScheme
      ? ownListener(app, scheme, port, cluster)
      : sharedListener(app, scheme, port, cluster);
  const { httpPort = DEFAULT_PORTS.http, httpsPort = DEFAULT_PORTS.https } = app;
  const http = httpPort === null ? null : listenerOn('http', httpPort);
  const https = mainScheme === 'https' ? listenerOn('https', httpsPort) : null;
  const plain = cluster.listeners.find(({ name }) => name === http?.name);
  const hosts = choices.map(({ host, presented }): HostPlacement => {
    if (presented.length === 0 && http === null)
      throw new PlacementError('no-port', `${host} has neither a certificate nor a port for HTTP`);
    const isPending = presented.length > 0 && presented.every(({ name, acme }) => acme && !cluster.isIssued(name));
    return {
      host,
      http,
      https: presented.length === 0 ? null : https,
      certificates: namesOf(presented),
      isRedirectDeferred: isPending && plain !== undefined && servesPlainly(plain, host),
    };
  });
  return { hosts, ordered, warnings, ownListener: app.listener ? ((https ?? http)?.name ?? null) : null };
}

/** Whether requests for the host get anything but a redirect to HTTPS, also through a route for many hosts. */
function servesPlainly({ routes }: Listener, host: string): boolean {
  const matching = routes.filter((route) => isForHost(route, host) || coversHost(hostOf(route), host));
  const main = matching.find((route) => !isConditional(route));
  return main === undefined ? matching.some(({ pool }) => pool) : main.redirect?.scheme !== 'https';
}

const refOf = ({ name, port, protocol }: ListenerRef): ListenerRef => ({ name, port, protocol });

function listenersOn(port: number, { address }: App, { listeners, steering }: Cluster) {
  const ipOf = (entry: string): string | null => resolveListenerAddress(entry, steering?.addresses ?? []);
  const all = listeners.filter((item) => item.port === port && item.protocol !== 'udp');
  return {
    all,
    general: all.find(({ addresses = [] }) => addresses.length === 0),
    ofAddress: address ? all.find(({ addresses }) => addresses?.some((ip) => ipOf(ip) === ipOf(address))) : undefined,
  };
}

/** Returns the listener that receives the app's requests on the port, or a new one. */
function sharedListener(app: App, scheme: Scheme, port: number, cluster: Cluster): ListenerRef {
  const { all: present, general, ofAddress } = listenersOn(port, app, cluster);
  // A listener that another app has on its own address leaves the port's other addresses free.
  const all = present.filter(({ name }) => (cluster.ownerOfListener(name) ?? app.app) === app.app);
  const current = all.find(({ routes }) => app.hosts.some((host) => routes.some((route) => isForHost(route, host))));
  const found = app.address ? (ofAddress ?? general) : (current ?? general ?? (all.length === 1 ? all[0] : undefined));
  if (found === undefined && !app.address && all.length > 1) {
    const choices = all.flatMap(({ addresses = [] }) => addresses).join(', ');
    throw new PlacementError('several-listeners', `port ${port} has listeners for several addresses: ${choices}`);
  }
  if (found === undefined) return { name: freeName(scheme, namesOf(cluster.listeners)), port, protocol: scheme };
  const owner = cluster.ownerOfListener(found.name);
  if (owner !== undefined && owner !== app.app)
    throw new PlacementError(`${scheme}-port-taken`, `port ${port} belongs to app ${owner}`);
  if (found.protocol !== scheme) throw taken(scheme, found);
  return refOf(found);
}

function ownListener(app: App, scheme: Scheme, port: number, cluster: Cluster): ListenerRef {
  const { general, ofAddress } = listenersOn(port, app, cluster);
  const present = app.address ? ofAddress : general;
  const isOwn = ({ name }: Listener): boolean => cluster.ownerOfListener(name) === app.app;
  if (present !== undefined && !isOwn(present)) throw taken(scheme, present);
  const name = cluster.listeners.find(isOwn)?.name ?? freeName(app.app, namesOf(cluster.listeners));
  return { name, port, protocol: scheme, ...(app.address && { addresses: [app.address] }) };
}

const taken = (scheme: Scheme, { name, port, protocol }: Listener): PlacementError =>
  new PlacementError(`${scheme}-port-taken`, `port ${port} belongs to the ${protocol} listener ${name}`);
