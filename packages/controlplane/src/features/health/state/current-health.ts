/**
 * Reads backend health with up-to-date reasons. The reason stored with a verdict dates from the verdict's last change:
 * a backend that refused connections then may be returning 404 now.
 */
import { type BackendHealth, isRejection } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { machineOf } from './machines.ts';
import { observersOf } from './observer-sets.ts';
import { type HealthItem, readHealth } from './reads.ts';
import { reasonFor, tally } from './verdict-rule.ts';

export type HealthNow = Omit<BackendHealth, 'avoidedHere' | 'usedHere'>;

/** Marks the result of a check that was redirected to HTTPS. */
export const HTTPS_REDIRECT = 'a redirect to HTTPS';

/** Returns the health of all backends, in configuration order. */
export function readHealthNow(state: ReadonlyState): HealthNow[] {
  return readHealth(state).map((item) => {
    const config = state.backends.get(backendKey(item.pool, item.backend))?.config;
    return {
      ...item,
      reason: currentReason(state, item) + busyNote(state, item) + weakPassNote(item),
      state: config?.state ?? 'enabled',
      weight: config?.weight ?? 0,
    };
  });
}

function currentReason(state: ReadonlyState, { pool, backend, reason }: HealthItem): string {
  const key = backendKey(pool, backend);
  const row = state.verdicts.get(key);
  if (row === undefined) return reason;
  if (row.outage !== undefined) return row.outage;
  if (state.pools.get(pool)?.health.protocol === 'none') return reason + machineNote(state, key);
  const votes = tally(state.observations.get(key) ?? [], observersOf(state, key));
  const isHeld = row.verdict === 'down' && row.probe === 'up';
  // If no current vote supports the verdict, for example after a loss of quorum, keep the stored reason.
  const isSupported = isHeld || (row.verdict === 'down' ? votes.down > 0 : row.verdict === 'up' && votes.up > 0);
  return isSupported ? reasonFor(row, votes, Math.min(state.meta.logTimeMs, row.holdUntilMs || Infinity)) : reason;
}

function busyNote(state: ReadonlyState, { pool, backend, verdict, observers }: HealthItem): string {
  if (verdict !== 'up') return '';
  const served = state.observations.get(backendKey(pool, backend))?.find(({ ok, isLate }) => ok && isLate);
  if (served !== undefined) return `; it is busy: checks have timed out, but it serves the requests of ${served.node}`;
  const isFull = observers.some(({ counts, failure }) => counts && failure === 'busy');
  return isFull ? '; it is full, and refuses further connections' : '';
}

/** Such a check passes without reaching the application, however broken that is. */
function weakPassNote({ verdict, observers }: HealthItem): string {
  const weak = observers.find(
    ({ ok, counts, detail }) => ok && counts && (detail.includes(HTTPS_REDIRECT) || isRejection(detail)),
  );
  return verdict === 'up' && weak !== undefined ? `; but only by ${weak.detail}` : '';
}

function machineNote(state: ReadonlyState, key: string): string {
  const machine = machineOf(state, key);
  const row = state.machines.get(machine ?? '');
  if (row === undefined) return '';
  if (row.verdict === 'down') return `; kept because the pool has no other backend, although ${row.reason}`;
  return `; the machine ${machine} ${row.verdict === 'up' ? 'is up' : 'has never responded, so it cannot go down'}`;
}
