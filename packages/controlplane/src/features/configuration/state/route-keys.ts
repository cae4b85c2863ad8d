/** Finds a configured route by its key: its name, or without one, the host or server name that it matches. */
import { callHooks } from '../../../state/feature.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { ResourceRef } from './commands.ts';
import type { StoredRoute } from './tables.ts';

export const ROUTE_KEY_MAX_CHARS = 255;

export const keyOfRoute = (route: StoredRoute): string | null => route.name ?? route.match.host ?? route.match.sni;

/** Keys need not be unique. A position would be, but it denotes another route after a concurrent change. */
export function routesWithKey(state: ReadonlyState, { listener = '', name }: ResourceRef): StoredRoute[] {
  return state.listeners.get(listener)?.routes.filter((route) => keyOfRoute(route) === name) ?? [];
}

export function ambiguousKey(state: ReadonlyState, ref: ResourceRef): string {
  const { listener = '', name } = ref;
  const owners = new Set(
    routesWithKey(state, ref).map(({ match }) => callHooks(state, 'appOfKey', state, `host/${match.host ?? ''}`)[0]),
  );
  const [app] = owners;
  const remedy =
    app !== undefined && owners.size === 1
      ? `app ${app} has one for each of its hosts, so see and change them in the app's file`
      : 'give them different names in the listener';
  return `listener ${listener} has several routes with the name or host ${name}; ${remedy}`;
}
