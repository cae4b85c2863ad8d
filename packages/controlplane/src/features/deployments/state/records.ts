/** Starts and ends the records of deployments and shifts, and removes what is no longer true. */
import { isInService, LEVEL_OF } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { callHooks } from '../../../state/feature.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import { backendKey, type State } from '../../../state/state.ts';
import { backendIds } from '../../configuration/state/index.ts';
import type { GuardRow } from '../../guards/state/index.ts';
import { isLeaseExpired } from '../../locks/state/index.ts';
import type {
  DeploymentBackend,
  DeploymentEnd,
  DeploymentForget,
  DeploymentRevert,
  DeploymentStart,
} from './commands.ts';
import { holdersOf, isHeld, isSplit, isTouched, openRows, poolOf, releasesWhere } from './reads.ts';
import type { BackendReleaseRow, DeploymentRow } from './tables.ts';

const KEPT_PER_POOL_COUNT = 10;
const KEPT_MAX_COUNT = 10_000;
/** How long the previous pool supplies missing files after the last step of a shift, even if the guard ends sooner. */
const OLD_PAGES_MS = 15_000;
/** A rejected shift leaves nothing to repair, so it is a problem only for this long. */
const REJECTED_SHIFT_MS = 3_600_000;
/** How long servers with different releases supply each other's files after a deployment of only some of them. */
const PARTIAL_MIXED_MS = 86_400_000;
/** A provider may list a backend again, as after the restart of its container. */
const ABSENT_KEPT_MS = 3_600_000;

type Writer = Pick<Context, 'state' | 'timeMs'> & Partial<Pick<Context, 'changes' | 'index'>>;

declare module '../../../state/feature.ts' {
  interface StateHooks {
    /** Called when a deployment, or the return from a shift, has changed which release serves these pools. */
    readonly onReleaseChanged?: (context: Writer, pools: readonly string[]) => void;
  }
}

function publish({ changes }: Writer, pool: string): void {
  if (changes === undefined) return;
  changes.routingPart = true;
  changes.notify('deployments', pool);
}

function store(context: Writer, row: DeploymentRow): void {
  const { deployments, openDeployments } = context.state;
  const isNew = !deployments.has(String(row.id));
  deployments.set(String(row.id), row);
  openDeployments.set(String(row.id), true);
  publish(context, row.pool);
  if (!isNew) return;
  const closed = [...deployments.entries()].filter(([id]) => !openDeployments.has(id));
  const own = closed.filter(([, { pool }]) => pool === row.pool);
  for (const [id] of [...own.slice(0, -KEPT_PER_POOL_COUNT), ...closed.slice(0, -KEPT_MAX_COUNT)])
    deployments.delete(id);
}

export function applyStart(context: Context, command: DeploymentStart): CommandResult {
  const { state, index: id, timeMs, author } = context;
  const { pool, pools = [], lock, refusedShift } = command;
  if (!state.pools.has(pool)) return refuse(context, 'NOT_FOUND', `there is no pool ${pool}`);
  const row = { id, pool, author, startedAt: timeMs, endedAt: null, status: 'running', reason: '' } as const;
  if (refusedShift !== undefined) {
    const { from, reason } = refusedShift;
    store(context, { ...row, endedAt: timeMs, status: 'rejected', reason, shift: { from, routes: {} } });
    recordAudit(context, `pool ${pool}`, `shift from pool ${from} rejected: ${reason}`);
    return ok(context, true, true);
  }
  if (lock === undefined) return refuse(context, 'BAD_REQUEST', 'a deployment needs its lock');
  endAbandoned(context);
  for (const item of [pool, ...pools].flatMap((name) => state.pools.get(name) ?? []))
    for (const key of backendIds(state, item).map((backend) => backendKey(item.name, backend)))
      if (!state.backendReleases.has(key)) state.backendReleases.set(key, { deployment: id, release: 'previous' });
  store(context, { ...row, lock });
  recordAudit(context, `pool ${pool}`, 'deployment started');
  return ok(context, true, true);
}

export function applyBackend(context: Context, command: DeploymentBackend): CommandResult {
  const { state } = context;
  const key = backendKey(command.pool, command.backend);
  const before = state.backendReleases.get(key);
  const deployment = state.deployments.get(String(command.deployment ?? before?.deployment));
  if (before === undefined && (deployment === undefined || !state.backends.has(key))) return ok(context, false);
  const { hold: held, ...rest } = before ?? { deployment: 0, release: 'previous' as const };
  const { release = rest.release, pages, hold = held } = command;
  const id = deployment?.id ?? rest.deployment;
  const { installedBy, ...row } = { ...rest, deployment: id, release, ...(pages && { pages }), ...(hold && { hold }) };
  const origin =
    command.release === 'new' ? id : command.release === 'previous' && installedBy === id ? undefined : installedBy;
  state.backendReleases.set(key, { ...row, ...(origin !== undefined && { installedBy: origin }) });
  // A process that has lost its lock may still be cleaning up.
  if (deployment !== undefined) state.openDeployments.set(String(id), true);
  publish(context, command.pool);
  if (changesRelease(state, command, release)) callHooks(state, 'onReleaseChanged', context, [command.pool]);
  return ok(context, true);
}

