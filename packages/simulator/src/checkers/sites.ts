/** The configuration that guarded changes edit: one listener with a route for each site, and a pool that fails. */
import type { ReadonlyState } from '@flotilla/controlplane/state';

export const LISTENER = 'sites';
export const HARMFUL_POOL = 'broken';
export const POOLS = ['blue', 'green', HARMFUL_POOL];
export const HOSTS = Array.from({ length: 8 }, (_, at) => `site${at}.test`);

type Route = NonNullable<ReturnType<ReadonlyState['listeners']['get']>>['routes'][number];

export const routesOf = (state: ReadonlyState): readonly Route[] => state.listeners.get(LISTENER)?.routes ?? [];

/** Returns the percentage of the route's requests that fail. */
export function failingPercent({ pool, split }: Route): number {
  const rest = split.reduce((percent, { weight }) => percent - weight, 100);
  return [{ pool, weight: rest }, ...split].reduce(
    (percent, share) => percent + (share.pool === HARMFUL_POOL ? share.weight : 0),
    0,
  );
}
