/**
 * What the service manager of the machine (systemd) is told of this node: how far its start is, and a line for whoever asks for its
 * status there. Whether it gets traffic is /ready; a node that may still take long to be ready must not look like one that hangs.
 */
import type { NodeCondition, ReadyResponse } from '@flotilla/shared';

export interface ConditionFacts {
  readonly view: Pick<ReadyResponse, 'ready' | 'operational' | 'reasons' | 'stale'>;
  /** Its state is read, or cannot be read for now. */
  readonly isRead: boolean;
  /** It has caught up, knows first verdicts, and its proxy threads follow. */
  readonly isServed: boolean;
  /** It has no data yet and asks a member to let it join … */
  readonly joins: boolean;
  /** … or waits for the other first members, which may be installed tomorrow. */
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
