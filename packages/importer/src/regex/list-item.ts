/** Builds regular expressions that test one item of a list, such as a parameter of a query, as it was sent. */
import { Regex } from '@flotilla/shared/runtime';
import { isIpv4, TEXT_MAX_CHARS } from '@flotilla/shared/schema';
import { escapeRegex, hexEscape, tokensOf } from './pcre.ts';

const FLAGS = /^\(\?[a-zA-Z-]+\)$/;
const STRUCTURE = /^(?:[()|^$*+?]|\{\d|\\[AbBzQ])/;
const START = /^(?:\^|\\A)$/;
const END = /^(?:\$|\\z)$/;
const NEVER = String.raw`[^\s\S]`;
const BYTES = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code));

const opens = (token: string): boolean => token.startsWith('(') && !FLAGS.test(token);
const closes = (token: string): boolean => token === ')';

/** Whether a token of an expression can consume one of the characters. */
export function canConsume(token: string, characters: string): boolean {
  if (token.startsWith('\\Q')) return Array.from(characters).some((character) => token.includes(character));
  if (STRUCTURE.test(token) || /^[\w/-]$/.test(token)) return /^[\w/-]$/.test(token) && characters.includes(token);
  return new Regex(token).test(characters);
}

function without(token: string, separators: string): string {
  if (!canConsume(token, separators)) return token;
  if (token === '.') return `[^${separators}]`;
  const regex = new Regex(token);
  // A negated class must stay negated, because `(?i)` applies before the negation.
  const isNegated = /^(?:\[\^|\\[SWD])/.test(token);
  const listed = BYTES.filter((byte) => (regex.test(byte) && !separators.includes(byte)) !== isNegated);
  const isInner = (byte: string): boolean =>
    [-1, 1].every((step) => listed.includes(String.fromCharCode(byte.charCodeAt(0) + step)));
  const ranges = listed.map((byte) => (isInner(byte) ? '-' : /\w/.test(byte) ? byte : hexEscape(byte)));
  return listed.length === 0 ? NEVER : `[${isNegated ? '^' : ''}${ranges.join('').replace(/-+/g, '-')}]`;
}

/** Whether nothing is consumed by the tokens that follow an anchor. With `isReversed`, they precede it. */
function isOutermost(tokens: readonly string[], isReversed: boolean): boolean {
  const [enters, leaves] = isReversed ? [closes, opens] : [opens, closes];
  // While it is not null, the other alternatives of a group are skipped.
  let depth: number | null = null;
  for (const token of tokens) {
    if (depth !== null)
      depth = leaves(token) && depth === 0 ? null : depth + Number(enters(token)) - Number(leaves(token));
    else if (token === '|') depth = 0;
    else if (!leaves(token) && !FLAGS.test(token)) return false;
  }
  return true;
}

/**
 * Converts an RE2 expression for a value into one that starts at the beginning of that value in a list, and cannot
 * reach beyond the next of the `separators`. Returns null if that is not possible.
 */
export function itemRegex(pattern: string, separators: string): string | null {
  const tokens = tokensOf(pattern);
  const isMovable = (token: string, at: number): boolean => {
    if (START.test(token)) return isOutermost(tokens.slice(0, at).toReversed(), true);
    if (END.test(token)) return isOutermost(tokens.slice(at + 1), false);
    return !token.startsWith('\\Q') && !/^\(\?[a-z]*m/.test(token);
  };
  if (!tokens.every(isMovable)) return null;
  const convert = (token: string): string => (END.test(token) ? `(?:[${separators}]|$)` : without(token, separators));
  const body = (start: string): string =>
    `(?:${tokens.map((token) => (START.test(token) ? start : convert(token))).join('')})`;
  if (!tokens.some((token) => START.test(token))) return `[^${separators}]*${body('')}`;
  const first = tokens.findIndex((token) => !FLAGS.test(token));
  let depth = 0;
  const hasAlternatives = tokens.some(
    (token) => (depth += Number(opens(token)) - Number(closes(token))) === 0 && token === '|',
  );
  if (START.test(tokens[first] ?? '') && !hasAlternatives) return body('');
  return `(?:${body('')}|[^${separators}]+${body(NEVER)})`;
}

/** Matches any text without `separators` that does not begin with `start`. */
export function notStartingWith(start: string, separators: string): string {
  const characters = Array.from(start, escapeRegex);
  const differing = characters.reduceRight(
    (rest, character) => `(?:[^${separators}${character}]${rest === '' ? '' : `|${character}${rest}`})`,
    '',
  );
  const shorter = characters.slice(0, -1).reduceRight((rest, character) => `(?:${character}${rest})?`, '');
  return `(?:${differing}[^${separators}]*|${shorter})`;
}

/**
 * Matches an X-Forwarded-For header with several addresses whose last one may be in `networks`. Flotilla skips that
 * address if it is a trusted proxy, and believes the one before it, which that machine may have forged.
 */
export function skippedAddressRegex(networks: readonly string[]): string {
  const starts = networks.map((network) => {
    const [ip = '', length = '128'] = network.toLowerCase().split('/');
    if (!isIpv4(ip)) return Number(length) < 16 ? '[\\da-f]*:' : `${ip.split(':')[0]?.replace(/^0+/, '')}:`;
    const octets = ip.split('.').slice(0, Math.floor(Number(length) / 8));
    return octets.length === 4 ? `${octets.join('\\.')}\\b` : octets.map((octet) => `${octet}\\.`).join('');
  });
  const regex = `(?i),\\s*\\[?(?:::ffff:)?(?:${[...new Set(starts)].join('|')})[^,]*$`;
  return regex.length > TEXT_MAX_CHARS ? ',' : regex;
}
