/**
 * Splits the requests of a branch by a condition, or by the cases of a `map`. The routes of the requests that meet a
 * condition come first, so the routes of the others need no negation.
 */
import type { Match, Route } from '../translation/draft.ts';
import { type Case, type Condition, mapCases } from './conditions.ts';
import { both, type Negation } from './matches.ts';
import type { Statement } from './parse.ts';
import { type Branch, orClosed, type Site, Untranslatable } from './site.ts';
import { covers } from './steps.ts';
import { groupNamesIn, template, variablesIn, withGroups } from './variables.ts';

/** Produces the routes for the requests of a branch. */
export type Next = (branch: Branch) => Route[];

/** Independent conditions multiply the number of branches. */
const BRANCHES_MAX_COUNT = 10_000;
const TOO_COMPLEX = 'A route cannot combine this condition with those before it. Write the routes yourself.';

/** Returns a copy of the branch in which a variable has a value. Null stands for an unknown value. */
export function assign(variable: string, value: string | null, branch: Branch): Branch {
  return { ...branch, variables: new Map(branch.variables).set(variable.replace('$', '').toLowerCase(), value) };
}

export class Branching {
  readonly #site: Site;
  #branches = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Returns the routes for the requests of a branch that meet a condition. */
  fork(cause: Statement, { alternatives, groups }: Condition, branch: Branch, next: Next): Route[] {
    return alternatives.flatMap((alternative) => {
      const match = both(branch.match, alternative);
      if (match === false) return [];
      if (match === null || ++this.#branches > BRANCHES_MAX_COUNT)
        throw new Untranslatable(cause, 'unsafe', TOO_COMPLEX);
      const isReplaced = match.pathRegex !== branch.match.pathRegex;
      if (isReplaced && /%\{\d\}/.test(branch.path ?? '')) throw new Untranslatable(cause, 'unsafe', TOO_COMPLEX);
      let { variables } = groupNamesIn(cause).reduce((it, name) => assign(name, null, it), branch);
      if (isReplaced)
        variables = withGroups({ ...branch, variables: withGroups({ ...branch, variables }, new Map()) }, null);
      const isKept = alternative.pathRegex !== undefined && match.pathRegex === alternative.pathRegex;
      if (groups !== undefined) variables = withGroups({ ...branch, variables }, isKept ? groups : null);
      return orClosed(this.#site, match, () => next({ ...branch, match, variables }));
    });
  }

  /**
   * A route can have only one expression for the path or a header, but many negations. If a condition cannot be added to
   * the match of the branch, the requests that miss it therefore get their routes first. Returns null if that is not
   * needed or not possible.
   */
  invert(cause: Statement, condition: Condition, branch: Branch, [ifMet, otherwise]: [Next, Next]): Route[] | null {
    const { alternatives } = condition;
    const [misfit, ...others] = alternatives.filter((entry) => both(branch.match, entry) === null);
    if (misfit === undefined || others.length > 0) return null;
    const { not = [], ...positive } = misfit;
    if (Object.keys(positive).length === 0) return null;
    const met = (some: Match[]): Route[] => this.fork(cause, { ...condition, alternatives: some }, branch, ifMet);
    const missed = (match: Match): Route[] => this.fork(cause, { alternatives: [match] }, branch, otherwise);
    return [
      ...met(alternatives.filter((entry) => entry !== misfit)),
      ...missed({ not: [positive as Negation] }),
      ...met([{ not }]),
      ...(not.length > 0 ? missed({}) : []),
    ];
  }

  /** The first `map` whose variable the statements need and that has no value in this branch yet. */
  pendingMap(statements: readonly Statement[], { variables }: Branch): Statement | undefined {
    const names = statements.flatMap(({ args }) => args.flatMap(variablesIn));
    return this.#site.maps.get(names.find((name) => this.#site.maps.has(name) && !variables.has(name)) ?? '');
  }

  /** Continues with one branch for each value of a map. */
  split(map: Statement, outer: Branch, next: Next): Route[] {
    const variable = map.args.at(-1) ?? '';
    const branch = assign(variable, null, outer);
    const source = this.pendingMap([map, ...(map.children ?? [])], branch);
    if (source !== undefined) return this.split(source, branch, (inner) => this.split(map, inner, next));
    const cases = mapCases(map, branch, this.#site);
    if (cases === null) {
      this.#site.report.unsupported(map, 'Its source or one of its keys cannot be translated into conditions.');
      return next(branch);
    }
    return this.#choose(map, cases, branch, next);
  }

  #choose(map: Statement, cases: readonly Case[], branch: Branch, next: Next): Route[] {
    const routes: Route[] = [];
    for (const [at, entry] of cases.entries()) {
      const enter: Next = (inner) =>
        next(assign(map.args.at(-1) ?? '', template(entry.value, inner, this.#site), inner));
      const others: Next = (inner) => this.#choose(map, cases.slice(at + 1), inner, next);
      const inverted = this.invert(map, entry, branch, [enter, others]);
      routes.push(...(inverted ?? this.fork(map, entry, branch, enter)));
      if (inverted !== null || covers(entry, branch.match)) break;
    }
    return routes;
  }
}
