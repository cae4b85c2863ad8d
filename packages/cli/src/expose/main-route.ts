/** Finds the route that takes the remaining requests of a host, and prepares it for other backends. */
import { accessFilters, refusesAll } from '@flotilla/shared';
import { isConditional, isForHost, type Listener, type Route } from '@flotilla/shared/apps';

/** Returns the route with which the host itself takes all its remaining requests, even if another route hides it. */
export const mainRouteOf = ({ routes }: Listener, host: string): Route | undefined =>
  routes.find((route) => isForHost(route, host) && !isConditional(route));

/** Returns what stays of a route that gets another action: its name, to which metrics refer, and its access filters. */
export function remainderOf(route: Route = {}): Route {
  const filters = refusesAll(route) ? [] : accessFilters(route);
  return { ...(route.name !== undefined && { name: route.name }), ...(filters.length > 0 && { filters }) };
}
