/** Reports deployments and shifts that were rejected or have stopped halfway. */
import { isInService, problemId } from '@flotilla/shared';
import { hasMarker, type Marked, markedBackends } from '../../migrations/deployments/markers.ts';
import { type Finding, WORK_GRACE_MS } from '../../node/finding.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { idOf, isHeld, isSplit, isTouched, openRows, poolOf, releasesWhere, routesUsing } from './state/reads.ts';
import type { DeploymentRow, Shift } from './state/tables.ts';

const NAMED_MAX_COUNT = 5;

const listed = (keys: readonly string[]): string =>
  keys.slice(0, NAMED_MAX_COUNT).join(', ') +
  (keys.length > NAMED_MAX_COUNT ? ` and ${keys.length - NAMED_MAX_COUNT} more` : '');

const fieldsOf = (pool: string) =>
  ({ code: 'deployment-failed', subject: pool, next: `flotilla deploy ${pool} --status` }) as const;

/** The deployments that have failed and still need attention: the latest for each pool. */
export function failedDeployments(state: ReadonlyState): Map<string, { row: DeploymentRow; finding: Finding }> {
  const failed = openRows(state).flatMap((row) => {
    if (row.status !== 'rejected' && row.status !== 'unfinished') return [];
    const finding = row.shift === undefined ? ofServers(state, row) : ofShift(state, row, row.shift);
    return finding === null ? [] : [[row.pool, { row, finding }] as const];
  });
  return new Map(failed);
}

export function deploymentFindings(state: ReadonlyState): Finding[] {
  const recorded = failedDeployments(state);
  const marked = [...Map.groupBy(markedBackends(state), ({ key }) => poolOf(key))];
  return [
    ...Array.from(recorded.values(), ({ finding }) => finding),
    ...marked.flatMap(([pool, backends]) => (recorded.has(pool) ? [] : ofMarkers(pool, backends))),
  ];
}

function ofServers(state: ReadonlyState, row: DeploymentRow): Finding | null {
  const { id, pool, author, status, reason, endedAt } = row;
  const rows = releasesWhere(state, (each, name) => isTouched(each) && (name === pool || each.deployment === id));
  const [serving, held]: [string[], string[]] = [[], []];
  for (const [key, entry] of rows) {
    const backend = state.backends.get(key);
    if (backend === undefined) continue;
    if (isInService(backend.config)) serving.push(...(entry.release === 'previous' ? [] : [key]));
    else if (isHeld(state, key, entry)) held.push(key);
  }
  const isRetried = openRows(state).some((other) => other.pool === pool && other.id > id && other.status === 'running');
  const wasHarmless = row.holders?.new.length === 0 && row.holders.rejected.length === 0;
  if (isRetried ? wasHarmless : serving.length + held.length === 0) return null;
  const effects = [
    ...(serving.length === 0 ? [] : [`Clients still get its release from ${listed(serving)}`]),
    ...(held.length === 0 ? [] : [`The pool serves without ${listed(held)}`]),
  ];
  const outcome = status === 'rejected' ? 'was rejected' : 'is unfinished';
  return {
    ...fieldsOf(pool),
    summary: `The deployment of pool ${pool} by ${author || 'anonymous'} ${outcome}: ${reason}`,
    effect: isRetried ? 'Another deployment is running.' : `${effects.join('. ')}.`,
    sinceLogMs: endedAt ?? 0,
  };
}

function ofShift(state: ReadonlyState, row: DeploymentRow, shift: Shift): Finding | null {
  const { id, pool, author, status, reason, endedAt } = row;
  const isMixed = isSplit(state, row, shift);
  if (status === 'unfinished' && !isMixed) return null;
  const outcome = status === 'rejected' ? 'was rejected' : 'has stopped halfway';
  const isUsed = routesUsing(state, shift, pool).length > 0;
  // Somebody has chosen the pool in spite of the rejection, for example with a rollback.
  if (isUsed && !isMixed && state.guards.get(String(id))?.status === 'undone') return null;
  return {
    ...fieldsOf(pool),
    summary: `The shift to pool ${pool} by ${author || 'anonymous'} ${outcome}: ${reason}`,
    effect: isMixed
      ? `Clients are split between pools ${shift.from} and ${pool}.`
      : isUsed
        ? `Clients get pool ${pool}.`
        : 'The shift is not in effect.',
    sinceLogMs: endedAt ?? 0,
    causeIds: [problemId('change-undone', String(id))],
  };
}

function ofMarkers(pool: string, backends: readonly Marked[]): Finding {
  const isRejected = backends.some((backend) => backend.isRejected);
  return {
    ...fieldsOf(pool),
    summary: `The deployment of pool ${pool} ${isRejected ? 'was rejected' : 'is unfinished'}`,
    effect: `The pool serves without ${listed(backends.map(({ key }) => idOf(key)))}.`,
    sinceLogMs: Math.min(...backends.map(({ sinceLogMs }) => sinceLogMs)),
    // A marker does not show whether its deployment is still running.
    ...(!isRejected && { graceMs: WORK_GRACE_MS }),
  };
}

/** Whether enabling a backend would disturb a deployment, or put a release into service that has not passed one. */
export function hasDoubtfulRelease(state: ReadonlyState, key: string): boolean {
  const row = state.backendReleases.get(key);
  return (row !== undefined && (row.release !== 'previous' || isHeld(state, key, row))) || hasMarker(state, key);
}
