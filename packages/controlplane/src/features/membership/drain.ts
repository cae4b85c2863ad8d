/**
 * Decides the next step of a planned node drain on the leader. `publish/local-drain.ts` applies each phase on the node.
 *
 * Committing the drain makes the node unready. After a delay for upstream routers and resolvers to notice, its
 * connections are drained up to a deadline, and then it stands by. Phases are stored in the log and timed in log time,
 * so a new leader resumes where the previous one stopped.
 */
import type { DrainPhase, DrainRow } from '../../state-machine/index.ts';
import { ADDRESSES_MOVE_MAX_MS } from './limits.ts';

export interface DrainView {
  /** The node runs, even if it is stalled. */
  readonly alive: boolean;
  /** The node still passed its readiness check at the last poll. */
  readonly ready: boolean;
  readonly stalled: boolean;
  /**
   * The node's last reported connection count. Null (unknown, not zero) if it is unreachable or this leader has not
   * polled it yet.
   */
  readonly connections: number | null;
  readonly drained: boolean;
  /** Number of virtual addresses that the node still holds. */
  readonly addressCount: number;
}

export interface DrainStep {
  readonly phase: DrainPhase;
  /** Omitted if the count is unknown. */
  readonly connections?: number;
}

/** Returns the next drain update to commit, or null if there is none. */
export function drainStep(row: DrainRow, logTimeMs: number, view: DrainView): DrainStep | null {
  const inPhaseMs = logTimeMs - row.phaseSinceMs;
  const connections = view.alive ? view.connections : 0;
  const known = connections === null ? {} : { connections };
  if (row.phase === 'withdrawing') {
    // An address that no other node takes over must not block the drain forever.
    const isMoved = view.addressCount === 0 || inPhaseMs >= row.propagationMs + ADDRESSES_MOVE_MAX_MS;
    return isMoved && (!view.alive || inPhaseMs >= row.propagationMs) ? { phase: 'draining', ...known } : null;
  }
  if (row.phase === 'draining') {
    if (isOver(row, inPhaseMs, view)) return { phase: 'drained', ...known };
    return connections === null || connections === row.connections ? null : { phase: 'draining', connections };
  }
  return null;
}

function isOver(row: DrainRow, inPhaseMs: number, view: DrainView): boolean {
  if (view.alive && view.ready && row.fence === undefined) return false;
  // A stalled node does not learn of its drain, so it closes nothing at the deadline.
  if (view.stalled) return view.connections === 0 && view.addressCount === 0;
  return !view.alive || view.drained || view.connections === 0 || inPhaseMs >= row.deadlineMs;
}
