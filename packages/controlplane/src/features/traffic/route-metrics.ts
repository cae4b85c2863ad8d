/** The Prometheus series of named routes. */
import { ROUTE_COUNT, ROUTE_COUNTS_LENGTH, type RouteCounts, type StoredListener } from '@flotilla/shared';
import { type Family, family, histogramLines } from '../../metrics/exposition.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';

/** Each name has 21 series. The routes of further names are counted together. */
const NAMES_MAX_COUNT = 1_000;
/** No route can have this name. */
const OTHERS = '(others)';

interface Totals {
  readonly labels: RouteLabels;
  readonly counts: Float64Array;
}

export class RouteMetrics {
  readonly #state: () => ReadonlyState | undefined;
  /** By `listener/name`. The names of a listener that are beyond the limit share one object. */
  #totals = new Map<string, Totals>();
  #isStale = true;

  constructor(state: () => ReadonlyState | undefined) {
    this.#state = state;
  }

  /** Call it when routes may have been named or removed. */
  invalidate(): void {
    this.#isStale = true;
  }

  add({ keys, names, counts }: RouteCounts): void {
    for (const [position, name] of names.entries()) {
      if (name === '') continue;
      const [listener = ''] = keys[position]?.split('/', 1) ?? [];
      const totals = this.#current().get(`${listener}/${name}`)?.counts;
      for (let at = 0; totals !== undefined && at < ROUTE_COUNTS_LENGTH; at++)
        totals[at] = (totals[at] ?? 0) + (counts[position * ROUTE_COUNTS_LENGTH + at] ?? 0);
      if (totals === undefined || !isStreamListener(this.#state()?.listeners.get(listener))) continue;
      // Routine endings of streams, such as an idle timeout or a denied client, are not failures.
      const routineCount = counts[position * ROUTE_COUNTS_LENGTH + ROUTE_COUNT.clientErrors] ?? 0;
      totals[ROUTE_COUNT.errors] = (totals[ROUTE_COUNT.errors] ?? 0) - routineCount;
    }
  }

  families(): Family[] {
    const all = [...new Set(this.#current().values())];
    const counter = (name: string, positions: readonly number[], help: string): Family => {
      const sumOf = (counts: Float64Array): number => positions.reduce((sum, at) => sum + (counts[at] ?? 0), 0);
      return family(
        'counter',
        name,
        help,
        all.map(({ labels, counts }) => [labels, sumOf(counts)]),
      );
    };
    const name = 'flotilla_route_request_duration_seconds';
    const lines = all.flatMap(({ labels, counts }) =>
      histogramLines(
        name,
        labels,
        counts.subarray(ROUTE_COUNT.firstBucket),
        (counts[ROUTE_COUNT.durationSum] ?? 0) / 10_000,
      ),
    );
    return [
      counter(
        'flotilla_route_requests_total',
        [ROUTE_COUNT.requests],
        'Completed requests and streams of named routes.',
      ),
      counter(
        'flotilla_route_errors_total',
        [ROUTE_COUNT.errors, ROUTE_COUNT.broken],
        '5xx or broken responses and failed streams of named routes.',
      ),
      { name, type: 'histogram', help: 'Duration of the HTTP requests of named routes.', lines },
    ];
  }

  /** Series start at zero, so that alerts see the first error. A name that has its own series keeps them. */
  #current(): ReadonlyMap<string, Totals> {
    const state = this.#isStale ? this.#state() : undefined;
    if (state === undefined) return this.#totals;
    this.#isStale = false;
    const series = new Map(Array.from(this.#totals.values(), (totals) => [keyOf(totals.labels), totals]));
    const named = new Map(namedRoutes(state).map((labels) => [keyOf(labels), labels]));
    const ordered = [...named].sort(([a], [b]) => Number(series.has(b)) - Number(series.has(a)));
    this.#totals = new Map();
    for (const [at, [key, own]] of ordered.entries()) {
      const labels = at < NAMES_MAX_COUNT ? own : { ...own, route: OTHERS };
      const create = () => ({ labels, counts: new Float64Array(ROUTE_COUNTS_LENGTH) });
      this.#totals.set(key, series.getOrInsertComputed(keyOf(labels), create));
    }
    return this.#totals;
  }
}

function isStreamListener(listener: StoredListener | undefined): boolean {
  return listener !== undefined && listener.protocol !== 'http' && listener.protocol !== 'https';
}

type RouteLabels = Readonly<Record<'listener' | 'route', string>>;

const keyOf = ({ listener, route }: RouteLabels): string => `${listener}/${route}`;

function namedRoutes({ listeners, providedRoutes }: ReadonlyState): RouteLabels[] {
  const routes = [
    ...[...listeners.entries()].flatMap(([listener, row]) => row.routes.map((route) => ({ listener, route }))),
    ...Array.from(providedRoutes.entries(), ([, row]) => row),
  ];
  return routes.flatMap(({ listener, route: { name } }) => (name === undefined ? [] : { listener, route: name }));
}
