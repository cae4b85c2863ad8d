/** Derives the ACME settings for a host from its app's file and the cluster's settings. */
import { AcmeSchema, DEFAULT_ACME_DIRECTORY } from '../schema/index.ts';
import { omitDefaults } from '../traversal.ts';
import type { Acme, Certificate, Document } from './document.ts';
import { PlacementError } from './placement-error.ts';
import type { App } from './schema.ts';

export type OrderSettings = Omit<Acme, 'domains'>;

export interface Order {
  readonly settings: OrderSettings;
  /** Set if the order has settings that no file names. */
  readonly warning?: string;
}

export interface OrderSources extends Pick<Document, 'settings'> {
  /** The orders of the cluster itself. They have the CA bundle and the account for their CA. */
  readonly ofCluster: readonly Acme[];
  /** The orders that the app has now. */
  readonly ofApp: readonly Acme[];
  /** The host's order from before, if the file's `acme` is still the same. */
  readonly kept: Acme | undefined;
}

export const directoryOf = (acme?: OrderSettings | null): string => acme?.directory ?? DEFAULT_ACME_DIRECTORY;

export const isLetsEncrypt = (acme: OrderSettings): boolean =>
  URL.parse(directoryOf(acme))?.hostname.endsWith('.letsencrypt.org') === true;

export const findOrder = (certificates: readonly Certificate[], host: string): Certificate | undefined =>
  certificates.find(({ acme }) => acme?.domains.length === 1 && acme.domains[0] === host);

export const accountOf = (acme?: OrderSettings | null): OrderSettings =>
  Object.fromEntries(Object.entries(acme ?? {}).filter(([key]) => ['directory', 'ca', 'email', 'eab'].includes(key)));

/** Returns what the `acme` of an app needs for an order with these settings. */
export function shortSettings(acme: OrderSettings): OrderSettings {
  const { domains: _domains, ...settings } = omitDefaults(AcmeSchema, acme) as Acme;
  return settings;
}

const lineFor = (acme: OrderSettings): string => `acme: ${JSON.stringify(shortSettings(acme))}`;

/** Throws if Let's Encrypt would learn of a name only because no file names the CA that is in use. */
export function orderOf({ acme }: App, host: string, { settings, ofCluster, ofApp, kept }: OrderSources): Order {
  const common = settings?.acme;
  const directory = acme?.directory ?? directoryOf(common);
  const account = [...(common ? [common] : []), ...ofCluster].find((item) => directoryOf(item) === directory);
  const wanted = { ...shortSettings(accountOf(account)), ...acme };
  const isDefault = acme?.directory === undefined && directory === DEFAULT_ACME_DIRECTORY;
  // A `settings.acme` that has only an email address is no request to leave a private CA.
  const staysWith = (order: Acme): boolean => isDefault && (!common || !isLetsEncrypt(order));
  if (kept !== undefined && (directoryOf(kept) === directory || staysWith(kept))) {
    // Earlier versions and takeovers give orders settings that no file names, and their renewals may depend on them.
    const merged = { ...shortSettings(kept), ...(directoryOf(kept) === directory ? wanted : acme) };
    if (Object.keys(merged).every((key) => key in wanted)) return { settings: wanted };
    const warning = `the certificate of ${host} keeps settings that a new cluster would not give it; add the line ${lineFor(merged)}`;
    return { settings: merged, warning };
  }
  const inUse = [...ofApp, ...ofCluster].filter(({ domains }) => !common || domains.includes(host));
  const other = inUse.find((order) => isDefault && !isLetsEncrypt(order));
  if (other === undefined) return { settings: wanted };
  const lines = `${lineFor({ ...accountOf(other), ...acme })}, or for Let's Encrypt acme: {"directory":"${directory}"}`;
  throw new PlacementError(
    'unnamed-ca',
    `no CA is named for ${host}, but a private one is in use; add the line ${lines}`,
  );
}
