/** A listener in the routing table. Matches requests to routes and decides which peers are trusted. */
import {
  EncodedItem,
  isSame,
  type ListenerSpec,
  routeForwards,
  type RouteKey,
  routeKey,
  type RouteSpec,
  type Splice,
} from '@flotilla/shared';
import { CidrSet } from './cidr.ts';
import { CompiledRoute, type NewestPools } from './compiled-route.ts';
import { pathKeys } from './filter-condition.ts';
import { isAmbiguousPath, readPath, withoutDotSegments, withoutLeadingHost } from './path-normalization.ts';
import { hasLowerCase, OTHER_PATH, otherHost, type Reading, type RouteQuery, someReading } from './readings.ts';
import { RouteIndex } from './route-index.ts';
import type { Ambiguity, ListenerTable, ResolvedRoute, RouteTable } from './table.ts';

/** A route that is not compiled yet is compiled when it is first used. */
type StoredRoute = CompiledRoute | EncodedItem<RouteSpec> | RouteSpec;

export class CompiledListener implements ListenerTable {
  readonly spec: ListenerSpec;
  passesThrough = false;
  /** False only if no route reads the path. It merely saves work, so removing a route does not reset it. */
  #readsPaths = false;
  /** Set by `#match` when it evaluates a condition on a header, cookie or query parameter. */
  #hasReadValues = false;
  /** Routes from a large update stay encoded until they are first used. */
  #routes: StoredRoute[] = [];
  readonly #newest: NewestPools;
  #byHost = new RouteIndex();
  #bySni = new RouteIndex();
  readonly #proxies: CidrSet;
  readonly #proxyProtocolPeers: CidrSet;

  constructor(spec: ListenerSpec, newest: NewestPools) {
    this.#newest = newest;
    this.spec = spec;
    this.#proxies = new CidrSet(spec.trustedProxies);
    this.#proxyProtocolPeers = new CidrSet(spec.proxyProtocol.trusted);
  }

  /** Appends a route. Must be called in configuration order. */
  addRoute(key: RouteKey, route: StoredRoute): void {
    this.#index(key, this.#routes.length);
    this.#routes.push(route);
  }

