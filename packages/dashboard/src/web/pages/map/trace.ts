/** Finds the parts of the map that an explanation of the node mentions. The map does no routing of its own. */
import { percent } from '../../ui/format.ts';
import type { Explained } from '../explain/use-explanation.ts';
import { backendId, type Graph, listenerId, poolId, routeId } from './graph.ts';
import type { TracedPath } from './model.ts';

/** What the boxes on the path of a URL show in addition. */
export interface Marks {
  readonly routeId: string | undefined;
  /** Positions in the list of the listener's and the route's filters. */
  readonly skippedFilters: ReadonlySet<number>;
  /** The share of each backend that can get the request, or `chosen`. */
  readonly backends: ReadonlyMap<string, string>;
}

export function trace(graph: Graph, { query, route, explanation }: Explained): TracedPath & Marks {
  const find = (id: string | undefined) => graph.byId.get(id ?? '') ?? [];
  const pools = explanation.pools.filter(({ splitRatio }) => splitRatio > 0);
  const backends = new Map(
    pools.flatMap(({ pool, choice, candidates }): [string, string][] =>
      choice === null
        ? candidates
            .filter(({ shareRatio }) => shareRatio > 0)
            .map(({ backend, shareRatio }) => [backendId(pool, backend), percent(shareRatio)])
        : [[backendId(pool, choice), 'chosen']],
    ),
  );
  const id = route && routeId(query.listener, route.key);
  const pinned = [
    listenerId(query.listener),
    id,
    ...pools.flatMap(({ pool, choice }) => [poolId(pool), choice === null ? undefined : backendId(pool, choice)]),
  ].flatMap(find);

  const addresses = graph.byId.get(listenerId(query.listener))?.inputs ?? [];
  const host = (query.host ?? '').replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
  const named = addresses.filter(
    ({ title, subject }) => title === host || (subject.kind === 'address' && subject.dnsNames.includes(host)),
  );
  return {
    parts: new Set([...(named.length > 0 ? named : addresses), ...pinned, ...backends.keys().toArray().flatMap(find)]),
    pinned,
    routeId: id,
    skippedFilters: new Set(explanation.filters.flatMap(({ applies }, at) => (applies ? [] : [at]))),
    backends,
  };
}
