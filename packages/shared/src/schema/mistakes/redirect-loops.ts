/** Finds redirects that lead back to their route through others, such as those of two names to each other. */
import type { ErrorDetail } from '../../errors.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { RouteConfig } from '../routes/route.ts';
import { DEFAULT_PORTS, dependsOnlyOnUrl, targetOf } from './listeners.ts';
import { hostOf, shareUrls } from './urls.ts';

const HOPS_MAX_COUNT = 4;

interface Hop {
  readonly listener: ListenerConfig;
  readonly route: RouteConfig;
  readonly host: string;
  readonly path: string;
}

export function* redirectLoops(
  listeners: readonly ListenerConfig[],
  includes: (name: string) => boolean,
): Generator<ErrorDetail> {
  const redirects = new Redirects(listeners);
  const reported = new Set<RouteConfig>();
  for (const [at, listener] of listeners.entries())
    for (const [position, route] of includes(listener.name) ? listener.routes.entries() : []) {
      const host = route.redirect && hostOf(route.match);
      if (host === null || host.startsWith('*') || reported.has(route)) continue;
      const loop = redirects.loopFrom({
        listener,
        route,
        host,
        path: route.match.path ?? route.match.pathPrefix ?? '/',
      });
      // A route that redirects to itself has its own warning.
      if (loop.every((hop) => hop.route === route)) continue;
      for (const hop of loop) reported.add(hop.route);
      const others = loop.slice(1).map((hop) => `${hop.listener.protocol}://${hop.host}${hop.path}`);
      yield {
        path: `listeners[${at}].routes[${position}].redirect`,
        message: `leads back to this route through ${others.join(' and ')}, so clients are redirected forever; let one of these routes serve the site`,
      };
    }
}

class Redirects {
  readonly #listeners: readonly ListenerConfig[];
  /** The positions of each listener's routes by their exact host, or under `*`. */
  readonly #positions = new Map<ListenerConfig, Map<string, number[]>>();

  constructor(listeners: readonly ListenerConfig[]) {
    this.#listeners = listeners;
  }

  /** Returns the hops of a loop that is certain, or none. */
  loopFrom(start: Hop): Hop[] {
    const hops = [start];
    for (let hop = this.#next(start); hop !== null && hops.length <= HOPS_MAX_COUNT; hop = this.#next(hop)) {
      if (hop.route === start.route && hop.path === start.path) {
        // A name that no route mentions may belong to another server.
        const named = hops.map(({ route }) => hostOf(route.match));
        return hops.every(({ host }) => named.includes(host)) ? hops : [];
      }
      hops.push(hop);
    }
    return [];
  }

  #next(hop: Hop): Hop | null {
    const { redirect, match } = hop.route;
    const target = redirect && dependsOnlyOnUrl(match) ? targetOf(redirect, hop.listener) : null;
    if (target === null) return null;
    const scheme = target.scheme ?? hop.listener.protocol;
    const keepsOrigin = target.host === null && scheme === hop.listener.protocol;
    const port = target.port ?? (keepsOrigin ? hop.listener.port : DEFAULT_PORTS[scheme]);
    const [listener, second] = this.#listeners.filter((each) => each.port === port && each.protocol === scheme);
    if (listener === undefined || second !== undefined) return null;
    const url = { host: hostOf(target) ?? hop.host, path: target.path ?? hop.path };
    const positions = this.#positions.getOrInsertComputed(listener, positionsByHost);
    const route = [...(positions.get(url.host) ?? []), ...(positions.get('*') ?? [])]
      .toSorted((a, b) => a - b)
      .map((at) => listener.routes[at])
      .find((each) => each !== undefined && !each.passthrough && shareUrls(each.match, url));
    return route === undefined ? null : { listener, route, ...url };
  }
}

function positionsByHost({ routes }: ListenerConfig): Map<string, number[]> {
  const positions = new Map<string, number[]>();
  for (const [at, { match }] of routes.entries())
    positions.getOrInsert(hostOf(match)?.replace(/^\*.*/, '*') ?? '*', []).push(at);
  return positions;
}
