/**
 * Puts the expanded routes of a site on its listeners. Unlike an app, `expose` changes only the ports that it is given, and
 * leaves routes alone that already do what it wants.
 */
import { dropsUnderscoreHeaders, hidesRoute, isProtected, missingFilters, refusesAll } from '@flotilla/shared';
import {
  DEFAULT_PORTS,
  type Document,
  isConditional,
  isForHost,
  leadingRefusals,
  type Listener,
  NO_RESOURCES,
  replaceResources,
  type Route,
  viewOf,
  withItem,
} from '@flotilla/shared/apps';
import { refusal } from './refusal.ts';
import { isHidden, mainRouteOf, type RunningSite, type SitePlace } from './running-site.ts';

/** Listener settings that affect the requests of a site, but cannot move with it. */
const LOCAL_SETTINGS = ['dropUnderscoreHeaders', 'maxRequestBodyBytes', 'trustedProxies'] as const;

const ownRoutes = ({ routes }: Listener, host: string): Route[] => routes.filter((route) => isForHost(route, host));

/** Gives the host the `wanted` routes, unless the listener sends it to the pool already. */
export function serveSite(
  { listener, host, running }: { readonly listener: Listener; readonly host: string; readonly running: RunningSite },
  pool: string,
  wanted: readonly Route[],
): { listener: Listener; warnings: string[] } {
  const main = mainRouteOf(listener, host);
  const lacksDeclaration = wanted.at(-1)?.public === true && main?.public !== true;
  const isDone = main?.pool === pool && !isHidden(listener, host) && !lacksDeclaration;
  // Routes that no request reaches stay behind the main route, because they may be meant for later use.
  const unreached = ownRoutes(listener, host).filter((route) => route !== main && !running.special.includes(route));
  const served = isDone ? listener : withRoutes(listener, host, [...wanted, ...unreached], anchorOf(listener, host));
  if (isHidden(served, host))
    throw refusal(`a route of listener ${listener.name} hides a name below ${host}`, 'move that name to the front');

  const warnings = [...droppedRules(listener, served, host), ...divertingRoutes(served, host, pool)];
  const staying = leadingRefusals(viewOf(served, host));
  if (!isDone && running.special.some((route) => !isForHost(route, host) && !staying.includes(route)))
    warnings.push(`${host} gets copies of the routes for several hosts that applied to it; make later changes to both`);
  return { listener: served, warnings };
}

/** A route of the host that precedes a refusal for all hosts is an exception to it, and must stay in front. */
function anchorOf(listener: Listener, host: string): Route | undefined {
  const view = viewOf(listener, host);
  if (host.startsWith('*') && !isHidden(listener, host)) return view.routes.find((route) => isForHost(route, host));
  const first = view.routes[leadingRefusals(view).length];
  return first !== undefined && isForHost(first, host) && (first !== view.main || first.pool) ? first : undefined;
}

/** `anchor` is a route of the host whose position the new ones take. Without it, they are placed as those of a new site. */
function withRoutes(listener: Listener, host: string, routes: readonly Route[], anchor?: Route): Listener {
  // Each route of a wildcard stays in its place, which decides whether it applies to the names below it.
  const inPlace = anchor !== undefined && host.startsWith('*') ? viewOf(listener, host).routes : [anchor];
  const others = listener.routes.filter((route) => inPlace.includes(route) || !isForHost(route, host));
  // The key of a route without a name is its host, as it is spelled.
  const spelling = mainRouteOf(listener, host)?.match?.host ?? host;
  const part = {
    ...listener,
    routes: routes.map((route) => ({ ...route, match: { ...route.match, host: spelling } })),
  };
  const document = { listeners: [{ ...listener, routes: others }], pools: [], certificates: [] };
  const replaced = replaceResources(document, NO_RESOURCES, { ...NO_RESOURCES, hosts: [host], listeners: [part] });
  return replaced.listeners[0] ?? listener;
}