/** Whether a server returns with another release, is rejected, or is the last one with the previous release to leave. */
function changesRelease(state: State, command: DeploymentBackend, release: BackendReleaseRow['release']): boolean {
  if (command.release === 'rejected') return true;
  if (command.hold === undefined) return false;
  if (command.hold === null) return release !== 'previous';
  const untouched = releasesWhere(state, (row, pool) => pool === command.pool && !isTouched(row));
  return release === 'previous' && !untouched.some(([key]) => serves(state, key));
}

function serves({ backends }: State, key: string): boolean {
  const backend = backends.get(key);
  return backend !== undefined && isInService(backend.config);
}

export function applyEnd(context: Context, { id, status, reason, servedPaths }: DeploymentEnd): CommandResult {
  const row = context.state.deployments.get(String(id));
  if (row?.lock === undefined) return refuse(context, 'NOT_FOUND', `there is no deployment ${id}`);
  // The process knows more than the cluster, which may have ended the record when the lock expired.
  if (row.status !== 'running' && row.status !== 'unfinished') return ok(context, false);
  end(context, { ...row, ...(servedPaths !== undefined && { servedPaths }) }, status, reason);
  const outcome = { deployed: 'succeeded', rejected: 'rejected', unfinished: 'stopped' }[status];
  recordAudit(context, `pool ${row.pool}`, `deployment ${outcome}${reason && `: ${reason}`}`);
  review(context);
  return ok(context, true);
}

function end(context: Writer, row: DeploymentRow, status: DeploymentRow['status'], reason: string): void {
  const { state, timeMs } = context;
  store(context, { ...row, status, reason, endedAt: timeMs, holders: holdersOf(state, row) });
  const pools = releasesWhere(state, ({ deployment }) => deployment === row.id).map(([key]) => poolOf(key));
  callHooks(state, 'onReleaseChanged', context, [row.pool, ...pools]);
  if (status !== 'deployed') return;
  // Servers that are deployed one by one with `--only` usually get the same release.
  const isPartial = releasesWhere(
    state,
    ({ installedBy }, pool) => pool === row.pool && installedBy === undefined,
  ).some(([key]) => serves(state, key));
  const isSettled = (key: string): boolean =>
    poolOf(key) === row.pool && state.backendReleases.get(key)?.release === 'previous';
  // The release is now the one that the next deployment compares with.
  for (const [key, { deployment, installedBy, hold }] of releasesWhere(state, () => true)) {
    if (hold !== undefined || (deployment !== row.id && !isSettled(key))) continue;
    if (!isPartial) state.backendReleases.delete(key);
    else if (installedBy === row.id) state.backendReleases.set(key, { deployment, release: 'previous', installedBy });
  }
}

export function applyRevert(context: Context, { id }: DeploymentRevert): CommandResult {
  const { state, timeMs, author } = context;
  const row = state.deployments.get(String(id));
  if (row?.shift === undefined || row.status === 'running' || row.status === 'aborted') return ok(context, false);
  const shift = { ...row.shift, oldPagesUntil: timeMs + OLD_PAGES_MS };
  store(context, { ...row, status: 'aborted', reason: `rolled back by ${author || 'anonymous'}`, shift });
  callHooks(state, 'onReleaseChanged', context, [shift.from, row.pool]);
  return ok(context, true);
}

export function applyForget(context: Context, { pool }: DeploymentForget): CommandResult {
  const { state } = context;
  endAbandoned(context);
  const open = openRows(state).filter((row) => row.pool === pool);
  if (open.some(({ status }) => status === 'running'))
    return refuse(context, 'CONFLICT', `a deployment of pool ${pool} is running`);
  const rows = releasesWhere(state, (row, name) => name === pool || open.some(({ id }) => id === row.deployment));
  if (open.length + rows.length === 0) return ok(context, false);
  const [held] = rows.find(([key, row]) => row.release !== 'previous' && isHeld(state, key, row)) ?? [];
  if (held !== undefined)
    return refuse(context, 'CONFLICT', `${held} is still out of service; once you have repaired it, enable it first`);
  for (const [key] of rows) state.backendReleases.delete(key);
  for (const { id } of open) state.openDeployments.delete(String(id));
  publish(context, pool);
  recordAudit(context, `pool ${pool}`, 'unfinished deployments forgotten');
  return ok(context, true);
}

