/** Turns the options of `expose` into the listeners, the certificate and the address of its site. */
import { canonicalIp, EXIT } from '@flotilla/shared';
import {
  type App,
  type Certificate,
  chooseCertificate,
  choosePlacement,
  type Cluster,
  type Document,
  freeName,
  isForHost,
  namesOf,
  type Placement,
  PlacementError,
  type PlacementObstacle,
  withItem,
} from '@flotilla/shared/apps';
import { virtualIp } from '@flotilla/shared/schema';
import { CliError } from '../cli-error.ts';
import { FLOTILLA } from '../invocation.ts';
import type { AppOwners } from './app-hosts.ts';
import type { Discovered } from './lost-protection.ts';
import { orderSettings } from './order-settings.ts';
import type { Backends } from './pool.ts';

export interface Site extends Backends {
  readonly host: string;
  /** A new virtual address with its prefix length, or the name or IP address of an existing one. */
  readonly address?: string;
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly plainHttp?: boolean;
  /** The site does not get the access rules that its backends have under other names. */
  readonly public?: boolean;
  /** The name of a certificate in the configuration. */
  readonly certificate?: string;
  /** Orders a certificate even if the name is not public. */
  readonly acme?: boolean;
  readonly acmeEmail?: string;
  readonly acmeDirectory?: string;
  /** The CA certificates that verify the ACME server. */
  readonly acmeCaPem?: string;
  /** The port on which clients reach `httpsPort`, if it differs. */
  readonly redirectPort?: number;
  /** The names of the ACME certificates that are valid already. */
  readonly issued?: readonly string[];
  /** The backends that pools have found through DNS. */
  readonly discovered?: readonly Discovered[];
  readonly owners?: AppOwners;
}

export interface PlacedSite {
  /** The configuration with the virtual address and the CA bundle that the options add. */
  readonly document: Document;
  readonly placement: Placement;
  /** The name of the virtual address that was requested. */
  readonly address: string | null;
}

export function placeSite(current: Document, site: Site, nowMs: number): PlacedSite {
  const { host, httpPort, httpsPort, plainHttp = false, certificate = null, acmeEmail, acmeDirectory } = site;
  const { document, address } = withAddress(current, site.address);
  const bundle = bundleOf(document.certificates, site.acmeCaPem);
  const options = {
    ...(acmeEmail !== undefined && { email: acmeEmail }),
    ...(acmeDirectory !== undefined && { directory: acmeDirectory }),
    ...(bundle !== null && { ca: bundle.name }),
  };
  const acme = site.acme === true ? options : null;
  const app: App = { app: host, hosts: [host], httpPort, httpsPort, plainHttp, certificate, acme, address };
  const certificates = bundle === null ? document.certificates : withItem(document.certificates, bundle);
  const cluster: Cluster = {
    ...document,
    certificates,
    nowMs,
    order: (stored) => ({ settings: orderSettings(options, stored, cluster) }),
    mayShare: sharingRule(document, site),
    isIssued: (name) => site.issued?.includes(name) === true,
    ownerOfListener: (name) => site.owners?.listeners.get(name),
  };
  try {
    if (httpPort === httpsPort && chooseCertificate(app, host, cluster).presented.length > 0)
      throw new CliError(EXIT.usage, '--http-port and --https-port must differ');
    // No app has an empty name, so the site gets no listener that belongs to one.
    const placement = choosePlacement({ ...app, app: '' }, cluster);
    return { document: placement.ordered.length > 0 ? { ...document, certificates } : document, placement, address };
  } catch (error) {
    if (!(error instanceof PlacementError)) throw error;
    const code = error.obstacle.endsWith('-taken') ? EXIT.failure : EXIT.usage;
    throw new CliError(code, remedies(error.message, site)[error.obstacle]);
  }
}

/** An app can change its certificates at any time, so a site does not begin to use one. Throws if the options name one. */
function sharingRule({ listeners }: Document, { host, certificate = '', owners }: Site): Cluster['mayShare'] {
  // Without the certificate that it has now, a site would lose HTTPS.
  if (listeners.some(({ tls, routes }) => tls && routes.some((route) => isForHost(route, host)))) return () => true;
  const owner = owners?.certificates.get(certificate);
  if (owner !== undefined)
    throw new CliError(
      EXIT.failure,
      `certificate ${certificate} belongs to app ${owner}, which may change or delete it; upload one for this site with: ${FLOTILLA} certs put NAME FILES`,
    );
  return ({ name }) => owners?.certificates.has(name) !== true;
}

const remedies = (message: string, { certificate }: Site): Record<PlacementObstacle, string> => ({
  'unknown-certificate': `${message}; upload it with: ${FLOTILLA} certs put ${certificate} FILES`,
  'acme-for-address': `--acme ${message}`,
  'private-name': `${message}; set yours with --acme-directory`,
  'unnamed-ca': message,
  'several-listeners': `${message}; select one with --address`,
  'http-port-taken': `${message}; choose another port with --http-port`,
  'https-port-taken': `${message}; choose another port with --https-port`,
  'no-port': `${message}; set --http-port`,
});

function bundleOf(certificates: readonly Certificate[], pem: string | undefined): Certificate | null {
  if (pem === undefined) return null;
  const present = certificates.find(({ certPem, keyPem }) => certPem?.trim() === pem.trim() && !keyPem);
  return present ?? { name: freeName('acme-ca', namesOf(certificates)), certPem: pem };
}

function withAddress(document: Document, text: string | undefined): { document: Document; address: string | null } {
  if (text === undefined) return { document, address: null };
  const { addresses = [] } = document.steering ?? {};
  const [ip = '', bits] = text.split('/');
  const found = addresses.find((item) => item.name === text || virtualIp(item) === canonicalIp(ip));
  if (found !== undefined) {
    if (bits === undefined || found.address.endsWith(`/${bits}`)) return { document, address: found.name };
    throw new CliError(EXIT.usage, `the virtual address ${found.name} is ${found.address}, not ${text}`);
  }
  if (canonicalIp(ip) === null || bits === undefined)
    throw new CliError(EXIT.usage, '--address needs the prefix length of its network, such as 10.0.0.100/24');
  const added = { name: freeName('web', namesOf(addresses)), address: text };
  const steering = { ...document.steering, addresses: [...addresses, added] };
  return { document: { ...document, steering }, address: added.name };
}
