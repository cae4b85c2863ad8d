/** Translates the two arguments of a `rewrite` directive: its expression and its replacement. */
import type { Match } from '../translation/draft.ts';
import { assign } from './branching.ts';
import type { Condition } from './conditions.ts';
import { both, pathCondition, prefixMatch } from './matches.ts';
import type { Statement } from './parse.ts';
import { type Branch, type Site, Untranslatable } from './site.ts';
import { usesWholePath } from './steps.ts';
import { template } from './variables.ts';

const MATCHES_ALL = /^\^?\/?(?:\.\*\$?)?$/;
const CAPTURES_ALL = /^\^?\(\.[*+]\)\$?$/;

/** Returns what is known of a rewritten path: all of it, or its start up to the first variable. */
export function knownPart(path: string): Match {
  const [start = ''] = path.split(/%\{|\?/);
  return /^[^?]*%\{/.test(path) ? prefixMatch(start) : { path: start };
}

/** Returns the condition under which the directive applies. */
export function rewriteCondition(step: Statement, branch: Branch): Condition {
  const [text = ''] = step.args;
  if (MATCHES_ALL.test(text) || CAPTURES_ALL.test(text)) return { alternatives: [{}] };
  // The route keeps the expression of its location, whose groups may be in variables.
  if (usesWholePath(step, branch)) return { alternatives: [{}], groups: null };
  const condition = pathCondition(text);
  if ('error' in condition)
    throw new Untranslatable(step, 'unsafe', `The expression cannot be translated: ${condition.error}.`);
  const { pathRegex } = branch.match;
  const isRepeated = /\(\.[*+]\)$/.test(text) && `${condition.alternatives[0]?.pathRegex}$` === pathRegex;
  if (branch.path === null && isRepeated && !text.includes('(?!'))
    return { ...condition, alternatives: [{ pathRegex }] };
  if (branch.path === null) return condition;
  const known = knownPart(branch.path);
  if (condition.alternatives.every((entry) => both(known, entry) === false)) return { alternatives: [] };
  throw new Untranslatable(step, 'unsupported', 'A path can be rewritten only once. Merge the rules.');
}

/** Returns the new URL with its query, and the branch with the variables that the expression sets. */
export function rewriteTarget(step: Statement, matched: Branch, site: Site): { url: string; branch: Branch } {
  const [pattern = '', replacement = ''] = step.args;
  const branch = CAPTURES_ALL.test(pattern) ? assign('1', template('$uri', matched, site), matched) : matched;
  const text = usesWholePath(step, matched) ? replacement.replaceAll('/$1', () => '${uri}') : replacement;
  const target = template(text, branch, site);
  if (target === null && /\$\{?\d/.test(text) && branch.match.pathRegex !== undefined)
    site.report.unsupported(step, "A route has the groups of one expression. Merge this one with the location's.");
  if (target === null)
    throw new Untranslatable(step, 'unsupported', 'The replacement has a variable that Flotilla lacks.');
  // The previous query is appended, unless the replacement ends with a question mark.
  const query = branch.path?.split('?')[1] ?? '%{query}';
  const url = target.endsWith('?') ? target.slice(0, -1) : `${target}${target.includes('?') ? '&' : '?'}${query}`;
  if (url.endsWith('&%{query}')) site.report.different(step, 'If the request has no query, the new one ends with "&".');
  return { url, branch };
}
