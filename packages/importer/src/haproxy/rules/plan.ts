/**
 * Collects the filters and the responding routes of one section. HAProxy runs rules in order, but Flotilla selects a
 * route before it runs filters. A filter that follows a responding rule is therefore attached only to later routes.
 */
import { isDeepStrictEqual } from 'node:util';
import { TEXT_MAX_CHARS } from '@flotilla/shared/schema';
import type { Filter, Route } from '../../translation/draft.ts';
import type { Statement } from '../parse.ts';
import { strictly, withoutEditedHeaders } from './doubts.ts';
import {
  and,
  certainly,
  doubtsOf,
  type Formula,
  not,
  or,
  possibly,
  unknownsOf,
  Untranslatable,
  usually,
} from './formula.ts';
import type { AppliedRule } from './rule-list.ts';
import { attempt, blame, type Site } from './scope.ts';
import { conditionsOf, formulaOf, termsOf } from './terms.ts';

export type Action = Omit<Route, 'match'>;

/** A rule that responds itself. */
export interface Exit {
  readonly condition: Formula;
  readonly action: Action;
  /** The filters that precede the rule, other than the leading ones. */
  readonly filters: readonly Filter[];
}

/** The number of filters that one rule may become. */
const COPIES_MAX_COUNT = 16;

/** Returns a copy of the filter for each alternative. With `isExclusive`, at most one of them applies to a request. */
export function filtersFor(condition: Formula, filter: Filter, isExclusive = false): Filter[] {
  let terms = termsOf(condition, true);
  if (terms.length > COPIES_MAX_COUNT)
    throw new Untranslatable('The condition has too many alternatives for a filter.');
  if (isExclusive && terms.length > 1) {
    const formulas = terms.map(formulaOf);
    terms = formulas.flatMap((formula, at) => termsOf(and(formula, not(or(formulas.slice(0, at))))));
  }
  return terms
    .flatMap(conditionsOf)
    .map((when) => (Object.keys(when).length === 0 ? { ...filter } : { ...filter, when }));
}

/** Returns the requests to which a rule that restricts nothing applies, and reports what is lost. */
export function settle(condition: Formula, site: Site): Formula {
  const { report } = site.scope.context;
  for (const { description } of doubtsOf(condition))
    report.different(site.statement, `The condition can have another result for requests with ${description}.`);
  const unknowns = unknownsOf(condition);
  if (unknowns.length === 0) return condition;
  for (const { role, origin, reason } of unknowns) if (role === 'remainder') report.different(origin, reason);
  const usual = usually(condition);
  if (unknownsOf(usual).length > 0) {
    report.unsupported(site.statement, `${blame(site, usual)} The rule was left out where that decides.`);
  }
  return certainly(usual);
}

export const closingComment = ({ line, text }: Statement): string => `CLOSED: line ${line} was not translated: ${text}`;

/** Returns the filters that reject every request to which a rule may apply. */
function closingFilters(condition: Formula, site: Site, reason: string): Filter[] {
  const { statement, scope } = site;
  const closed = withoutEditedHeaders(possibly(strictly(condition, site)), site);
  const narrow = (formula: Formula, otherwise: () => Filter[]): Filter[] =>
    attempt(() => filtersFor(formula, { type: 'deny' }), otherwise);
  const first = typeof closed === 'object' && closed.kind === 'and' ? (closed.parts[0] ?? true) : true;
  const filters = narrow(closed, () => narrow(first, () => [{ type: 'deny' }]));
  const advice = 'A `deny` filter rejects all requests to which the rule may apply. Replace that filter.';
  scope.context.report.unsafe(statement, `${reason} ${advice}`);
  return filters.map((filter) => scope.context.draft.comment(filter, closingComment(statement)));
}

export type Edits = NonNullable<Extract<Filter, { type: 'headers' }>['request']>;

const foldedNames = ({ remove = [], set, setIfAbsent, append }: Edits): string[] =>
  [...remove, ...Object.keys({ ...set, ...setIfAbsent, ...append })].map((name) =>
    name.toLowerCase().replaceAll('_', '-'),
  );

