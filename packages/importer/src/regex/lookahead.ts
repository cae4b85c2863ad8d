/** Replaces the negative lookaheads of an expression, which RE2 lacks, by expressions that must not match. */
import { choicesOf, opens, QUANTIFIER, tokensOf } from './pcre.ts';

/** Matches a string that matches `pattern` and none of `excluded`. */
export interface Term {
  readonly pattern: string;
  readonly excluded: readonly string[];
}

const TERMS_MAX_COUNT = 16;
const LOOKAHEAD = '(?!';
/** `^((?!text).)*$` is the usual idiom for "does not contain `text`". */
const NOWHERE = /^\^\((?:\?:)?\(\?!([^()]*)\)\.\)\*\$$/;

const captures = (token: string): boolean => /^\((?:\?P?[<']\w|$)/.test(token);

/**
 * Returns terms of which a text must match one, or null if the position of a lookahead in the text is not fixed. If
 * there is only one term, its groups keep their numbers.
 */
export function withoutLookaheads(pcre: string): Term[] | null {
  const nowhere = NOWHERE.exec(pcre)?.[1];
  if (nowhere !== undefined) return [{ pattern: '^', excluded: [nowhere] }];
  const terms: Term[] = [];
  const pending = choicesOf(tokensOf(pcre)).map((tokens) => ({ tokens, excluded: [] as string[] }));
  // The loop also visits the entries that it adds.
  for (const { tokens, excluded } of pending) {
    if (pending.length > TERMS_MAX_COUNT) return null;
    const lookahead = tokens.indexOf(LOOKAHEAD);
    if (lookahead < 0) {
      terms.push({ pattern: tokens.join(''), excluded });
      continue;
    }
    const before = tokens.slice(0, lookahead);
    if (before.some((token) => QUANTIFIER.test(token))) return null;
    // Groups before the lookahead are expanded until they have no alternatives.
    const group = before.findIndex((token, at) => opens(token) && choicesOf(contentAt(tokens, at)).length > 1);
    const start = group < 0 ? lookahead : group;
    const content = contentAt(tokens, start);
    const rest = tokens.slice(start + content.length + 2);
    const isRepeated = (token: string, at: number): boolean =>
      opens(token) && QUANTIFIER.test(tokens[at + contentAt(tokens, at).length + 2] ?? '');
    if ([...before, LOOKAHEAD].some(isRepeated)) return null;
    if (group >= 0) {
      for (const choice of choicesOf(content))
        pending.push({ tokens: [...tokens.slice(0, group + 1), ...choice, ')', ...rest], excluded });
      continue;
    }
    const plain = before.filter((token) => !/^(?:\(|\(\?:|\(\?P?<\w+>|\))$/.test(token));
    if (plain.find((token) => token !== '(?i)') !== '^' || plain.some(opens)) return null;
    const placeholders = content.filter(captures).flatMap(() => ['(', ')']);
    pending.push({
      tokens: [...before, ...placeholders, ...rest],
      excluded: [...excluded, `${plain.join('')}(?:${content.join('')})`],
    });
  }
  return terms;
}

/** The tokens inside the group that opens at `start`. */
function contentAt(tokens: readonly string[], start: number): string[] {
  let depth = 0;
  const group = tokens.slice(start);
  const end = group.findIndex((token) => (depth += Number(opens(token)) - Number(token === ')')) === 0);
  return group.slice(1, end);
}
