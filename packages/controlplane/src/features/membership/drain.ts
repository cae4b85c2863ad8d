/**
 * Planned drain of a node: what the leader decides next. `publish/local-drain.ts` applies each phase on the node.
 *
 * The order is the mission's: readiness down first (the committed drain alone does that), a wait for whatever distributes
 * traffic to notice, then connections are drained to a deadline, then it stands by. Phases are in the log, so whoever
 * leads goes on where the last leader stopped; times are log time, so all leaders count alike.
 */
import { addressesMoveMaxMs } from '../../limits.ts';
import type { DrainPhase, DrainRow } from '../../state-machine/index.ts';

export interface DrainView {
  readonly alive: boolean;
  /** As the node last said; null where it does not answer, or was not asked yet by who leads now: not the same as none. */
  readonly connections: number | null;
  readonly drained: boolean;
  /** Virtual addresses that it still holds. */
  readonly addressCount: number;
}

export interface DrainStep {
  readonly phase: DrainPhase;
  /** Where they are known. */
  readonly connections?: number;
}

/** The next thing to commit about a drain, or null. */
export function drainStep(row: DrainRow, logTimeMs: number, view: DrainView): DrainStep | null {
  const inPhaseMs = logTimeMs - row.phaseSinceMs;
  const connections = view.alive ? view.connections : 0;
  const known = connections === null ? {} : { connections };
  if (row.phase === 'withdrawing') {
    // An address that nobody takes must not keep the node for ever.
    const isMoved = view.addressCount === 0 || inPhaseMs >= row.propagationMs + addressesMoveMaxMs;
    return !view.alive || (isMoved && inPhaseMs >= row.propagationMs) ? { phase: 'draining', ...known } : null;
  }
  if (row.phase === 'draining') {
    const over = !view.alive || view.drained || connections === 0 || inPhaseMs >= row.deadlineMs;
    if (over) return { phase: 'drained', ...known };
    return connections === null || connections === row.connections ? null : { phase: 'draining', connections };
  }
  return null;
}
