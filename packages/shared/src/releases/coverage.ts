/** Which requests of the previous release the new one has had. */
import { isScriptPath, parseGroup, twinGroup } from '../responses/index.ts';
import { ALL } from './baseline.ts';
import type { Comparison } from './comparison.ts';
import { isCommon } from './worse.ts';

const NAMED_MAX_COUNT = 5;

/** Returns the groups in which the previous release has worked, the most frequent first. Scripts change their names. */
function workingGroups({ before }: Comparison, minCount: number): string[] {
  return [...before.groups]
    .filter(([group, { success, redirect }]) => group !== ALL && success + redirect >= minCount)
    .filter(([group]) => !isScriptPath(parseGroup(group).path))
    .sort(([, a], [, b]) => b.total - a.total)
    .map(([group]) => group);
}

/** Whether a common group, in which the previous release has worked repeatedly, has not reached the new one. */
export function awaitsGroup(comparison: Comparison): boolean {
  const { before, after } = comparison;
  return workingGroups(comparison, 2).some((group) => !after.groups.has(group) && isCommon(before, group));
}

function named(groups: readonly string[]): string {
  const more = groups.length > NAMED_MAX_COUNT ? ` and ${groups.length - NAMED_MAX_COUNT} more` : '';
  return groups.slice(0, NAMED_MAX_COUNT).join(', ') + more;
}

/** Lists the paths that have worked before, by what the new release has done with them. A list may be ''. */
export function describeCoverage(comparison: Comparison): Record<'compared' | 'gone' | 'untried', string> {
  const paths = workingGroups(comparison, 1).filter((group) => parseGroup(group).level === 'path');
  const lists = Object.groupBy(paths, (group) => {
    // Guests who have got a cookie request the same page with a login. A guest says nothing about members, though.
    const isOwn = comparison.after.groups.has(group) || parseGroup(group).hasLogin;
    const { total, missing, moved } = comparison.after.sum(isOwn ? group : twinGroup(group));
    return total === 0 ? 'untried' : missing + moved >= total ? 'gone' : 'compared';
  });
  return { compared: named(lists.compared ?? []), gone: named(lists.gone ?? []), untried: named(lists.untried ?? []) };
}
