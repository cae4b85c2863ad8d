/** The responses of one release over time, for each group. */
import {
  addResponses,
  badResponsesIn,
  noResponses,
  type ResponseCounts,
  type ResponseRow,
} from '../responses/index.ts';
import type { Baseline } from './baseline.ts';

const GROUPS_MAX_COUNT = 2_000;
/** If a group has more points, its older ones are merged in pairs. */
const POINTS_MAX_COUNT = 400;
const CLIENTS_PER_POINT_COUNT = 8;
/** Bad responses within this time may have one cause, such as a page with thirty images, and are one observation. */
const BURST_MS = 500;

type Counts = Readonly<ResponseCounts>;

/** The responses of a group in a short period that ended at `atMs`. */
export interface Point {
  readonly atMs: number;
  /** How many independent observations the period can contain. */
  readonly burstsCount: number;
  readonly counts: ResponseCounts;
  /** The part of `counts` that belongs to some named clients, preferably those with bad responses. */
  readonly byClient: Map<string, ResponseCounts>;
}

export class Timeline {
  readonly groups = new Map<string, Point[]>();
  /** The sum of the points of each group. */
  readonly totals = new Map<string, ResponseCounts>();
  readonly #baseline: Baseline;
  #lastMs: number | undefined;

  constructor(baseline: Baseline) {
    this.#baseline = baseline;
  }

  /** Takes what has happened since the previous call, which may be nothing. */
  add(rows: readonly ResponseRow[], atMs: number): void {
    const burstsCount = Math.max(1, Math.floor((atMs - (this.#lastMs ?? atMs)) / BURST_MS));
    this.#lastMs = atMs;
    for (const [client, narrowest, added] of rows) {
      const own = addResponses(noResponses(), added);
      for (const [group, counts] of this.#baseline.spread(narrowest, own)) {
        const point = this.#pointOf(group, atMs, burstsCount);
        if (point === null) continue;
        addResponses(point.counts, counts);
        addResponses(this.totals.getOrInsertComputed(group, noResponses), counts);
        if (client !== '') addClient(point, client, counts);
      }
    }
  }

  /** Returns the sum of a group, optionally for a period and without one client. */
  sum(group: string, sinceMs = -Infinity, leftOut: string | null = null, untilMs = Infinity): ResponseCounts {
    const sum = noResponses();
    if (sinceMs === -Infinity && leftOut === null && untilMs === Infinity)
      return addResponses(sum, this.totals.get(group) ?? {});
    for (const point of this.groups.get(group) ?? [])
      if (point.atMs >= sinceMs && point.atMs <= untilMs) addResponses(sum, without(point, leftOut));
    return sum;
  }

  #pointOf(group: string, atMs: number, burstsCount: number): Point | null {
    // Endless paths must not keep out a method, whose name has no slash.
    if (!this.groups.has(group) && this.groups.size >= GROUPS_MAX_COUNT && group.includes('/')) return null;
    const points = this.groups.getOrInsertComputed(group, () => []);
    const last = points.at(-1);
    if (last?.atMs === atMs) return last;
    if (points.length >= POINTS_MAX_COUNT) points.unshift(...mergePairs(points.splice(0, POINTS_MAX_COUNT / 2)));
    const point = { atMs, burstsCount, counts: noResponses(), byClient: new Map() };
    points.push(point);
    return point;
  }
}

export function without({ counts, byClient }: Point, client: string | null): Counts {
  const own = client === null ? undefined : byClient.get(client);
  if (own === undefined) return counts;
  const rest = { ...counts };
  for (const name of Object.keys(rest) as (keyof Counts)[]) rest[name] -= own[name];
  return rest;
}

/** If there is no room, the client with the fewest bad responses loses its name. */
function addClient({ byClient }: Point, client: string, counts: Counts): void {
  addResponses(byClient.getOrInsertComputed(client, noResponses), counts);
  if (byClient.size <= CLIENTS_PER_POINT_COUNT) return;
  const [least] = [...byClient].reduce((a, b) => (badResponsesIn(b[1]) <= badResponsesIn(a[1]) ? b : a));
  byClient.delete(least);
}

function mergePairs(points: readonly Point[]): Point[] {
  return points.flatMap((point, at) => {
    const earlier = points[at - 1];
    if (at % 2 === 0 || earlier === undefined) return [];
    addResponses(point.counts, earlier.counts);
    for (const [client, counts] of earlier.byClient) addClient(point, client, counts);
    return { ...point, burstsCount: point.burstsCount + earlier.burstsCount };
  });
}
