/** Translates the rules that change the path or the query. */
import { hasAlternatives } from '../../regex/pcre.ts';
import { ANY_REST, pathRegexAtom } from './atoms.ts';
import { parseFormat, templateOf } from './formats.ts';
import { and, certainly, type Formula, not, or, possibly, unknownsOf, Untranslatable, usually } from './formula.ts';
import { checkedRegex, literalStart, tokensOf } from './patterns.ts';
import { type Plan, settle } from './plan.ts';
import type { Rule } from './rule-list.ts';
import { evaluate, parseExpression } from './samples.ts';
import { attempt, blame, differs, type Rewrite } from './scope.ts';
import { formulaOf, type Term, termsOf } from './terms.ts';
import { testValue } from './values.ts';

export const REWRITE_ACTION = /^(set-(path|pathq|uri|query)|replace-(path|pathq|uri))$/;

const groupCount = (regex: string): number =>
  tokensOf(regex).filter((token, at, all) => token === '(' && all[at + 1] !== '?').length;

/** Converts `%[path,regsub(^/old,/new)]`, which replaces only the matched part, into a whole replacement. */
function fromRegsub(format: string): [regex: string, format: string] | null {
  const expression = /^%\[((?:path|pathq|url),regsub\(.*\))\]$/.exec(format)?.[1];
  const [, regsub, ...others] = expression === undefined ? [] : parseExpression(expression);
  const [regex = '', text = '', flags = ''] = regsub?.args ?? [];
  if (regsub === undefined || others.length > 0) return null;
  const isAnchored = regex.startsWith('^') && literalStart(regex).literal !== '';
  if (!isAnchored && flags.includes('g'))
    throw new Untranslatable('Flotilla cannot replace every occurrence in a path.');
  const prefix = flags.includes('i') ? '(?i)' : '';
  const count = groupCount(regex);
  if (isAnchored) return [`${prefix}${regex}(.*)`, `${text}\\${count + 1}`];
  const shifted = text.replace(/\\([1-9])/g, (_, group: string) => `\\${Number(group) + 1}`);
  return [`${prefix}^(.*?)(?:${regex})(.*)`, `\\1${shifted}\\${count + 2}`];
}

