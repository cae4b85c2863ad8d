/** Keeps restrictions in force for the unusual requests on which a condition and HAProxy's test can disagree. */
import { and, type Atom, atom, type Doubt, type Formula, or, substitute } from './formula.ts';
import { differs, type Site } from './scope.ts';

export const headerAtom = (name: string, regex: string): Atom =>
  atom(`header ${name}`, { headerRegex: { [name]: regex } }, { isPresence: regex === '' });

export function withDoubts(formula: Formula, ...doubts: Doubt[]): Formula {
  return substitute(formula, (leaf) =>
    leaf.kind === 'atom' ? { ...leaf, doubts: [...(leaf.doubts ?? []), ...doubts] } : leaf,
  );
}

/** Returns the requests for which a formula may be wrongly false or, with `isEither`, wrong at all. */
export function doubtful(formula: Formula, site: Site, isEither = false): Formula {
  const doubts: Doubt[] = [];
  const widened = substitute(formula, (leaf, isPositive) => {
    const own =
      leaf.kind === 'atom' ? (leaf.doubts ?? []).filter(({ result }) => isEither || result !== isPositive) : [];
    doubts.push(...own);
    return own.length > 0 ? isPositive : leaf;
  });
  for (const { description } of doubts)
    differs(site, `Requests with ${description} are treated more strictly, because they could avoid a restriction.`);
  return and(or(doubts.map(({ requests }) => requests)), widened);
}

/** Widens the condition of a restriction to all requests to which HAProxy may apply it. */
export const strictly = (formula: Formula, site: Site): Formula => or([formula, doubtful(formula, site)]);

/** Whether a filter has changed the header that a subject such as `cookie id` reads, in any spelling of its name. */
export function isEdited(subject: string, { scope }: Site): boolean {
  const fold = (text: string): string => text.replace(/^cookie .*/, 'header cookie').replace(/[_.]/g, '-');
  return /^(header|cookie) /.test(subject) && scope.values.keys().some((key) => fold(key) === fold(subject));
}

/** Conditions describe the original request, but a filter sees what earlier filters have done to its headers. */
export function withoutEditedHeaders(formula: Formula, site: Site): Formula {
  return substitute(formula, (leaf, isPositive) =>
    leaf.kind === 'atom' && isEdited(leaf.subject, site) ? isPositive : leaf,
  );
}

export const readsEditedHeader = (formula: Formula, site: Site): boolean =>
  JSON.stringify(withoutEditedHeaders(formula, site)) !== JSON.stringify(substitute(formula, (leaf) => leaf));
