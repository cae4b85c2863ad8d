/** Collects the responses of two releases, or those before and after a change, and applies the rule. Time is a parameter. */
import {
  addResponses,
  groupPath,
  isScriptPath,
  noResponses,
  parseGroup,
  type ResponseRow,
  widerGroups,
} from '../responses/index.ts';
import { ALL, Baseline, UNGROUPED, withoutClasses } from './baseline.ts';
import { Timeline } from './timeline.ts';
import { type BadResult, type Circumstances, findWorse, type Strength, type Worse } from './worse.ts';

/** The values of `--accept` that are no pages. */
export const ACCEPTABLE = ['errors', '4xx', 'redirects', 'hanging', 'abandoned', 'slow'] as const;
export type Acceptable = (typeof ACCEPTABLE)[number];

export const BAD_RESULTS: Readonly<Record<BadResult, { accept: Acceptable; text: string }>> = {
  error: { accept: 'errors', text: 'failed' },
  hang: { accept: 'hanging', text: 'hang' },
  denied: { accept: '4xx', text: 'got a 401 or 403' },
  refused: { accept: '4xx', text: 'were refused' },
  missing: { accept: '4xx', text: 'were missing' },
  borrowed: { accept: '4xx', text: 'were for files that only the previous release has' },
  redirect: { accept: 'redirects', text: 'got a redirect' },
  moved: { accept: 'redirects', text: 'got a permanent redirect' },
};

const PEERS_MAX_COUNT = 2;
const RANKS: Readonly<Record<Strength, number>> = { certain: 3, likely: 2, possible: 1, unproven: 0 };

export interface Finding extends Worse {
  /** The servers that have had such responses, the latest first. Empty if `addNew` was given none. */
  readonly servers: readonly string[];
}

export class Comparison {
  readonly before = new Baseline();
  readonly meanwhile = new Timeline(this.before);
  readonly after = new Timeline(this.before);
  readonly #byServer = new Map<string, Timeline>();
  readonly #accepted: readonly string[];
  readonly #acceptedPaths: readonly string[];

  /** Takes the values of `--accept`. */
  constructor(accepted: readonly string[] = []) {
    this.#accepted = accepted;
    const pages = accepted.filter((text) => text.includes('/'));
    this.#acceptedPaths = pages.map((text) => URL.parse(text, 'http://host')?.pathname ?? text);
  }