/** Returns the expression that must match, if any, and the new target in terms of the path before this rule. */
function parseRewrite(rule: Rule): { regex: string | null; template: string } {
  const [first = '', second = ''] = rule.args;
  const replaced = rule.action.startsWith('replace-') ? [first, second] : fromRegsub(first);
  const [regex = null, format = first] = replaced ?? [];
  const site = { ...rule, scope: { ...rule.scope, rewrites: [] } };
  const text = templateOf(parseFormat(format, site));
  const template = regex === null ? text : text.replace(/\\(\d)/g, '%{$1}');
  if (rule.action === 'set-query') return { regex, template: `%{path}?${template}` };
  if (!/^(\/|%\{)/.test(template)) throw new Untranslatable('The new path must begin with a slash.');
  if (rule.action.endsWith('-path')) return { regex, template };
  if (regex === null) return { regex, template: /\?|%\{target\}/.test(template) ? template : `${template}?` };
  if (first.startsWith('%[path,')) differs(rule, 'The query is kept, whereas HAProxy drops it.');
  // The expression sees only the path. That is equivalent if its last group passes the query on.
  const keepsQuery = /\.[*+]\)\??\$?$/.test(regex) && template.endsWith(`%{${groupCount(regex)}}`);
  if (/\\\?|:\/\//.test(regex)) throw new Untranslatable('Flotilla matches only the path, without the host and query.');
  if (!keepsQuery || template.includes('?')) differs(rule, 'The expression sees only the path, without the query.');
  return { regex, template };
}

function prefixOf(regex: string | null, template: string): Rewrite['prefix'] {
  const to = /^([^%?]*)%\{(1|path)\}$/.exec(template);
  if (to?.[1] === undefined) return null;
  if (regex === null) return to[2] === 'path' ? { from: '', to: to[1] } : null;
  const { literal, rest } = literalStart(regex);
  const isPrefix = regex.startsWith('^') && rest.startsWith('(') && ANY_REST.test(rest) && to[2] === '1';
  return isPrefix ? { from: literal, to: to[1] } : null;
}

function removedBy({ regex = null, template }: Rewrite): string | undefined {
  if (regex === null || hasAlternatives(regex)) return undefined;
  const keepsRest = /^[^%?]*%\{(\d)\}$/.exec(template)?.[1] === String(groupCount(regex));
  return keepsRest ? /^(.*[^\\])\(\.[*+]\)\$?$/.exec(regex)?.[1] : undefined;
}

const canHold = (formula: Formula): boolean =>
  attempt(
    () => termsOf(possibly(formula)).length > 0,
    () => true,
  );

/** Returns the requests whose current path may match the expression. */
function mayMatch(regex: string, rule: Rule): Formula {
  const path = evaluate([{ name: 'path', args: [] }], rule);
  const test = (method: string, pattern: string): Formula =>
    possibly(testValue(path, { method, patterns: [pattern], ignoresCase: false }, rule));
  const { literal } = literalStart(regex);
  return and(test('reg', regex), literal === '' || test(regex.startsWith('^') ? 'beg' : 'sub', literal));
}

/** Widens a term until a filter can express it: besides prefixes, it keeps one expression for the path. */
function withOneRegex({ all, none }: Term): Formula {
  const regexes = all.filter(({ fields, isPrefix }) => fields.pathRegex !== undefined && isPrefix !== true);
  const kept = regexes.find(({ hasGroups }) => hasGroups !== true) ?? regexes[0];
  const tests = all.filter((test) => test === kept || !regexes.includes(test));
  return formulaOf({ all: tests.map((test) => ({ ...test, hasGroups: false })), none });
}

/** Closes the requests that may need this rule after the rewrite `before`, and for which the two were not combined. */
function closeOverlap(before: Rewrite, regex: string | null, rule: Rule, plan: Plan): void {
  const scope = { ...rule.scope, rewrites: [{ ...before, condition: true, removed: removedBy(before) }] };
  const applies = usually(and(rule.condition(scope), plan.remaining));
  if (regex === null && unknownsOf(applies).length === 0) return;
  const isLost = regex === null ? not(certainly(applies)) : mayMatch(regex, { ...rule, scope });
  const twice = and(before.condition, possibly(applies), isLost);
  const message = `A path that line ${before.statement.line} has rewritten is not rewritten again.`;
  const closed = attempt(
    () => or(termsOf(twice).map(withOneRegex)),
    () => twice,
  );
  if (closed !== false) plan.closeOverlap(closed, rule, `${message} Combine both in the route's \`rewrite\`.`);
}

/** A rewrite can confine clients to a part of the backend, so the requests that would miss it are closed in `plan`. */
export function rewrite(given: Formula, rule: Rule, plan: Plan): void {
  const { scope, statement } = rule;
  const original = usually(and(rule.condition({ ...scope, rewrites: [] }), plan.remaining));
  if (unknownsOf(original).length > 0) throw new Untranslatable(blame(rule, original));
  const condition = settle(given, rule);
  const { regex, template } = parseRewrite(rule);
  const prefix = prefixOf(regex, template);
  if (prefix !== null && prefix.from === prefix.to) return;
  if (regex !== null && /%[0-9a-f]{2}|\/\//i.test(regex)) throw new Untranslatable('Rewrites see the normalized path.');
  const earlier = [...scope.rewrites];
  const match = regex === null || pathRegexAtom(checkedRegex(regex), { hasGroups: /%\{\d\}/.test(template) });
  scope.rewrites.push({ condition: and(condition, match), template, prefix, regex, statement });
  if (regex === null) {
    // The result of each earlier rewrite takes the place of the path.
    const composed = earlier.map((before, at): Rewrite => {
      const [path = '', query] = before.template.split('?');
      const inner = template.replace('%{target}', '%{path}?%{query}').replace('%{query}', query ?? '%{query}');
      const text =
        inner.replace('%{path}', () => path) + (query === undefined || inner.includes('?') ? '' : `?${query}`);
      const isFirst = not(or(earlier.slice(0, at).map((other) => other.condition)));
      const both = prefix && before.prefix && { from: before.prefix.from, to: prefix.to + before.prefix.to };
      return { condition: and(condition, before.condition, isFirst), template: text, prefix: both, statement };
    });
    scope.rewrites.unshift(...composed.filter((each) => canHold(each.condition)));
  }
  for (const before of earlier) closeOverlap(before, regex, rule, plan);
}