/** Appends a filter, or merges it into the last one if both edit different headers of the same messages. */
export function appendFilter(filters: Filter[], next: Filter): void {
  const last = filters.at(-1);
  if (last?.type === 'headers' && next.type === 'headers' && isDeepStrictEqual(last.when, next.when)) {
    const side = next.request === undefined ? 'response' : 'request';
    const [a, b] = [last[side], next[side]];
    const isPlain = !/%\{header\.|"status/.test(JSON.stringify([a, b]));
    if (
      a !== undefined &&
      b !== undefined &&
      isPlain &&
      !foldedNames(b).some((name) => foldedNames(a).includes(name))
    ) {
      const merged: Edits = { ...a };
      if (b.remove !== undefined) merged.remove = [...(a.remove ?? []), ...b.remove];
      for (const key of ['set', 'setIfAbsent', 'append'] as const) if (b[key]) merged[key] = { ...a[key], ...b[key] };
      filters[filters.length - 1] = { ...last, [side]: merged };
      return;
    }
  }
  filters.push(next);
}

export class Plan {
  /** The filters for all routes of the section. */
  readonly leading: Filter[] = [];
  /** The filters for the routes that forward requests. */
  readonly trailing: Filter[] = [];
  readonly exits: Exit[] = [];
  readonly cacheRules: AppliedRule[] = [];
  /** The requests that no `allow` rule has exempted from the current list of rules. */
  remaining: Formula = true;
  /** Whether some requests are rejected or must authenticate. */
  isRestricted = false;
  #exitsCopyHeaders = false;
  /** The filters of `closeOverlap` that no other restriction or response follows yet. */
  #overlaps: Filter[] = [];

  /** Whether the rules respond to every request themselves. */
  get isFinal(): boolean {
    return this.exits.at(-1)?.condition === true;
  }

  add(filters: readonly Filter[]): void {
    for (const filter of filters) {
      if (filter.type !== 'headers' && !this.#overlaps.includes(filter)) this.#overlaps = [];
      // Edits of request headers make no difference to the routes that respond themselves, unless those copy one.
      const isHarmless = filter.type === 'headers' && this.trailing.length === 0 && !this.#exitsCopyHeaders;
      this.isRestricted ||= filter.type !== 'headers';
      appendFilter(this.exits.length === 0 || isHarmless ? this.leading : this.trailing, filter);
    }
  }

  /** Throws if the condition cannot be written as routes. */
  exit(condition: Formula, action: Action): void {
    if (this.isFinal || termsOf(condition).flatMap(conditionsOf).length === 0) return;
    this.isRestricted = true;
    this.#exitsCopyHeaders ||= /%\{(header|cookie)\./.test(JSON.stringify(action));
    this.#overlaps = [];
    this.exits.push({ condition, action, filters: [...this.trailing] });
  }

  close(condition: Formula, site: Site, reason: string): void {
    this.add(closingFilters(condition, site, reason));
  }

  /** Runs `translate`, and closes the requests to which the rule applies if it has no equivalent. */
  orClose(condition: Formula, site: Site, translate: () => void): void {
    attempt(translate, (reason) => this.close(condition, site, reason));
  }

  /** Like `close`, but joins filters that differ only in `pathRegex`. One for each pair of rewrites would be too many. */
  closeOverlap(condition: Formula, site: Site, reason: string): void {
    const rest = ({ when }: Filter): object => ({ ...when, pathRegex: when?.pathRegex !== undefined });
    for (const filter of closingFilters(condition, site, reason)) {
      const twin = this.#overlaps.findLast((other) => isDeepStrictEqual(rest(other), rest(filter)));
      const [first, second] = [twin?.when?.pathRegex, filter.when?.pathRegex];
      const pathRegex = `(?:${first})|${second}`;
      if (twin !== undefined && first !== undefined && pathRegex.length <= TEXT_MAX_CHARS) {
        twin.when = { ...twin.when, pathRegex };
        site.scope.context.draft.comment(twin, closingComment(site.statement));
      } else {
        this.#overlaps.push(filter);
        this.add([filter]);
      }
    }
  }
}
