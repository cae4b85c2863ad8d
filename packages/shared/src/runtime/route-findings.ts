/**
 * Finds routes that never match, access rules that another route bypasses, and requests that lose their protection in a
 * change. Every finding is certain: it follows from the conditions, or from an example that was routed through the list.
 */
import { isSame } from '../merge.ts';
import {
  accessFilters,
  admitsRequests,
  type AnyConditions,
  type AnyFilter,
  type AnyRoute,
  coversRequests,
  hidesRoute,
  isProtected,
  isWholeSite,
  missingFilters,
  refusesAll,
  undercutsRule,
} from '../route-order/index.ts';
import { spliceBetween } from '../splice.ts';
import { candidateRequests, type ExampleRequest, exampleText, meets } from './example-requests.ts';
import { OverlapIndex, type PlacedRoute } from './overlap-index.ts';

export interface RoutedListener {
  readonly protocol: string;
  readonly port: number;
  readonly filters?: readonly AnyFilter[];
  readonly routes: readonly AnyRoute[];
}

export interface RouteFinding {
  readonly kind: 'hidden' | 'bypassed' | 'lost' | 'incomplete';
  /** The position of the route that the message is about. */
  readonly at: number;
  readonly message: string;
  readonly example?: ExampleRequest | undefined;
}

const FINDINGS_MAX_COUNT = 20;
/** Bounds the time for thousands of routes that differ in neither host nor path. A step compares two routes. */
const STEPS_MAX_COUNT = 2_000_000;
const PAIRED_MAX_COUNT = 6;
const STEPS_PER_EXAMPLE_COUNT = 20;

/** With the scope `changed`, problems among the routes that `previous` already had are not searched. */
export function routeFindings(
  listener: RoutedListener,
  previous?: RoutedListener,
  scope: 'all' | 'changed' = 'all',
): RouteFinding[] {
  return new Analysis(listener, previous ?? { ...listener, routes: [] })
    .findings(scope)
    .take(FINDINGS_MAX_COUNT)
    .toArray();
}

class Analysis {
  readonly #listener: RoutedListener;
  readonly #previous: RoutedListener;
  readonly #now: OverlapIndex;
  readonly #before: OverlapIndex;
  /** The access filters of the previous listener that were changed or removed. */
  readonly #dropped: readonly AnyFilter[];
  #stepsCount = 0;

  constructor(listener: RoutedListener, previous: RoutedListener) {
    this.#listener = listener;
    this.#previous = previous;
    this.#now = new OverlapIndex(listener.routes);
    this.#before = new OverlapIndex(previous.routes);
    this.#dropped = missingFilters(listener, previous);
  }

