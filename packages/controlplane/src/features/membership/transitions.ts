/**
 * The transitions between the conditions of a member, and the commands that store them.
 *
 * A condition is stored in two parts: the leader writes `alive`, and the member writes its readiness. If a transition
 * changes both, one node proposes both, liveness first. Otherwise a member that recovers from a stall would be down
 * until the leader's next check, and its peers would drop its connections and take over its share of the limits.
 */
import { conditionOf, isRunning, type MemberCondition, withoutStall } from '@flotilla/shared';
import type { Draft } from '../../host/cluster-host.ts';
import type { MemberRow } from '../../state-machine/index.ts';

/** The leader observes whether a member responds or times out. The member itself reports its readiness. */
type MemberEvent = 'responds' | 'timesOut' | 'reports';
/** `reported` stands for the condition that the member's latest report describes. */
type Next = MemberCondition | 'reported';

const TRANSITIONS: Readonly<Record<MemberCondition, Readonly<Record<MemberEvent, Next>>>> = {
  ready: { responds: 'ready', timesOut: 'down', reports: 'reported' },
  unready: { responds: 'unready', timesOut: 'down', reports: 'reported' },
  leaving: { responds: 'leaving', timesOut: 'down', reports: 'leaving' },
  stopping: { responds: 'stopping', timesOut: 'stopped', reports: 'reported' },
  stalled: { responds: 'stalled', timesOut: 'down', reports: 'reported' },
  stopped: { responds: 'stopping', timesOut: 'stopped', reports: 'down' },
  down: { responds: 'reported', timesOut: 'down', reports: 'down' },
};

function isAlive(next: Next): boolean {
  return next === 'reported' || (next !== 'stalled' && isRunning(next));
}

export interface Observation {
  readonly row: MemberRow;
  readonly event: Exclude<MemberEvent, 'reports'>;
}

/** Returns the commands that store the leader's observations, in their order. */
export function commandsForObservations(observations: readonly Observation[]): Draft[] {
  const items: { id: string; alive: boolean }[] = [];
  const statuses: Draft[] = [];
  for (const { row, event } of observations) {
    const { id } = row;
    const condition = conditionOf(row);
    const next = TRANSITIONS[condition][event];
    if (isAlive(next) !== row.alive) items.push({ id, alive: isAlive(next) });
    if (condition === 'stalled' && next !== 'stalled')
      statuses.push({ type: 'member.status', id, ready: false, reasons: withoutStall(row) });
  }
  return items.length === 0 ? statuses : [{ type: 'member.liveness', items }, ...statuses];
}

/** Returns the commands that store the report of a member whose disk works. They must be proposed together. */
export function commandsForReport(row: MemberRow, { ready, reasons }: Pick<MemberRow, 'ready' | 'reasons'>): Draft[] {
  const { id } = row;
  const condition = conditionOf(row);
  if (row.ready === ready && row.reasons.join('\n') === reasons.join('\n')) return [];
  // The leader is about to store the rest of the stall, which must not follow the recovery in the log.
  if (condition === 'stalled' && row.alive) return [];
  const status: Draft = { type: 'member.status', id, ready, reasons };
  const revives = !row.alive && isAlive(TRANSITIONS[condition].reports);
  return revives ? [{ type: 'member.liveness', items: [{ id, alive: true }] }, status] : [status];
}
