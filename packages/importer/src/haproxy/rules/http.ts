/** Builds the routes and filters of an HTTP listener. */
import type { Filter, Listener, Route } from '../../translation/draft.ts';
import { escapeRegex } from '../../regex/pcre.ts';
import { cacheFilters } from './cache.ts';
import { type Access, accessLists, limitConnections, rejectionsOf, testsOnlyClients } from './connections.ts';
import { doubtful } from './doubts.ts';
import { errorPageFilters, replyFor } from './error-pages.ts';
import { failoverPools } from './failover.ts';
import { and, certainly, doubtsOf, type Formula, possibly, substitute, unknownsOf, type When } from './formula.ts';
import { addForwardingHeaders, addMonitor, compressionFilters, hideStatistics } from './options.ts';
import { type Action, appendFilter, closingComment, Plan, settle } from './plan.ts';
import { applyRequestRules } from './request-rules.ts';
import { responseFilters } from './response-rules.ts';
import { restrict } from './restrictions.ts';
import { AFTER_RESPONSE_RULES, REDIRECT_RULES, REQUEST_RULES, RESPONSE_RULES, rulesOf } from './rule-list.ts';
import { attempt, blame, enter, type Rewrite, type Scope, type Site } from './scope.ts';
import { type Choice, choicesOf } from './selection.ts';
import { conditionsOf, isCoveredBy, type Term, termsOf } from './terms.ts';

/** The translated rules of a frontend or a backend. */
interface Stage {
  readonly scope: Scope;
  readonly plan: Plan;
  /** The filters that only see responses, which pass them from last to first. */
  readonly responses: Filter[];
  /** These belong only to the routes that forward requests. */
  readonly caches: Filter[];
}

/** A route, before its condition is combined with that of the backend. */
interface Branch {
  readonly condition: Formula;
  readonly action: Action;
  readonly rewrite?: Rewrite;
}

/** Finding the routes that others make unreachable takes quadratic time. */
const COMPARED_MAX_COUNT = 200;
const BAD_REQUEST: Branch = { condition: true, action: { respond: { status: 400 } } };

function translateStage(scope: Scope, access: Access | null): Stage {
  const plan = new Plan();
  const all = rejectionsOf(scope);
  const rejections = access === null ? all : limitConnections(all, access);
  const listed = access === null ? [] : rejections.filter(({ condition }) => testsOnlyClients(condition));
  const refused = listed.map(({ condition }) => condition);
  if (access !== null) Object.assign(access, accessLists(refused, scope));
  for (const { condition, rule } of rejections.filter((rejection) => !listed.includes(rejection)))
    plan.orClose(condition, rule, () => restrict(condition, rule, plan));
  if (access !== null) addMonitor(scope, plan);
  for (const phase of REQUEST_RULES) applyRequestRules(rulesOf(scope, [phase]), plan);
  hideStatistics(scope, plan);
  applyRequestRules(rulesOf(scope, REDIRECT_RULES), plan);
  if (!plan.isFinal) addForwardingHeaders(scope, plan);
  // Response rules can set variables, which the rules of the backend must not see.
  const later: Scope = { ...enter(scope, scope.proxy), isResponse: true };
  const edits = [RESPONSE_RULES, AFTER_RESPONSE_RULES].flatMap((phases) =>
    responseFilters(rulesOf(later, phases), plan),
  );
  const responses = [...compressionFilters(scope), ...edits.reverse(), ...errorPageFilters(scope)];
  return { scope, plan, responses, caches: cacheFilters(plan.cacheRules, scope) };
}

function withFilters(action: Action, all: readonly Filter[]): Action {
  const filters: Filter[] = [];
  for (const filter of all) appendFilter(filters, filter);
  return filters.length === 0 ? action : { ...action, filters };
}

function routeOf(when: When, { action, rewrite }: Branch): Route {
  const route = (match: When, more: Action = {}): Route => ({
    ...(Object.keys(match).length > 0 && { match }),
    ...more,
    ...action,
  });
  if (rewrite === undefined) return route(when);
  const { from = '', to = '' } = rewrite.prefix ?? {};
  const { pathRegex, ...rest } = when;
  const isPlain =
    pathRegex?.replace(/\$$/, '') === `^${escapeRegex(from)}(.*)` && !('path' in rest || 'pathPrefix' in rest);
  // A prefix rewrite keeps the encoding of the rest of the path.
  if (isPlain && from.endsWith('/') && to.endsWith('/'))
    return route({ pathPrefix: from, ...rest }, { rewrite: { pathPrefix: to } });
  return route(when, { rewrite: { path: rewrite.template } });
}

function routesOf(condition: Formula, branches: readonly Branch[]): Route[] {
  const earlier: Term[] = [];
  return branches.flatMap((branch) =>
    termsOf(and(condition, branch.condition)).flatMap((term) => {
      if (earlier.some((other) => isCoveredBy(term, other))) return [];
      if (earlier.length < COMPARED_MAX_COUNT) earlier.push(term);
      return conditionsOf(term).map((when) => routeOf(when, branch));
    }),
  );
}

class Router {
  readonly #frontend: Stage;
  readonly #choices: readonly Choice[];
  #hasRestriction: boolean | undefined;
  readonly #stages = new Map<string, Stage>();
  readonly #branches = new Map<string, Branch[]>();

  constructor(frontend: Stage, choices: readonly Choice[]) {
    this.#frontend = frontend;
    this.#choices = choices;
  }

  /** Whether a request that takes the wrong choice could avoid a restriction. */
  get #isRestricted(): boolean {
    return (this.#hasRestriction ??= this.#choices.some(({ backend }) => this.#restricts(backend)));
  }