  get #isExhausted(): boolean {
    return this.#stepsCount + this.#now.comparedCount + this.#before.comparedCount > STEPS_MAX_COUNT;
  }

  *findings(scope: 'all' | 'changed'): Generator<RouteFinding> {
    const { at, removedCount, added } = spliceBetween(this.#previous.routes, this.#listener.routes);
    const removed = this.#dropped.length > 0 ? this.#before.slice(0, Infinity) : this.#before.slice(at, removedCount);
    const changed = this.#now.slice(at, added.length);
    // Only the later routes that overlap a changed one can lose requests to it.
    const later = new Map<number, PlacedRoute>();
    const checked = new Map((scope === 'all' ? this.#now.slice(0, Infinity) : []).map((each) => [each.at, each]));
    const hasSameMatch =
      added.length === 1 && removedCount === 1 && isSame(added[0]?.match, this.#previous.routes[at]?.match);
    for (const own of changed) {
      checked.set(own.at, own);
      if (hasSameMatch || this.#isExhausted || at + added.length === this.#listener.routes.length) continue;
      for (const other of this.#now.overlapping(own.set)) {
        if (other.at < at + added.length) continue;
        later.set(other.at, { ...other, at: other.at - added.length + removedCount });
        if (hidesRoute(own.route, other.route) || undercutsRule(own.route, other.route)) checked.set(other.at, other);
      }
    }
    for (const old of removed) yield* this.#losses(old);
    if (this.#dropped.length === 0) for (const old of later.values()) yield* this.#losses(old, changed);
    for (const placed of checked.values()) if (!this.#isExhausted) yield* this.#obstacles(placed);
    if (this.#isExhausted)
      yield {
        kind: 'incomplete',
        at: 0,
        message: 'and the later routes overlap too much to check them all for hidden routes and lost access filters',
      };
  }

  *#obstacles({ at, route, set }: PlacedRoute): Generator<RouteFinding> {
    const earlier = this.#now.overlapping(set).filter((other) => other.at < at);
    const cover = earlier.find((other) => hidesRoute(other.route, route));
    if (cover !== undefined) {
      const example = this.#examples([set.conditions]).find(() => true);
      const such = example === undefined ? '' : `, such as ${this.#text(example)}`;
      const message = `is never reached: routes[${cover.at}] matches all its requests${such}; move it before that route, or remove it`;
      yield { kind: 'hidden', at, message, example };
      return;
    }
    // A refusal names no pool, so nothing shows that it is meant for the sites ahead of it.
    if (!route.pool || !isProtected(route)) return;
    for (const site of earlier.filter((other) => undercutsRule(other.route, route)))
      for (const { type, when = {} } of accessFilters(route)) {
        const example = this.#examples([site.set.conditions, set.conditions, when]).find(
          (request) => applying(site.route, request).length === 0 && this.#select(earlier, request) === site,
        );
        if (example === undefined) continue;
        const message = `is bypassed: routes[${site.at}] sends ${this.#text(example)} to the same pool without the ${type} filter; move it before that route, or give it a host`;
        yield { kind: 'bypassed', at, message, example };
        return;
      }
  }

  /** Reports one request of a previous route that now lacks its protection. `takers` limits the routes that may have it. */
  *#losses(old: PlacedRoute, takers?: readonly PlacedRoute[]): Generator<RouteFinding> {
    if ((!isProtected(old.route) && this.#dropped.length === 0) || this.#isExhausted) return;
    const now = this.#now.overlapping(old.set);
    const lastAt = now.find(({ route }) => hidesRoute(route, old.route))?.at ?? Infinity;
    const exceptions = [this.#listener, ...now.map(({ route }) => route)].flatMap(exceptionsOf);
    for (const taker of takers !== undefined && takers.length < now.length ? takers : now) {
      if (taker.at > lastAt || this.#isExhausted) return;
      if (!admitsRequests(taker.route) || isDefaultRefusal(old, taker)) continue;
      const rules = [...missingFilters(taker.route, old.route), ...this.#dropped].map(({ when = {} }) => when);
      if (refusesAll(old.route)) rules.push({});
      if (rules.length === 0) continue;
      const before = this.#before.overlapping(coversRequests(old.set, taker.set) ? taker.set : old.set);
      if (before.some(({ at, route }) => at < old.at && hidesRoute(route, taker.route))) continue;
      // A request may have reached the old route only as an exception of an earlier one, which is now gone.
      const earlier = before.flatMap(({ at, route }) => (at < old.at ? exceptionsOf(route) : []));
      const hints = combinations(distinct([...exceptions, ...earlier]));
      for (const extra of rules.flatMap((when) => hints.map((hint) => [when, ...hint])))
        for (const example of this.#examples([old.set.conditions, taker.set.conditions, ...extra])) {
          const rule = this.#lostRule(example, old, taker);
          if (
            rule === null ||
            this.#select(before, example)?.at !== old.at ||
            this.#select(now, example)?.at !== taker.at
          )
            continue;
          const message = `serves ${this.#text(example)} without the ${rule} that has protected it so far`;
          yield { kind: 'lost', at: taker.at, message, example };
          return;
        }
    }
  }

  #lostRule(request: ExampleRequest, old: PlacedRoute, taker: PlacedRoute): string | null {
    const before = { filters: [...applying(this.#previous, request), ...applying(old.route, request)] };
    const now = { filters: [...applying(this.#listener, request), ...applying(taker.route, request)] };
    // A route that gives the same requests, or a part of them, another access filter does so on purpose.
    const isReplaced = missingFilters(before, now).length > 0 && coversRequests(old.set, taker.set);
    if (isReplaced || refusesAll(now)) return null;
    const [lost] = missingFilters(now, before);
    if (lost !== undefined) return `${lost.type} filter`;
    return refusesAll(old.route) ? `response ${old.route.respond?.status}` : null;
  }

  *#examples(all: readonly AnyConditions[]): Generator<ExampleRequest> {
    this.#stepsCount += STEPS_PER_EXAMPLE_COUNT;
    for (const request of this.#isExhausted ? [] : candidateRequests(all)) {
      this.#stepsCount += STEPS_PER_EXAMPLE_COUNT;
      if (this.#isExhausted) return;
      if (all.every((conditions) => meets(request, conditions))) yield request;
    }
  }

  #select(routes: readonly PlacedRoute[], request: ExampleRequest): PlacedRoute | undefined {
    this.#stepsCount += routes.length;
    return routes.find(({ route }) => !route.passthrough && meets(request, route.match));
  }

  #text(request: ExampleRequest): string {
    return exampleText(request, this.#listener.protocol, this.#listener.port);
  }
}

/** Returns the access filters that a request must pass, without their conditions. */
const applying = (owner: Pick<AnyRoute, 'filters'>, request: ExampleRequest): AnyFilter[] =>
  accessFilters(owner).flatMap(({ when, ...filter }) => (meets(request, when) ? [filter] : []));

/** Requests that are exempt from a route or a filter are the likeliest to lose it. */
const exceptionsOf = (owner: Pick<AnyRoute, 'match' | 'filters'>): AnyConditions[] =>
  [owner.match, ...accessFilters(owner).map(({ when }) => when)].flatMap((conditions) => conditions?.not ?? []);

const distinct = (conditions: readonly AnyConditions[]): AnyConditions[] => [
  ...new Map(conditions.map((each) => [JSON.stringify(each), each])).values(),
];

/** Returns none of the items, each one, and the pairs of the first few. */
function combinations<T>(items: readonly T[]): T[][] {
  const pairs = items
    .slice(0, PAIRED_MAX_COUNT)
    .flatMap((item, at) => items.slice(0, at).map((other) => [other, item]));
  return [[], ...items.map((item) => [item]), ...pairs];
}

/** A route that refuses all remaining requests is meant to have others added ahead of it. */
const isDefaultRefusal = (old: PlacedRoute, taker: PlacedRoute): boolean =>
  refusesAll(old.route) &&
  isWholeSite(old.set) &&
  coversRequests(old.set, taker.set) &&
  !coversRequests(taker.set, old.set);
