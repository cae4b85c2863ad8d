/** Collects the routes and filters of a site as an app would list them: without a host, and with its main route last. */
import { isDeepStrictEqual } from 'node:util';
import { accessFilters, refusesAll } from '@flotilla/shared';
import {
  asRuleOf,
  type Filter,
  isConditional,
  leadingRefusals,
  namesOf,
  type Route,
  viewOf,
} from '@flotilla/shared/apps';
import { accessRoutes, listenerRules, requirePortable } from './carried-rules.ts';
import type { Opening } from './lost-protection.ts';
import { mainRouteOf, type RunningSite, type SitePlace } from './running-site.ts';
import { differentSettings } from './site-routes.ts';

export interface Rules {
  readonly routes: readonly Route[];
  /** They apply to all routes. */
  readonly filters: readonly Filter[];
  readonly warnings: readonly string[];
}

/** Returns the rules that the site has so far. `pool` takes the place of its previous pools. */
export function ownRules(place: SitePlace, running: RunningSite, pool: string): Rules {
  const { host, target } = place;
  const { listener, special, main, pools } = running;
  const ruleOf = (route: Route): Route => withPool(asRuleOf(host, route), namesOf(pools), pool);
  const remainder = remainderOf(mainRouteOf(target, host));
  const { name } = remainder;
  const last = main === undefined ? remainder : { ...ruleOf(main), ...(name !== undefined && { name }) };
  const routes = [...withoutLeadingRefusals(special.map(ruleOf), place), last];
  const filters = listenerRules({ listener, host }, { listener: target, host });
  requirePortable(routes, filters, listener, { listener: target, host });
  const warnings = listener === target ? [] : differentSettings(listener, target);
  if (filters.length > 0)
    warnings.push(`the site gets copies of the rules of listener ${listener.name}; make later changes to both`);
  if (listener === target) warnings.push(...rulesOnlyOnHttp(place));
  return { routes, filters, warnings };
}

/** Adds the access rules of the name under which the site's backends are protected. */
export function withRulesOf({ view, pools }: Opening, own: Rules, place: SitePlace): Rules {
  const destination = { listener: place.target, host: place.host };
  const routes = withoutLeadingRefusals(accessRoutes(view, pools), place);
  const filters = accessFilters({ filters: listenerRules(view, destination) });
  requirePortable(routes, filters, view.listener, destination);
  // Both lists end with a route for all remaining requests, and the site can have only one.
  const [ownMain = {}, copiedMain = {}] = [own.routes.at(-1), routes.find((route) => !isConditional(route))];
  const mainFilters = [...(ownMain.filters ?? []), ...(copiedMain.filters ?? [])];
  const main = { ...copiedMain, ...ownMain, ...(mainFilters.length > 0 && { filters: mainFilters }) };
  return {
    routes: [...own.routes.slice(0, -1), ...routes.filter(isConditional), main],
    filters: [...own.filters, ...filters],
    warnings: [
      ...own.warnings,
      `the site gets copies of the access rules of ${view.host} on listener ${view.listener.name}, which has the same backends; make later changes to both`,
    ],
  };
}

/** Returns what stays of a route that gets another action: its name, to which metrics refer, and its access filters. */
export function remainderOf(route: Route = {}): Route {
  const filters = refusesAll(route) ? [] : accessFilters(route);
  return { ...(route.name !== undefined && { name: route.name }), ...(filters.length > 0 && { filters }) };
}

function withPool(route: Route, previous: readonly string[], pool: string): Route {
  const renamed = (name: string): string => (previous.includes(name) ? pool : name);
  const filterOf = (filter: Filter) => ({ ...filter, ...(filter.forPool && { forPool: renamed(filter.forPool) }) });
  return {
    ...route,
    ...(route.pool && { pool: renamed(route.pool) }),
    ...(route.split && { split: route.split.map((share) => ({ ...share, pool: renamed(share.pool) })) }),
    ...(route.filters && { filters: route.filters.map(filterOf) }),
  };
}

/** Drops the refusals that the target has in front of every new site anyway. */
function withoutLeadingRefusals(routes: readonly Route[], { host, target }: SitePlace): Route[] {
  const present = leadingRefusals(viewOf(target, host)).map((route) => asRuleOf(host, route));
  return routes.filter((route) => !present.some((rule) => isDeepStrictEqual(rule, route)));
}

/** A site that starts on HTTPS never had the rules of the HTTP listener, but the user may expect it to get them. */
function rulesOnlyOnHttp({ host, http, target }: SitePlace): string[] {
  const lacking = accessFilters({ filters: listenerRules({ listener: http, host }, { listener: target, host }) });
  if (lacking.length === 0 || mainRouteOf(target, host)?.pool) return [];
  return [`listener ${http.name} has access rules that ${target.name}, which serves the site, lacks`];
}
