/**
 * Derives the startup phase and status line that are reported to the service manager (systemd). This differs from
 * /ready, because a node that needs a long time to become ready must not appear to hang.
 */
import type { NodeCondition, ReadyResponse } from '@flotilla/shared';

export interface ConditionFacts {
  readonly view: Pick<ReadyResponse, 'ready' | 'operational' | 'reasons' | 'stale'>;
  /** The state has been read, or cannot be read because the disk is full. */
  readonly isRead: boolean;
  /** The node has caught up and has the first verdicts, and its proxy threads serve the current revision. */
  readonly isServed: boolean;
  /** The node has no data yet and is trying to join a cluster. */
  readonly joins: boolean;
  /** The node has no data yet and is waiting for the other initial members, which may be installed much later. */
  readonly forms: boolean;
}

export function conditionOf(facts: ConditionFacts): NodeCondition {
  return { phase: phaseOf(facts), text: textOf(facts) };
}

function phaseOf({ view, isRead, isServed, joins, forms }: ConditionFacts): NodeCondition['phase'] {
  if (view.operational || forms || isServed) return 'settled';
  return isRead || joins ? 'waiting' : 'starting';
}

function textOf({ view, isRead }: ConditionFacts): string {
  const { ready, operational, reasons, stale } = view;
  const why = reasons.join('; ');
  if (ready && stale) return 'in service with the last known configuration; changes need a majority of the nodes';
  if (ready) return 'in service';
  if (operational) return `running, with nothing to serve: ${why}. Next: flotilla apply FILE`;
  return isRead ? `not in service: ${why}` : `starting: ${why}`;
}
