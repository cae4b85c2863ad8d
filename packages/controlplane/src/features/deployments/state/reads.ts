/** Reads the records of deployments, and derives from them which pools have mixed releases. */
import { type Deployment, type MixedReleases, routeId } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import { compiledRoute, type StoredRoute } from '../../configuration/state/index.ts';
import { matchOf } from '../../guards/state/index.ts';
import type { BackendReleaseRow, DeploymentRow, Holders, Shift } from './tables.ts';

const HOLDERS_MAX_COUNT = 100;

export const poolOf = (key: string): string => key.slice(0, key.indexOf('/'));
export const idOf = (key: string): string => key.slice(key.indexOf('/') + 1);

/** Oldest first. */
export const openRows = ({ openDeployments, deployments }: ReadonlyState): DeploymentRow[] =>
  [...openDeployments.keys()].flatMap((id) => deployments.get(id) ?? []).sort((a, b) => a.id - b.id);

export function releasesWhere(
  { backendReleases }: ReadonlyState,
  accepts: (row: BackendReleaseRow, pool: string) => boolean,
): [string, BackendReleaseRow][] {
  return [...backendReleases.entries()].filter(([key, row]) => accepts(row, poolOf(key)));
}

/** Whether a deployment has changed the release or the state of a backend. */
export const isTouched = ({ release, hold }: BackendReleaseRow): boolean =>
  release !== 'previous' || hold !== undefined;

/** Whether a backend is out of service because of a deployment, and not because an operator wants that. */
export function isHeld({ backends }: ReadonlyState, key: string, { hold }: Pick<BackendReleaseRow, 'hold'>): boolean {
  const backend = backends.get(key);
  return backend !== undefined && backend.config.state !== 'enabled' && hold?.enabledSince === backend.enabledSinceMs;
}

export function holdersOf(state: ReadonlyState, { id, pool }: DeploymentRow): Holders {
  const rows = releasesWhere(state, (row, name) => name === pool || row.deployment === id);
  const having = (release: BackendReleaseRow['release']): string[] =>
    rows.flatMap(([key, row]) => (row.release === release && state.backends.has(key) ? key : []));
  return {
    previous: having('previous').slice(0, HOLDERS_MAX_COUNT),
    new: having('new').slice(0, HOLDERS_MAX_COUNT),
    rejected: having('rejected').slice(0, HOLDERS_MAX_COUNT),
  };
}

export function viewOf(state: ReadonlyState, row: DeploymentRow): Deployment {
  const { lock: _lock, holders, shift, ...shown } = row;
  if (shift === undefined) return { ...shown, type: 'deploy', ...(holders ?? holdersOf(state, row)) };
  const [fresh, rejected] = row.status === 'rejected' ? [[], [row.pool]] : [[row.pool], []];
  return { ...shown, type: 'shift', previous: [shift.from], new: fresh, rejected };
}

/** Returns those of a shift's routes that now send requests to the pool. */
export function routesUsing({ listeners }: ReadonlyState, { routes }: Shift, pool: string) {
  return Object.entries(routes).flatMap(([listener, matches]) =>
    (listeners.get(listener)?.routes ?? [])
      .filter((route) => poolsOf(route).includes(pool) && matches.includes(matchOf(route)))
      .map((route) => ({ listener, route })),
  );
}

export const poolsOf = ({ pool, split }: StoredRoute): string[] => [
  ...(pool === null ? [] : [pool]),
  ...split.flatMap((share) => (share.weight > 0 ? share.pool : [])),
];

/** Whether some route of a shift still has both of its pools. */
export const isSplit = (state: ReadonlyState, { pool }: DeploymentRow, shift: Shift): boolean =>
  routesUsing(state, shift, pool).some(({ route }) => poolsOf(route).includes(shift.from));

export function mixedReleases(state: ReadonlyState): MixedReleases[] {
  const pools = Map.groupBy(state.backendReleases.entries(), ([key]) => poolOf(key));
  const servers = Array.from(pools, ([pool, rows]): MixedReleases => {
    const idsOf = (some: typeof rows): string[] => some.map(([key]) => idOf(key));
    const releases = Array.from(Map.groupBy(rows, ([, row]) => row.installedBy).values(), idsOf);
    const leaving = rows.filter(([, { release, hold }]) => release !== 'rejected' && hold?.wasDraining === false);
    return { type: 'servers', pool, releases, leaving: idsOf(leaving) };
  });
  return [...servers, ...openRows(state).flatMap((row) => mixedPools(state, row))];
}

function mixedPools(state: ReadonlyState, { pool, shift, status }: DeploymentRow): MixedReleases[] {
  if (shift === undefined) return [];
  const routesOf = (name: string): string[] =>
    routesUsing(state, shift, name).map(({ listener, route }) => `${listener}/${routeId(compiledRoute(route))}`);
  const keepsOld = status === 'running' || shift.oldPagesUntil !== undefined;
  if (status === 'aborted' && keepsOld)
    return [{ type: 'pools', pool: shift.from, other: pool, routes: routesOf(shift.from), needsSplit: false }];
  const routes = routesOf(pool);
  return [
    { type: 'pools', pool, other: shift.from, routes, needsSplit: !keepsOld },
    { type: 'pools', pool: shift.from, other: pool, routes, needsSplit: true },
  ];
}