  /** Adds responses from before the change. Call it before the other methods. */
  addBefore(rows: readonly ResponseRow[]): void {
    this.before.add(this.#judged(rows));
  }

  /** Adds what the old servers have done since the previous call. On a quiet site, the baseline needs that too. */
  addOld(rows: readonly ResponseRow[], atMs: number): void {
    // A script that both releases lack may be requested from either, but it is the new one whose pages name it.
    const judged = this.#judged(rows).map((row) => (isScriptRow(row) ? withoutResults(row, ['missing']) : row));
    this.before.add(judged);
    this.meanwhile.add(judged, atMs);
  }

  /**
   * Adds what the new release has done since the previous call. Call it about once or twice a second, even without rows. If
   * the rows are given by server, each server is also judged alone.
   */
  addNew(rows: readonly ResponseRow[] | Map<string, readonly ResponseRow[]>, atMs: number): void {
    if (!(rows instanceof Map)) return this.after.add(this.#judged(rows), atMs);
    this.after.add(this.#judged([...rows.values()].flat()), atMs);
    for (const [server, own] of rows)
      this.#byServer.getOrInsertComputed(server, () => new Timeline(this.before)).add(this.#judged(own), atMs);
  }

  /** Returns the signs that the new release is worse, the strongest first. */
  findings(circumstances: Circumstances): Finding[] {
    const { before, meanwhile } = this;
    const servers = [...this.#byServer].reverse();
    const find = (after: Timeline): Worse[] => {
      const others = after === this.after ? [] : servers.flatMap(([, own]) => (own === after ? [] : own));
      const releases = { before, meanwhile, after, peers: others.slice(0, PEERS_MAX_COUNT) };
      return findWorse(releases, circumstances).filter((worse) => !this.#isAccepted(worse, after));
    };
    const together = find(this.after).map((worse) => ({
      ...worse,
      servers: servers.flatMap(([id, own]) => (own.sum(worse.group, worse.sinceMs)[worse.result] > 0 ? id : [])),
    }));
    // A few bad responses of a server say little if the others with its release serve the same requests.
    const alone = (servers.length > 1 ? servers : []).flatMap(([id, own]) =>
      find(own).flatMap((worse) =>
        RANKS[worse.strength] >= RANKS.likely || worse.group === ALL ? { ...worse, servers: [id] } : [],
      ),
    );
    return narrowest([...alone, ...together]);
  }

  #isAccepted({ group, result, sinceMs }: Worse, after: Timeline): boolean {
    if (this.#accepted.includes('all') || this.#accepted.includes(BAD_RESULTS[result].accept)) return true;
    if (result !== 'hang') return false;
    const { unanswered, success } = after.sum(group, sinceMs);
    return unanswered > 0 ? this.#accepted.includes('abandoned') : success > 0 && this.#accepted.includes('slow');
  }

  #judged(rows: readonly ResponseRow[]): ResponseRow[] {
    return rows.flatMap((row) => {
      // A script that the other release has supplied is not missing.
      if (row[2].borrowed !== undefined && isScriptRow(row)) return [withoutResults(row, ['borrowed'])];
      if (this.#acceptedPaths.length === 0) return [row];
      const { path } = parseGroup(row[1]);
      if (this.#acceptedPaths.some((accepted) => accepted === path || accepted === `${path}/`)) return [];
      // A page with an ID cannot be told from the others of its group, so only its removal is excused.
      const mayBeRemoved = this.#acceptedPaths.some((accepted) => groupPath(accepted) === path);
      return [mayBeRemoved ? withoutResults(row, ['missing', 'moved']) : row];
    });
  }
}

export const isScriptRow = ([, group]: ResponseRow): boolean => isScriptPath(parseGroup(group).path);

export const withoutResults = ([client, group, counts]: ResponseRow, results: readonly BadResult[]): ResponseRow => [
  client,
  group,
  withoutClasses(addResponses(noResponses(), counts), results),
];

/** A wider group adds nothing to a narrower one, unless it is stronger evidence or concerns more servers. */
function narrowest(findings: readonly Finding[]): Finding[] {
  const depthOf = ({ group }: Finding): number => (group === ALL ? -1 : widerGroups(group).length);
  const covers = (narrow: Finding, wide: Finding): boolean =>
    narrow.result === wide.result &&
    [narrow.group, ...widerGroups(narrow.group), ALL].includes(wide.group) &&
    wide.servers.every((id) => narrow.servers.includes(id));
  const sorted = findings.toSorted(
    (a, b) =>
      RANKS[b.strength] - RANKS[a.strength] ||
      depthOf(b) - depthOf(a) ||
      b.servers.length - a.servers.length ||
      b.bad - a.bad,
  );
  const kept: Finding[] = [];
  for (const finding of sorted) {
    const at = kept.findIndex((other) => covers(other, finding));
    const other = kept[at];
    if (other === undefined) kept.push(finding);
    else if (finding.isOutage) kept[at] = { ...other, isOutage: true };
  }
  return kept;
}

/**
 * Returns a message such as `POST /cart: 9 of 9 requests to b1 failed; the previous release had 0 of 31`. Without `showsPath`,
 * it names only the method, as texts in the replicated log and in notifications must.
 */
export function describeFinding(finding: Finding, { target, previous, showsPath }: Wording): string {
  const { group, result, before, actual } = finding;
  const { bad, total, leftOutCount } = actual;
  const { method, level } = parseGroup(group);
  const name = showsPath || level === 'method' || level === 'scripts' ? group : `${method} of one ${level}`;
  const counts = `${Math.round(Math.min(bad, total))} of ${Math.round(total)} requests`;
  const had = before.total === 0 ? 'no requests' : `${Math.round(before.bad)} of ${Math.round(before.total)}`;
  const note = leftOutCount > 1 ? `, ${Math.round(leftOutCount)} of them from one client` : '';
  const prefix = group === ALL || group === UNGROUPED ? '' : `${name}: `;
  return `${prefix}${counts}${target && ` to ${target}`} ${BAD_RESULTS[result].text}${note}; ${previous} had ${had}`;
}

interface Wording {
  /** The servers or the pool with the new release, or ''. */
  readonly target: string;
  /** Such as `the previous release`. */
  readonly previous: string;
  readonly showsPath: boolean;
}
