/** Finds the routes that may share requests with given conditions, without comparing all pairs of a long list. */
import { type AnyRoute, isForOtherHost, mayOverlap, type RequestSet, requestSet } from '../route-order/index.ts';

export interface PlacedRoute {
  readonly at: number;
  readonly route: AnyRoute;
  readonly set: RequestSet;
}

/** A tree of host labels or path segments. Routes can overlap only if one is at or below the node of the other. */
class Tree {
  readonly #own: PlacedRoute[] = [];
  readonly #below: PlacedRoute[] = [];
  #children: Map<string, Tree> | undefined;

  add([step, ...rest]: readonly string[], placed: PlacedRoute): void {
    (step === undefined ? this.#own : this.#below).push(placed);
    if (step !== undefined)
      (this.#children ??= new Map<string, Tree>()).getOrInsertComputed(step, () => new Tree()).add(rest, placed);
  }

  related([step, ...rest]: readonly string[]): PlacedRoute[][] {
    return [this.#own, ...(step === undefined ? [this.#below] : (this.#children?.get(step)?.related(rest) ?? []))];
  }
}

const DEPTH_MAX_COUNT = 8;
const labelsOf = ({ host }: RequestSet): string[] => (host.match(/[^.*]+/g) ?? []).slice(-DEPTH_MAX_COUNT).toReversed();
const segmentsOf = ({ path }: RequestSet): string[] => (path.match(/[^/]+/g) ?? []).slice(0, DEPTH_MAX_COUNT);
const sizeOf = (lists: readonly PlacedRoute[][]): number => lists.reduce((sum, { length }) => sum + length, 0);

/** Building the trees costs more than this many scans, and a change of one route needs fewer. */
const SCANS_MAX_COUNT = 32;

export class OverlapIndex {
  readonly #routes: readonly AnyRoute[];
  #trees: { readonly hosts: Tree; readonly paths: Tree } | undefined;
  #scansCount = 0;
  /** The number of routes that were compared so far. */
  comparedCount = 0;

  constructor(routes: readonly AnyRoute[]) {
    this.#routes = routes;
  }

  slice(start: number, count: number): PlacedRoute[] {
    return this.#routes
      .slice(start, start + count)
      .map((route, at) => ({ at: start + at, route, set: requestSet(route.match) }));
  }

  /** The result is in the order of the listener. */
  overlapping(wanted: RequestSet): PlacedRoute[] {
    const found: PlacedRoute[] = [];
    if (this.#scansCount++ < SCANS_MAX_COUNT) {
      this.#routes.forEach((route, at) => {
        if (isForOtherHost(route.match, wanted.host)) return;
        const set = requestSet(route.match);
        if (mayOverlap(set, wanted)) found.push({ at, route, set });
      });
      return found;
    }
    const { hosts, paths } = (this.#trees ??= this.#build());
    const [byHost, byPath] = [hosts.related(labelsOf(wanted)), paths.related(segmentsOf(wanted))];
    const lists = sizeOf(byHost) < sizeOf(byPath) ? byHost : byPath;
    this.comparedCount += sizeOf(lists);
    for (const list of lists) for (const placed of list) if (mayOverlap(placed.set, wanted)) found.push(placed);
    return found.sort((a, b) => a.at - b.at);
  }

  #build() {
    const trees = { hosts: new Tree(), paths: new Tree() };
    for (const placed of this.slice(0, Infinity)) {
      trees.hosts.add(labelsOf(placed.set), placed);
      trees.paths.add(segmentsOf(placed.set), placed);
    }
    return trees;
  }
}
