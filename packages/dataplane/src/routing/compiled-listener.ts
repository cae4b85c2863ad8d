/**
 * One listener of the routing table: which of its routes takes a request, and whom of its peers it believes.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ListenerSpec, RouteSpec } from '@flotilla/shared';
import { CidrSet } from './cidr.ts';
import { generousKey, isDeceptive, isOddPath, pathKey, withoutDotSegments } from './path-reading.ts';
import { RouteIndex } from './route-index.ts';
import { RouteMatch } from './route-match.ts';
import type { Asked } from './route-match.ts';
import type { ListenerTable, Place, RouteTable } from './table.ts';

/** After this many routes in a row were changed or removed, the following ones are compiled again. */
const LOOK_AHEAD_COUNT = 8;

export class CompiledListener implements ListenerTable {
  readonly spec: ListenerSpec;
  readsPaths = false;
  readonly routes: RouteTable[] = [];
  readonly #matches: RouteMatch[] = [];
  readonly #byHost = new RouteIndex();
  readonly #bySni = new RouteIndex();
  readonly #proxies: CidrSet;
  readonly #proxyProtocolPeers: CidrSet;

  /** While routes are added: the listener that this one replaces, and the first of its routes that has not been passed. */
  #previous: CompiledListener | undefined;
  #previousAt = 0;

  constructor(spec: ListenerSpec, previous?: ListenerTable) {
    if (previous instanceof CompiledListener) this.#previous = previous;
    this.spec = spec;
    this.#proxies = new CidrSet(spec.trustedProxies);
    this.#proxyProtocolPeers = new CidrSet(spec.proxyProtocol.trusted);
  }

  /**
   * In the order of the configuration, then `finish`. Unchanged routes are reused: thousands of new ones that survive would make the
   * next garbage collection stall traffic.
   */
  addRoute(spec: RouteSpec, compile: (spec: RouteSpec) => RouteTable): void {
    const { route, match } = this.#reuse(spec) ?? { route: compile(spec), match: new RouteMatch(spec) };
    this.#byHost.add(route.spec.match.host, this.routes.length);
    this.#bySni.add(route.spec.match.sni, this.routes.length);
    this.routes.push(route);
    this.#matches.push(match);
    this.readsPaths ||= match.readsPath;
  }

  finish(): void {
    this.#previous = undefined;
  }

  #reuse(spec: RouteSpec): { readonly route: RouteTable; readonly match: RouteMatch } | null {
    const previous = this.#previous;
    if (previous === undefined) return null;
    const end = Math.min(this.#previousAt + LOOK_AHEAD_COUNT, previous.routes.length);
    for (let at = this.#previousAt; at < end; at++) {
      const route = previous.routes[at] as RouteTable;
      if (route.spec.match.host !== spec.match.host || !isDeepStrictEqual(route.spec, spec)) continue;
      this.#previousAt = at + 1;
      return { route, match: previous.#matches[at] as RouteMatch };
    }
    return null;
  }

  matchHttp(host: string, path: string, method: string, header: Asked['header']): RouteTable | null {
    const position = this.#byHost.find(host, (at) => (this.#matches[at] as RouteMatch).accepts(path, method, header));
    return this.routes[position] ?? null;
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
    const position = this.#byHost.find(host, (at) =>
      (this.#matches[at] as RouteMatch).acceptsGenerously(path, method, header),
    );
    return this.routes[position] ?? null;
  }

  /** Whether the path of a request for this host can make a difference. */
  #readsPathsOf(host: string): boolean {
    const first = this.#byHost.find(host, (at) => {
      const { readsPath, takesAll } = this.#matches[at] as RouteMatch;
      return readsPath || takesAll;
    });
    return this.#matches[first]?.readsPath === true;
  }

  matchSni(sni: string): RouteTable | null {
    return this.routes[this.#bySni.find(sni, () => true)] ?? null;
  }

  trustsProxy(ip: string): boolean {
    return this.#proxies.has(ip);
  }

  trustsProxyProtocol(ip: string): boolean {
    return this.spec.proxyProtocol.accept && this.#proxyProtocolPeers.has(ip);
  }
}
