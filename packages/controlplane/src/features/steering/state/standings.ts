/**
 * Remembers how steady each node is, so that addresses do not follow an unsteady one back and forth. A node that loses
 * an address through a failure is held down: it gets no addresses that another node can hold until it has been fit for
 * a while. That time grows with each failure.
 */
import { LEVEL_OF } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { STEER_BACK_MS, STEER_BALANCE_MS, STEER_FAILURES_KEPT_MS, STEER_HOLD_DOWNS_MS } from '../../../state/limits.ts';
import { memberCondition } from '../../../state/members.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { LeaseRow } from '../../locks/state/index.ts';
import type { StandingRow } from './tables.ts';

const UNKNOWN: StandingRow = { fitSinceMs: null, failuresCount: 0, failedMs: 0 };

export function hasSteadyAddresses(state: ReadonlyState): boolean {
  return clusterLevel(state) >= LEVEL_OF.steadyAddresses;
}

/** Counts a failure, unless the node has had the lease since before its previous one: one failure ends many leases. */
export function recordFailure({ state, timeMs }: Context, { holder, grantedMs }: LeaseRow): void {
  const { failuresCount, failedMs } = state.standings.get(holder) ?? UNKNOWN;
  if (!state.members.has(holder) || (failuresCount > 0 && grantedMs <= failedMs)) return;
  // Stalls come in series, and an address that returns just as the next one begins loses its connections.
  const minCount = memberCondition(state, holder) === 'stalled' ? 2 : 1;
  state.standings.set(holder, {
    fitSinceMs: null,
    failuresCount: Math.max(minCount, failuresCount + 1),
    failedMs: timeMs,
  });
}

/** Records which nodes are fit. A drain clears the failures of a node, so that an operator can end its hold-down. */
export function reviewStandings({ state, timeMs }: Context, fit: ReadonlySet<string>): void {
  for (const id of new Set([...fit, ...state.standings.keys()])) {
    const row = state.standings.get(id) ?? UNKNOWN;
    const fitSinceMs = fit.has(id) ? (row.fitSinceMs ?? timeMs) : null;
    const isCleared = state.drains.has(id) || timeMs - (fitSinceMs ?? timeMs) >= STEER_FAILURES_KEPT_MS;
    const failuresCount = isCleared ? 0 : row.failuresCount;
    if (fitSinceMs !== row.fitSinceMs || failuresCount !== row.failuresCount)
      state.standings.set(id, { ...row, fitSinceMs, failuresCount });
  }
}

/** Returns how much longer the node must stay fit until its hold-down is over, or 0 if it has none. */
export function heldDownMs(state: ReadonlyState, id: string): number {
  return Math.max(0, holdDownMs(state, id) - fitForMs(state, id));
}

/** Whether a fit node has only recently become able to receive addresses. */
export function isNewcomer(state: ReadonlyState, id: string): boolean {
  return fitForMs(state, id) < Math.max(STEER_BACK_MS, holdDownMs(state, id)) + STEER_BALANCE_MS;
}

function holdDownMs(state: ReadonlyState, id: string): number {
  const { failuresCount } = state.standings.get(id) ?? UNKNOWN;
  return STEER_HOLD_DOWNS_MS[Math.min(failuresCount, STEER_HOLD_DOWNS_MS.length) - 1] ?? 0;
}

function fitForMs({ standings, meta: { logTimeMs } }: ReadonlyState, id: string): number {
  return logTimeMs - (standings.get(id)?.fitSinceMs ?? logTimeMs);
}
