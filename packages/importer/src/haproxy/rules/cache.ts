/**
 * Translates `cache-use` and `cache-store` into `cache` filters. A section gets none if they could share a response
 * that HAProxy keeps out of its cache, or stores under different keys.
 */
import type { Filter } from '../../translation/draft.ts';
import { allOf, type Section, type Statement } from '../parse.ts';
import { headerAtom, isEdited, readsEditedHeader } from './doubts.ts';
import { and, certainly, type Formula, leavesOf, not, or, unknownsOf, Untranslatable, usually } from './formula.ts';
import { HEADER_ACTION } from './header-edits.ts';
import { filtersFor } from './plan.ts';
import type { AppliedRule } from './rule-list.ts';
import { attempt, blame, differs, type Scope } from './scope.ts';
import { constant } from './values.ts';

const NO_FILTER = 'There is no cache filter for it, so the backends get every request.';
const STORE_DIFFERENCES = [
  'Unlike HAProxy, Flotilla stores no response that sets a cookie or whose request has cookies or credentials, and gives such requests only `public` pages; see `ignoreCookies` and `trustBackend`.',
  'A page, a permanent redirect or a 404 is stored if the backend gives it a lifetime, even in CDN-Cache-Control. Response rules cannot add one.',
];
/** HAProxy decides after the earlier response rules whether to store a response, but Flotilla before them. */
const RESTRICTING_EDIT =
  /^(?:http-response (?:set|add|replace)-\w+|rspadd) (?:vary|set-cookie|pragma|expires|cache-control(?!:? (?:public|immutable|(?:max-age|s-maxage)=[1-9]\d*|[, ])+(?:$| if | unless )))/i;
const REMOVED_LIFETIME = /^(?:http-response del-header |rspi?del \^?)(?:cache-control|expires)/i;

/** `rules` are the cache rules of the section of `scope`, whose other rules have all been translated. */
export function cacheFilters(rules: readonly AppliedRule[], scope: Scope): Filter[] {
  const { report } = scope.context;
  return [...Map.groupBy(rules, ({ rule }) => rule.args[0] ?? '')].flatMap(([name, own]) => {
    const section = scope.proxies.sections.find(({ kind, header }) => kind === 'cache' && header.words[1] === name);
    return attempt(
      () => {
        if (section === undefined) throw new Untranslatable(`There is no cache section named ${name}.`);
        if (section.statements.findLast(({ words }) => words[0] === 'max-age')?.words[1] === '0')
          throw new Untranslatable('With `max-age 0`, HAProxy serves nothing from this cache.');
        const filters = filtersFor(conditionOf(own, scope), { type: 'cache', staleIfErrorMs: 0 }, true);
        if (filters.length === 0) throw new Untranslatable('No request is certain to meet both conditions.');
        reportSection(section, scope);
        for (const { rule } of own) {
          if (rule.action === 'cache-use') differs(rule, "A client's Cache-Control: no-cache is ignored.");
          else for (const difference of STORE_DIFFERENCES) differs(rule, difference);
        }
        return filters;
      },
      (reason) => {
        for (const { rule } of own) report.unsupported(rule.statement, `${reason} ${NO_FILTER}`);
        return [];
      },
    );
  });
}

