/** Decides whether a host uses HTTPS, and selects or orders its certificate. docs/expose.md has the rules as a table. */
import { certificateFacts } from '../certificate-facts.ts';
import { type Acme, type Certificate, type Document, freeName, namesOf } from './document.ts';
import { isAddress, isForHost, isPublicName } from './hosts.ts';
import { directoryOf, findOrder, isLetsEncrypt, keeping, type Order, orderOf } from './orders.ts';
import { PlacementError } from './placement-error.ts';
import type { App } from './schema.ts';

export interface CertificateContext extends Pick<Document, 'listeners' | 'certificates' | 'settings'> {
  readonly nowMs: number;
  /** False for a certificate that its owner can remove at any time, such as that of another app. */
  readonly mayShare: (certificate: Certificate) => boolean;
  /** True for a certificate of another app. Its wildcard is used if it comes from the CA that this app would ask. */
  readonly mayBorrow?: (certificate: Certificate) => boolean;
  /** Whether the cluster has a valid certificate for the ACME entry with this name. */
  readonly isIssued: (certificate: string) => boolean;
  /** True for a certificate that is there only because an earlier file of the app asked for it. */
  readonly isFormer?: (certificate: Certificate) => boolean;
  /** The orders that the app got with the same `acme` as it has now. */
  readonly keptOrders?: readonly Certificate[];
  /** True for one of these that came with a takeover, or from a version that did not derive it from the files. */
  readonly isInherited?: (certificate: Certificate) => boolean;
  /** Decides on the settings of an order, for a site that has no file. */
  readonly order?: (stored: Acme | undefined) => Order;
}

export interface CertificateChoice {
  /** The certificates that the listener must present for the host. There are none for plain HTTP. */
  readonly presented: readonly Certificate[];
  /** The certificate that is ordered for this host alone, if any. */
  readonly ordered: Certificate | null;
  readonly warning?: string | undefined;
}

const using = (...presented: Certificate[]): CertificateChoice => ({ presented, ordered: null });

/** `chosen` are the orders for the app's other hosts, with its wildcards among them. */
export function chooseCertificate(
  app: App,
  host: string,
  context: CertificateContext,
  chosen: readonly Certificate[] = [],
): CertificateChoice {
  const { certificates: own = [], certificate: wanted } = app;
  if (app.plainHttp === true) return using();
  if (wanted) return using(named([...own, ...context.certificates], wanted));
  const covering = own.filter((item) => Boolean(item.acme ?? item.keyPem) && covers(item, host));
  if (covering.length > 0) return using(...covering);
  const shared = context.certificates.filter(context.mayShare);
  const { former = [], others = [] } = Object.groupBy(shared, (item) =>
    context.isFormer?.(item) ? 'former' : 'others',
  );
  const [stored, kept] = [findOrder(shared, host), findOrder(context.keptOrders ?? [], host)];
  const history = {
    kept: kept?.acme ?? undefined,
    isInherited: kept !== undefined && context.isInherited?.(kept) === true,
  };
  const [ofCluster, ofApp] = [others.filter((item) => item !== stored), stored ? [stored, ...former] : former];
  const order = (): Order =>
    context.order?.(stored?.acme ?? undefined) ??
    orderOf(app, host, { ...context, ofCluster: ordersIn(ofCluster), ofApp: ordersIn(ofApp), ...history });
  const common = commonCertificate(app, host, [...chosen, ...others], context);
  if (stored === undefined && common !== undefined) return using(common);
  if (stored === undefined && !app.acme && !isPublicName(host)) return currentCertificate(shared, host, context);
  // The app's order gives way to what a new cluster would use, but an upgrade or a takeover alone must not change its CA.
  const isReady = common !== undefined && (chosen.includes(common) || isAvailable(common, context));
  const isHeld =
    isReady && history.isInherited && !(common.acme && directoryOf(common.acme) === directoryOf(order().settings));
  if (isReady && !isHeld && stored !== undefined && former.includes(stored)) return using(common);
  if (stored === undefined && isAddress(host))
    throw new PlacementError('acme-for-address', `needs a host name, but ${host} is an address`);
  const { settings, warning } = isHeld ? keeping(host, order().settings) : order();
  const isMoved = stored === undefined || directoryOf(stored.acme) !== directoryOf(settings);
  if (isMoved && !isPublicName(host) && isLetsEncrypt(settings))
    throw new PlacementError('private-name', `no public CA issues certificates for ${host}`);
  const name = stored?.name ?? freeName(host, namesOf([...chosen, ...context.certificates, ...own]));
  const ordered = { ...stored, name, acme: { ...settings, domains: [host] } };
  return { presented: [ordered], ordered, warning };
}

const ordersIn = (certificates: readonly Certificate[]): Acme[] => certificates.flatMap(({ acme }) => acme ?? []);

const isAvailable = ({ name, acme }: Certificate, { isIssued }: CertificateContext): boolean => !acme || isIssued(name);

/** Returns a certificate that the host can share with others. One that is not issued yet is the last choice. */
function commonCertificate(app: App, host: string, shared: readonly Certificate[], context: CertificateContext) {
  const wildcard = wildcardOf(host);
  const hasName = ({ acme }: Certificate, name: string): boolean => acme?.domains.includes(name) === true;
  // Other certificates than these may be client certificates for backends.
  const presented = new Set(context.listeners.flatMap(({ tls }) => tls?.certificates ?? []));
  const candidates = shared.filter(
    (item) => covers(item, host) && (presented.has(item.name) || hasName(item, wildcard)),
  );
  if (app.acme)
    return candidates.find((item) => hasName(item, host) || (hasName(item, wildcard) && app.hosts.includes(wildcard)));
  const isBorrowed = (item: Certificate): boolean =>
    host !== wildcard &&
    hasName(item, wildcard) &&
    context.mayBorrow?.(item) === true &&
    directoryOf(item.acme) === directoryOf(context.settings?.acme);
  const usable = [
    ...candidates
      .filter((item) => Boolean(item.acme) || !isExpired(item, context.nowMs))
      .toSorted((a, b) => Number(presented.has(b.name)) - Number(presented.has(a.name))),
    ...context.certificates.filter(isBorrowed),
  ];
  return usable.find((item) => isAvailable(item, context)) ?? usable[0];
}

/** A wildcard in a certificate stands for exactly one label (RFC 9525 §6.3). */
export const wildcardOf = (host: string): string => host.replace(/^[^.]+\./, '*.');

/** A site that has HTTPS keeps it, even if its certificate has expired or has another name. */
function currentCertificate(shared: readonly Certificate[], host: string, { listeners }: CertificateContext) {
  const listener = listeners.find(({ tls, routes }) => tls && routes.some((route) => isForHost(route, host)));
  const names = listener?.tls?.certificates ?? [];
  const current =
    shared.find((item) => names.includes(item.name) && covers(item, host)) ??
    shared.find(({ name }) => name === names[0]);
  return current === undefined ? using() : using(current);
}

function named(certificates: readonly Certificate[], name: string): Certificate {
  const found = certificates.find((item) => item.name === name);
  if (found === undefined) throw new PlacementError('unknown-certificate', `there is no certificate "${name}"`);
  return found;
}

export function covers({ acme, certPem = '' }: Certificate, host: string): boolean {
  const names = acme?.domains ?? certificateFacts(certPem)?.dnsNames ?? [];
  return names.includes(host) || names.includes(wildcardOf(host));
}

const isExpired = ({ certPem = '' }: Certificate, nowMs: number): boolean =>
  (certificateFacts(certPem)?.notAfterMs ?? 0) <= nowMs;
