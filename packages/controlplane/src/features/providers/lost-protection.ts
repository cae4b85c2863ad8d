/**
 * Warns where configured and provided routes take protected requests from each other. A provider has no user to whom a
 * write could respond, so these warnings are part of the status.
 */
import { type AnyRoute, isProtected, type StoredListener } from '@flotilla/shared';
import { routeFindings } from '@flotilla/shared/runtime';
import { DigestCache, type ReadonlyState } from '../../state-machine/index.ts';
import { mergeRoutes, readProvidedRoutes } from '../configuration/state/index.ts';
import { CONFLICT_WARNINGS_MAX_COUNT } from './limits.ts';

/** The status is read far more often than routes change. */
const cache = new DigestCache<string[]>();

export function lostProtection(state: ReadonlyState): string[] {
  const { size, lo, hi } = state.providedRoutes;
  if (size === 0) return [];
  const all = [...state.listeners.entries()].flatMap(([, row]) =>
    cache.get(row, [lo, hi], () => warningsOf(state, row)),
  );
  return all.slice(0, CONFLICT_WARNINGS_MAX_COUNT);
}

function warningsOf(state: ReadonlyState, listener: StoredListener): string[] {
  const { name, routes: configured } = listener;
  if (configured.length === 0) return [];
  const owned = readProvidedRoutes(state, [name]).get(name) ?? [];
  const provided = owned.map(({ route }) => route);
  if (provided[0] === undefined) return [];
  const merged = mergeRoutes(configured, provided);
  const start = merged.indexOf(provided[0]);
  const losses = (routes: readonly AnyRoute[], alone: readonly AnyRoute[]) =>
    routeFindings({ ...listener, routes }, { ...listener, routes: alone }, { scope: 'changed' }).filter(
      ({ kind }) => kind === 'lost',
    );
  return [
    ...(configured.slice(start).some(isProtected) ? losses(merged, configured) : []),
    ...(provided.some(isProtected) ? losses(merged.slice(0, start + provided.length), provided) : []),
  ].map(({ at, message }) => {
    const owner = owned[at - start]?.owner;
    return owner === undefined
      ? `listener ${name}: routes[${at}] precedes a provided route, and ${message}. Give it an access filter, or narrow it`
      : `provider ${owner.provider}: ${owner.object} ${message}. Move that rule to the filters of listener ${name}, or define the route there`;
  });
}
