/**
 * Converts a formula into alternatives of the form that routes and filters accept: a few tests that must all hold, and
 * a list of excluded combinations. The number of alternatives is bounded.
 */
import { Regex } from '@flotilla/shared/runtime';
import { CONDITION_ITEMS_MAX_COUNT } from '@flotilla/shared/schema';
import { escapeRegex } from '../../regex/pcre.ts';
import { methodAtom, pathRegexAtom, prefixAtom } from './atoms.ts';
import { complementOf } from './complement.ts';
import { and, type Atom, atom, type Fields, type Formula, not, or, Untranslatable, type When } from './formula.ts';
import { networksOf, rangesOf } from './networks.ts';
import { checkedRegex, joinAlternatives, literalStart } from './patterns.ts';

export interface Term {
  readonly all: readonly Atom[];
  readonly none: readonly (readonly Atom[])[];
}

/** For a plain list, such as the hosts of a map. */
const LIST_MAX_COUNT = 20_000;
/** For the combinations of several lists. */
const PRODUCT_MAX_COUNT = 1_000;
/** Longer lists of hosts or paths are joined into regular expressions, unless each entry can be a route. */
const SEPARATE_MAX_COUNT = 4;
const TOO_COMPLEX = 'The condition has too many combinations.';

const regexes = new WeakMap<Atom, Regex>();

/** Returns null if it cannot be decided. */
function accepts(test: Atom, value: string): boolean | null {
  if (test.values !== undefined) return test.values.includes(value);
  const { regex } = test;
  return regex === undefined ? null : regexes.getOrInsertComputed(test, () => new Regex(regex)).test(value);
}

const begins = (text: string, start: string, ignoresCase = false): boolean =>
  ignoresCase ? text.toLowerCase().startsWith(start.toLowerCase()) : text.startsWith(start);

function implies(a: Atom, b: Atom): boolean {
  if (a.subject !== b.subject) return false;
  if (a.key === b.key || b.isPresence === true) return true;
  if (a.subject === 'client') return rangesOf(and(a, not(b))).length === 0;
  if (a.values !== undefined) return a.values.every((value) => accepts(b, value) === true);
  if (b.isPrefix !== true || (a.ignoresCase === true && b.ignoresCase !== true)) return false;
  return a.starts?.every((start) => b.starts?.some((prefix) => begins(start, prefix, b.ignoresCase))) === true;
}

function excludes(a: Atom, b: Atom): boolean {
  if (a.subject !== b.subject) return false;
  if (a.subject === 'client') return rangesOf(and(a, b)).length === 0;
  if (a.values !== undefined) return a.values.every((value) => accepts(b, value) === false);
  if (b.values !== undefined) return excludes(b, a);
  const ignoresCase = a.ignoresCase === true || b.ignoresCase === true;
  const overlap = (x: string, y: string): boolean => begins(x, y, ignoresCase) || begins(y, x, ignoresCase);
  return a.starts?.every((x) => b.starts?.every((y) => !overlap(x, y))) === true;
}

/** Returns one test that equals both together, or null. */
function intersection(a: Atom, b: Atom): Formula | null {
  if (a.subject !== b.subject) return null;
  if (a.key === b.key) return a.hasGroups === true ? a : b;
  if (b.hasGroups !== true && implies(a, b)) return a;
  if (a.subject === 'client') return atom('client', { clientIp: networksOf(rangesOf(and(a, b))) });
  if (a.subject === 'method') return methodAtom(a.values?.filter((method) => accepts(b, method)) ?? []);
  if (a.hasGroups !== true || a.regex === undefined || b.isPrefix !== true || b.starts?.length !== 1) return null;
  // An expression such as `/api(/)?(.*)` matches at the start of every path that begins with `/api`.
  const { literal, rest } = literalStart(a.regex);
  const isOpen = !/[$^]|\\[bBz]/.test(rest.replace(/(\.\*\)?)\$$/, '$1'));
  if (b.ignoresCase === true || literal !== b.starts[0] || !isOpen || accepts(a, literal) !== true) return null;
  return pathRegexAtom(a.regex.replace(/^\^?/, '^'), { hasGroups: true, starts: [literal], isPrefix: true });
}

/** Removes redundant tests. Returns nothing if no request can match. */
function simplified(term: Term): Term[] {
  let all: Atom[] = [];
  for (let next of term.all) {
    if (all.some((earlier) => excludes(earlier, next))) return [];
    const kept: Atom[] = [];
    for (const earlier of all) {
      const both =
        (implies(next, earlier) ? intersection(next, earlier) : null) ??
        intersection(earlier, next) ??
        intersection(next, earlier);
      if (both !== null && typeof both === 'object' && both.kind === 'atom') next = both;
      else kept.push(earlier);
    }
    all = [...kept, next];
  }
  const none = term.none
    .filter((entry) => !entry.some((test) => all.some((own) => excludes(own, test))))
    .map((entry) => entry.filter((test) => !all.some((own) => implies(own, test))));
  if (none.some((entry) => entry.length === 0)) return [];
  return [{ all, none: [...new Map(none.map((entry) => [entry.map(({ key }) => key).join(), entry])).values()] }];
}

function product(factors: readonly (readonly Term[])[]): Term[] {
  let terms: Term[] = [{ all: [], none: [] }];
  for (const factor of factors) {
    const limit = Math.min(terms.length, factor.length) > 1 ? PRODUCT_MAX_COUNT : LIST_MAX_COUNT;
    if (terms.length * factor.length > limit) throw new Untranslatable(TOO_COMPLEX);
    terms = terms.flatMap((a) =>
      factor.flatMap((b) => simplified({ all: [...a.all, ...b.all], none: [...a.none, ...b.none] })),
    );
    if (terms.some(({ none }) => none.length > CONDITION_ITEMS_MAX_COUNT)) throw new Untranslatable(TOO_COMPLEX);
  }
  return terms;
}

