/** Finds the site of a route or of a failed request, and the pools that clients use. It is built only if something fails. */
import {
  type AccessRecord,
  type FilterConfig,
  type ListenerSpec,
  routeId,
  type RouteSpec,
  routeSplit,
} from '@flotilla/shared';
import { poolsOf } from '../../metrics/pool-family.ts';

/** The routes of a listener that have the same host and the same pools. Their traffic is evaluated together. */
export interface SitePart {
  readonly key: string;
  readonly listener: string;
  readonly host: string | null;
  readonly pools: readonly string[];
  readonly isStream: boolean;
}

interface Entry {
  readonly route: RouteSpec;
  readonly part: SitePart;
}

interface ListenerIndex {
  /** For the failures that belong to no route. All requests of the listener count for it. */
  readonly whole: SitePart;
  readonly byId: ReadonlyMap<string, SitePart>;
  readonly byHost: ReadonlyMap<string | null, readonly Entry[]>;
}

export class RouteIndex {
  readonly #specs: ReadonlyMap<string, ListenerSpec>;
  readonly #listeners = new Map<string, ListenerIndex>();
  #usedPools: ReadonlySet<string> | undefined;

  constructor(listeners: readonly ListenerSpec[]) {
    this.#specs = new Map(listeners.map((spec) => [spec.name, spec]));
  }

  /** A pool behind a maintenance page is not in use. */
  usesPool(name: string): boolean {
    this.#usedPools ??= new Set(
      [...this.#specs.values()]
        .filter(({ filters }) => !isInMaintenance(filters))
        .flatMap((spec) =>
          poolsOf({ ...spec, routes: spec.routes.filter(({ filters }) => !isInMaintenance(filters)) }),
        ),
    );
    return this.#usedPools.has(name);
  }

  ofListener(listener: string): SitePart | undefined {
    return this.#indexOf(listener)?.whole;
  }

  ofRoute(listener: string, id: string): SitePart | undefined {
    return this.#indexOf(listener)?.byId.get(id);
  }

  /** A line does not name its route, but its host, pool and path nearly always determine the part. */
  ofFailure({ listener, host, serverName, pool = '', target, method }: AccessRecord): SitePart | undefined {
    const index = this.#indexOf(listener);
    if (index === undefined || (!index.whole.isStream && method === undefined)) return index?.whole;
    const fits = ({ route, part }: Entry): boolean =>
      pool === '' ? target !== undefined && matchesPath(route, target) : part.pools.includes(pool);
    for (const pattern of hostPatterns(host ?? serverName ?? '')) {
      const entry = index.byHost.get(pattern)?.find(fits);
      if (entry !== undefined) return entry.part;
    }
    return index.whole;
  }

  #indexOf(listener: string): ListenerIndex | undefined {
    const spec = this.#specs.get(listener);
    return spec && this.#listeners.getOrInsertComputed(listener, () => indexListener(spec));
  }
}

function indexListener({ name: listener, protocol, routes }: ListenerSpec): ListenerIndex {
  const isStream = protocol !== 'http' && protocol !== 'https';
  const entries = routes.map((route): Entry => {
    const host = route.match.host ?? route.match.sni;
    const pools = routeSplit(route).map(({ pool }) => pool);
    return { route, part: { key: `${listener}/${host ?? ''}/${pools.join()}`, listener, host, pools, isStream } };
  });
  return {
    whole: { key: listener, listener, host: null, pools: [], isStream },
    // Of several routes with the same conditions, the first gets the requests.
    byId: new Map(entries.toReversed().map(({ route, part }) => [routeId(route), part])),
    byHost: Map.groupBy(entries, ({ part }) => part.host),
  };
}

/** Returns the host patterns with which a route would match this Host header, the most specific first. */
function hostPatterns(header: string): (string | null)[] {
  const host = header.toLowerCase().replace(/\.?(:\d*)?$/, '');
  const labels = host.split('.');
  return [host, ...labels.slice(1).map((_, at) => `*.${labels.slice(at + 1).join('.')}`), null];
}

function matchesPath({ match: { path, pathPrefix } }: RouteSpec, target: string): boolean {
  return path === null ? target.startsWith(pathPrefix ?? '') : target.split('?', 1)[0] === path;
}

function isInMaintenance(filters: readonly FilterConfig[] = []): boolean {
  return filters.some((filter) => filter.type === 'maintenance' && filter.enabled && filter.when === undefined);
}
