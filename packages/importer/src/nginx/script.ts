/**
 * Turns a server into routes by running its `set`, `if`, `rewrite` and `return` directives for all requests at once.
 * Each condition splits the requests into two branches. The routes of the branch that meets the condition come first,
 * so the other branch needs no negation.
 */
import type { Match, Route } from '../translation/draft.ts';
import { responseVariables } from './auth-request.ts';
import { mayRestrict, restrictionAdvice } from './catalog.ts';
import { type Case, type Condition, ifCondition, mapCases } from './conditions.ts';
import { checkRestrictions, contentRoutes, finishRoute, redirectAction, returnAction } from './content.ts';
import { internalRoute, reportRefusedPages, withInternalFiles } from './files.ts';
import { type Location, locationFor, locationsOf, namedLocation } from './locations.ts';
import { both, type Negation, pathCondition, prefixMatch } from './matches.ts';
import type { Statement } from './parse.ts';
import { passOf } from './proxy.ts';
import { redirectingPage } from './responses.ts';
import { type Branch, orClosed, type Site, Untranslatable } from './site.ts';
import { covers, narrow, stepsForNewPath, usesWholePath } from './steps.ts';
import { ifMissing, tryFiles } from './try-files.ts';
import { groupNamesIn, initialVariables, template, variablesIn, withGroups } from './variables.ts';

/** Produces the routes for the requests of a branch. */
type Next = (branch: Branch) => Route[];

/** Where a script continues: after its last directive, after `break`, and after `rewrite … last`. */
interface Exits {
  readonly end: Next;
  readonly stop: Next;
  readonly search: Next;
}

/** Other modules have directives such as `set_by_lua` and `js_set`, whose results are unknown. */
const SCRIPT_DIRECTIVE = /^(?:set(?!_real_ip)\w*|js_set|if|rewrite|return|break)$/;
const REDIRECTS_MAX_COUNT = 10;
/** Independent conditions multiply the number of branches. */
const BRANCHES_MAX_COUNT = 10_000;
const MATCHES_ALL = /^\^?\/?(?:\.\*\$?)?$/;
const CAPTURES_ALL = /^\^?\(\.[*+]\)\$?$/;
const TOO_COMPLEX = 'A route cannot combine this condition with those before it. Write the routes yourself.';

const stepsOf = (statements: readonly Statement[]): Statement[] =>
  statements.filter(({ name }) => SCRIPT_DIRECTIVE.test(name));

/** The routes cover all requests that `match` selects. */
export function serverRoutes(match: Match, site: Site): Route[] {
  const branch: Branch = { match, scope: site.server, variables: initialVariables(site), path: null, redirects: 0 };
  const routes = orClosed(site, match, () => withInternalFiles(new Script(site).server(branch), site));
  reportRefusedPages(routes, site);
  return routes;
}