function negation({ all, none }: Term): Term[] {
  const entries = all.length === 0 ? [] : fieldsOf(all) === null ? all.map((test) => [test]) : [all];
  return [...entries.map((entry) => ({ all: [], none: [entry] })), ...none.map((entry) => ({ all: entry, none: [] }))];
}

/** Joins the long lists of hosts and of paths among alternatives. */
function joined(parts: readonly Formula[]): Formula[] {
  const groups = Map.groupBy(parts, (part) => {
    const isPlain = typeof part === 'object' && part.kind === 'atom' && part.regex?.includes('(?') === false;
    return isPlain ? part.subject : null;
  });
  return [...groups].flatMap(([subject, group]) => {
    if (subject === null || group.length <= SEPARATE_MAX_COUNT) return group;
    return joinAlternatives((group as Atom[]).map(({ regex = '' }) => regex)).map((regex) =>
      atom(subject, { [`${subject}Regex`]: checkedRegex(regex) }, { regex }),
    );
  });
}

/** The formula must have no unknown parts. With `joinsLists`, the result has fewer but longer terms. */
export function termsOf(formula: Formula, joinsLists = false): Term[] {
  if (typeof formula === 'boolean') return formula ? [{ all: [], none: [] }] : [];
  switch (formula.kind) {
    case 'unknown':
      throw new Untranslatable(formula.reason);
    case 'atom':
      return [{ all: [formula], none: [] }];
    case 'not':
      return product(termsOf(formula.part, true).map(negation));
    case 'and':
      return product(formula.parts.map((part) => termsOf(part, joinsLists)));
    case 'or': {
      const terms = (joinsLists ? joined(formula.parts) : formula.parts).flatMap((part) => termsOf(part, joinsLists));
      if (terms.length > LIST_MAX_COUNT) throw new Untranslatable(TOO_COMPLEX);
      return terms;
    }
  }
}

export const formulaOf = ({ all, none }: Term): Formula => and(...all, not(or(none.map((entry) => and(...entry)))));

/** Whether every request that matches `term` also matches `other`. */
export function isCoveredBy(term: Term, other: Term): boolean {
  return other.none.length === 0 && other.all.every((test) => term.all.some((own) => implies(own, test)));
}

/** Returns null if two tests need the same field. */
function fieldsOf(tests: readonly Atom[]): Fields | null {
  const fields: Record<string, unknown> = {};
  const slots = new Set<string>();
  const add = (subject: string, more: Fields): boolean =>
    Object.entries(more).every(([field, value]) => {
      if (field === 'queryStringRegex') {
        fields[field] = [fields[field] ?? [], value].flat();
        return true;
      }
      const slot = `${subject} ${field.replace('pathPrefix', 'path')}`;
      if (slots.has(slot)) return false;
      slots.add(slot);
      fields[field] = subject.includes(' ') ? Object.assign({}, fields[field], value) : value;
      return true;
    });
  const fits = tests.every(
    ({ subject, fields: own, regex }) =>
      add(subject, own) || (regex !== undefined && add(subject, { [`${subject}Regex`]: regex })),
  );
  return fits ? fields : null;
}

/** Matches the paths that do not begin with the prefix. */
function otherPaths(prefix: string, ignoresCase: boolean): Atom {
  const mismatch = Array.from(prefix, escapeRegex).reduceRight(
    (rest, character) => `(?:$|[^${character}]${rest === '' ? '' : `|${character}${rest}`})`,
    '',
  );
  return pathRegexAtom(checkedRegex(`${ignoresCase ? '(?i)' : ''}^${mismatch}`));
}

const opposites = new WeakMap<Atom, string | null>();

function withOpposite({ all, none }: Term): When[] {
  for (const test of all) {
    const { subject, regex, hasGroups } = test;
    if (regex === undefined || hasGroups === true || !all.some((other) => other !== test && other.subject === subject))
      continue;
    const opposite = opposites.getOrInsertComputed(test, () => complementOf(regex));
    if (typeof opposite !== 'string' || none.length >= CONDITION_ITEMS_MAX_COUNT) continue;
    const excluded = atom(subject, { [`${subject}Regex`]: opposite });
    return conditionsOf({ all: all.filter((other) => other !== test), none: [...none, [excluded]] });
  }
  throw new Untranslatable(
    'It needs two complex regular expressions for one value, but a condition can have only one.',
  );
}

/** Usually returns one condition. A second test of the path is written as the exclusion of its opposite. */
export function conditionsOf(term: Term): When[] {
  const fields = fieldsOf(term.all);
  if (fields !== null) {
    const excluded = term.none.map((entry) => fieldsOf(entry) ?? {});
    return [excluded.length === 0 ? fields : { ...fields, not: excluded }];
  }
  const prefix = term.all.find((test) => test.isPrefix && !test.hasGroups && test.fields.pathRegex !== undefined);
  const { starts = [], ignoresCase = false } = prefix ?? {};
  const [start] = starts;
  if (start === undefined || /[^ -~]/.test(start)) return withOpposite(term);
  const all = term.all.filter((test) => test !== prefix);
  if (starts.length === 1) return conditionsOf({ all, none: [...term.none, [otherPaths(start, ignoresCase)]] });
  return starts
    .flatMap((each) => simplified({ all: [...all, prefixAtom(each, ignoresCase)], none: term.none }))
    .flatMap(conditionsOf);
}
