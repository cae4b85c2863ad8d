/** Decides which requests and which internal redirects the steps of a rewrite script apply to. */
import { isDeepStrictEqual } from 'node:util';
import type { Match } from '../translation/draft.ts';
import type { Condition } from './conditions.ts';
import { both, literalStart, narrowedPattern } from './matches.ts';
import type { Statement } from './parse.ts';
import type { Branch } from './site.ts';
import { variablesIn } from './variables.ts';

/** Matches every path, and captures all of it but the first slash. */
const CAPTURES_REST = /^\^?\\?\/\(\.\*\)\$?$/;

/** Whether a `rewrite` in a location with an expression matches every path, and needs no group of its own. */
export const usesWholePath = (
  { args: [pattern = '', replacement = ''] }: Statement,
  { match, path }: Branch,
): boolean =>
  CAPTURES_REST.test(pattern) &&
  (path !== null || literalStart(match.pathRegex ?? '').rest !== '') &&
  !/(?<!\/)\$1|\$\{1/.test(replacement);

/** Replaces the expression of a branch by one that also has the groups that a `rewrite` needs. */
export function narrow(
  step: Statement,
  condition: Condition,
  branch: Branch,
): { condition: Condition; branch: Branch } | null {
  const { pathRegex: outer, ...match } = branch.match;
  const [only, ...others] = condition.alternatives;
  if (outer === undefined || only?.pathRegex === undefined || others.length > 0) return null;
  if (!step.args[1]?.includes('$') || both(branch.match, only) !== null) return null;
  const pathRegex = narrowedPattern(outer, only.pathRegex);
  if (pathRegex === null) return null;
  return { condition: { ...condition, alternatives: [{ ...only, pathRegex }] }, branch: { ...branch, match } };
}

/** Whether all requests that `match` selects meet a condition. */
export function covers({ alternatives }: Condition, match: Match): boolean {
  return alternatives.some((alternative) => {
    const { pathRegex, ...others } = alternative;
    const combined = both(match, others);
    if (!isDeepStrictEqual(combined, both(match, {}))) return false;
    if (pathRegex === undefined || pathRegex === match.pathRegex) return true;
    if (typeof match.path === 'string') return both(match, { pathRegex }) !== false;
    const { text, rest } = literalStart(pathRegex);
    const known = match.pathPrefix ?? (literalStart(match.pathRegex ?? '').text || '/');
    return known.startsWith(text) && /^(?:\/\?)?(?:\(\.\*\)\$?|\.\*\$?)?$/.test(rest);
  });
}

/** The steps of a server that can have another result when nginx runs them again for the path of an internal redirect. */
export function stepsForNewPath(steps: readonly Statement[]): Statement[] {
  const changed = new Set(['uri', 'document_uri']);
  return steps.filter((step) => {
    if (step.name === 'rewrite') return true;
    if (!step.args.flatMap(variablesIn).some((name) => changed.has(name))) return false;
    for (const { name, args } of [step, ...(step.children ?? [])])
      if (name === 'set') for (const variable of variablesIn(args[0] ?? '')) changed.add(variable);
    return true;
  });
}