/** Returns the requests for which HAProxy certainly both uses and fills the cache. */
function conditionOf(rules: readonly AppliedRule[], scope: Scope): Formula {
  const [uses = [], stores = []] = ['cache-use', 'cache-store'].map((action) =>
    rules.filter(({ rule }) => rule.action === action),
  );
  const last = stores.at(-1)?.rule;
  if (uses.length === 0 || last === undefined)
    throw new Untranslatable('`cache-use` and `cache-store` must be in the same section.');
  const [own, backends] = [allOf(scope.proxy.section), backendStatements(scope)];
  // A response passes the rules of its backend before those of the frontend.
  const earlier = [...backends, ...own.slice(0, own.indexOf(last.statement))];
  const edit = earlier.find(({ words }) => [RESTRICTING_EDIT, REMOVED_LIFETIME].some((it) => it.test(words.join(' '))));
  if (edit !== undefined) throw new Untranslatable(`Line ${edit.line} can keep responses out of the cache.`);
  if (isEdited('header host', last)) throw new Untranslatable('A rule changes Host, which is part of the key.');
  const whole = and(...[uses, stores].map((list) => or(list.map(({ condition }) => condition))));
  if (unknownsOf(usually(whole)).length > 0) throw new Untranslatable(blame(last, usually(whole)));
  // The cache sees the headers as all other filters have left them, including those of a later backend.
  const values = new Map(scope.values);
  for (const [phase, action = '', name = ''] of backends.map(({ words }) => words))
    if (phase === 'http-request' && HEADER_ACTION.test(action))
      values.set(`header ${name.toLowerCase()}`, constant(null));
  const edited = { scope: { ...scope, values }, statement: last.statement };
  const oldEdits = backends.filter(({ words }) => /^reqi?(?:add|del|rep)$/.test(words[0] ?? ''));
  const testsHeader = leavesOf(whole).some((leaf) => leaf.kind === 'atom' && /^(?:header|cookie) /.test(leaf.subject));
  if ((oldEdits.length > 0 && testsHeader) || readsEditedHeader(whole, edited))
    throw new Untranslatable('The condition tests a header that a rule changes.');
  if (isEdited('header authorization', edited) || oldEdits.some(({ words }) => /authorization/i.test(words[1] ?? '')))
    throw new Untranslatable('A rule changes Authorization, which keeps requests away from the cache.');
  const doubts = leavesOf(whole).flatMap((leaf) => (leaf.kind === 'atom' ? (leaf.doubts ?? []) : []));
  // HAProxy neither uses nor fills its cache for a request with Authorization, whatever the rules are.
  return and(certainly(whole), not(or([headerAtom('authorization', ''), ...doubts.map(({ requests }) => requests)])));
}

/** For a frontend, returns the statements of the backends that it may select. */
function backendStatements({ proxy, frontend, proxies }: Scope): Statement[] {
  const own = allOf(proxy.section);
  const backends = proxy === frontend ? [...proxies.backends.values()].filter((other) => other !== proxy) : [];
  const targets = own
    .filter(({ words }) => /^(?:use|default)_backend$/.test(words[0] ?? ''))
    .map(({ words }) => words[1]);
  const reached = backends.filter(({ name }) => targets.some((target) => target === name || target?.includes('%')));
  return reached.flatMap(({ section }) => allOf(section));
}

/**
 * `max-age` does not become `lifetimeMs`. HAProxy applies it only to responses with a validator, whereas the filter would
 * also store the dynamic pages that have none.
 */
function reportSection({ header, statements }: Section, { context: { report } }: Scope): void {
  report.different(
    header,
    'Responses are stored for as long as the backend allows, without the limit of `max-age`, and revalidated each time if they have only ETag or Last-Modified. Set `lifetimeMs` if all responses without a lifetime may be shared. Responses with Vary are stored as variants, even without `process-vary`.',
  );
  for (const statement of statements) {
    const [keyword, value] = statement.words;
    if (keyword === 'total-max-size')
      report.different(statement, 'All routes share one cache. Set its size with `settings.cacheMaxBytes`.');
    else if (keyword === 'max-object-size') report.different(statement, 'Bodies of up to 8 MiB are stored.');
    else if (keyword === 'max-age')
      report.different(
        statement,
        'The lifetime that a backend states is not limited. See `lifetimeMs` for the others.',
      );
    else if (keyword === 'process-vary' && value === 'on') report.translated(statement);
    else if (keyword === 'process-vary' || keyword === 'max-secondary-entries')
      report.different(statement, 'The cache always stores the variants that Vary describes.');
  }
}
