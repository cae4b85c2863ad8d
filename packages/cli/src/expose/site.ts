/**
 * The edit of `flotilla expose`: reads the running site as an app, applies the options to it, and expands it again. The
 * functions are pure, and applying one to its own result changes nothing.
 */
import { isDeepStrictEqual } from 'node:util';
import { accessFilters, EXIT, formatBackendAddress, refusesAll } from '@flotilla/shared';
import {
  asRuleOf,
  type Certificate,
  covers,
  type Document,
  expandApp,
  type Filter,
  freeName,
  isAddress,
  isConditional,
  isForHost,
  isPoolShared,
  leadingRefusals,
  type Listener,
  type ListenerRef,
  namesOf,
  NO_RESOURCES,
  type Placement,
  type Pool,
  replaceResources,
  type Route,
  viewOf,
  withItem,
} from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import { accessRoutes, listenerRules, requirePortable } from './carried-rules.ts';
import { findOpening, openingRefusal } from './lost-protection.ts';
import { placeSite, type Site } from './place-site.ts';
import { newPool, withBackends, withoutSiteCheck } from './pool.ts';
import { refusal } from './refusal.ts';
import { findRunningSite, isHidden, mainRouteOf, type RunningSite, type SitePlace } from './running-site.ts';
import {
  differentSettings,
  divertingRoutes,
  droppedRules,
  otherPools,
  withRedirect,
  withRoutes,
} from './site-routes.ts';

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

interface Rules {
  readonly routes: readonly Route[];
  readonly filters: readonly Filter[];
  readonly warnings: readonly string[];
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
  const edit = protectedEdit({ ...place, document, site, placement, running, pool });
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
  const { host, redirectPort = site.httpsPort, hasCheckHeaders = false } = site;
  const options = { keepsNames: true, redirectPort, hasCheckHeaders };
  return expandApp({ ...fields, app: name, hosts: [host] }, placement, options);
}

/** Other sites, and other ports of this one, keep their backends, so the site may get a copy of its pool. */
function poolFor(document: Document, { host, target }: SitePlace, running: RunningSite, site: Site): Pool {
  const name = freeName(host, namesOf(document.pools));
  const { listener, main, pools } = running;
  const [previous] = pools;
  if (previous === undefined) return withBackends(newPool(name), site);
  const pool = withBackends(previous, site);
  const isShared = isPoolShared(document, previous.name, host);
  const isUnchanged = main !== undefined && isForHost(main, host) && isDeepStrictEqual(pool, previous);
  const isCopy = (listener !== target && listener.protocol === target.protocol) || (isShared && !isUnchanged);
  // A check that has verdicts changes only with its path or the scheme, so that repeating a command takes no backend down.
  const checked = previous.health?.host ?? null;
  const ownHosts = [host, ...(main?.rewrite?.host ? [main.rewrite.host] : [])];
  const getsHttps = target.protocol === 'https' && listener.protocol === 'http';
  const stale = getsHttps ? ['x-forwarded-proto: http'] : [];
  if (isCopy) {
    const isOfOtherSite =
      checked !== null && checked !== host && document.listeners.some((item) => mainRouteOf(item, checked));
    const inherited = ['x-forwarded-proto: http', 'x-forwarded-proto: https', `x-forwarded-host: ${checked}`];
    const copy = { ...pool, name };
    return isOfOtherSite
      ? withoutSiteCheck(copy, [checked], inherited)
      : withoutSiteCheck(copy, [null, ...ownHosts], stale);
  }
  if (pool.health !== previous.health) return withoutSiteCheck(pool, [null, ...ownHosts], stale);
  return getsHttps && !isShared ? withoutSiteCheck(pool, host.startsWith('*') ? [null] : ownHosts, stale) : pool;
}

/** A new name for protected backends gets the access rules of a name that they have. Any other opening is refused. */
function protectedEdit(plan: Plan): Edit {
  const { document, running, host, target } = plan;
  const own = ownRules(plan);
  let edit = editWith(plan, own);
  const tried = new Set<string>();
  for (;;) {
    const opening = findOpening(document, edit.document, { host, running });
    if (opening === null) return edit;
    const { view, pools } = opening;
    const origin = `${view.host} on listener ${view.listener.name}`;
    if (running.main !== undefined || tried.has(origin)) throw openingRefusal(opening);
    tried.add(origin);
    const routes = withoutPresent(accessRoutes(view, pools), plan);
    const filters = accessFilters({ filters: listenerRules(view, { listener: target, host }) });
    requirePortable(routes, filters, view.listener, { listener: target, host });
    const main = own.routes.at(-1) ?? {};
    const copied = routes.find((route) => !isConditional(route));
    const guards = [...(main.filters ?? []), ...(copied?.filters ?? [])];
    const last = { ...copied, ...main, ...(guards.length > 0 && { filters: guards }) };
    edit = editWith(plan, {
      routes: [...own.routes.slice(0, -1), ...routes.filter(isConditional), last],
      filters: [...own.filters, ...filters],
      warnings: [
        `the site gets copies of the access rules of ${origin}, which has the same backends; make later changes to both`,
      ],
    });
  }
}