/** Special routes stay on HTTP only if HTTPS lacks them, or if they are exceptions to a redirect that exists already. */
export function withRedirect(document: Document, { host, http, target }: SitePlace, wanted: Route): Document {
  const current = mainRouteOf(http, host);
  const portOf = ({ redirect }: Route): number => redirect?.port ?? DEFAULT_PORTS.https;
  const isDone = current?.redirect?.scheme === 'https' && portOf(current) === portOf(wanted);
  if (isDone && !isHidden(http, host)) return document;
  const { routes: reached, main } = viewOf(http, host);
  const redirects = main?.redirect?.scheme === 'https';
  const special = ownRoutes(http, host).filter(isConditional);
  const kept = special.filter((route) => redirects || counterpartOf(route, target, host) === undefined);
  const staying = kept.filter((route) => reached.includes(route));
  const unreached = kept.filter((route) => !reached.includes(route));
  const { name: _name, ...unnamed } = wanted;
  // A route that is replaced keeps its name, because metrics and alerts refer to it.
  const redirect = isDone ? current : { ...(current?.name !== undefined && { name: current.name }), ...unnamed };
  const anchor = isHidden(http, host) ? undefined : (staying[0] ?? current);
  const listener = withRoutes(http, host, [...staying, redirect, ...unreached], anchor);
  return { ...document, listeners: withItem(document.listeners, listener) };
}

function counterpartOf(route: Route, listener: Listener, host: string): Route | undefined {
  const rule = { match: { ...route.match, host } };
  return viewOf(listener, host).routes.find((other) => {
    const copy = { match: { ...other.match, host } };
    return hidesRoute(copy, rule) && hidesRoute(rule, copy);
  });
}

/** Warns of the protected routes that the host has had on `previous`, and lacks on the listener that now serves it. */
export function droppedRules(previous: Listener, now: Listener, host: string): string[] {
  return viewOf(previous, host).routes.flatMap((route) => {
    // A route that refuses all remaining requests is meant to have sites added ahead of it.
    if (!isProtected(route) || (refusesAll(route) && !isConditional(route))) return [];
    const kept = counterpartOf(route, now, host);
    if (kept !== undefined && isProtected(kept) && missingFilters(kept, route).length === 0) return [];
    return `the access rule in routes[${previous.routes.indexOf(route)}] of listener ${previous.name} no longer applies to ${host}`;
  });
}

/** A wildcard stays behind the names below it, so routes for all hosts that precede those also precede the wildcard. */
function divertingRoutes(listener: Listener, host: string, pool: string): string[] {
  const { routes } = viewOf(listener, host);
  return routes.flatMap((route, at) => {
    const isCopied = routes.slice(0, at).some((own) => hidesRoute(own, { match: { ...route.match, host } }));
    if (isForHost(route, host) || !route.pool || route.pool === pool || isCopied) return [];
    return `routes[${listener.routes.indexOf(route)}] of listener ${listener.name} sends some requests for ${host} to pool ${route.pool}`;
  });
}

export function differentSettings(from: Listener, to: Listener): string[] {
  const valueOf = (listener: Listener, field: (typeof LOCAL_SETTINGS)[number]): string =>
    String(field === 'dropUnderscoreHeaders' ? dropsUnderscoreHeaders(listener) : listener[field] || '');
  return LOCAL_SETTINGS.filter((field) => valueOf(from, field) !== valueOf(to, field)).map(
    (field) => `listener ${to.name}, which serves the site, has another ${field} than ${from.name}`,
  );
}

export function otherPools({ listeners }: Document, { host, target }: SitePlace, pool: string): string[] {
  return listeners.flatMap((other) => {
    const otherPool = mainRouteOf(other, host)?.pool ?? pool;
    if (other.name === target.name || other.protocol === 'tls' || otherPool === pool) return [];
    return `listener ${other.name} on port ${other.port} still sends ${host} to pool ${otherPool}`;
  });
}
