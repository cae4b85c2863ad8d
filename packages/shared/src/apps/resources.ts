/** Finds the resources of one site in a configuration, and replaces them without touching those of other sites. */
import { coversHost, hidesRoute, isForOtherHost, refusesAll } from '../route-order/index.ts';
import {
  type Certificate,
  type Document,
  type Listener,
  namesOf,
  type Pool,
  type Route,
  withItem,
} from './document.ts';
import { hostOf, isConditional, isForHost, servesHttp } from './hosts.ts';

export interface Resources {
  /** The site owns all HTTP routes for these hosts, on every listener. */
  readonly hosts: readonly string[];
  /** The listeners that the site uses, each with only its routes and the certificates that it needs. */
  readonly listeners: readonly Listener[];
  /** The name of the listener whose settings belong to the site too. */
  readonly ownListener: string | null;
  readonly pools: readonly Pool[];
  readonly certificates: readonly Certificate[];
}

export const NO_RESOURCES: Resources = { hosts: [], listeners: [], ownListener: null, pools: [], certificates: [] };

/** Returns what the document has now under the hosts and names of `owned`. */
export function readResources(document: Document, owned: Resources): Resources {
  const { hosts, ownListener } = owned;
  const listeners = document.listeners.filter(servesHttp).flatMap((listener): Listener[] => {
    const routes = hosts.flatMap((host) => listener.routes.filter((route) => isForHost(route, host)));
    if (listener.name === ownListener) return [{ ...listener, routes }];
    if (routes.length === 0) return [];
    const { name, port, protocol, tls } = listener;
    const needed = owned.listeners.find((part) => part.name === name)?.tls?.certificates ?? [];
    const certificates = needed.filter((certificate) => tls?.certificates.includes(certificate));
    return [{ name, port, protocol, ...(tls && { tls: { certificates } }), routes }];
  });
  const present = <T extends { readonly name: string }>(items: readonly T[], wanted: readonly T[]): T[] =>
    wanted.flatMap(({ name }) => items.find((item) => item.name === name) ?? []);
  return {
    hosts,
    listeners,
    ownListener,
    pools: present(document.pools, owned.pools),
    certificates: present(document.certificates, owned.certificates),
  };
}

/** Removes `before` and adds `after`. Listeners and routes that are not concerned keep their identity. */
export function replaceResources<D extends Document>(document: D, before: Resources, after: Resources): D {
  const replaced = <T extends { readonly name: string }>(
    items: readonly T[],
    old: readonly T[],
    added: readonly T[],
  ) => {
    const gone = goneFrom(old, added);
    return added.reduce<readonly T[]>(
      withItem,
      items.filter(({ name }) => !gone.includes(name)),
    );
  };
  return {
    ...document,
    listeners: replaceInListeners(document.listeners, before, after),
    pools: replaced(document.pools, before.pools, after.pools),
    certificates: replaced(document.certificates, before.certificates, after.certificates),
  };
}

function goneFrom(before: readonly { readonly name: string }[], after: readonly { readonly name: string }[]): string[] {
  return namesOf(before).filter((name) => !after.some((item) => item.name === name));
}

function replaceInListeners(listeners: readonly Listener[], before: Resources, after: Resources): Listener[] {
  const hosts = [...new Set([...before.hosts, ...after.hosts])];
  const goneCertificates = goneFrom(before.certificates, after.certificates);
  const added = after.listeners.filter((part) => !listeners.some(({ name }) => name === part.name));
  return [...listeners, ...added.map((part) => ({ ...part, routes: [] }))].flatMap((listener): Listener[] => {
    if (!servesHttp(listener)) return [listener];
    const part = after.listeners.find(({ name }) => name === listener.name);
    let { routes } = listener;
    for (const host of hosts)
      routes = withRoutesOf(routes, host, part?.routes.filter((route) => isForHost(route, host)) ?? []);
    const isOwn = listener.name === before.ownListener || listener.name === after.ownListener;
    if (isOwn && part !== undefined) return [{ ...part, routes }];
    if (isOwn && routes.length === 0) return [];
    const tls = listener.tls && withCertificates(listener.tls, goneCertificates, part);
    return [
      routes === listener.routes && tls === listener.tls ? listener : { ...listener, ...(tls && { tls }), routes },
    ];
  });
}

type Tls = NonNullable<Listener['tls']>;

/** New certificates go to the end, because the first one is the default for all sites. */
function withCertificates(tls: Tls, gone: readonly string[], part: Listener | undefined): Tls {
  const missing = (part?.tls?.certificates ?? []).filter((name) => !tls.certificates.includes(name));
  const staying = tls.certificates.filter((name) => !gone.includes(name));
  if (missing.length === 0 && staying.length === tls.certificates.length) return tls;
  return { ...tls, certificates: [...staying, ...missing] };
}

/** The routes of a host that has some already stay in their place, because others may have been ordered around them. */
function withRoutesOf(routes: readonly Route[], host: string, own: readonly Route[]): readonly Route[] {
  const lastAt = routes.findLastIndex((route) => isForHost(route, host));
  if (lastAt === -1) return own.length === 0 ? routes : routes.toSpliced(positionFor(routes, host), 0, ...own);
  const old = routes.flatMap((route, at) => (isForHost(route, host) ? { route, at } : []));
  // A route that stays keeps its side of the routes for many hosts. A new one goes to the place of its successor.
  const places = new Map<number, Route[]>();
  // A wildcard that gets its first route for all requests must not hide the hosts below it.
  const isWidened = host.startsWith('*') && old.every(({ route }) => isConditional(route));
  let place = isWidened ? Math.max(lastAt, lastBelow(routes, host)) : lastAt;
  for (const route of own.toReversed()) {
    place = old.findLast((other) => other.at <= place && hasSameRequests(other.route, route))?.at ?? place;
    places.set(place, [route, ...(places.get(place) ?? [])]);
  }
  return routes.flatMap((route, at) => [...(isForHost(route, host) ? [] : [route]), ...(places.get(at) ?? [])]);
}

const hasSameRequests = (a: Route, b: Route): boolean => hidesRoute(a, b) && hidesRoute(b, a);

/**
 * A new host goes ahead of the routes for many hosts, so that it gets all of its requests. It stays behind leading
 * refusals, such as one of `/.git` for all sites. A wildcard also stays behind the more specific hosts that it would hide.
 */
function positionFor(routes: readonly Route[], host: string): number {
  const isTaker = (route: Route): boolean =>
    !route.passthrough &&
    !isForOtherHost(route.match, host) &&
    coversHost(hostOf(route), host) &&
    !(isConditional(route) && refusesAll(route));
  const takerAt = routes.findIndex(isTaker);
  if (takerAt === -1) return routes.length;
  if (!host.startsWith('*')) return takerAt;
  return Math.max(takerAt, lastBelow(routes, host) + 1);
}

/** Returns the position of the last route for a name below the wildcard. Routes behind a default route get no requests. */
function lastBelow(routes: readonly Route[], wildcard: string): number {
  const end = routes.findIndex((route) => hidesRoute(route, { match: { host: wildcard } }));
  const reached = end === -1 ? routes : routes.slice(0, end);
  return reached.findLastIndex((route) => !route.passthrough && coversHost(wildcard, hostOf(route)));
}