class Script {
  readonly #site: Site;
  #branches = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  server(branch: Branch, steps = stepsOf(branch.scope.children)): Route[] {
    const search: Next = (next) => this.#search(next);
    const stop: Next = (next) => search(next.path === branch.path ? next : { ...next, ignoresProxyUri: true });
    return this.#run(steps, branch, { end: search, stop, search });
  }

  /** Runs the steps in order. It is a loop, because a server can have thousands of redirects. */
  #run(steps: readonly Statement[], start: Branch, exits: Exits): Route[] {
    const routes: Route[] = [];
    let branch = start;
    const rest = orClosed(this.#site, start.match, () => {
      for (const [at, step] of steps.entries()) {
        const map = this.#pendingMap([step], branch);
        if (map !== undefined) return this.#split(map, branch, (next) => this.#run(steps.slice(at), next, exits));
        if (step.name === 'return') return this.#return(step, branch);
        if (step.name.includes('set')) {
          branch = this.#set(step, branch);
          continue;
        }
        this.#site.report.translated(step);
        if (step.name === 'break') return exits.stop(branch);
        const inner = { ...exits, end: (next: Branch) => this.#run(steps.slice(at + 1), next, exits) };
        const isLast = at === steps.length - 1;
        const files = isLast ? ifMissing(step, branch, this.#site, () => this.#enterIf(step, branch, inner)) : null;
        if (files !== null) return files;
        const condition =
          step.name === 'if' ? ifCondition(step, branch, this.#site) : this.#pathCondition(step, branch);
        if (condition === null) {
          branch = this.#skip(step, branch);
          continue;
        }
        const enter: Next = (next) =>
          step.name === 'if' ? this.#enterIf(step, next, inner) : this.#rewrite(step, next, inner);
        const narrowed = step.name === 'rewrite' ? narrow(step, condition, branch) : null;
        if (narrowed !== null) {
          routes.push(...this.#fork(step, narrowed.condition, narrowed.branch, enter));
          continue;
        }
        const inverted = this.#invert(step, condition, branch, [enter, inner.end]);
        if (inverted !== null) return inverted;
        const taken = this.#fork(step, condition, branch, enter);
        if (covers(condition, branch.match)) return taken;
        routes.push(...taken);
      }
      return exits.end(branch);
    });
    return [...routes, ...rest];
  }

  #return(step: Statement, branch: Branch): Route[] {
    const page = step.args.length === 1 ? redirectingPage(branch.scope, step.args[0] ?? '') : undefined;
    if (page === undefined) return this.#respond(returnAction(step, branch, this.#site), branch);
    for (const used of [step, page]) this.#site.report.translated(used);
    return this.#redirect(page.args.at(-1) ?? '', branch);
  }

  #set(step: Statement, branch: Branch): Branch {
    const [variable = '', text = ''] = step.args;
    if (step.name !== 'set') return this.#assign(variable, null, branch);
    if (variable.toLowerCase() === '$args')
      throw new Untranslatable(step, 'unsafe', "Replace the query in the route's rewrite.path.");
    if (variable === '$limit_rate') this.#site.report.different(step, 'Flotilla does not limit bandwidth.');
    else this.#site.report.translated(step);
    return this.#assign(variable, template(text, branch, this.#site), branch);
  }

  #assign(variable: string, value: string | null, branch: Branch): Branch {
    return { ...branch, variables: new Map(branch.variables).set(variable.replace('$', '').toLowerCase(), value) };
  }

  /** Continues after an `if` whose condition is unknown, unless it may turn requests away. */
  #skip(step: Statement, branch: Branch): Branch {
    const children = step.children ?? [];
    const advice = "This condition cannot be translated. Use a route's match, or a filter with when.";
    const isHarmless = ({ name }: Statement): boolean => /^(?:set|add_header|expires|access_log)$/.test(name);
    if (!children.every(isHarmless)) throw new Untranslatable(step, 'unsafe', advice);
    this.#site.report.unsupported(step, advice);
    const assignments = children.filter(({ name }) => name === 'set');
    return assignments.reduce((next, { args }) => this.#assign(args[0] ?? '', null, next), branch);
  }

  #enterIf(step: Statement, branch: Branch, exits: Exits): Route[] {
    const { scope } = branch;
    const restriction = scope === this.#site.server ? step.children?.find(mayRestrict) : undefined;
    if (restriction !== undefined) throw new Untranslatable(restriction, 'unsafe', restrictionAdvice(restriction));
    // In a location, the last `if` that matches provides the settings.
    const location = scope.statement.name === 'if' ? scope.parent : scope;
    const inner = location === null || location === this.#site.server ? scope : location.enter(step);
    return this.#run(stepsOf(step.children ?? []), { ...branch, scope: inner }, exits);
  }

  /** Returns the routes for the requests of a branch that meet a condition. */
  #fork(cause: Statement, { alternatives, groups }: Condition, branch: Branch, next: Next): Route[] {
    return alternatives.flatMap((alternative) => {
      const match = both(branch.match, alternative);
      if (match === false) return [];
      if (match === null || ++this.#branches > BRANCHES_MAX_COUNT)
        throw new Untranslatable(cause, 'unsafe', TOO_COMPLEX);
      const isReplaced = match.pathRegex !== branch.match.pathRegex;
      if (isReplaced && /%\{\d\}/.test(branch.path ?? '')) throw new Untranslatable(cause, 'unsafe', TOO_COMPLEX);
      let { variables } = groupNamesIn(cause).reduce((it, name) => this.#assign(name, null, it), branch);
      if (isReplaced)
        variables = withGroups({ ...branch, variables: withGroups({ ...branch, variables }, new Map()) }, null);
      const isKept = alternative.pathRegex !== undefined && match.pathRegex === alternative.pathRegex;
      if (groups !== undefined) variables = withGroups({ ...branch, variables }, isKept ? groups : null);
      return orClosed(this.#site, match, () => next({ ...branch, match, variables }));
    });
  }

  /**
   * A route can have only one expression for the path or a header, but many negations. If a condition does not fit, the requests
   * that miss it therefore get their routes first. Returns null if that is not needed or not possible.
   */
  #invert(cause: Statement, condition: Condition, branch: Branch, [ifMet, otherwise]: [Next, Next]): Route[] | null {
    const { alternatives } = condition;
    const [misfit, ...others] = alternatives.filter((entry) => both(branch.match, entry) === null);
    if (misfit === undefined || others.length > 0) return null;
    const { not = [], ...positive } = misfit;
    if (Object.keys(positive).length === 0) return null;
    const met = (some: Match[]): Route[] => this.#fork(cause, { ...condition, alternatives: some }, branch, ifMet);
    const missed = (match: Match): Route[] => this.#fork(cause, { alternatives: [match] }, branch, otherwise);
    return [
      ...met(alternatives.filter((entry) => entry !== misfit)),
      ...missed({ not: [positive as Negation] }),
      ...met([{ not }]),
      ...(not.length > 0 ? missed({}) : []),
    ];
  }

  /** The first `map` whose variable the statements need and that has no value in this branch yet. */
  #pendingMap(statements: readonly Statement[], { variables }: Branch): Statement | undefined {
    const names = statements.flatMap(({ args }) => args.flatMap(variablesIn));
    return this.#site.maps.get(names.find((name) => this.#site.maps.has(name) && !variables.has(name)) ?? '');
  }

  /** Continues with one branch for each value of a map. */
  #split(map: Statement, outer: Branch, next: Next): Route[] {
    const variable = map.args.at(-1) ?? '';
    const branch = this.#assign(variable, null, outer);
    const source = this.#pendingMap([map, ...(map.children ?? [])], branch);
    if (source !== undefined) return this.#split(source, branch, (inner) => this.#split(map, inner, next));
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
        next(this.#assign(map.args.at(-1) ?? '', template(entry.value, inner, this.#site), inner));
      const others: Next = (inner) => this.#choose(map, cases.slice(at + 1), inner, next);
      const inverted = this.#invert(map, entry, branch, [enter, others]);
      routes.push(...(inverted ?? this.#fork(map, entry, branch, enter)));
      if (inverted !== null || covers(entry, branch.match)) break;
    }
    return routes;
  }

  #pathCondition(step: Statement, branch: Branch): Condition {
    const [text = ''] = step.args;
    if (MATCHES_ALL.test(text) || CAPTURES_ALL.test(text)) return { alternatives: [{}] };
    // The route keeps the expression of its location, whose groups may be in variables.
    if (usesWholePath(step, branch)) return { alternatives: [{}], groups: null };
    const condition = pathCondition(text);
    if ('error' in condition)
      throw new Untranslatable(step, 'unsafe', `The expression cannot be translated: ${condition.error}.`);
    const { pathRegex } = branch.match;
    const isRepeated = /\(\.[*+]\)$/.test(text) && `${condition.alternatives[0]?.pathRegex}$` === pathRegex;
    if (branch.path === null && isRepeated && !text.includes('(?!'))
      return { ...condition, alternatives: [{ pathRegex }] };
    if (branch.path === null) return condition;
    const [start = ''] = branch.path.split(/%\{|\?/);
    const known = /^[^?]*%\{/.test(branch.path) ? prefixMatch(start) : { path: start };
    if (condition.alternatives.every((entry) => both(known, entry) === false)) return { alternatives: [] };
    throw new Untranslatable(step, 'unsupported', 'A path can be rewritten only once. Merge the rules.');
  }

  #rewrite(step: Statement, matched: Branch, exits: Exits): Route[] {
    const [pattern = '', replacement = '', flag] = step.args;
    const site = this.#site;
    const branch = CAPTURES_ALL.test(pattern) ? this.#assign('1', template('$uri', matched, site), matched) : matched;
    const text = usesWholePath(step, matched) ? replacement.replaceAll('/$1', () => '${uri}') : replacement;
    const target = template(text, branch, site);
    if (target === null && /\$\{?\d/.test(text) && branch.match.pathRegex !== undefined)
      site.report.unsupported(step, "A route has the groups of one expression. Merge this one with the location's.");
    if (target === null)
      throw new Untranslatable(step, 'unsupported', 'The replacement has a variable that Flotilla lacks.');
    // The previous query is appended, unless the replacement ends with a question mark.
    const query = branch.path?.split('?')[1] ?? '%{query}';
    const url = target.endsWith('?') ? target.slice(0, -1) : `${target}${target.includes('?') ? '&' : '?'}${query}`;
    if (url.endsWith('&%{query}'))
      site.report.different(step, 'If the request has no query, the new one ends with "&".');
    if (flag === 'permanent' || flag === 'redirect' || /^(?:https?:\/\/|\$scheme)/.test(replacement))
      return this.#respond(redirectAction(step, flag === 'permanent' ? 301 : 302, url), branch);
    const next = { ...branch, path: url.includes('?') ? url.replace(/\?%\{query\}$/, '') : `${url}?` };
    if (flag === 'break') return exits.stop({ ...next, ignoresProxyUri: true });
    return (flag === 'last' ? exits.search : exits.end)(next);
  }

  #respond(action: Route, branch: Branch): Route[] {
    checkRestrictions(branch, this.#site);
    const map = this.#pendingMap(branch.scope.all('add_header'), branch);
    if (map !== undefined) return this.#split(map, branch, (next) => this.#respond(action, next));
    return [finishRoute(action, branch, this.#site)];
  }

  /** Selects a location. */
  #search(branch: Branch): Route[] {
    const site = this.#site;
    if (branch.path !== null) {
      const location = branch.redirects < REDIRECTS_MAX_COUNT ? locationFor(site.server, branch.path) : null;
      const variables = location?.groups === undefined ? branch.variables : withGroups(branch, null);
      if (location !== null) return this.#enter(location, { ...branch, variables, redirects: branch.redirects + 1 });
      const [start = ''] = branch.path.split(/%\{|\?/);
      const known = /^[^?]*%\{/.test(branch.path) ? prefixMatch(start) : { path: start };
      if (
        branch.redirects < REDIRECTS_MAX_COUNT &&
        locationsOf(site.server).every(({ match }) => both(known, match) === false)
      )
        return this.#content(null, { ...branch, scope: site.server, redirects: branch.redirects + 1 });
      const advice = `The location for the rewritten path ${branch.path} depends on the request, or does not exist.`;
      throw new Untranslatable(branch.scope.statement, 'unsupported', `${advice} Use rewrite with break.`);
    }
    return this.#searchAmong(locationsOf(site.server), branch);
  }

  #searchAmong(locations: readonly Location[], branch: Branch): Route[] {
    const routes: Route[] = [];
    for (const [at, location] of locations.entries()) {
      const { statement } = location.scope;
      const condition = { alternatives: [location.match], ...(location.groups && { groups: location.groups }) };
      const enter: Next = (next) => this.#enter(location, next);
      const others: Next = (next) => this.#searchAmong(locations.slice(at + 1), next);
      const inverted = this.#invert(statement, condition, branch, [enter, others]);
      routes.push(...(inverted ?? this.#fork(statement, condition, branch, enter)));
      if (inverted !== null || covers(condition, branch.match)) return routes;
    }
    return [...routes, ...orClosed(this.#site, branch.match, () => this.#content(null, branch))];
  }

  #enter({ scope, prefix, problem, addsSlash }: Omit<Location, 'match'>, outer: Branch): Route[] {
    const site = this.#site;
    const branch = { ...outer, scope };
    if (problem !== undefined) throw new Untranslatable(scope.statement, 'unsafe', problem);
    if (scope.use('internal') !== undefined && branch.redirects === 0) return [internalRoute(branch, site)];
    if (addsSlash === true) return this.#respond(redirectAction(scope.statement, 301, `${prefix}?%{query}`), branch);
    const isChanged = (next: Branch): boolean => next.path !== branch.path;
    const exits: Exits = {
      end: (next) => (isChanged(next) ? this.#search(next) : this.#content(prefix, next)),
      stop: (next) => this.#content(isChanged(next) ? null : prefix, next),
      search: (next) => this.#search(next),
    };
    return [...this.#otherMethods(prefix, branch), ...this.#run(stepsOf(scope.children), branch, exits)];
  }

  /** nginx serves the methods that `limit_except` does not list from that block, without running the script. */
  #otherMethods(prefix: string | null, branch: Branch): Route[] {
    const [limit] = branch.scope.own('limit_except');
    if (limit === undefined) return [];
    const listed = limit.args.map((method) => method.toUpperCase());
    const methods = [...new Set(listed.includes('GET') ? [...listed, 'HEAD'] : listed)];
    const inner = { ...branch, scope: branch.scope.enter(limit) };
    return this.#fork(limit, { alternatives: [{ not: [{ methods }] }] }, inner, (next) => this.#content(prefix, next));
  }

  #content(prefix: string | null, branch: Branch): Route[] {
    const site = this.#site;
    const { scope } = branch;
    const pass = passOf(scope);
    const headers = scope
      .all('proxy_set_header')
      .filter(({ args }) => !/^(?:connection|upgrade)$/i.test(args[0] ?? ''));
    const map = this.#pendingMap(
      [
        ...(pass === undefined ? scope.all('root', 'alias') : [pass, ...headers]),
        ...scope.all('add_header'),
        ...scope.all('expires'),
      ],
      branch,
    );
    // Routes are selected before the authentication server responds, so they cannot depend on its values.
    const late = responseVariables(scope);
    const hidden = (from: Branch): Branch => late.reduce((it, name) => this.#assign(name, null, it), from);
    const restored = (from: Branch): Branch =>
      late.reduce((it, name) => this.#assign(name, branch.variables.get(name) ?? null, it), from);
    if (map !== undefined) return this.#split(map, hidden(branch), (next) => this.#content(prefix, restored(next)));
    return (
      tryFiles(branch, site, (target, next) => this.#redirect(target, hidden(next))) ??
      contentRoutes(branch.ignoresProxyUri === true ? null : prefix, branch, site)
    );
  }

  /** Redirects internally to a named location or a URI. */
  #redirect(target: string, branch: Branch): Route[] {
    const site = this.#site;
    const isNamed = target.startsWith('@') && branch.redirects < REDIRECTS_MAX_COUNT;
    const scope = isNamed ? namedLocation(site.server, target) : undefined;
    if (scope !== undefined)
      return this.#enter({ scope, prefix: null }, { ...branch, redirects: branch.redirects + 1 });
    const path = template(target, branch, site);
    if (path === null || !/^(?:\/|%\{)/.test(path))
      throw new Untranslatable(branch.scope.statement, 'unsupported', `The redirect to ${target} cannot be followed.`);
    const next = {
      ...branch,
      ignoresProxyUri: false,
      path: path.includes('?') ? path.replace(/\?%\{query\}$/, '') : `${path}?`,
    };
    const steps = stepsForNewPath(stepsOf(site.server.children));
    return steps.length === 0 ? this.#search(next) : this.server({ ...next, scope: site.server }, steps);
  }
}
