/** Boolean formulas over the conditions that Flotilla can test, with placeholders for those that it cannot. */
import type { Filter } from '../../translation/draft.ts';
import type { Statement } from '../parse.ts';

export type When = NonNullable<Filter['when']>;
export type Fields = Omit<When, 'not'>;

/** Thrown if a rule has no equivalent. The message is a complete sentence. */
export class Untranslatable extends Error {}

/** A test of one property of a request. */
export interface Atom {
  readonly kind: 'atom';
  readonly key: string;
  /** What is tested, such as `path` or `header accept`. */
  readonly subject: string;
  readonly fields: Fields;
  /** The same test as a regular expression, for hosts and paths. */
  readonly regex?: string;
  /** All values that match. */
  readonly values?: readonly string[];
  /** Every matching value begins with one of these. With `isPrefix`, every such value matches. */
  readonly starts?: readonly string[];
  readonly isPrefix?: boolean;
  readonly ignoresCase?: boolean;
  /** A rewrite refers to the groups of the expression, so it must become the route's `pathRegex`. */
  readonly hasGroups?: boolean;
  /** Every other test of the subject implies this one. */
  readonly isPresence?: boolean;
  readonly doubts?: readonly Doubt[];
}

/** Requests for which the result of a test is not reliable. */
export interface Doubt {
  readonly requests: Atom;
  /** It completes "requests with". */
  readonly description: string;
  /** The result that can be wrong. If it is absent, both can. */
  readonly result?: boolean;
}

export interface Unknown {
  readonly kind: 'unknown';
  readonly reason: string;
  readonly origin: Statement;
  /**
   * `remainder` is the rare part of a test whose usual part was translated. `identity` tests who the client is, so a
   * rule that uses it is a restriction.
   */
  readonly role: 'remainder' | 'identity' | 'other';
  /** For `http_auth`: the user list, followed by the groups. */
  readonly users?: readonly string[];
  /** For a test that is true above a limit. */
  readonly limit?: Extract<Filter, { type: 'rate-limit' }> | { readonly type: 'connections'; readonly count: number };
}

interface Junction {
  readonly kind: 'and' | 'or';
  readonly parts: readonly Formula[];
}

export type Formula = boolean | Atom | Unknown | Junction | { readonly kind: 'not'; readonly part: Formula };

export function atom(subject: string, fields: Fields, details: Partial<Atom> = {}): Atom {
  return { ...details, kind: 'atom', subject, fields, key: JSON.stringify(fields) };
}

export function not(part: Formula): Formula {
  if (typeof part === 'boolean') return !part;
  return part.kind === 'not' ? part.part : { kind: 'not', part };
}

const identity = (formula: Formula): unknown =>
  typeof formula === 'object' && formula.kind === 'atom' ? formula.key : formula;

/** Cached, because each entry of a large map is combined with the same condition. */
const members = new WeakMap<Junction, Set<unknown>>();

function isAbsorbed(part: Formula, siblings: readonly Formula[]): boolean {
  if (typeof part === 'boolean' || part.kind !== 'or') return false;
  const own = members.getOrInsertComputed(part, () => new Set(part.parts.map(identity)));
  return siblings.some((sibling) => own.has(identity(sibling)));
}

function junction(kind: Junction['kind'], operands: readonly Formula[]): Formula {
  const neutral = kind === 'and';
  if (operands.includes(!neutral)) return !neutral;
  const flat = operands.flatMap((part) => (typeof part === 'boolean' ? [] : part.kind === kind ? part.parts : [part]));
  const unique = [...new Map(flat.map((part) => [identity(part), part])).values()];
  const parts = kind === 'and' ? unique.filter((part) => !isAbsorbed(part, unique)) : unique;
  return parts.length > 1 ? { kind, parts } : (parts[0] ?? neutral);
}

export const and = (...parts: Formula[]): Formula => junction('and', parts);
export const or = (parts: readonly Formula[]): Formula => junction('or', parts);

export function choose(condition: Formula, ifTrue: Formula, ifFalse: Formula): Formula {
  if (ifTrue === ifFalse) return ifTrue;
  if (ifTrue === true) return or([condition, ifFalse]);
  if (ifFalse === true) return or([not(condition), ifTrue]);
  return or([and(condition, ifTrue), and(not(condition), ifFalse)]);
}

/** Replaces each leaf. `isPositive` is false below an odd number of negations. */
export function substitute(
  formula: Formula,
  replace: (leaf: Atom | Unknown, isPositive: boolean) => Formula,
  isPositive = true,
): Formula {
  if (typeof formula === 'boolean') return formula;
  if (formula.kind === 'atom' || formula.kind === 'unknown') return replace(formula, isPositive);
  if (formula.kind === 'not') return not(substitute(formula.part, replace, !isPositive));
  return junction(
    formula.kind,
    formula.parts.map((part) => substitute(part, replace, isPositive)),
  );
}

export function leavesOf(formula: Formula): (Atom | Unknown)[] {
  if (typeof formula === 'boolean') return [];
  if (formula.kind === 'atom' || formula.kind === 'unknown') return [formula];
  return formula.kind === 'not' ? leavesOf(formula.part) : formula.parts.flatMap(leavesOf);
}

export const unknownsOf = (formula: Formula): Unknown[] => leavesOf(formula).filter((leaf) => leaf.kind === 'unknown');

export const doubtsOf = (formula: Formula): Doubt[] =>
  leavesOf(formula).flatMap((leaf) => (leaf.kind === 'atom' ? (leaf.doubts ?? []) : []));

/** The requests for which the formula may be true, whatever its unknown parts are. */
export const possibly = (formula: Formula): Formula =>
  substitute(formula, (leaf, isPositive) => (leaf.kind === 'unknown' ? isPositive : leaf));

/** The requests for which the formula is true, whatever its unknown parts are. */
export const certainly = (formula: Formula): Formula => not(possibly(not(formula)));

/** Assumes that the rare remainder of each test is false. */
export const usually = (formula: Formula): Formula =>
  substitute(formula, (leaf) => (leaf.kind === 'unknown' && leaf.role === 'remainder' ? false : leaf));
