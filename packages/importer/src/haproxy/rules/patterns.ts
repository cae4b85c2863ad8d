/** HAProxy's methods of matching a sample against patterns. */
import { Regex } from '@flotilla/shared/runtime';
import { TEXT_MAX_CHARS } from '@flotilla/shared/schema';
import { convertRegex, escapeRegex, hasAlternatives } from '../../regex/pcre.ts';
import { Untranslatable } from './formula.ts';

export interface Test {
  /** The argument of `-m`, such as `str`, `beg` or `int`. */
  readonly method: string;
  readonly patterns: readonly string[];
  readonly ignoresCase: boolean;
  /** True if only one of several values is tested. */
  readonly isSingle?: boolean;
  /** Restricts IPv4 networks to IPv4 clients (`own`), or to the IPv6 clients that embed an IPv4 address. */
  readonly forms?: 'own' | 'embedded';
}

/** Leaves room for the anchors and flags around the alternatives. */
const ALTERNATIVES_MAX_CHARS = TEXT_MAX_CHARS - 64;
/** An escape, a character class, or one character of a regular expression. */
const REGEX_TOKEN = /\\.|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|./gs;

export const tokensOf = (regex: string): string[] => regex.match(REGEX_TOKEN) ?? [];

/** Returns the expression in RE2 syntax. */
export function checkedRegex(regex: string): string {
  const result = regex.length > TEXT_MAX_CHARS ? { error: 'it is too long' } : convertRegex(regex);
  if ('error' in result) throw new Untranslatable(`\`${regex.slice(0, 80)}\` cannot be used: ${result.error}.`);
  return result.pattern;
}

/** Splits an expression, without its `^`, into the literal text with which each match begins, and the rest. */
export function literalStart(regex: string): { literal: string; rest: string } {
  const tokens = tokensOf(regex.replace(/^\^/, ''));
  const isLiteral = (token: string, at: number): boolean =>
    /^(\\\W|[^\\^$.*+?()[{|])$/.test(token) && !/^[*+?{]$/.test(tokens[at + 1] ?? '');
  const end = hasAlternatives(regex) ? 0 : [...tokens, '$'].findIndex((token, at) => !isLiteral(token, at));
  const literal = tokens.slice(0, end).map((token) => token.slice(-1));
  return { literal: literal.join(''), rest: tokens.slice(end).join('') };
}

/** Joins expressions with `|` into as few as the length limit allows. */
export function joinAlternatives(regexes: readonly string[]): string[] {
  const joined: string[] = [];
  for (const regex of regexes) {
    const last = joined.at(-1);
    if (last === undefined || last.length + regex.length >= ALTERNATIVES_MAX_CHARS) joined.push(regex);
    else joined[joined.length - 1] = `${last}|${regex}`;
  }
  return joined;
}

/** Returns expressions of which one matches if the test does. `start` and `end` delimit the tested value. */
export function regexesOf({ method, patterns, ignoresCase }: Test, start = '^', end = '$'): string[] {
  const flags = ignoresCase ? '(?i)' : '';
  if (method === 'found') return [''];
  if (method === 'reg') {
    const anchor = (token: string): string => (token === '^' ? start : token === '$' ? end : token);
    const regexes = patterns.map((pattern) => tokensOf(checkedRegex(pattern)).map(anchor).join(''));
    // An inline flag would also apply to the alternatives after it.
    const scoped = regexes.map((regex) => (regexes.length > 1 && /\(\?\w+\)/.test(regex) ? `(?:${regex})` : regex));
    return joinAlternatives(scoped).map((regex) => checkedRegex(flags + regex));
  }
  const word = (delimiters: string) => [`(?:${start}|[${delimiters}])`, `(?:[${delimiters}]|${end})`];
  const around = { str: [start, end], beg: [start, ''], end: ['', end], sub: ['', ''] };
  const [before, after] = { ...around, dir: word('/?'), dom: word('/?.:') }[method] ?? [];
  if (before === undefined) throw new Untranslatable(`Flotilla cannot match this value with \`-m ${method}\`.`);
  const delimiters = { dir: /^[/?]+|[/?]+$/g, dom: /^[/?.:]+|[/?.:]+$/g }[method];
  const texts = delimiters === undefined ? patterns : patterns.map((pattern) => pattern.replace(delimiters, ''));
  return joinAlternatives(texts.map(escapeRegex)).map((regex) => {
    const needsGroup = hasAlternatives(regex) && method !== 'sub';
    return checkedRegex(`${flags}${before}${needsGroup ? `(?:${regex})` : regex}${after}`);
  });
}

function matchesNumber(patterns: readonly string[], value: number): boolean {
  let operator = 'eq';
  return patterns.some((pattern) => {
    if (/^(eq|[gl][et])$/.test(pattern)) {
      operator = pattern;
      return false;
    }
    if (!/^-?\d*([:-]\d*)?$/.test(pattern)) throw new Untranslatable(`\`${pattern}\` is not a number.`);
    const [low = '', high = low] = pattern.split(/:|(?<=\d)-/);
    const limit = Number(low);
    const isInRange = (low === '' || value >= limit) && (high === '' || value <= Number(high));
    return { ge: value >= limit, gt: value > limit, le: value <= limit, lt: value < limit }[operator] ?? isInRange;
  });
}

/** Applies a test to a value that is known during the import. Null is an absent value. */
export function matches(test: Test, text: string | null): boolean {
  const { method, patterns, ignoresCase } = test;
  if (text === null || method === 'found') return text !== null;
  if (method === 'bool') return Boolean(Number.parseInt(text, 10));
  if (method === 'int') return matchesNumber(patterns, Number(text));
  if (method === 'len') return matchesNumber(patterns, text.length);
  if (method === 'str' && !ignoresCase) return patterns.includes(text);
  return regexesOf(test).some((regex) => new Regex(regex).test(text));
}