  #restricts(backend: string | null): boolean {
    if (backend === null || this.#frontend.scope.proxies.poolOf(backend) === null) return true;
    return this.#stageOf(backend)?.plan.isRestricted === true;
  }

  /** Returns null for a `listen` section that is its own backend, because its rules run only once. */
  #stageOf(name: string | null): Stage | null {
    const { scope } = this.#frontend;
    const proxy = scope.proxies.backends.get(name ?? '');
    if (proxy === undefined || proxy === scope.frontend) return null;
    return this.#stages.getOrInsertComputed(proxy.name, () => translateStage(enter(scope, proxy), null));
  }

  #branchesOf(backend: string | null, failover: string | undefined): Branch[] {
    const stage = this.#stageOf(backend);
    const { scope } = stage ?? this.#frontend;
    const { proxies, context } = scope;
    const before = [...this.#frontend.plan.trailing, ...(stage?.responses ?? []), ...(stage?.plan.leading ?? [])];
    const exits = (stage?.plan.exits ?? []).map(({ condition, action, filters }) => ({
      condition,
      action: withFilters(action, [...before, ...filters]),
    }));
    if (stage?.plan.isFinal === true) return exits;
    const filters = [...before, ...(stage?.plan.trailing ?? [])];
    const pool = failover ?? (backend === null ? null : proxies.poolOf(backend));
    if (backend === null || pool === null)
      return [...exits, { condition: true, action: withFilters(replyFor(503, scope), filters) }];
    const servers = rulesOf(scope, [/^use-server /]).flatMap((rule) => {
      const own = proxies.poolOfServer(backend, rule.args[0] ?? '');
      if (own === null)
        context.report.unsupported(rule.statement, 'Name a server of this backend, or use routes and pools.');
      else context.report.translated(rule.statement);
      return own === null ? [] : [{ condition: settle(rule.condition(), rule), pool: own }];
    });
    const cached = [...filters, ...this.#frontend.caches, ...(stage?.caches ?? [])];
    const forwards = [...servers, { condition: true, pool }].flatMap((target): Branch[] => {
      const action = withFilters({ pool: target.pool }, cached);
      const rewritten = scope.rewrites.map((rewrite) => ({
        condition: and(target.condition, rewrite.condition),
        action,
        rewrite,
      }));
      return [...rewritten, { condition: target.condition, action }];
    });
    return [...exits, ...forwards];
  }

  /** Requests that miss this choice go to a later one. That must not let them avoid a restriction. */
  #mustClose({ condition, backend }: Choice): boolean {
    const unknowns = unknownsOf(condition);
    if (unknowns.length === 0) return false;
    // A negated remainder is assumed to be true, so the choice can also take requests from a later one.
    let takesMore = false;
    substitute(condition, (leaf, isPositive) => {
      takesMore ||= leaf.kind === 'unknown' && leaf.role === 'remainder' && !isPositive;
      return leaf;
    });
    const isIdentity = unknowns.some(({ role }) => role === 'identity');
    return isIdentity || this.#restricts(backend) || (takesMore && this.#isRestricted);
  }

  routesFor(choice: Choice, failover: string | undefined): Route[] {
    const { condition, backend, site } = choice;
    const key = `${backend} ${failover}`;
    const branches = this.#branches.getOrInsertComputed(key, () => this.#branchesOf(backend, failover));
    site.scope.context.report.translated(site.statement);
    return attempt(
      () => {
        const unsure = doubtsOf(condition).length > 0 && this.#isRestricted;
        const badRequests = routesOf(unsure && possibly(doubtful(condition, site, true)), [BAD_REQUEST]);
        if (!this.#mustClose(choice)) return [...badRequests, ...routesOf(settle(condition, site), branches)];
        const certain = routesOf(certainly(condition), branches);
        return [...badRequests, ...certain, ...closedRoutes(condition, site, blame(site, condition))];
      },
      (reason) => closedRoutes(condition, site, reason),
    );
  }
}

function closedRoutes(condition: Formula, site: Site, reason: string): Route[] {
  const { scope, statement } = site;
  const branches = [{ condition: true, action: { respond: { status: 403 } } }];
  const routes = attempt(
    () => routesOf(possibly(condition), branches),
    () => routesOf(true, branches),
  );
  scope.context.report.unsafe(
    statement,
    `${reason} A route rejects all requests to which the rule may apply. Replace that route.`,
  );
  return routes.map((route) => scope.context.draft.comment(route, closingComment(statement)));
}

export function translateHttp(scope: Scope): Access & { routes: Route[] } & Pick<Listener, 'filters'> {
  const access: Access = {};
  const frontend = translateStage(scope, access);
  const { plan, responses } = frontend;
  const routes = plan.exits.flatMap(({ condition, action, filters }) =>
    routesOf(condition, [{ condition: true, action: withFilters(action, filters) }]),
  );
  if (!plan.isFinal) {
    const own = { ...scope, fetched: new Set<string>() };
    const choices = choicesOf(own);
    const router = new Router(frontend, choices);
    const failovers = failoverPools(choices, own);
    for (const choice of choices) {
      // Without a route, Flotilla responds with 503 as HAProxy does.
      if (choice.backend === null && choice.condition === true && routes.length > 0 && plan.trailing.length === 0)
        break;
      for (const route of router.routesFor(choice, failovers.get(choice))) routes.push(route);
    }
  }
  const last = routes.findIndex(({ match }) => match === undefined);
  const filters = [...responses, ...plan.leading];
  return { ...access, ...(filters.length > 0 && { filters }), routes: last < 0 ? routes : routes.slice(0, last + 1) };
}
