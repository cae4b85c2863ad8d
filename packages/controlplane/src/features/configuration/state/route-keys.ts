/** Finds a configured route by its key: its name, or without one, the host or server name that it matches. */
import type { ReadonlyState } from '../../../state/state.ts';
import type { ResourceRef } from './commands.ts';
import type { StoredRoute } from './tables.ts';

export const ROUTE_KEY_MAX_CHARS = 255;

export const keyOfRoute = (route: StoredRoute): string | null => route.name ?? route.match.host ?? route.match.sni;

/** Keys need not be unique. A position would be, but it denotes another route after a concurrent change. */
export function routesWithKey(state: ReadonlyState, { listener = '', name }: ResourceRef): StoredRoute[] {
  return state.listeners.get(listener)?.routes.filter((route) => keyOfRoute(route) === name) ?? [];
}

export const ambiguousKey = ({ listener = '', name }: ResourceRef): string =>
  `listener ${listener} has several routes with the name or host ${name}; give them different names in the listener`;
