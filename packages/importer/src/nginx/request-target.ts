/** Splits an expression for `$request_uri` into conditions on the path and on the query. */
import type { Match } from '../translation/draft.ts';
import { canConsume } from '../regex/list-item.ts';
import { choicesOf, QUANTIFIER, tokensOf } from '../regex/pcre.ts';

/** Replaces an anchor that cannot match in one part of the target. */
const NEVER = '(?:$.)';
/** These tokens stand for any text, so they are no attempt to find percent-encoding. */
const WILDCARD = /^(?:\.|\[\^(?:\\?[/?&])+\])$/;
const ALTERNATIVES_MAX_COUNT = 8;

/** Returns null if the expression looks for something that normalization removes, or cannot be split. */
export function targetMatches(pattern: string): Match[] | null {
  const flags = pattern.startsWith('(?i)') ? '(?i)' : '';
  const tokens = tokensOf(pattern.slice(flags.length));
  const isRaw = (token: string, at: number): boolean =>
    /^\(\?[^:]|^\\[AzQ]/.test(token) ||
    (!WILDCARD.test(token) && canConsume(token, '%\\')) ||
    (/^(?:\\?\/|\\\.)$/.test(token) && /^[*+{]/.test(tokens[at + 1] ?? '')) ||
    /^\[[\\./]+\]$/.test(token);
  if (tokens.some(isRaw)) return null;
  const choices = choicesOf(tokens).map((choice) => choiceMatches(choice, flags));
  if (!choices.every((choice) => choice !== null)) return null;
  return choices.flat().length > ALTERNATIVES_MAX_COUNT ? null : choices.flat();
}

/** A match lies in the path, lies in the query, or has one token that consumes the question mark between them. */
function choiceMatches(choice: readonly string[], flags: string): Match[] | null {
  const tokens = tokensOf(choice.join('').replace(/(?<!\\)(?:\.\*|\(\.\*\))\$?$/, ''));
  const text = (part: readonly string[], anchor = ''): string =>
    part.map((token) => (token === anchor ? NEVER : token)).join('');
  const matches: Match[] = [];
  const needsQuery = tokens.some(
    (token, at) => token === '\\?' && !QUANTIFIER.test(tokens[at + 1] ?? '') && depthAt(tokens, at) === 0,
  );
  if (!needsQuery && tokens.at(-1) !== '$') matches.push({ pathRegex: flags + (text(tokens, '$') || '^') });
  if (!needsQuery && tokens.includes('$')) matches.push({ pathRegex: flags + text(tokens), queryStringRegex: ['^$'] });
  if (tokens[0] !== '^') matches.push({ queryStringRegex: [flags + (text(tokens, '^') || '^'), '.'] });
  for (const [at, token] of tokens.entries()) {
    if (QUANTIFIER.test(token) || !canConsume(token, '?')) continue;
    const quantifier = QUANTIFIER.test(tokens[at + 1] ?? '') ? tokens[at + 1] : undefined;
    if (depthAt(tokens, at) > 0 || quantifier?.startsWith('{') === true) return null;
    const repeated = /^[*+]/.test(quantifier ?? '') ? `${token}*` : '';
    const rest = tokens.slice(at + (quantifier === undefined ? 1 : 2));
    matches.push({
      pathRegex: `${flags}${text(tokens.slice(0, at), '$')}${repeated}$`,
      queryStringRegex: [`${flags}^${repeated}${text(rest, '^')}`, '.'],
    });
  }
  return matches;
}

function depthAt(tokens: readonly string[], at: number): number {
  return tokens.slice(0, at).reduce((sum, token) => sum + Number(token.startsWith('(')) - Number(token === ')'), 0);
}
