/**
 * Computes the opposite of a regular expression. A condition holds one expression per value, but can exclude several.
 * The expression becomes a deterministic automaton, and its rejecting runs become an expression again.
 */
import { Regex } from '@flotilla/shared/runtime';
import { TEXT_MAX_CHARS } from '@flotilla/shared/schema';
import { hasAlternatives, hexEscape, tokensOf } from '../../regex/pcre.ts';

/** An edge consumes a character, requires the start or the end of the text, or is always open. */
interface State {
  readonly edges: [test: Regex | 'start' | 'end' | null, to: State][];
}

/** A deterministic state. `next` has an index for each character of the alphabet, or -1 if a match is then certain. */
interface Row {
  readonly rejects: boolean;
  readonly next: readonly number[];
}

const STATES_MAX_COUNT = 100;
const TOKENS_MAX_COUNT = 300;
/** The last character stands for all that are not ASCII. */
const ALPHABET = [...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)), 'é'];
const UNSUPPORTED = /[^ -~]|\\(?![dDsSwW])[\da-zA-Z]|\{\d|\(\?(?!:)/;

/** Returns the first and the last state of the nondeterministic automaton. */
function parse(tokens: string[], flags: string, isReversed: boolean): [State, State] {
  const [first, last]: [State, State] = [{ edges: [] }, { edges: [] }];
  const link = (from: State, to: State, test: State['edges'][number][0] = null): void =>
    void (isReversed ? to.edges.push([test, from]) : from.edges.push([test, to]));
  let current = first;
  for (let token = tokens.shift(); token !== undefined && token !== ')'; token = tokens.shift()) {
    if (token === '|') {
      link(current, last);
      current = first;
      continue;
    }
    const isGroup = token.startsWith('(');
    const [from, to]: [State, State] = isGroup ? parse(tokens, flags, isReversed) : [{ edges: [] }, { edges: [] }];
    if (token === '^' || token === '$') link(from, to, (token === '^') === isReversed ? 'end' : 'start');
    else if (!isGroup) link(from, to, new Regex(flags + token));
    let quantifier = '';
    while (/^[*+?]+$/.test(tokens[0] ?? '')) quantifier += tokens.shift();
    const after: State = { edges: [] };
    link(current, from);
    link(to, after);
    if (/^[*+]/.test(quantifier)) link(to, from);
    if (/^[*?]/.test(quantifier)) link(current, after);
    current = after;
  }
  link(current, last);
  return [first, last];
}

function closure(states: Iterable<State>, open: readonly unknown[]): Set<State> {
  const all = new Set(states);
  for (const { edges } of all) for (const [test, to] of edges) if (test === null || open.includes(test)) all.add(to);
  return all;
}

function determinize(first: State, last: State): Row[] | null {
  const sets = [closure([first], ['start'])];
  const rows: Row[] = [];
  for (const [at, set] of sets.entries()) {
    if (at === STATES_MAX_COUNT) return null;
    const edges = [...set].flatMap((state) => state.edges);
    const next = ALPHABET.map((character) => {
      const moved = edges.flatMap(([test, to]) => (test instanceof Regex && test.test(character) ? [to] : []));
      // A match can begin anywhere.
      const target = closure([first, ...moved], []);
      if (target.has(last) || set.has(last)) return -1;
      const known = sets.findIndex((other, index) => index > 0 && other.symmetricDifference(target).size === 0);
      return known < 0 ? sets.push(target) - 1 : known;
    });
    rows.push({ rejects: !closure(set, at === 0 ? ['start', 'end'] : ['end']).has(last), next });
  }
  return rows;
}

/** Maps each state to the first equivalent one (Moore's algorithm). */
function representatives(rows: readonly Row[], classes = rows.map(() => 0)): number[] {
  const keys = rows.map(({ rejects, next }) => [rejects, next.map((to) => classes[to])].join());
  const refined = keys.map((key) => keys.indexOf(key));
  return refined.join() === classes.join() ? classes : representatives(rows, refined);
}

function classOf(isMember: readonly boolean[]): string {
  const isNegated = isMember.at(-1) === true;
  const listed = ALPHABET.filter((_, at) => isMember[at] !== isNegated);
  if (listed.length === 0) return '[\\s\\S]';
  const escaped = (character = ''): string => (/[\w/]/.test(character) ? character : hexEscape(character));
  const runs = Map.groupBy(listed, (character, at) => character.charCodeAt(0) - at).values();
  const text = [...runs].map((run) => escaped(run[0]) + (run.length > 1 ? `-${escaped(run.at(-1))}` : '')).join('');
  return listed.length === 1 && !isNegated ? text : `[${isNegated ? '^' : ''}${text}]`;
}

/** Removes one state after the other, and labels the edges that bypass it with expressions. */
function expressionOf(rows: readonly Row[], isReversed: boolean): string | null {
  const classes = representatives(rows);
  const [start, end] = [rows.length, rows.length + 1];
  let edges = [{ from: start, to: 0, label: '' }];
  const add = (from: number, to: number, label: string): void => {
    const known = edges.find((edge) => edge.from === from && edge.to === to);
    if (known === undefined) edges.push({ from, to, label });
    else known.label += `|${label}`;
  };
  const remaining = new Set(classes);
  for (const [from, { rejects, next }] of rows.entries()) {
    if (!remaining.has(from)) continue;
    if (rejects) add(from, end, '');
    const targets = next.map((to) => classes[to]);
    for (const to of new Set(targets)) if (to !== undefined) add(from, to, classOf(targets.map((own) => own === to)));
  }
  const grouped = (label: string): string => (hasAlternatives(label) ? `(?:${label})` : label);
  const sides = (state: number) => ({
    state,
    into: edges.filter(({ from, to }) => to === state && from !== state),
    out: edges.filter(({ from, to }) => from === state && to !== state),
  });
  const cost = ({ into, out }: ReturnType<typeof sides>): number =>
    into.flatMap((a) => out.map((b) => a.label + b.label)).join().length -
    [...into, ...out].map(({ label }) => label).join().length;
  while (remaining.size > 0) {
    const { state, into, out } = [...remaining].map(sides).reduce((a, b) => (cost(b) < cost(a) ? b : a));
    const loop = edges.find(({ from, to }) => from === state && to === state);
    edges = edges.filter(({ from, to }) => from !== state && to !== state);
    for (const a of into) {
      for (const b of out) {
        const parts = [grouped(a.label), loop === undefined ? '' : `(?:${loop.label})*`, grouped(b.label)];
        add(a.from, b.to, (isReversed ? parts.reverse() : parts).join(''));
      }
    }
    if (edges.some(({ label }) => label.length > TEXT_MAX_CHARS - '^(?:)$'.length)) return null;
    remaining.delete(state);
  }
  return edges[0] === undefined ? '[^\\s\\S]' : `^${grouped(edges[0].label)}$`;
}

/** Returns an RE2 expression that matches if `regex` does not, or null if there is no short one. */
export function complementOf(regex: string): string | null {
  const flags = regex.startsWith('(?i)') ? '(?i)' : '';
  const plain = regex.slice(flags.length);
  if (UNSUPPORTED.test(plain) || tokensOf(plain).length > TOKENS_MAX_COUNT) return null;
  // An expression that is anchored at its end has a much smaller automaton if the text is read backwards.
  const results = [false, true].flatMap((isReversed) => {
    const [first, last] = parse(tokensOf(plain), flags, isReversed);
    const rows = isReversed ? determinize(last, first) : determinize(first, last);
    return (rows && expressionOf(rows, isReversed)) ?? [];
  });
  return results.sort((a, b) => a.length - b.length)[0] ?? null;
}
