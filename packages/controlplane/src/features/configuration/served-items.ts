/** Builds the API views of listeners, pools, certificates and secrets, including those of providers. */
import { isObject, KIND_OF, type ListName } from '@flotilla/shared';
import { withPreviousDefaults } from '@flotilla/shared/schema';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { ownerOf } from './state/kinds.ts';
import { mergeRoutes, readProvidedRoutes } from './state/merged-routes.ts';
import { readServedItem, redactItem } from './state/reads.ts';

/** Skips unknown names. The routes of a listener have the positions that `explain` and the logs report. */
export function servedItems(state: ReadonlyState, list: ListName, names: readonly string[]) {
  const provided = readProvidedRoutes(state, list === 'listeners' ? names : []);
  const level = clusterLevel(state);
  return names.flatMap((name) => {
    const found = readServedItem(state, list, name, level);
    if (found === undefined) return [];
    const stored = list === 'pools' ? withPreviousDefaults(found, level) : found;
    const routes = (provided.get(name) ?? []).map(({ route, owner }) => ({ ...route, owner }));
    const item = 'routes' in stored ? { ...stored, routes: mergeRoutes(stored.routes, routes) } : redactItem(stored);
    const owner = ownerOf(state, { kind: KIND_OF[list], name });
    return [owner === undefined ? item : { ...item, owner }];
  });
}

/** Removes what `servedItems` has added to a listener, so that a response can be edited and written back. */
export function withoutProvided(body: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { routes } = body;
  if (!Array.isArray(routes)) return body;
  return { ...body, routes: routes.filter((route) => !isObject(route) || route['owner'] === undefined) };
}
