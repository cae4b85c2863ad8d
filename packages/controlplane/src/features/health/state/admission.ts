/**
 * Starts the health of a backend afresh when it joins the traffic of its pool: when it is added, gets a new address, or
 * returns from a drain or maintenance. Its server has probably been restarted, so earlier results prove nothing in
 * either direction. Until its next check, the backend gets new work only if no other can take it.
 */
import { checksForMaster, gradeBackend, isSocketAddress, LEVEL_OF } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { PoolRow } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { BackendChange } from '../../configuration/state/index.ts';
import { hasConfirmedRole, routedVerdict } from './backend-facts.ts';
import { forgetBackend } from './observations.ts';
import type { VerdictRow } from './tables.ts';
import { reviewBackend } from './verdict-review.ts';
import { UNKNOWN_VERDICT } from './verdict-rule.ts';

const NO_PENALTIES = { flapCount: 0, holdUntilMs: 0, ejectionCount: 0, ejectedUntilMs: 0 };

export function admitBackend(context: Context, key: string, change: BackendChange): void {
  const { state, index, timeMs, changes } = context;
  const { before, after, hasMoved, isPoolNew } = change;
  const row = state.verdicts.get(key);
  const pool = poolOf(state, key);
  const isSupported = clusterLevel(state) >= LEVEL_OF.backendAdmission;
  const isChecked = pool !== undefined && pool.health.protocol !== 'none';
  const hadSessions = before && row && gradeBackend({ ...before, verdict: routedVerdict(row) }).keepsSessions;
  const joining = hadSessions === true ? 'resuming' : 'starting';
  const restart = (reason: string, fields: Partial<VerdictRow>): void => {
    forgetBackend(state, key);
    state.verdicts.set(key, { ...UNKNOWN_VERDICT, sinceMs: timeMs, reason, ...fields });
    state.derived.timed.delete(key);
  };
  if (hasMoved) {
    // In a new pool, the first backend to pass its check would otherwise get all traffic, even if it is a backup.
    const awaitsCheck = isSupported && isChecked && !isPoolNew;
    return restart(before === undefined ? 'new' : 'its address is new', awaitsCheck ? { joining } : {});
  }
  const returns = after.state === 'enabled' || before?.state === 'maintenance';
  if (!isSupported || !returns || row === undefined || pool === undefined) return;
  if (!isChecked || row.outage !== undefined || (checksForMaster(pool.health) && row.probe === 'down')) {
    // A new check ID also ends the nodes' own ejections, but it would restart the count of a running check.
    state.verdicts.set(key, { ...row, ...NO_PENALTIES, ...(!isChecked && { returnIndex: index }) });
    state.derived.timed.delete(key);
    return reviewBackend(context, key);
  }
  const reason = 'returned to service, and waits for its health check';
  const lacksRole =
    clusterLevel(state) >= LEVEL_OF.provenRoles && pool.health.role !== undefined && !hasConfirmedRole(row);
  restart(reason, { joining, returnIndex: index, ...(lacksRole && { lacksRole }) });
  changes.notify('returned', key);
  if (row.verdict !== 'unknown')
    changes.verdict(key, { pool: pool.name, id: after.id, from: row.verdict, to: 'unknown', reason });
}

/** True if a backend has not been up since it joined the traffic, so that one passed check brings it up. */
export function isStarting(state: ReadonlyState, key: string): boolean {
  const pool = state.verdicts.get(key)?.joining === undefined ? undefined : poolOf(state, key);
  return pool !== undefined && !checksForMaster(pool.health);
}

/**
 * True if a master has returned to service and not been up since. It may have restarted between two checks, so it needs
 * `healthyAfter` passes. Until then it has no verdict, and serves only if the pool has no other master. Unix sockets are
 * exempt, because a node would count them as down for that time.
 */
export function isReturningMaster(state: ReadonlyState, key: string): boolean {
  const row = state.verdicts.get(key);
  if (row?.joining === undefined || row.returnIndex === undefined || row.probe !== 'unknown') return false;
  return !isStarting(state, key) && !isSocketAddress(state.backends.get(key)?.config.address ?? '');
}

function poolOf({ backends, pools }: ReadonlyState, key: string): PoolRow | undefined {
  return pools.get(backends.get(key)?.pool ?? '');
}
