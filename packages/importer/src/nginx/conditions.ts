/** Translates the tests of `if`, `map` and `geo` into route conditions. */
import { canonicalIp, isCidr } from '@flotilla/shared/schema';
import type { Match } from '../translation/draft.ts';
import { canConsume } from '../regex/list-item.ts';
import { withoutLookaheads } from '../regex/lookahead.ts';
import { choicesOf, convertRegex, escapeRegex, hasAlternatives, tokensOf } from '../regex/pcre.ts';
import { knowsClientIp, SKIPPED_PROXY, withSkippedProxy } from './client-ip.ts';
import { addRejection, METHODS } from './rejections.ts';
import { dependsOnSlashes } from './locations.ts';
import { both, exactMatch, noneOf, pathCondition, pathPattern } from './matches.ts';
import type { Statement } from './parse.ts';
import { targetMatches } from './request-target.ts';
import { argumentTest, cookieTest, headerTest, passes, queryStringTest, type Test } from './request-values.ts';
import type { Branch, Site } from './site.ts';
import { isConstant, template, variablesIn } from './variables.ts';

export interface Condition {
  /** A request must meet one of these. An empty list is never met. */
  readonly alternatives: readonly Match[];
  /** The named groups of an expression that matched the path, or null for an expression that matched something else. */
  readonly groups?: ReadonlyMap<string, number> | null;
}

/** One entry of a `map` or `geo` block. */
export interface Case extends Condition {
  readonly value: string;
}

/** The template that is tested. A `map` does not try its expressions on an empty value. */
interface Subject {
  readonly text: string;
  readonly isMapped: boolean;
  readonly site: Site;
}

