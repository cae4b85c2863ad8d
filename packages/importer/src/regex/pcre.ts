/** Converts the PCRE expressions of HAProxy, nginx and keepalived to RE2, if they can match the same texts. */
import { Regex, regexError } from '@flotilla/shared/runtime';

export type ConvertedRegex =
  | {
      readonly pattern: string;
      /** The number of each named group. In `pattern`, groups have no names. */
      readonly groups: ReadonlyMap<string, number>;
    }
  /** A reason, such as "RE2 has no lookahead or lookbehind". */
  | { readonly error: string };

const TOKEN = new RegExp(
  [
    String.raw`\\Q.*?(?:\\E|$)`,
    String.raw`\\(?:x\{\w+\}|x[\da-fA-F]{2}|[pP]\{\w+\}|c.|.)`,
    String.raw`\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`,
    String.raw`\(\?(?:#[^)]*\)|P?<\w+>|'\w+'|<?[=!]|[imsU-]+[:)]|P?.)`,
    String.raw`(?:[*+?]|\{\d+(?:,\d*)?\})[+?]?`,
    '.',
  ].join('|'),
  'gs',
);
export const QUANTIFIER = /^(?:[*+?]|\{\d)/;
const POSSESSIVE = /^(?:[*+?]|\{.*\})\+$/;
const LITERAL = /^(?:[^\\^$.|?*+()[{]|\\\W)$/;

const IMPOSSIBLE: readonly (readonly [RegExp, string])[] = [
  [/^\(\?<?[=!]/, 'lookahead or lookbehind'],
  [/^(?:\\[1-9gk]|\(\?P=)/, 'backreferences'],
  [/^\(\?(?:[R&\d(]|P>)/, 'recursion or conditions'],
  [/^\(\?[>|]/, 'atomic or branch reset groups'],
];

/** Escapes that RE2 lacks or reads differently, as the members of a character class. */
const CLASS_ESCAPES: Readonly<Record<string, string>> = {
  '\\h': String.raw`\t \xa0`,
  '\\v': String.raw`\n\x0b\f\r\x85`,
  '\\e': String.raw`\x1b`,
};
const ESCAPES: Readonly<Record<string, string>> = {
  '\\H': `[^${CLASS_ESCAPES['\\h']}]`,
  '\\V': `[^${CLASS_ESCAPES['\\v']}]`,
  '\\N': String.raw`[^\n]`,
  '\\Z': String.raw`\n?\z`,
};

/** Returns an expression that matches exactly `text`, anywhere. */
export function escapeRegex(text: string): string {
  return text.replace(/[\\^$.|?*+()[\]{}]/g, '\\$&');
}

/** Splits an expression into escapes, classes, quantifiers, the starts of groups, and single characters. */
export const tokensOf = (pattern: string): string[] => pattern.match(TOKEN) ?? [];

/** With `ignoreCase`, the pattern starts with `(?i)`. */
export function convertRegex(pcre: string, { ignoreCase = false } = {}): ConvertedRegex {
  const tokens = tokensOf(pcre).filter((token) => !token.startsWith('(?#'));
  const groups = new Map<string, number>();
  let [pattern, groupCount] = [ignoreCase ? '(?i)' : '', 0];
  for (const [at, token] of tokens.entries()) {
    const feature = IMPOSSIBLE.find(([syntax]) => syntax.test(token))?.[1];
    if (feature !== undefined) return { error: `RE2 has no ${feature}` };
    const name = /^\(\?P?[<'](\w+)/.exec(token)?.[1];
    if (name !== undefined || token === '(') groupCount += 1;
    if (name !== undefined) groups.set(name, groupCount);
    if (!POSSESSIVE.test(token)) pattern += name === undefined ? convertToken(token) : '(';
    else if (neverBacktracks(tokens, at)) pattern += token.slice(0, -1);
    else return { error: 'RE2 has no possessive quantifiers' };
  }
  const error = regexError(pattern);
  return error === null ? { pattern, groups } : { error: `for RE2, it ${error}` };
}

function convertToken(token: string): string {
  if (token.startsWith('[')) return token.replace(/\\./gs, (escape) => CLASS_ESCAPES[escape] ?? escape);
  return token in CLASS_ESCAPES ? `[${CLASS_ESCAPES[token]}]` : (ESCAPES[token] ?? token);
}

/** A possessive quantifier equals a greedy one if it repeats one character, and the next one must be different. */
function neverBacktracks(tokens: readonly string[], at: number): boolean {
  const atom = convertToken(tokens[at - 1] ?? ')');
  if (atom.startsWith('\\Q') || regexError(atom) !== null) return false;
  let end = at + 1;
  while (tokens[end] === ')') end += 1;
  const [next, following = ''] = tokens.slice(end, end + 2);
  if (next === undefined || next === '$') return true;
  return LITERAL.test(next) && !QUANTIFIER.test(following) && !new Regex(`(?i)${atom}`).test(next.slice(-1));
}

/** Whether a token opens a group. Flags and comments, such as `(?i)`, are one token. */
export const opens = (token: string): boolean => token.startsWith('(') && !token.endsWith(')');

/** Splits at each of the `separators` that is outside all groups. */
export function choicesOf(tokens: readonly string[], separators: readonly string[] = ['|']): string[][] {
  const choices: string[][] = [[]];
  let depth = 0;
  for (const token of tokens) {
    depth += Number(opens(token)) - Number(token === ')');
    if (depth === 0 && separators.includes(token)) choices.push([]);
    else choices.at(-1)?.push(token);
  }
  return choices;
}

/** Whether the expression has a `|` outside all groups. */
export const hasAlternatives = (regex: string): boolean => choicesOf(tokensOf(regex)).length > 1;

/** Returns the escape for a character of one byte, such as `\x0a`. */
export const hexEscape = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`;
