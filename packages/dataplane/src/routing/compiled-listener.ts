/**
 * One listener of the routing table: which of its routes takes a request, and whom of its peers it believes.
 */
import { EncodedItem } from '@flotilla/shared';
import type { ListenerSpec, RouteKey, RouteSpec } from '@flotilla/shared';
import { CidrSet } from './cidr.ts';
import { CompiledRoute, type NewestPools } from './compiled-route.ts';
import { generousKey, isDeceptive, isOddPath, pathKey, withoutDotSegments } from './path-reading.ts';
import { RouteIndex } from './route-index.ts';
import type { Asked } from './route-match.ts';
import type { ListenerTable, Place, RouteTable } from './table.ts';

export class CompiledListener implements ListenerTable {
  readonly spec: ListenerSpec;
  readsPaths = false;
  /** Those of a large update stay encoded until they are first used. */
  readonly #routes: (CompiledRoute | EncodedItem<RouteSpec>)[] = [];
  readonly #newest: NewestPools;
  readonly #byHost = new RouteIndex();
  readonly #bySni = new RouteIndex();
  readonly #proxies: CidrSet;
  readonly #proxyProtocolPeers: CidrSet;

  constructor(spec: ListenerSpec, newest: NewestPools) {
    this.#newest = newest;
    this.spec = spec;
    this.#proxies = new CidrSet(spec.trustedProxies);
    this.#proxyProtocolPeers = new CidrSet(spec.proxyProtocol.trusted);
  }

  /** In the order of the configuration. */
  addRoute({ host, sni, readsPath }: RouteKey, route: CompiledRoute | EncodedItem<RouteSpec>): void {
    this.#byHost.add(host, this.#routes.length);
    this.#bySni.add(sni, this.#routes.length);
    this.#routes.push(route);
    this.readsPaths ||= readsPath;
  }

  routes(): IteratorObject<RouteTable> {
    return this.#routes.keys().map((position) => this.#route(position));
  }

  #route(position: number): CompiledRoute {
    const route = this.#routes[position] as CompiledRoute | EncodedItem<RouteSpec>;
    if (route instanceof EncodedItem) return (this.#routes[position] = new CompiledRoute(route.decode(), this.#newest));
    return route;
  }

  #found(position: number): CompiledRoute | null {
    return position < 0 ? null : this.#route(position);
  }

  matchHttp(host: string, path: string, method: string, header: Asked['header']): RouteTable | null {
    return this.#found(this.#byHost.find(host, (at) => this.#route(at).match.accepts(path, method, header)));
  }

  locate(asked: Asked): Place | null {
    const { host, path, method, header } = asked;
    if (!isOddPath(path) || !this.#readsPathsOf(host))
      return { path, route: this.matchHttp(host, path, method, header) };
    const resolved = withoutDotSegments(path);
    const key = pathKey(resolved);
    const generous = generousKey(key);
    if (isDeceptive(generous)) return null;
    const route = this.matchHttp(host, key, method, header);
    if (generous === key) return { path: resolved, route };
    const other = this.#matchGenerously({ host, path: withoutDotSegments(generous), method, header });
    return other === route ? { path: resolved, route } : null;
  }

  #matchGenerously({ host, path, method, header }: Asked): RouteTable | null {
    return this.#found(this.#byHost.find(host, (at) => this.#route(at).match.acceptsGenerously(path, method, header)));
  }

  /** Whether the path of a request for this host can make a difference. */
  #readsPathsOf(host: string): boolean {
    const first = this.#byHost.find(host, (at) => {
      const { readsPath, takesAll } = this.#route(at).match;
      return readsPath || takesAll;
    });
    return this.#found(first)?.match.readsPath === true;
  }

  matchSni(sni: string): RouteTable | null {
    return this.#found(this.#bySni.find(sni, () => true));
  }

  trustsProxy(ip: string): boolean {
    return this.#proxies.has(ip);
  }

  trustsProxyProtocol(ip: string): boolean {
    return this.spec.proxyProtocol.accept && this.#proxyProtocolPeers.has(ip);
  }
}
