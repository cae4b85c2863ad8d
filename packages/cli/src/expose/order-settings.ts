/** Gives the app of `expose` its ACME settings. What the options leave open stays as the site or the cluster has it. */
import { EXIT } from '@flotilla/shared';
import {
  accountOf,
  type App,
  directoryOf,
  type Document,
  findOrder,
  freeName,
  namesOf,
  type OrderSettings,
  shortSettings,
} from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import type { SiteOptions } from './site-options.ts';

/** Call this for an app whose host gets an order. `appCertificates` are the names of the certificates that apps own. */
export function withOrder(app: App, options: SiteOptions, document: Document, appCertificates: readonly string[]): App {
  const { acmeEmail: email, acmeDirectory: directory, acmeCaPem } = options;
  const settings = {
    ...inheritedSettings(app, document, options),
    ...(email !== undefined && { email }),
    ...(directory !== undefined && { directory }),
  };
  const { certificates: listed = [], ...rest } = app;
  const own = listed.find(({ name }) => name === app.acme?.ca);
  const others = listed.filter((item) => item !== own);
  // An app cannot refer to the CA bundle of another app, so it gets a copy.
  const bundles = [...listed, ...document.certificates.filter(({ name }) => appCertificates.includes(name))];
  const certPem = acmeCaPem ?? bundles.find(({ name }) => name === settings.ca)?.certPem;
  const name = own?.name ?? freeName(`${app.app}-ca`, namesOf(document.certificates));
  const certificates = certPem === undefined ? others : [...others, { name, certPem }];
  const acme = { ...settings, ...(certPem !== undefined && { ca: name }) };
  return {
    ...rest,
    ...(Object.keys(acme).length > 0 && { acme }),
    ...(certificates.length > 0 && { certificates }),
  };
}

function inheritedSettings(app: App, document: Document, options: SiteOptions): OrderSettings {
  const { acmeDirectory: wanted } = options;
  const current = findOrder(document.certificates, app.hosts[0] ?? '')?.acme;
  if (!current) return { ...defaultAccount(document, wanted), ...app.acme };
  // An order that follows the cluster's settings goes on doing so.
  const isDerived = directoryOf(current) === directoryOf(document.settings?.acme);
  const stored = { ...(!isDerived && shortSettings(current)), ...app.acme };
  const { ca: _ca, eab: _eab, ...portable } = stored;
  // The trust anchor and the account binding belong to the previous CA.
  return wanted === undefined || wanted === directoryOf(current) ? stored : portable;
}

/** A further site uses the CA of the others, so that a forgotten option does not send an internal name to a public CA. */
function defaultAccount({ certificates, settings }: Document, wanted: string | undefined): OrderSettings {
  const isWanted = (acme: OrderSettings): boolean => wanted === undefined || directoryOf(acme) === wanted;
  // The cluster gives its own settings to every app.
  if (settings?.acme && isWanted(settings.acme)) return {};
  const orders = certificates.flatMap(({ acme }) => acme ?? []).filter(isWanted);
  if (new Set(orders.map(directoryOf)).size > 1)
    throw new CliError(
      EXIT.usage,
      'the certificates of this cluster have different CAs, and settings.acme is not set; set --acme-directory',
    );
  return shortSettings(accountOf(orders[0]));
}
