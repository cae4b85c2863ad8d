/** Tells a scanner or a stale tab, which must not stop a release, from the only caller of an endpoint, which must. */
import { parseGroup, type ResponseCounts, widerGroups } from '../responses/index.ts';
import { ALL, type Baseline } from './baseline.ts';
import type { Timeline } from './timeline.ts';

interface Subject {
  readonly before: Baseline;
  readonly after: Timeline;
  readonly group: string;
  readonly result: keyof ResponseCounts;
}

/** Scanners try every method at the root of a site, so earlier successes there say nothing about their requests. */
const isEndpoint = (group: string): boolean => !['', '/**'].includes(parseGroup(group).path);

/**
 * Returns the client with the most such responses in a group, which then counts only once. Returns null if no other client
 * is served at all, or if most of these responses come from an endpoint that has worked before and now serves no other.
 */
export function leftOutOf({ before, after, group, result }: Subject): string | null {
  const worst = worstClientOf(after, group, result);
  if (worst === null) return null;
  const servesOthers = (name: string): boolean => {
    const others = after.sum(name, -Infinity, worst);
    return others.total > others[result] && others.success + others.redirect > 0;
  };
  const ownCountIn = (name: string): number => after.sum(name)[result] - after.sum(name, -Infinity, worst)[result];
  const ownCount = ownCountIn(group);
  const isOnlyCaller = before.groups
    .entries()
    .filter(([name, { success, redirect }]) => success + redirect > 0 && after.totals.get(name)?.[result])
    .filter(([name]) => isEndpoint(name) && [name, ...widerGroups(name), ALL].includes(group))
    .some(([name]) => ownCountIn(name) >= ownCount / 2 && !servesOthers(name));
  return isOnlyCaller || !servesOthers(ALL) ? null : worst;
}

function worstClientOf({ groups }: Timeline, group: string, result: keyof ResponseCounts): string | null {
  const totals = new Map<string, number>();
  for (const { byClient } of groups.get(group) ?? [])
    for (const [client, counts] of byClient) totals.set(client, (totals.get(client) ?? 0) + counts[result]);
  const [worst, count] = totals.entries().reduce((a, b) => (b[1] > a[1] ? b : a), ['', 0]);
  return count > 1 ? worst : null;
}
