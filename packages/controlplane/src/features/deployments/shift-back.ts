/** A shift changes an app without its file, so a rollback has to learn from the records what it did. */
import { FlotillaError } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { StoredRoute } from '../configuration/state/index.ts';
import { poolCondition } from '../guards/index.ts';
import { matchOf } from '../guards/state/index.ts';
import { poolsOf, routesUsing } from './state/reads.ts';

export interface ShiftedApp {
  readonly name: string;
  /** The revision of its current version. */
  readonly revision: number;
  /** Its routes, as the objects that the state has. */
  readonly routes: readonly StoredRoute[];
}

export interface ShiftBack {
  readonly id: number;
  readonly pool: string;
  /** Returns a route as it was before the shift. */
  readonly revert: (route: StoredRoute) => StoredRoute;
}

/** Returns null unless the latest release of the app came from a shift that is still in effect. */
export function findShiftBack(state: ReadonlyState, { name, revision, routes }: ShiftedApp): ShiftBack | null {
  const own = new Set(routes);
  const later = [...state.deployments.entries()].flatMap(([, each]) => (each.id > revision ? each : []));
  for (const { id, pool: to, shift, status } of later.toReversed()) {
    if (shift === undefined || status === 'aborted') continue;
    const shifted = new Set(routesUsing(state, shift, to).flatMap(({ route }) => (own.has(route) ? route : [])));
    // A shift that was undone may have begun with a canary, which is not the effect of that shift.
    if (shifted.size === 0 || (status === 'rejected' && state.guards.get(String(id))?.status !== 'undo-failed'))
      continue;
    const { from } = shift;
    const isRedeployed = later.some((each) => each.id > id && each.pool === from && each.shift === undefined);
    if (isRedeployed || poolCondition(state, from) !== 'up') {
      const obstacle = isRedeployed ? 'has been deployed since' : 'has no healthy backend';
      throw new FlotillaError('CONFLICT', `app ${name} was shifted from pool ${from}, which ${obstacle}`, {
        hint: `Nothing was changed. Give that pool the release that you want, and run: flotilla shift ${name} --to ${from}`,
      });
    }
    const revert = (route: StoredRoute): StoredRoute =>
      shifted.has(route)
        ? {
            ...route,
            pool: route.pool === to ? from : route.pool,
            split: route.split.filter(({ pool }) => pool !== to),
          }
        : route;
    return { id, pool: from, revert };
  }
  return null;
}

export interface PoolReturns {
  /** A sentence for each pool that gets visitors again, although it lost them after it was last shifted to. */
  readonly warnings: readonly string[];
  /** Whether the routes keep their conditions, and some return to a pool that has taken part in a shift. */
  readonly isSwitch: boolean;
}

/** Compares the routes of an app before and after a rollback. A route for testers may lead to an idle pool all the time. */
export function findPoolReturns(
  state: ReadonlyState,
  before: readonly StoredRoute[],
  after: readonly StoredRoute[],
): PoolReturns {
  // An app that is restored after its deletion has lost its visitors for another reason.
  if (before.length === 0) return { warnings: [], isSwitch: false };
  const previous = Map.groupBy(before, matchOf);
  const gained = after.flatMap((route) => {
    const had = previous.get(matchOf(route))?.flatMap(poolsOf) ?? [];
    return poolsOf(route).filter((pool) => !had.includes(pool));
  });
  const shifts = [...state.deployments.entries()].flatMap(([, row]) => (row.shift === undefined ? [] : row));
  const returns = [...new Set(gained)].flatMap((pool) => {
    const latest = shifts.findLast((row) => row.pool === pool || row.shift?.from === pool);
    return latest === undefined ? [] : { pool, isWithdrawn: latest.pool === pool };
  });
  return {
    warnings: returns.flatMap(({ pool, isWithdrawn }) =>
      isWithdrawn ? `sends visitors to pool ${pool} again, which was withdrawn after the last shift to it` : [],
    ),
    isSwitch: returns.length > 0 && new Set(after.map(matchOf)).symmetricDifference(previous).size === 0,
  };
}
