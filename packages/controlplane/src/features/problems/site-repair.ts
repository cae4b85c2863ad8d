/** Decides what must be seen to work before the problem of a site ends. Pure. */
import {
  ANY_CLIENT,
  ANY_REQUEST,
  type CountedResponse,
  evidenceOf,
  failsAnyRequest,
  failuresIn,
  groupKind,
  parseGroup,
  poolKind,
  poolOfKind,
  type ResponseCounts,
  type ResponseGroups,
  ResponseTable,
  sortOf,
  widerGroups,
  withoutPath,
} from '@flotilla/shared';
import { mostFrequent, reasonOf, type RuleName, type Verdict } from './site-rules.ts';

const GROUPS_MAX_COUNT = 24;

type Group = readonly [name: string, counts: Readonly<ResponseCounts>];

const failuresOf = (groups: readonly Group[]): number => groups.reduce((sum, [, own]) => sum + failuresIn(own), 0);

/** Returns the kinds of which one must work, or nothing if their sort is among `awaitedSorts`. */
export function awaitedKinds(rule: RuleName, verdict: Verdict, awaitedSorts: readonly string[]): string[] {
  const { failures, slices, leftOut } = verdict;
  const only = (kind: string): string[] => (awaitedSorts.includes(sortOf(kind)) ? [] : [kind]);
  if (rule === 'leaving') return only(ANY_REQUEST);
  const reason = reasonOf(failures);
  if (reason === 'handshake-failed') return only(ANY_CLIENT);
  const rows = failures.filter((row) => row.reason === reason);
  const source = mostFrequent(rows, ({ kinds }) => kinds) ?? ANY_REQUEST;
  if (sortOf(source) !== 'pool' || failsAnyRequest(reason)) return only(source);
  if (awaitedSorts.includes('group')) return [];
  const pool = poolOfKind(source);
  const tables = slices.flatMap(({ tally }) => tally.responses).filter(([name]) => name === pool);
  const groups = narrowestFailed(new ResponseTable(tables.flatMap(([, own]) => own)).groups(leftOut));
  // Streams have no groups.
  return groups.length === 0 ? only(source) : groups.map((group) => groupKind(group, pool));
}

/** If many paths have failed once each, none of them may ever be requested again, so their directory or method stands for them. */
function narrowestFailed(groups: ResponseGroups): string[] {
  const failed = [...groups]
    .filter(([, own]) => failuresIn(own) > 0)
    .sort((a, b) => failuresIn(b[1]) - failuresIn(a[1]));
  const [paths = [], directories = [], methods = []] = ['path', 'directory', 'method'].map((level) =>
    failed.filter(([name]) => parseGroup(name).level === level).slice(0, GROUPS_MAX_COUNT),
  );
  const explainsHalf = (level: readonly Group[]): boolean =>
    2 * failuresOf(level.filter(([, own]) => failuresIn(evidenceOf(own)) > 1)) >= failuresOf(methods);
  const narrowest = [paths, directories].find(explainsHalf) ?? methods;
  const broken = narrowest.filter(([, own]) => 2 * failuresIn(own) > own.total);
  // If all requests fail now and then, only the odd URL of some client would be left.
  return (4 * failuresOf(broken) >= failuresOf(narrowest) ? broken : narrowest).map(([name]) => name);
}

/**
 * Returns those of the awaited kinds that a response of a pool shows to work. `pools` get the site's traffic now: any of them
 * stands for one that has been replaced.
 */
export function shownBy(response: CountedResponse, awaits: readonly string[], pools: ReadonlySet<string>): string[] {
  const { group, pool, result } = response;
  const isForm = !['GET', 'HEAD'].includes(parseGroup(group).method);
  if (result !== 'success' && !(result === 'redirect' && isForm)) return [];
  const speaksFor = new Set(
    awaits.map(poolOfKind).filter((name) => name === pool || (name !== '' && !pools.has(name))),
  );
  const shown = [...speaksFor].flatMap((name) => {
    const kinds = [group, ...widerGroups(group)].map((each) => groupKind(each, name));
    return [poolKind(name), ...kinds, ...kinds.map(withoutPath)];
  });
  return shown.filter((kind) => awaits.includes(kind));
}
