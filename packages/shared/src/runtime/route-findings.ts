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
import {
  ANY_REQUEST,
  candidateRequests,
  type ExampleRequest,
  exampleText,
  exceptionsOf,
  meets,
} from './example-requests.ts';
import { OverlapIndex, type PlacedRoute } from './overlap-index.ts';

export interface RoutedListener {
  readonly protocol: string;
  readonly port: number;
  readonly allow?: readonly string[];
  readonly tls?: { readonly clientCa?: string | null; readonly clientAuth?: string } | null;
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

export interface FindingOptions {
  /** With `changed`, problems among the routes that the previous listener already had are not searched. */
  readonly scope?: 'all' | 'changed';
  /**
   * A site with another pool does not need the filters of the default route that has served its name so far. The caller
   * must then check whether the two pools share a backend.
   */
  readonly allowsOtherSites?: boolean;
}

/** The routes that overlap a previous route after the change, and the exceptions in their conditions. */
interface Surroundings {
  readonly now: readonly PlacedRoute[];
  readonly exceptions: readonly AnyConditions[];
}

export function routeFindings(
  listener: RoutedListener,
  previous?: RoutedListener,
  { scope = 'all', allowsOtherSites = false }: FindingOptions = {},
): RouteFinding[] {
  return new Analysis(listener, previous ?? { ...listener, routes: [] }, allowsOtherSites)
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
  readonly #allowsOtherSites: boolean;
  #stepsCount = 0;

  constructor(listener: RoutedListener, previous: RoutedListener, allowsOtherSites: boolean) {
    this.#allowsOtherSites = allowsOtherSites;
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

  /**
   * Reports at most one request that a previous route protected, and that is served without that protection after the
   * change. The route that serves it is called the taker. If `changed` is given, only those routes can be takers.
   */
  *#losses(old: PlacedRoute, changed?: readonly PlacedRoute[]): Generator<RouteFinding> {
    const hasRuleToLose = isProtected(old.route) || this.#dropped.length > 0;
    if (!hasRuleToLose || this.#isExhausted) return;
    const now = this.#now.overlapping(old.set);
    const exceptions = [this.#listener, ...now.map(({ route }) => route)].flatMap(exceptionsOf);
    // A taker overlaps the old route, and is among the changed routes if these are given. The shorter list is searched.
    const candidates = changed !== undefined && changed.length < now.length ? changed : now;
    // No request of the old route gets past a route that matches them all.
    const lastAt = now.find(({ route }) => hidesRoute(route, old.route))?.at ?? Infinity;
    yield* candidates
      .values()
      .filter((taker) => taker.at <= lastAt && !this.#isExhausted && this.#mayOpen(old, taker))
      .flatMap((taker) => this.#lossesTo(taker, old, { now, exceptions }))
      .take(1);
  }

  /** Whether it counts as a loss if `taker` serves requests of `old` without their rules. */
  #mayOpen(old: PlacedRoute, taker: PlacedRoute): boolean {
    if (!admitsRequests(taker.route)) return false;
    if (!isDefaultFor(old, taker)) return true;
    // A route that refuses all remaining requests is meant to have others added ahead of it.
    if (refusesAll(old.route)) return false;
    const isOtherSite = taker.set.host !== old.set.host && taker.route.pool !== old.route.pool;
    return !(this.#allowsOtherSites && isOtherSite && this.#dropped.length === 0);
  }

  /** Yields the example requests that went to `old`, go to `taker` now, and miss a rule there. */
  *#lossesTo(taker: PlacedRoute, old: PlacedRoute, { now, exceptions }: Surroundings): Generator<RouteFinding> {
    const missing = [...missingFilters(taker.route, old.route), ...this.#dropped].map(({ when = {} }) => when);
    // A route that refuses everything protects its requests under any condition, even without a filter.
    if (refusesAll(old.route)) missing.push({});
    if (missing.length === 0) return;
    const before = this.#before.overlapping(coversRequests(old.set, taker.set) ? taker.set : old.set);
    const earlier = before.filter(({ at }) => at < old.at).map(({ route }) => route);
    const neverReachedOld = earlier.some((route) => hidesRoute(route, taker.route));
    if (neverReachedOld) return;
    // A request may have reached the old route only as an exception of an earlier one, which is now gone.
    const hints = combinations(distinct([...exceptions, ...earlier.flatMap(exceptionsOf)]));
    const examples = missing
      .flatMap((when) => hints.map((hint) => [old.set.conditions, taker.set.conditions, when, ...hint]))
      .values()
      .flatMap((conditions) => this.#examples(conditions));
    const hasMoved = (example: ExampleRequest): boolean =>
      this.#select(before, example)?.at === old.at && this.#select(now, example)?.at === taker.at;
    for (const example of examples) {
      const rule = this.#lostRule(example, old, taker);
      if (rule === null || !hasMoved(example)) continue;
      const message = `serves ${this.#text(example)} without the ${rule} that has protected it so far`;
      yield { kind: 'lost', at: taker.at, message, example };
    }
  }

  /** Names the rule that the request misses if it goes to `taker` instead of `old`, or returns null. */
  #lostRule(request: ExampleRequest, old: PlacedRoute, taker: PlacedRoute): string | null {
    const before = { filters: [...applying(this.#previous, request), ...applying(old.route, request)] };
    const now = { filters: [...applying(this.#listener, request), ...applying(taker.route, request)] };
    // A route that gives the same requests, or a part of them, another access filter does so on purpose.
    const isReplaced = missingFilters(before, now).length > 0 && coversRequests(old.set, taker.set);
    if (isReplaced || refusesAll(now)) return null;
    const [lost] = missingFilters(now, before);
    if (lost === undefined) return refusesAll(old.route) ? `response ${old.route.respond?.status}` : null;
    return lost.type !== 'deny' && this.#gainsClientRule(request, old, taker) ? null : `${lost.type} filter`;
  }

  /** Whether the request newly needs an address or a certificate, which may replace a login as another login may. */
  #gainsClientRule(request: ExampleRequest, old: PlacedRoute, taker: PlacedRoute): boolean {
    const outsider = { ...request, clientIp: ANY_REQUEST.clientIp };
    const rulesOf = (listener: RoutedListener, { route }: PlacedRoute): boolean[] => [
      listener.allow !== undefined && !meets(outsider, { clientIp: listener.allow as string[] }),
      Boolean(listener.tls?.clientCa) && listener.tls?.clientAuth !== 'optional',
      refusesAll({ filters: [...applying(listener, outsider), ...applying(route, outsider)] }),
    ];
    const before = rulesOf(this.#previous, old);
    return rulesOf(this.#listener, taker).some((applies, at) => applies && !before[at]);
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

/** Whether `old` took all remaining requests of its hosts, and `taker` takes only a part of them. */
const isDefaultFor = (old: PlacedRoute, taker: PlacedRoute): boolean =>
  isWholeSite(old.set) && coversRequests(old.set, taker.set) && !coversRequests(taker.set, old.set);
