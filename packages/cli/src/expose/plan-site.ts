/** Builds the app of `flotilla expose` from the cluster and the options, and refuses it if it would lose an access rule. */
import {
  type AppDetail,
  type AppDryRunResponse,
  type AppSummary,
  type Config,
  EXIT,
  FlotillaError,
} from '@flotilla/shared';
import { type App, DEFAULT_PORTS, findOrder, namesOf, withoutOwned } from '@flotilla/shared/apps';
import { dryRunApps } from '../apps/index.ts';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError, hasErrorCode, type Query } from '../client/index.ts';
import { readOwned } from '../document/index.ts';
import { listenerPort, type NodePorts, refuseUnpublished } from './client-ports.ts';
import { editedApp, firstApp, hasOwnRoutes } from './current-app.ts';
import { type Destination, findLostRule } from './lost-rules.ts';
import { withOrder } from './order-settings.ts';
import { appRefusal, lostRuleRefusal } from './refusal.ts';
import { withOptions, withoutHttpsPort } from './site-app.ts';
import type { SiteOptions } from './site-options.ts';
import { type AddressChoice, chooseAddress } from './virtual-address.ts';

export interface SitePlan {
  readonly app: App;
  /** The cluster's part of the configuration, if it gains the virtual address. */
  readonly config: object | undefined;
  /** The revision and the version of the app from which the plan was made. */
  readonly revision: number;
  readonly version: string;
  readonly destination: Destination;
  /** True if a certificate is ordered for this host alone. */
  readonly isOrdered: boolean;
  /** True if the host is a site of the cluster so far. */
  readonly isAdopted: boolean;
  /** True if `--public` has lifted an access rule. */
  readonly liftsRule: boolean;
  readonly preview: AppDryRunResponse;
}

/** What the cluster has before the change. */
interface Current {
  readonly node: NodePorts;
  readonly document: Config;
  readonly revision: number;
  readonly apps: readonly AppSummary[];
  /** The app of the host, if `expose` has written one. */
  readonly detail: AppDetail | null;
}

/** Throws `VERSION_MISMATCH` or `REVISION_MISMATCH` if another change of the site overlaps with it. */
export async function planSite(client: ApiClient, host: string, options: SiteOptions): Promise<SitePlan> {
  const current = await readCurrent(client, host);
  const { node, document, revision, apps, detail } = current;
  const address = options.address === undefined ? null : chooseAddress(document, options.address);
  const config = await configWith(client, current, host, address);
  const base = detail ? editedApp(document, host, detail) : firstApp(document, host, options, namesOf(apps));
  const wanted = withOptions(base, { ...options, ...(address && { address: address.name }) });
  const query = { source: 'expose', ifVersion: detail?.version, keep: config && 'certificates,states' };
  const { app, preview, isOrdered } = await previewApp(client, current, { app: wanted, config, query }, options);
  const isAdopted = detail === null && hasOwnRoutes(document, host);
  const isNameTaken = detail === null && preview.apps[0]?.change !== 'created';
  if (isNameTaken || (isAdopted && preview.revision !== revision))
    throw new FlotillaError('VERSION_MISMATCH', `the configuration has changed while ${host} was being added`);
  const destination = destinationOf(node, app, preview);
  refuseUnpublished(node, document, destination, app.httpPort);
  const lostRule = findLostRule(document, destination, options);
  if (lostRule !== null && options.public !== true) throw lostRuleRefusal(host, lostRule);
  return {
    app: destination.protocol === 'https' ? app : withoutHttpsPort(app),
    config,
    revision,
    version: preview.version,
    destination,
    isOrdered,
    isAdopted,
    liftsRule: lostRule !== null,
    preview,
  };
}

async function readCurrent(client: ApiClient, host: string): Promise<Current> {
  const { node } = await client.get('GET /v1/status');
  const { items: apps } = await client.get('GET /v1/apps');
  const owner = apps.find(({ hosts }) => hosts.some((item) => item.host === host));
  if (owner !== undefined && owner.source !== 'expose') throw appRefusal(host, owner.name);
  // The app is read first, so that its version also covers what is then read from the configuration.
  const detail = owner ? await client.get('GET /v1/apps/:name', { params: { name: owner.name } }) : null;
  const { body: document, revision } = await client.call('GET /v1/config');
  return { node, document, revision: Number(revision ?? 0), apps, detail };
}

/** A new address is written in one revision with the app, so that a guard undoes both. */
async function configWith(
  client: ApiClient,
  { document, revision }: Current,
  host: string,
  address: AddressChoice | null,
) {
  if (!address?.steering) return undefined;
  const apps = await readOwned(client, revision);
  return { ...withoutOwned(document, [...apps, { keys: [`host/${host}`] }]), steering: address.steering };
}

interface Request {
  readonly app: App;
  readonly config: object | undefined;
  readonly query: Query;
}

/**
 * The cluster decides whether the host gets an order. Only then does the app get the ACME settings, because an app with
 * `acme` always orders.
 */
async function previewApp(client: ApiClient, { document, apps }: Current, request: Request, options: SiteOptions) {
  const { app: plain, config, query } = request;
  // The cluster refuses a default HTTPS port that its container does not publish, but accepts a port that the app names. The dry run
  // names it, so that `refuseUnpublished` can report the problem with the options of `expose`.
  const dryRun = (app: App): Promise<AppDryRunResponse> => {
    const withPort = app.plainHttp === true ? app : { httpsPort: DEFAULT_PORTS.https, ...app };
    return dryRunApps(client, { apps: [withPort], config }, query);
  };
  const first = await dryRun(plain).catch(explainOldNode).catch(nullIfCaIsMissing);
  const ownOrder = findOrder(document.certificates, plain.hosts[0] ?? '')?.name;
  const isOwn = (name: string): boolean => name === ownOrder || !namesOf(document.certificates).includes(name);
  const certificates = first?.apps[0]?.hosts[0]?.certificates ?? [];
  if (first !== null && (plain.certificate || !certificates.some(isOwn)))
    return { app: plain, preview: first, isOrdered: false };
  const appCertificates = apps.flatMap((app) => app.certificates);
  const app = withOrder(plain, options, document, appCertificates);
  return { app, preview: await dryRun(app), isOrdered: true };
}

function explainOldNode(error: unknown): never {
  const mentionsSource = error instanceof ApiError && JSON.stringify([error.message, error.details]).includes('source');
  if (!hasErrorCode(error, 'BAD_REQUEST') || !mentionsSource) throw error;
  throw new CliError(EXIT.failure, 'expose needs a node with 0.10.0 or later; select one with --server, or upgrade');
}

function nullIfCaIsMissing(error: unknown): null {
  if (error instanceof ApiError && error.details.some(({ path }) => path === 'apps[0].acme')) return null;
  throw error;
}

function destinationOf(node: NodePorts, app: App, preview: AppDryRunResponse): Destination {
  const { host = '', url } = preview.apps[0]?.hosts[0] ?? {};
  const address = app.address ?? null;
  if (url?.startsWith('https:'))
    return { host, address, protocol: 'https', port: app.httpsPort ?? DEFAULT_PORTS.https };
  // In a container, the cluster chooses a published listener for an app without `httpPort`.
  const shownPort = Number(/:(\d+)\/$/.exec(url ?? '')?.[1] ?? DEFAULT_PORTS.http);
  return { host, address, protocol: 'http', port: app.httpPort ?? listenerPort(node, shownPort) };
}