  /** Returns a listener in which a few routes are replaced. This one stays as it is, for the requests in progress. */
  withSplice({ at, removedCount, added }: Splice<RouteSpec>): CompiledListener {
    const next = new CompiledListener(this.spec, this.#newest);
    const routes = added.map((spec) => new CompiledRoute(spec, this.#newest));
    next.#routes = this.#routes.toSpliced(at, removedCount, ...routes);
    const keys = added.map((spec) => routeKey(spec));
    const hasSameKeys =
      removedCount === added.length &&
      keys.every((key, offset) => isSame(key, routeKey(this.#route(at + offset).spec)));
    next.#byHost = hasSameKeys ? this.#byHost : this.#byHost.toSpliced(at, removedCount, added.length);
    next.#bySni = hasSameKeys ? this.#bySni : this.#bySni.toSpliced(at, removedCount, added.length);
    next.#readsPaths = this.#readsPaths;
    next.passesThrough = this.passesThrough && !next.#bySni.isEmpty;
    if (!hasSameKeys) for (const [offset, key] of keys.entries()) next.#index(key, at + offset);
    return next;
  }

  #index({ host, sni, readsPath }: RouteKey, position: number): void {
    const isHttps = this.spec.protocol === 'https';
    const isPassthrough = isHttps && sni !== null;
    if (!isPassthrough) this.#byHost.add(host, position);
    if (isPassthrough || !isHttps) this.#bySni.add(sni, position);
    this.passesThrough ||= isPassthrough;
    this.#readsPaths ||= readsPath;
  }

  routes(): IteratorObject<RouteTable> {
    return this.#routes.keys().map((position) => this.#route(position));
  }

  /** Returns the routes that are tried for the requests of a host, in their order. */
  candidatesFor(host: string): CompiledRoute[] {
    return this.#byHost.candidates(host).map((position) => this.#route(position));
  }

  #route(position: number): CompiledRoute {
    const route = this.#routes[position] as StoredRoute;
    if (route instanceof CompiledRoute) return route;
    const spec = route instanceof EncodedItem ? route.decode() : route;
    return (this.#routes[position] = new CompiledRoute(spec, this.#newest));
  }

  #routeOrNull(position: number): CompiledRoute | null {
    return position < 0 ? null : this.#route(position);
  }

  matchHttp(request: RouteQuery): CompiledRoute | null {
    return this.#match(request, request.path, null);
  }

  locate(request: RouteQuery): ResolvedRoute | Ambiguity {
    const { host, path } = request;
    this.#hasReadValues = false;
    if (this.#readsPaths && isAmbiguousPath(path)) {
      const other = otherHost(host);
      if (this.#readsPathsOf(host) || (other !== null && this.#readsPathsOf(other)))
        return this.#locatePath(request, withoutDotSegments(path));
    }
    const route = this.matchHttp(request);
    return this.#mayDiffer(request, route) && this.#avoidsRules(request, [path], route)
      ? 'ambiguous-request'
      : { path, route };
  }

  #locatePath(request: RouteQuery, path: string): ResolvedRoute | Ambiguity {
    const readings = readPath(path);
    if (readings === null) return 'ambiguous-path';
    const route = this.#match(request, readings.key, null);
    const routeOf = (key: string): CompiledRoute | null => this.#match(request, key, OTHER_PATH);
    if (readings.lenient.some((key) => routeOf(key) !== route)) return 'ambiguous-path';
    const keys = pathKeys(path, route?.match ?? null);
    if (keys === null) return 'ambiguous-path';
    // Paths such as `//x/admin` are usually sloppy links, so they may select another route unless that one has rules.
    const others = keys.slice(1 + readings.lenient.length).map(routeOf);
    const isUnserved = (other: CompiledRoute | null): boolean =>
      other === null || other.spec.action.type === 'redirect';
    if (forwards(route) && readings.afterHost.length > 0 && others.some(isUnserved))
      return this.#locatePath(request, withoutLeadingHost(path));
    if (
      others.some((other) => (forwards(route) || !isUnserved(other)) && isStricter(other, route, request, OTHER_PATH))
    )
      return 'ambiguous-path';
    return this.#mayDiffer(request, route) && this.#avoidsRules(request, keys, route)
      ? 'ambiguous-request'
      : { path, route };
  }

  /** Whether a backend will read the request, and could find something in it that selects another route. */
  #mayDiffer({ host, method }: RouteQuery, route: CompiledRoute | null): boolean {
    return (this.#hasReadValues || hasLowerCase(method) || otherHost(host) !== null) && forwards(route);
  }

  #avoidsRules(request: RouteQuery, keys: readonly string[], route: CompiledRoute | null): boolean {
    return someReading(request, keys, (key, reading) =>
      isStricter(this.#match(request, key, reading), route, request, reading),
    );
  }

  #match(request: RouteQuery, path: string, reading: Reading | null): CompiledRoute | null {
    for (const position of this.#byHost.candidates(reading?.host ?? request.host)) {
      const route = this.#route(position);
      if (route.match.readsValues) this.#hasReadValues = true;
      if (route.match.accepts(request, path, reading)) return route;
    }
    return null;
  }

  /** Whether routing for this host depends on the request path. */
  #readsPathsOf(host: string): boolean {
    const first = this.#byHost.find(host, (position) => {
      const { readsPath, match } = this.#route(position);
      return readsPath || match.matchesAll;
    });
    return this.#routeOrNull(first)?.readsPath === true;
  }

  matchSni(sni: string): RouteTable | null {
    return this.#routeOrNull(this.#bySni.find(sni, () => true));
  }

  trustsProxy(ip: string): boolean {
    return this.#proxies.has(ip);
  }

  trustsProxyProtocol(ip: string): boolean {
    return this.spec.proxyProtocol.accept && this.#proxyProtocolPeers.has(ip);
  }
}

const forwards = (route: CompiledRoute | null): boolean => route !== null && routeForwards(route.spec);

/** Whether `other`, the route of a reading of the request, is an access rule or has one that the route `taken` lacks. */
function isStricter(
  other: CompiledRoute | null,
  taken: CompiledRoute | null,
  request: RouteQuery,
  reading: Reading,
): boolean {
  return other !== taken && (other === null || !forwards(other) || other.hasRuleBeyond(taken, request, reading));
}
