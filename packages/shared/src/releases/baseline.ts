/** What the previous release has done, and which classes are normal for each of its paths. */
import {
  addResponses,
  noResponses,
  parseGroup,
  RESPONSE_CLASSES,
  type ResponseClass,
  type ResponseCounts,
  type ResponseGroups,
  type ResponseRow,
  ResponseTable,
  twinGroup,
  widerGroups,
} from '../responses/index.ts';

/** The group that has all responses. */
export const ALL = 'all';
/** The group of attempts of which only the outcome is known: TCP connections, and the requests at a node of 0.9.0. */
export const UNGROUPED = 'ungrouped';

/** A class is normal for a path from this share. A long poll returns early whenever there is news. */
const NORMAL_RATIO = 0.5;
const NORMAL_HANG_RATIO = 0.1;
const NORMAL_MIN_COUNT = 2;
/** The sums are computed again once the table has grown by this factor. */
const REFRESH_FACTOR = 1.1;

type Counts = Readonly<ResponseCounts>;

export class Baseline {
  readonly #table = new ResponseTable();
  #count = 0;
  #summedCount = 0;
  #groups: ResponseGroups = new Map();
  #normal = new Map<string, ResponseClass[]>();

  add(rows: readonly ResponseRow[]): void {
    this.#table.addRows(rows);
    for (const [, , { total = 0 }] of rows) this.#count += total;
  }

  /**
   * The counts of all groups. The wider ones lack the worst client, so that an earlier scan does not hide lost pages. A path
   * has all its clients, because it may have only one.
   */
  get groups(): ResponseGroups {
    this.#refresh();
    return this.#groups;
  }

  /**
   * Returns what some responses add to each of their groups. A class that is normal for their path, such as the redirect of
   * a login or the wait of a long poll, adds nothing to the wider groups. Otherwise, a server that merely gets more such
   * requests would look worse.
   */
  spread(group: string, counts: Counts): [group: string, counts: Counts][] {
    this.#refresh();
    const known = this.#normal.get(group) ?? this.#normal.get(twinGroup(group)) ?? [];
    const normal = group === UNGROUPED ? (['hang'] as const) : known;
    const passed = normal.length > 0 ? withoutClasses(counts, normal) : counts;
    return [[group, counts], ...[...widerGroups(group), ALL].map((wider): [string, Counts] => [wider, passed])];
  }

  #refresh(): void {
    if (this.#count <= this.#summedCount * REFRESH_FACTOR) return;
    this.#summedCount = this.#count;
    const paths = [...this.#table.groups()].filter(([group]) => parseGroup(group).level === 'path');
    this.#normal = new Map(paths.map(([group, counts]) => [group, normalClassesOf(counts)]));
    const worst = this.#table.worstClient();
    const groups = new Map<string, ResponseCounts>();
    for (const [client, narrowest, own] of this.#table.rows())
      for (const [group, counts] of client === worst ? [] : this.spread(narrowest, addResponses(noResponses(), own)))
        addResponses(groups.getOrInsertComputed(group, noResponses), counts);
    this.#groups = new Map([...groups, ...paths]);
  }
}

/** Returns the counts as if the requests with these results had not been sent. */
export function withoutClasses(counts: Counts, results: readonly (keyof Counts)[]): Counts {
  const rest = { ...counts };
  for (const result of results) [rest.total, rest[result]] = [Math.max(0, rest.total - counts[result]), 0];
  if (counts.total > 0) rest.squares *= rest.total / counts.total;
  return rest;
}

function normalClassesOf(counts: Counts): ResponseClass[] {
  return RESPONSE_CLASSES.filter((name) => {
    const minCount = Math.max(NORMAL_MIN_COUNT, counts.total * (name === 'hang' ? NORMAL_HANG_RATIO : NORMAL_RATIO));
    return name !== 'success' && counts[name] >= minCount;
  });
}
