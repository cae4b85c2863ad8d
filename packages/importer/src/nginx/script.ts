/**
 * Turns a server into routes by running its `set`, `if`, `rewrite` and `return` directives for all requests at once, and
 * by selecting locations as nginx does. Each condition splits the requests into two branches: see branching.ts.
 */
import type { Match, Route } from '../translation/draft.ts';
import { responseVariables } from './auth-request.ts';
import { assign, Branching, type Next } from './branching.ts';
import { mayRestrict, restrictionAdvice } from './catalog.ts';
import { ifCondition } from './conditions.ts';
import { checkRestrictions, contentRoutes, finishRoute, redirectAction, returnAction } from './content.ts';
import { HIDDEN_HEADER, testsHiddenHeader } from './forwarding.ts';
import { internalRoute, reportRefusedPages, withInternalFiles } from './internal-files.ts';
import { type Location, locationFor, locationsOf, namedLocation } from './locations.ts';
import { both } from './matches.ts';
import type { Statement } from './parse.ts';
import { passOf } from './proxy.ts';
import { redirectingPage } from './responses.ts';
import { knownPart, rewriteCondition, rewriteTarget } from './rewrite.ts';
import { type Branch, orClosed, type Site, Untranslatable } from './site.ts';
import { covers, narrow, stepsForNewPath } from './steps.ts';
import { ifMissing, tryFiles } from './try-files.ts';
import { initialVariables, template, withGroups } from './variables.ts';

/** Where a script continues: after its last directive, after `break`, and after `rewrite … last`. */
interface Exits {
  readonly end: Next;
  readonly stop: Next;
  readonly search: Next;
}

/** Other modules have directives such as `set_by_lua` and `js_set`, whose results are unknown. */
const SCRIPT_DIRECTIVE = /^(?:set(?!_real_ip)\w*|js_set|if|rewrite|return|break)$/;
const REDIRECTS_MAX_COUNT = 10;
const UNKNOWN_CONDITION = "This condition cannot be translated. Use a route's match, or a filter with when.";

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
  readonly #branching: Branching;

  constructor(site: Site) {
    this.#site = site;
    this.#branching = new Branching(site);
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
        if (testsHiddenHeader(step, branch, this.#site)) {
          branch = this.#skip(step, branch, HIDDEN_HEADER);
          continue;
        }
        const map = this.#branching.pendingMap([step], branch);
        if (map !== undefined)
          return this.#branching.split(map, branch, (next) => this.#run(steps.slice(at), next, exits));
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
        const condition = step.name === 'if' ? ifCondition(step, branch, this.#site) : rewriteCondition(step, branch);
        if (condition === null) {
          branch = this.#skip(step, branch, UNKNOWN_CONDITION);
          continue;
        }
        const enter: Next = (next) =>
          step.name === 'if' ? this.#enterIf(step, next, inner) : this.#rewrite(step, next, inner);
        const narrowed = step.name === 'rewrite' ? narrow(step, condition, branch) : null;
        if (narrowed !== null) {
          routes.push(...this.#branching.fork(step, narrowed.condition, narrowed.branch, enter));
          continue;
        }
        const inverted = this.#branching.invert(step, condition, branch, [enter, inner.end]);
        if (inverted !== null) return inverted;
        const taken = this.#branching.fork(step, condition, branch, enter);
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
    if (step.name !== 'set') return assign(variable, null, branch);
    if (variable.toLowerCase() === '$args')
      throw new Untranslatable(step, 'unsafe', "Replace the query in the route's rewrite.path.");
    if (variable === '$limit_rate') this.#site.report.different(step, 'Flotilla does not limit bandwidth.');
    else this.#site.report.translated(step);
    return assign(variable, template(text, branch, this.#site), branch);
  }

  /** Continues after an `if` or a `set` whose result is unknown, unless it may turn requests away. */
  #skip(step: Statement, branch: Branch, advice: string): Branch {
    const children = step.children ?? [step];
    const isHarmless = ({ name }: Statement): boolean => /^(?:set|add_header|expires|access_log)$/.test(name);
    if (!children.every(isHarmless)) throw new Untranslatable(step, 'unsafe', advice);
    this.#site.report.unsupported(step, advice);
    const assignments = children.filter(({ name }) => name === 'set');
    return assignments.reduce((next, { args }) => assign(args[0] ?? '', null, next), branch);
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

  #rewrite(step: Statement, matched: Branch, exits: Exits): Route[] {
    const [, replacement = '', flag] = step.args;
    const { url, branch } = rewriteTarget(step, matched, this.#site);
    if (flag === 'permanent' || flag === 'redirect' || /^(?:https?:\/\/|\$scheme)/.test(replacement))
      return this.#respond(redirectAction(step, flag === 'permanent' ? 301 : 302, url), branch);
    const next = { ...branch, path: url.includes('?') ? url.replace(/\?%\{query\}$/, '') : `${url}?` };
    if (flag === 'break') return exits.stop({ ...next, ignoresProxyUri: true });
    return (flag === 'last' ? exits.search : exits.end)(next);
  }

  #respond(action: Route, branch: Branch): Route[] {
    checkRestrictions(branch, this.#site);
    const map = this.#branching.pendingMap(branch.scope.all('add_header'), branch);
    if (map !== undefined) return this.#branching.split(map, branch, (next) => this.#respond(action, next));
    return [finishRoute(action, branch, this.#site)];
  }

  /** Selects a location. */
  #search(branch: Branch): Route[] {
    const site = this.#site;
    if (branch.path !== null) {
      const location = branch.redirects < REDIRECTS_MAX_COUNT ? locationFor(site.server, branch.path) : null;
      const variables = location?.groups === undefined ? branch.variables : withGroups(branch, null);
      if (location !== null) return this.#enter(location, { ...branch, variables, redirects: branch.redirects + 1 });
      const known = knownPart(branch.path);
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
      const inverted = this.#branching.invert(statement, condition, branch, [enter, others]);
      routes.push(...(inverted ?? this.#branching.fork(statement, condition, branch, enter)));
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
    return this.#branching.fork(limit, { alternatives: [{ not: [{ methods }] }] }, inner, (next) =>
      this.#content(prefix, next),
    );
  }

  #content(prefix: string | null, branch: Branch): Route[] {
    const site = this.#site;
    const { scope } = branch;
    const pass = passOf(scope);
    const headers = scope
      .all('proxy_set_header')
      .filter(({ args }) => !/^(?:connection|upgrade)$/i.test(args[0] ?? ''));
    const map = this.#branching.pendingMap(
      [
        ...(pass === undefined ? scope.all('root', 'alias') : [pass, ...headers]),
        ...scope.all('add_header'),
        ...scope.all('expires'),
      ],
      branch,
    );
    // Routes are selected before the authentication server responds, so they cannot depend on its values.
    const late = responseVariables(scope);
    const hidden = (from: Branch): Branch => late.reduce((it, name) => assign(name, null, it), from);
    const restored = (from: Branch): Branch =>
      late.reduce((it, name) => assign(name, branch.variables.get(name) ?? null, it), from);
    if (map !== undefined)
      return this.#branching.split(map, hidden(branch), (next) => this.#content(prefix, restored(next)));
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
