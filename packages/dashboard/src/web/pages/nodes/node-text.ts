/** What the Nodes page shows about each node, and about the quorum. */
import type { DrainStatus, MemberStatus, NodeStatus } from '@flotilla/shared/api';
import { type ClusterFacts, clusterFacts, countVotes, majorityOf } from '@flotilla/shared/spare';
import { nodeState, orderNodes, type State } from '../../cluster/health.ts';
import { clock, count, duration, figure } from '../../ui/format.ts';

/** A follower's view of other nodes lags slightly, so a node that is fewer entries behind counts as up to date. */
const BEHIND_SHOWN_COUNT = 100;

/** The cluster as the node that serves the page last reported it. */
export interface ClusterView {
  readonly status: Pick<NodeStatus, 'quorum' | 'leader' | 'store' | 'appliedIndex'> & {
    readonly node: { readonly id: string };
  };
  readonly members: readonly MemberStatus[];
  /** That node no longer responds. */
  readonly isStale: boolean;
}

export interface NodeRow {
  readonly member: MemberStatus;
  readonly state: State;
  /** Explains the state. May be empty. */
  readonly details: string;
  readonly role: string;
  /** How many log entries the node lacks, or null if that is unknown. */
  readonly behind: number | null;
}

export const factsOf = ({ members, status }: ClusterView): ClusterFacts => clusterFacts(members, status.store !== null);

function progressText(drain: DrainStatus, nowMs: number): string {
  const { phase, connections, addresses, since, propagationMs, deadlineMs } = drain;
  // The browser's clock may differ from the cluster's.
  const left = (ms: number) => duration(Math.min(ms, since + ms - nowMs));
  const open = connections === null ? [] : [`${count(connections, 'connection')} left`];
  if (phase === 'draining') return `${open[0] ?? 'Connections are finishing'}; deadline in ${left(deadlineMs)}.`;
  const moving = addresses.length === 0 ? [] : [`${count(addresses.length, 'address')} to move`];
  return `Moving clients to other nodes: ${[left(propagationMs), ...moving, ...open].join(', ')}.`;
}

function drainText(drain: DrainStatus, { alive }: MemberStatus, hasQuorum: boolean, nowMs: number): string {
  if (!alive) return 'Stays out of service when it starts again.';
  if (drain.phase === 'drained') return 'Can be restarted or stopped.';
  return hasQuorum ? progressText(drain, nowMs) : 'The drain finishes after the quorum has returned.';
}

function detailsOf(member: MemberStatus, hasQuorum: boolean, nowMs: number): string {
  const { alive, drain, reasons, healed, witness } = member;
  if (drain?.fence) return `${drain.reason}${drain.fence.differs ? `; differs in ${drain.fence.differs}` : ''}`;
  if (drain !== null)
    return `${drainText(drain, member, hasQuorum, nowMs)}${drain.reason === '' ? '' : ` Reason: ${drain.reason}`}`;
  if (witness) return 'Votes only, carries no traffic';
  // The reasons of a dead node are those of its last report.
  if (!alive) return '';
  if (reasons.length > 0) return reasons.join('; ');
  return healed === null ? '' : `Replaced its state at ${clock(healed.at)}`;
}

function roleOf({ id, voter, role }: MemberStatus, status: ClusterView['status'], isCurrent: boolean): string {
  if (!voter) return role === 'none' ? 'none' : 'learner';
  if (!isCurrent) return status.store === null ? 'voter' : 'member';
  // The leader is taken from the same response as the quorum, so that the two never contradict each other.
  return status.leader?.id === id ? 'leader' : 'follower';
}

function nodeRow(member: MemberStatus, { status, isStale }: ClusterView, nowMs: number): NodeRow {
  const state = nodeState(member, status.quorum);
  const isCurrent = status.quorum && member.alive && !isStale;
  const behind = isCurrent && member.matchIndex !== null ? status.appliedIndex - member.matchIndex : null;
  return {
    member,
    state: isStale ? { tone: 'quiet', word: 'unknown' } : state,
    details: isStale ? `Last known state: ${state.word}` : detailsOf(member, status.quorum, nowMs),
    role: roleOf(member, status, isCurrent),
    behind: behind !== null && behind < BEHIND_SHOWN_COUNT ? 0 : behind,
  };
}

/** Returns the rows in their default order: by name, and in a large cluster with the unhealthy nodes first. */
export function nodeRows(view: ClusterView, nowMs: number): NodeRow[] {
  return orderNodes(view.members, view.status.quorum).map((member) => nodeRow(member, view, nowMs));
}

export function logText(behind: number | null): string {
  if (behind === null) return 'unknown';
  return behind === 0 ? 'up to date' : `${figure(behind)} behind`;
}

/** Describes what changes depend on, and how many more failures the cluster tolerates. */
export function quorumText({ status, members, isStale }: ClusterView): string {
  if (status.store !== null)
    return `The log is stored in ${status.store.name}. Changes need ${status.store.name} and one running node.`;
  const { totalCount, spareCount } = countVotes('stop', [], clusterFacts(members));
  if (totalCount < 2) return 'This cluster has a single voting node, so it cannot tolerate a failure.';
  const rule = `Changes need ${majorityOf(totalCount)} of the ${totalCount} voting nodes`;
  if (!status.quorum || isStale || spareCount < 0) return `${rule}.`;
  return spareCount === 0 ? `${rule}, so the next failure stops them.` : `${rule}, so ${spareCount} more can fail.`;
}