const SHIFT_STATUSES: Readonly<Record<GuardRow['status'], DeploymentRow['status']>> = {
  watching: 'running',
  unconfirmed: 'running',
  healthy: 'deployed',
  confirmed: 'deployed',
  inconclusive: 'unfinished',
  undone: 'rejected',
  'undo-failed': 'rejected',
};

/** Writes the record of a shift from its guard, at each step and at the end. */
export function recordShift(context: Writer, guard: GuardRow): void {
  const { state, timeMs } = context;
  const { revision: id, shift, author, startedAt, endedAt, cause, doubt = 'unseen', evidence } = guard;
  if (shift === null || clusterLevel(state) < LEVEL_OF.deployments) return;
  // On a quiet site, the last step of a sound release ends without enough evidence.
  const isComplete = guard.status === 'inconclusive' && doubt === 'unseen' && shift.percent === shift.steps.at(-1);
  const isAborted = cause === 'aborted' || doubt === 'replaced';
  const status = isAborted ? 'aborted' : isComplete ? 'deployed' : SHIFT_STATUSES[guard.status];
  const reason = status === 'running' || status === 'deployed' ? '' : (evidence[0] ?? '');
  const earlier = state.deployments.get(String(id))?.shift?.oldPagesUntil;
  const oldPagesUntil = status === 'running' ? timeMs + OLD_PAGES_MS : earlier;
  const moved = { from: shift.from, routes: shift.routes, ...(oldPagesUntil !== undefined && { oldPagesUntil }) };
  store(context, { id, pool: shift.to, author, startedAt, endedAt, status, reason, shift: moved });
}

function endAbandoned(context: Context): void {
  const { state } = context;
  for (const row of openRows(state)) {
    if (row.lock === undefined || row.status !== 'running') continue;
    const lease = state.leases.get(row.lock.name);
    if (lease?.token !== row.lock.token || isLeaseExpired(context, lease))
      end(context, row, 'unfinished', 'its process was killed or has lost its lock');
  }
}

/** The locks of the lost cluster are gone, and the guards end their own shifts. */
export function endRestored(state: State): void {
  for (const row of openRows(state))
    if (row.lock !== undefined && row.status === 'running')
      end({ state, timeMs: state.meta.logTimeMs }, row, 'unfinished', 'the cluster was restored while it ran');
}

export function review(context: Context): void {
  const { state, timeMs } = context;
  if (state.openDeployments.size + state.backendReleases.size === 0) return;
  endAbandoned(context);
  for (const row of openRows(state)) {
    const { oldPagesUntil = Infinity, ...shift } = row.shift ?? { from: '', routes: {} };
    if (timeMs >= oldPagesUntil) store(context, { ...row, shift });
  }
  dropOutdatedReleases(context);
  const open = openRows(state);
  for (const row of open.filter((each) => !staysOpen(context, each, open))) {
    state.openDeployments.delete(String(row.id));
    publish(context, row.pool);
  }
}

function dropOutdatedReleases(context: Context): void {
  const { state, timeMs } = context;
  const rows = releasesWhere(state, () => true);
  const isRunning = (id: number): boolean => state.deployments.get(String(id))?.status === 'running';
  const isRecent = (id: number | undefined): boolean =>
    timeMs - (state.deployments.get(String(id))?.endedAt ?? -Infinity) < PARTIAL_MIXED_MS;
  const mixed = new Set([
    ...rows.flatMap(([key, row]) =>
      isTouched(row) || isRunning(row.deployment) || isRecent(row.installedBy) ? poolOf(key) : [],
    ),
    ...openRows(state).flatMap(({ pool, status, lock }) => (status === 'running' && lock ? pool : [])),
  ]);
  for (const [key, { removedAt = timeMs }] of rows) {
    const isGone = !state.backends.has(key) && !state.absentees.has(key) && timeMs - removedAt > ABSENT_KEPT_MS;
    if (!isGone && mixed.has(poolOf(key)) && state.pools.has(poolOf(key))) continue;
    state.backendReleases.delete(key);
    publish(context, poolOf(key));
  }
}

function staysOpen({ state, timeMs }: Context, row: DeploymentRow, open: readonly DeploymentRow[]): boolean {
  const { id, pool, status, shift, endedAt } = row;
  if (status === 'running') return true;
  const later = open.filter((other) => other.id > id && other.pool === pool);
  // A problem must not end just because somebody is trying again.
  const isRetried = status !== 'deployed' && later.some((other) => other.status === 'running');
  if (shift === undefined)
    return isRetried || releasesWhere(state, (each) => each.deployment === id && isTouched(each)).length > 0;
  if (later.some((other) => other.shift?.from === shift.from) && !isRetried) return false;
  if (!state.pools.has(pool)) return false;
  if (status === 'rejected') return timeMs - (endedAt ?? 0) < REJECTED_SHIFT_MS && (isRetried || later.length === 0);
  return shift.oldPagesUntil !== undefined || isSplit(state, row, shift);
}