/** Drops the refusals that the target has in front of every new site anyway. */
function withoutPresent(routes: readonly Route[], { host, target }: SitePlace): Route[] {
  const present = leadingRefusals(viewOf(target, host)).map((route) => asRuleOf(host, route));
  return routes.filter((route) => !present.some((rule) => isDeepStrictEqual(rule, route)));
}

/** Returns the routes of the running site for its new pool, and the filters that they need on the target. */
function ownRules(plan: Plan): Rules {
  const { host, target, http, running, pool } = plan;
  const { listener, special, main, pools } = running;
  const renamed = (name: string): string => (namesOf(pools).includes(name) ? pool.name : name);
  const ruleOf = (route: Route): Route => ({
    ...asRuleOf(host, route),
    ...(route.pool && { pool: renamed(route.pool) }),
    ...(route.split && { split: route.split.map((share) => ({ ...share, pool: renamed(share.pool) })) }),
    ...(route.filters && {
      filters: route.filters.map((filter) => ({
        ...filter,
        ...(filter.forPool && { forPool: renamed(filter.forPool) }),
      })),
    }),
  });
  const replaced = mainRouteOf(target, host);
  const guards = replaced === undefined || refusesAll(replaced) ? [] : accessFilters(replaced);
  const last = main === undefined ? guards.length > 0 && { filters: guards } : ruleOf(main);
  const routes = [
    ...withoutPresent(special.map(ruleOf), plan),
    { ...last, ...(replaced?.name !== undefined && { name: replaced.name }) },
  ];
  const filters = listenerRules({ listener, host }, { listener: target, host });
  requirePortable(routes, filters, listener, { listener: target, host });
  const warnings = listener === target ? [] : differentSettings(listener, target);
  if (filters.length > 0)
    warnings.push(`the site gets copies of the rules of listener ${listener.name}; make later changes to both`);
  if (
    listener === target &&
    !replaced?.pool &&
    accessFilters({ filters: listenerRules({ listener: http, host }, { listener, host }) }).length > 0
  )
    warnings.push(`listener ${http.name} has access rules that ${target.name}, which serves the site, lacks`);
  return { routes, filters, warnings };
}

function editWith(plan: Plan, { routes, filters, warnings: given }: Rules): Edit {
  const { host, http, target, running, pool, placement } = plan;
  const resources = expand(placement, plan.site, { ...pool, routes, filters });
  const routesOn = ({ name }: Listener) => resources.listeners.find((part) => part.name === name)?.routes ?? [];
  // Without hosts, this adds the listeners, the pool and the certificate, and changes no route.
  const listeners = resources.listeners.map((part) => ({ ...part, routes: [] }));
  let document = replaceResources(plan.document, NO_RESOURCES, { ...resources, hosts: [], listeners });
  const isServed = mainRouteOf(target, host)?.pool === pool.name && !isHidden(target, host);
  const present = document.listeners.find(({ name }) => name === target.name) ?? target;
  const served = isServed
    ? present
    : withRoutes(present, host, [...routesOn(target), ...unreached(plan)], anchorOf(plan));
  if (isHidden(served, host))
    throw refusal(`a route of listener ${target.name} hides a name below ${host}`, 'move that name to the front');
  document = { ...document, listeners: withItem(document.listeners, served) };
  const warnings = [...given, ...droppedRules(target, served, host), ...divertingRoutes(served, host, pool.name)];
  const isCopied = (route: Route): boolean =>
    !isForHost(route, host) && !leadingRefusals(viewOf(served, host)).includes(route);
  if (!isServed && running.special.some(isCopied))
    warnings.push(`${host} gets copies of the routes for several hosts that applied to it; make later changes to both`);
  if (target !== http && placement.hosts[0]?.isRedirectDeferred === false) {
    document = withRedirect(document, { host, http, target: served }, routesOn(http)[0] ?? {});
    if (!mainRouteOf(http, host)?.redirect) warnings.push(...droppedRules(http, served, host));
  }
  return { document, pool: pool.name, warnings };
}

/** Routes of the host that no request reaches stay behind its main route, because they may be meant for later use. */
function unreached({ host, target, running }: Plan): Route[] {
  const main = mainRouteOf(target, host);
  return target.routes.filter((route) => isForHost(route, host) && route !== main && !running.special.includes(route));
}

/** A route of the host that precedes a refusal for all hosts is an exception to it, and must stay in front. */
function anchorOf({ host, target }: Plan): Route | undefined {
  const view = viewOf(target, host);
  if (host.startsWith('*') && !isHidden(target, host)) return view.routes.find((route) => isForHost(route, host));
  const first = view.routes[leadingRefusals(view).length];
  return first !== undefined && isForHost(first, host) && (first !== view.main || first.pool) ? first : undefined;
}