/** `$request_uri` includes the query, so only a test of its start is the same as a test of the path. */
const PATH_START = /^(?:\(\?i\))?\^(?:[\w/-]|\\[./]|\([\w/|-]*\))*$/;
/** Normalization removes repeated slashes and dot segments from the path that conditions see. */
const NOT_NORMALIZED = /\/[(|)]*\\?\/|\\\.[(|)]*\\[./]/;
/** The existence of a file whose name comes from the client can be an access rule. */
const CLIENT_VARIABLE = /\$\{?(?:(?:binary_)?remote_|cookie_|arg_|http_(?!host))/;

const constant = (isMet: boolean): Match[] => (isMet ? [{}] : []);

/** Returns null if the condition cannot be translated. */
export function ifCondition(statement: Statement, branch: Branch, site: Site): Condition | null {
  const words = statement.args.map((word, at) => (at === 0 ? word.slice(1) : word));
  words.push((words.pop() ?? '').slice(0, -1));
  if (words.at(-1) === '') words.pop();
  const [left = '', operator, right = ''] = words[0] === '' ? words.slice(1) : words;
  if (/^!?-[fdex]$/.test(left)) {
    const refuses = statement.children?.some(({ name, args }) => name === 'return' && args[0]?.startsWith('4'));
    if (CLIENT_VARIABLE.test(operator ?? '') || (refuses === true && !left.startsWith('!'))) return null;
    const onlyLogs = (statement.children ?? []).every(({ name }) => name === 'access_log');
    const effect = `The block ${left.startsWith('!') ? 'always' : 'never'} applies, even if the file exists.`;
    const message = `Flotilla does not look for files, so the file counts as absent. ${effect}`;
    site.report[onlyLogs ? 'different' : 'unsupported'](statement, message);
    return { alternatives: constant(left.startsWith('!')) };
  }
  const subject = subjectOf(left, branch, site, false);
  if (subject === null) return null;
  if (operator === undefined) {
    // This test is no expression in nginx, so the groups of the location stay.
    const alternatives = alternativesFor(subject.text, { pattern: '^(?:[^0]|0.)' }, site);
    return alternatives === null ? null : { alternatives };
  }
  const operand = operator.endsWith('=') ? template(right, branch, site) : right;
  if (operand === null || !isConstant(operand)) return null;
  const result = condition(subject, operand, operator.replace('!', ''));
  // An expression for `$request_uri` can have several for the path, of which only one can be inverted.
  const misfits = result?.alternatives.filter((entry) => both(branch.match, entry) === null) ?? [];
  if (subject.text === '%{target}' && !operator.startsWith('!') && misfits.length > 1) return null;
  if (result === null || !operator.startsWith('!')) return result;
  const opposite = noneOf(result.alternatives);
  return opposite === null ? null : { alternatives: opposite === false ? [] : [opposite] };
}

/** Returns the entries in the order in which they take precedence, or null if one cannot be translated. */
export function mapCases(map: Statement, branch: Branch, site: Site): Case[] | null {
  const subject = subjectOf(map.args.length > 1 ? (map.args[0] ?? '') : '$remote_addr', branch, site, true);
  const entries = map.children ?? [];
  const hasHostNames = entries.some(({ name }) => name === 'hostnames');
  const cases: Case[] = [];
  if (subject === null || (map.name === 'geo' && subject.text !== '%{clientIp}')) return null;
  // A branch evaluates each map once, but nginx evaluates a volatile one again after its source has changed.
  const canChange = (name: string): boolean =>
    branch.variables.has(name) || /^(?:(?:document_)?uri|args|arg_\w+|query_string)$/.test(name);
  if (entries.some(({ name }) => name === 'volatile') && variablesIn(map.args[0] ?? '').some(canChange)) return null;
  // If `geo` has a network twice, the later entry counts.
  const networkOf = ({ name }: Statement): string => name.replace(name.includes(':') ? /\/128$/ : /\/32$/, '');
  const unique =
    map.name === 'geo' ? [...new Map(entries.map((entry) => [networkOf(entry), entry])).values()] : entries;
  for (const { name, args, children } of unique.toSorted((a, b) => rank(a.name, map) - rank(b.name, map))) {
    const [value, ...others] = args;
    if (others.length > 0 || children !== null) return null;
    if (name === 'default' || name === 'hostnames' || name === 'volatile') continue;
    if (name === 'include' || value === undefined) return null;
    const result = map.name === 'geo' ? networkCondition(name) : keyCondition(subject, name, hasHostNames);
    if (result === null) return null;
    const previous = cases.at(-1);
    // Consecutive networks with the same value share their routes.
    if (map.name === 'geo' && previous?.value === value) previous.alternatives[0]?.clientIp?.push(name);
    else cases.push({ ...result, value });
  }
  for (const statement of [map, ...entries]) site.report.translated(statement);
  return [...cases, { alternatives: [{}], value: entries.findLast(({ name }) => name === 'default')?.args[0] ?? '' }];
}

/** Exact keys come first, then longer wildcards or networks, then expressions in their order. */
function rank(key: string, { name }: Statement): number {
  if (name === 'geo') return -Number(key.split('/')[1] ?? 128);
  if (key.startsWith('~')) return 3;
  return key.endsWith('*') ? 1 + 1 / key.length : /^[*.]/.test(key) ? 1 / key.length : 0;
}

const networkCondition = (key: string): Condition | null =>
  isCidr(key) ? { alternatives: [{ clientIp: [key] }] } : null;

function keyCondition(subject: Subject, key: string, hasHostNames: boolean): Condition | null {
  const [, operator, pattern = ''] = /^(~\*?)(.*)/s.exec(key) ?? [];
  if (operator !== undefined) return condition(subject, pattern, operator);
  const text = key.replace(/^\\/, '');
  // Unlike `$host`, another value can still have the final dot that `hostnames` ignores.
  const end = hasHostNames && subject.text !== '%{host}' && text !== '' ? '\\.?$' : '$';
  if (hasHostNames && /^[*.]|\*$/.test(text)) return condition(subject, wildcardPattern(text).slice(0, -1) + end, '~*');
  // Keys ignore case. Hosts and methods have only one spelling.
  if (subject.text === '%{host}' || subject.text === '%{clientIp}') return condition(subject, text.toLowerCase(), '=');
  if (subject.text === '%{method}') return condition(subject, text.toUpperCase(), '=');
  if (!/[a-z]/i.test(text) && end === '$') return condition(subject, text, '=');
  return condition(subject, `^${text.replace(/[^\w/-]/g, '\\$&')}${end}`, '~*');
}

/** Converts `*.example.com`, `.example.com` or `www.*` into a regular expression. */
export function wildcardPattern(name: string): string {
  const escaped = name.replaceAll('.', '\\.');
  return `^${escaped.replace(/^\\\./, '(?:.+\\.)?').replace('*', '.+')}$`;
}

function subjectOf(text: string, branch: Branch, site: Site, isMapped: boolean): Subject | null {
  const subject = text.includes('proxy_add_x') ? null : template(text, branch, site);
  // A condition can test only the client's own query.
  const isRewritten = branch.path?.includes('?') === true && /\$\{?(?:args|query_string)\b/i.test(text);
  if (subject === null || isRewritten) return null;
  if (subject === '%{clientIp}') {
    if (!knowsClientIp(branch.scope, site)) return null;
    const doubtful = withSkippedProxy(branch.scope, site);
    if (doubtful !== null) addRejection(site, doubtful, SKIPPED_PROXY);
  }
  return { text: subject, isMapped, site };
}

function condition({ text: subject, isMapped, site }: Subject, operand: string, operator: string): Condition | null {
  if (operator === '=') {
    const alternatives = alternativesFor(subject, { equals: operand }, site);
    return alternatives === null ? null : { alternatives };
  }
  if (operand.includes('(?!')) return lookaheadCondition({ text: subject, isMapped, site }, operand, operator);
  const regex = convertRegex(operand, { ignoreCase: operator === '~*' });
  if ('error' in regex || !operator.startsWith('~')) return null;
  const alternatives = alternativesFor(subject, { pattern: regex.pattern, skipsEmpty: isMapped }, site);
  return alternatives === null ? null : { alternatives, groups: subject === '%{path}' ? regex.groups : null };
}

function lookaheadCondition(subject: Subject, operand: string, operator: string): Condition | null {
  if (subject.text === '%{path}') {
    const result = pathCondition(operand, operator === '~*');
    return 'error' in result || dependsOnSlashes(operand, subject.site.server) ? null : result;
  }
  const terms = withoutLookaheads(operand);
  if (terms === null) return null;
  const alternatives: Match[] = [];
  for (const { pattern, excluded } of terms) {
    const met = condition(subject, pattern, operator)?.alternatives;
    const others = excluded.map((text) => condition({ ...subject, isMapped: false }, text, operator)?.alternatives);
    const none = others.every((other) => other !== undefined) ? noneOf(others.flat()) : null;
    const combined = met === undefined || none === null ? null : product(met, none === false ? [] : [none]);
    if (combined === null) return null;
    alternatives.push(...combined);
  }
  return { alternatives, groups: null };
}

/** The alternatives for requests that meet one entry of each list. */
function product(first: readonly Match[], second: readonly Match[]): Match[] | null {
  const matches = first.flatMap((a) => second.map((b) => both(a, b))).filter((match) => match !== false);
  return matches.every((match) => match !== null) ? matches : null;
}

/** Tests a subject such as `$request_method:$http_accept`, whose first part cannot contain the separator. */
function pairTest([first = '', separator = '', second = '']: string[], test: Test, site: Site): Match[] | null {
  const pattern = 'equals' in test ? `^${escapeRegex(test.equals)}$` : test.pattern;
  const flags = pattern.startsWith('(?i)') ? '(?i)' : '';
  // Empty groups stand in for those of a lookahead.
  const tokens = tokensOf(pattern.slice(flags.length).replace(/^\^(?:\(\))+/, '^'));
  const spellings = separator === '|' ? ['\\|'] : [separator, `\\${separator}`];
  const [left = []] = choicesOf(tokens, spellings);
  const right = tokens.slice(left.length + 1);
  if (left[0] !== '^' || hasAlternatives(pattern) || /^[*+?{]/.test(right[0] ?? '')) return null;
  if (/^\^(?:\.[*+])?$/.test(left.join('')) && right.length === 0) return [{}];
  if (left.some((token) => token === '$' || canConsume(token, separator))) return null;
  if (left.length === tokens.length) return alternativesFor(first, { pattern }, site);
  const a = alternativesFor(first, { pattern: `${flags}${left.join('')}$` }, site);
  const b = alternativesFor(second, { pattern: `${flags}^${right.join('')}` }, site);
  return a === null || b === null ? null : product(a, b);
}

function alternativesFor(subject: string, test: Test, site: Site): Match[] | null {
  if (isConstant(subject)) return constant(passes(test, subject));
  const pair = /^(%\{method\}|[\w.-]*)([ :|,;#])(%\{[^}]+\})$/.exec(subject);
  if (pair !== null) return pairTest(pair.slice(1), test, site);
  const [, kind, name = ''] = /^%\{(header|query|cookie)\.([^}]+)\}$/.exec(subject) ?? [];
  if (kind === 'header') return headerTest(name.toLowerCase(), test);
  if (kind !== undefined) return kind === 'query' ? argumentTest(name, test) : cookieTest(name, test, site);
  switch (subject) {
    case '%{authority}':
      return headerTest('host', test);
    case '%{query}':
      return queryStringTest(test);
    case '%{host}':
      if ('pattern' in test) return [{ hostRegex: test.pattern }];
      if (/^[a-z\d][a-z\d_.-]*$/.test(test.equals)) return [{ host: test.equals }];
      return test.equals.startsWith('[') ? [{ hostRegex: `^${escapeRegex(test.equals)}$` }] : [];
    case '%{method}': {
      if ('pattern' in test && /^(?:\(\?i\))?\^(?:\(\))*(?:\.[*+]\$?)?$/.test(test.pattern)) return [{}];
      // An expression is converted to a list, which is complete only if it consists of names.
      const text = 'equals' in test ? test.equals : test.pattern.replace('(?i)', '').replaceAll('(?:', '(');
      if (!/^[\w^$()|-]+$/.test(text)) return null;
      const methods = [...new Set([...METHODS, ...(text.toUpperCase().match(/[\w-]+/g) ?? [])])].filter((method) =>
        passes(test, method),
      );
      return methods.length === 0 ? [] : [{ methods }];
    }
    case '%{path}':
      if (dependsOnSlashes('pattern' in test ? test.pattern : test.equals, site.server)) return null;
      if ('pattern' in test) return [{ pathRegex: pathPattern(test.pattern) }];
      return test.equals.startsWith('/') ? [exactMatch(test.equals)] : [];
    case '%{target}':
      if ('equals' in test || NOT_NORMALIZED.test(test.pattern)) return null;
      return PATH_START.test(test.pattern) ? [{ pathRegex: test.pattern }] : targetMatches(test.pattern);
    case '%{clientIp}':
      if ('pattern' in test) return null;
      // Texts are compared, so a network never matches.
      return canonicalIp(test.equals) === test.equals ? [{ clientIp: [test.equals] }] : [];
    default:
      return null;
  }
}
