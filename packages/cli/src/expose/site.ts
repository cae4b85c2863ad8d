/**
 * The edit of `flotilla expose`: reads the running site as an app, applies the options to it, and expands it again. The
 * functions are pure, and applying one to its own result changes nothing.
 */
import { EXIT, formatBackendAddress } from '@flotilla/shared';
import {
  type Certificate,
  covers,
  type Document,
  expandApp,
  isAddress,
  type Listener,
  type ListenerRef,
  NO_RESOURCES,
  type Placement,
  type Pool,
  replaceResources,
  withItem,
} from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import { findOpening, openingRefusal } from './lost-protection.ts';
import { placeSite, type Site } from './place-site.ts';
import { findRunningSite, mainRouteOf, type RunningSite, type SitePlace } from './running-site.ts';
import { poolFor } from './site-pool.ts';
import { droppedRules, otherPools, serveSite, withRedirect } from './site-routes.ts';
import { ownRules, type Rules, withRulesOf } from './site-rules.ts';

export interface Edit {
  readonly document: Document;
  /** The name of the site's pool. */
  readonly pool: string;
  readonly warnings: readonly string[];
}

export interface SiteEdit extends Edit {
  readonly scheme: 'http' | 'https';
  readonly port: number;
  readonly certificate: Certificate | null;
  /** True if `certificate` is ordered for this site alone. */
  readonly isOrdered: boolean;
  /** The name of the virtual address that was requested. */
  readonly address: string | null;
  /** The name of the listener that serves the site. */
  readonly listener: string;
  /** The name of the listener for HTTP, which may only redirect. */
  readonly httpListener: string;
  /** True if HTTP keeps its routes, because HTTPS has no certificate yet. See `redirectSite`. */
  readonly isRedirectDeferred: boolean;
}

/** Everything about the site but its routes and filters. */
interface Plan extends SitePlace {
  readonly document: Document;
  readonly site: Site;
  readonly placement: Placement;
  readonly running: RunningSite;
  readonly pool: Pool;
}

export function exposeSite(current: Document, site: Site, nowMs: number): SiteEdit {
  const { host } = site;
  const { document, placement, address } = placeSite(current, site, nowMs);
  const [placed] = placement.hosts;
  if (!placed?.http) throw new Error(`${host} has no listener for HTTP`);
  const listenerOf = (ref: ListenerRef): Listener =>
    document.listeners.find(({ name }) => name === ref.name) ?? { ...ref, routes: [] };
  const http = listenerOf(placed.http);
  const target = placed.https === null ? http : listenerOf(placed.https);
  const place = { host, http, target };
  const backends = backendIdentities({ backends: site.to.map((to) => ({ address: formatBackendAddress(to) })) });
  const running = findRunningSite(document, place, backends);
  const pool = poolFor(document, place, running, site);
  const edit = editWithoutOpening({ ...place, document, site, placement, running, pool });
  const certificate = edit.document.certificates.find(({ name }) => name === placed.certificates[0]) ?? null;
  const warnings = [...edit.warnings, ...otherPools(edit.document, place, pool.name)];
  if (certificate !== null && !covers(certificate, host) && !isAddress(host))
    warnings.push(`certificate ${certificate.name} is not valid for ${host}`);
  return {
    ...edit,
    warnings,
    scheme: target === http ? 'http' : 'https',
    port: target.port,
    certificate,
    isOrdered: placement.ordered.length > 0,
    address,
    listener: target.name,
    httpListener: http.name,
    isRedirectDeferred: placed.isRedirectDeferred,
  };
}

/** Adds the deferred redirect and nothing else, so that changes made during the order stay. */
export function redirectSite(current: Document, site: Site, edit: SiteEdit): Omit<Edit, 'pool'> {
  const { host } = site;
  const [http, target] = [edit.httpListener, edit.listener].map((name) =>
    current.listeners.find((listener) => listener.name === name),
  );
  if (http === undefined || target === undefined || !mainRouteOf(target, host)?.pool)
    throw new CliError(EXIT.failure, `the HTTPS route of ${host} was removed meanwhile`);
  const [from, to] = [http, target].map(({ name, port, protocol }) => ({ name, port, protocol }));
  const hosts = [{ host, http: from ?? null, https: to ?? null, certificates: [], isRedirectDeferred: false }];
  const [redirect = {}] = expand({ hosts, ordered: [], ownListener: null }, site, {}).listeners[0]?.routes ?? [];
  return {
    document: withRedirect(current, { host, http, target }, redirect),
    warnings: droppedRules(http, target, host),
  };
}

function expand(
  placement: Placement,
  site: Site,
  { name = 'site', ...fields }: Partial<Pool & Omit<Rules, 'warnings'>>,
) {
  const { host, redirectPort = site.httpsPort } = site;
  const options = { keepsNames: true, redirectPort };
  return expandApp({ ...fields, app: name, hosts: [host] }, placement, options);
}

/**
 * A new name for protected backends gets the access rules of one name that they have. If no name has enough rules, or if
 * the site exists already, the edit is refused.
 */
function editWithoutOpening(plan: Plan): Edit {
  const { document, running, host, site, pool } = plan;
  const own = ownRules(plan, running, pool.name);
  if (site.public === true)
    return writeSite(plan, { ...own, routes: own.routes.map((route) => ({ ...route, public: true })) });
  const triedNames = new Set<string>();
  let rules = own;
  for (;;) {
    const edit = writeSite(plan, rules);
    const opening = findOpening(document, edit.document, { host, running, discovered: site.discovered });
    if (opening === null) return edit;
    const name = `${opening.view.listener.name} ${opening.view.host}`;
    if (running.main !== undefined || triedNames.has(name)) throw openingRefusal(opening);
    triedNames.add(name);
    rules = withRulesOf(opening, own, plan);
  }
}

/** Expands the site, and writes its resources into the document. */
function writeSite(plan: Plan, { routes, filters, warnings }: Rules): Edit {
  const { host, http, target, running, pool, placement } = plan;
  const resources = expand(placement, plan.site, { ...pool, routes, filters });
  const routesOn = ({ name }: Listener) => resources.listeners.find((part) => part.name === name)?.routes ?? [];
  // An app would replace the routes of its host on all ports. Without hosts, this adds everything but routes.
  const withoutRoutes = {
    ...resources,
    hosts: [],
    listeners: resources.listeners.map((part) => ({ ...part, routes: [] })),
  };
  const prepared = replaceResources(plan.document, NO_RESOURCES, withoutRoutes);
  const listener = prepared.listeners.find(({ name }) => name === target.name) ?? target;
  const served = serveSite({ listener, host, running }, pool.name, routesOn(target));
  const document = { ...prepared, listeners: withItem(prepared.listeners, served.listener) };
  const edit = { document, pool: pool.name, warnings: [...warnings, ...served.warnings] };
  if (target === http || placement.hosts[0]?.isRedirectDeferred === true) return edit;

  const dropped = mainRouteOf(http, host)?.redirect ? [] : droppedRules(http, served.listener, host);
  return {
    ...edit,
    document: withRedirect(document, { host, http, target: served.listener }, routesOn(http)[0] ?? {}),
    warnings: [...edit.warnings, ...dropped],
  };
}
