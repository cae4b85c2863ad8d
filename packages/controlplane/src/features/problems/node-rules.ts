/** Finds the problems of the members and of the quorum. Pure. */
import { conditionOf, isDeparture, isWitness, type MemberCondition, problemId, WITNESS_REASON } from '@flotilla/shared';
import { majorityOf } from '@flotilla/shared/spare';
import { type Finding, RESTART_GRACE_MS, WORK_GRACE_MS } from '../../node/finding.ts';
import type { DrainRow, MemberRow } from '../../state-machine/index.ts';

/** The reasons that every node gives for a moment when it starts, gets a new listener, or returns from a drain. */
const TRANSIENT_REASON = /^(waiting for |not caught up |(no quorum|draining)$)| is not open yet$/;
const NO_QUORUM = problemId('no-quorum', 'cluster');

export interface MemberFacts extends Pick<MemberRow, 'id' | 'alive' | 'aliveSinceMs' | 'ready' | 'reasons'> {
  readonly drain: Pick<DrainRow, 'id' | 'reason' | 'author' | 'startedMs' | 'fence'> | undefined;
  readonly isVoter: boolean;
  /** Whether it responds to this node's polls. It counts only without a quorum, when the row is out of date. */
  readonly isReachable: boolean;
}

export interface QuorumLoss {
  readonly sinceMs: number;
  /** A majority responds, but commits nothing. */
  readonly isBlocked: boolean;
  /** The database that stores the log, if the nodes do not. */
  readonly storeName: string | null;
}

export interface ClusterFacts {
  readonly nodeId: string;
  readonly members: readonly MemberFacts[];
  readonly logTimeMs: number;
  readonly quorumLoss: QuorumLoss | null;
  readonly hasServices: boolean;
  readonly hasAddresses: boolean;
}

export function nodeFindings(facts: ClusterFacts): Finding[] {
  const { members, quorumLoss, logTimeMs, hasServices } = facts;
  if (quorumLoss !== null)
    return [noQuorum(facts, quorumLoss), ...members.flatMap((member) => memberWithoutQuorum(member, logTimeMs))];
  const found = members.flatMap((member) => memberFinding(member, logTimeMs) ?? []);
  if (!hasServices || members.length === 0 || members.some(mayServe)) return found;
  const outage = { severity: 'critical', effect: 'Clients may be unable to connect.' } as const;
  return [
    { code: 'node-not-ready', subject: 'cluster', summary: 'No node is ready', ...outage },
    ...found.map((finding) => ({ ...finding, causeIds: [problemId('node-not-ready', 'cluster')] })),
  ];
}

const isStarting = ({ reasons }: MemberFacts): boolean =>
  reasons.every((reason) => reason === WITNESS_REASON || TRANSIENT_REASON.test(reason));

/** A node that starts or stops gets the benefit of the doubt, because that passes within seconds. */
function mayServe(member: MemberFacts): boolean {
  if (isWitness(member) || member.drain !== undefined) return false;
  const condition = conditionOf(member);
  return condition === 'ready' || condition === 'stopping' || (condition === 'unready' && isStarting(member));
}

function memberFinding(member: MemberFacts, logTimeMs: number): Finding | null {
  const { id: subject, drain, reasons } = member;
  const condition = conditionOf(member);
  if (condition === 'stalled')
    return { code: 'disk-stalled', subject, summary: `The disk of node ${subject} does not respond; repair it` };
  if (!member.alive) return absence(member, condition, logTimeMs);
  if (drain?.fence !== undefined) {
    const summary = `Node ${subject} is fenced: ${drain.reason}`;
    return { code: 'node-not-ready', subject, summary, sinceLogMs: drain.startedMs };
  }
  if (drain !== undefined) return drained(subject, drain);
  if (condition === 'stopping') return { code: 'node-restarting', subject, summary: `Node ${subject} is stopping` };
  const obstacles = reasons.filter((reason) => reason !== WITNESS_REASON);
  if (condition === 'ready' || (isWitness(member) && obstacles.length === 0)) return null;
  const summary = `Node ${subject} is not ready: ${obstacles.join('; ') || 'it is starting'}`;
  const graceMs = isStarting(member) ? RESTART_GRACE_MS : 0;
  return { code: 'node-not-ready', subject, summary, graceMs, causeIds: [problemId('disk-full', subject)] };
}

function drained(subject: string, drain: NonNullable<MemberFacts['drain']>): Finding {
  const summary = `Node ${subject} is drained${drain.reason === '' ? '' : `: ${drain.reason}`}`;
  const endsByItself = isDeparture(drain) || drain.reason === 'rolling restart';
  const next = endsByItself ? 'flotilla members' : `flotilla undrain ${subject}`;
  return { code: 'node-drained', subject, summary, next, sinceLogMs: drain.startedMs };
}

function absence(member: MemberFacts, condition: MemberCondition, logTimeMs: number): Finding {
  const { id: subject, drain, aliveSinceMs: sinceLogMs } = member;
  const isDrained = drain !== undefined && drain.fence === undefined;
  if (logTimeMs - sinceLogMs < WORK_GRACE_MS) {
    if (isDrained) return drained(subject, drain);
    if (condition === 'stopped')
      return { code: 'node-restarting', subject, summary: `Node ${subject} was stopped`, sinceLogMs };
  }
  const what = condition === 'stopped' ? 'was stopped and has not returned' : 'does not respond to the leader';
  return {
    code: 'node-down',
    subject,
    summary: `Node ${subject} ${what}`,
    sinceLogMs,
    ...(isWitness(member) && { effect: 'Clients notice nothing, but the cluster has one vote less.' }),
  };
}

function memberWithoutQuorum(member: MemberFacts, logTimeMs: number): Finding[] {
  const { id: subject, isReachable, alive, aliveSinceMs, drain } = member;
  if (isReachable)
    return drain === undefined ? [] : [memberFinding({ ...member, alive: true }, logTimeMs) ?? []].flat();
  return [
    {
      code: 'node-down',
      subject,
      summary: `Node ${subject} does not respond`,
      effect: 'Its clients may be unable to connect.',
      causeIds: [NO_QUORUM],
      ...(!alive && { sinceLogMs: aliveSinceMs }),
    },
  ];
}

function noQuorum(facts: ClusterFacts, loss: QuorumLoss): Finding {
  const summary = `The cluster has no quorum: ${quorumAdvice(facts, loss)}`;
  const effect = 'Changes are refused, and clients may be unable to connect to virtual addresses.';
  return {
    code: 'no-quorum',
    subject: 'cluster',
    summary,
    sinceMs: loss.sinceMs,
    ...(facts.hasAddresses && { effect }),
  };
}

function quorumAdvice({ nodeId, members }: ClusterFacts, { storeName, isBlocked }: QuorumLoss): string {
  if (storeName !== null) return `${nodeId} cannot use ${storeName}; repair it or the network`;
  if (isBlocked) return 'a majority responds, but commits no changes; check the disks';
  const voters = members.filter(({ isVoter }) => isVoter);
  const gone = voters.filter(({ isReachable }) => !isReachable).map(({ id }) => id);
  const neededCount = majorityOf(voters.length) - (voters.length - gone.length);
  if (neededCount <= 0) return 'enough voters are running; check their disks, and the Raft port between them';
  const which = neededCount < gone.length ? `${neededCount} of them` : gone.length === 1 ? 'it' : 'them';
  return `${nodeId} cannot reach ${gone.toSorted().join(', ')}; start ${which}, or repair the network`;
}
