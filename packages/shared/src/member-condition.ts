/**
 * The condition of a member. Stored rows and the API encode it as flags and English reasons, which every release
 * compares, so the texts must not change. Only this file decodes them. The transitions between conditions are in
 * the control plane's `features/membership/transitions.ts`.
 */

export const WITNESS_REASON = 'witness: it votes and carries no traffic';
export const STOPPING_REASON = 'stopping';
export const DRAINING_REASON = 'draining';
export const STALLED_REASON = 'its disk does not respond';
/** The start of the reason that a removed node reports. Advice follows it. */
export const REMOVED_REASON = 'removed from the cluster';
/** The reason of the drain by which a node announces that it leaves the cluster. */
export const LEAVING_REASON = 'leaving the cluster';

/**
 * - ready: responds, and passes its readiness check.
 * - unready: responds, but wants no traffic, for example because it is starting, drained or a witness.
 * - leaving: has drained itself, and will give up its membership.
 * - stopping: has announced its shutdown, and still responds.
 * - stalled: serves its last state, but its disk hangs, so it neither votes nor applies changes.
 * - stopped: no longer responds after an announced shutdown. The API usually shows such a member as down.
 * - down: does not respond. It may still serve clients behind a partition.
 */
export type MemberCondition = 'ready' | 'unready' | 'leaving' | 'stopping' | 'stalled' | 'stopped' | 'down';

/** A stored drain, or the API's view of it, which has no author. */
interface EncodedDrain {
  readonly id?: string;
  readonly reason: string;
  readonly author?: string;
  readonly fence?: object | null;
}

/** A stored member with its drain, or a member in a response of any release. */
export interface EncodedMember {
  readonly alive: boolean;
  readonly ready: boolean;
  /** In the API, `ready` is also false if there is nothing to serve. */
  readonly operational?: boolean;
  readonly reasons: readonly string[];
  readonly drain?: EncodedDrain | null | undefined;
}

type Reasons = Pick<EncodedMember, 'reasons'>;

/** A node that is not a member counts as down. */
export function conditionOf(member: EncodedMember | undefined): MemberCondition {
  if (member === undefined) return 'down';
  if (member.reasons.includes(STALLED_REASON)) return 'stalled';
  if (!member.alive) return hasAnnouncedStop(member) ? 'stopped' : 'down';
  if (isDeparture(member.drain)) return 'leaving';
  if (hasAnnouncedStop(member)) return 'stopping';
  return (member.operational ?? member.ready) ? 'ready' : 'unready';
}

/** Whether the process is known to run, so that it may have connections. */
export function isRunning(condition: MemberCondition): boolean {
  return condition !== 'stopped' && condition !== 'down';
}

/** Whether the member takes part in the log, and has not announced that this will end. */
export function isStaying(condition: MemberCondition): boolean {
  return condition === 'ready' || condition === 'unready';
}

/** Being a witness is a role, which a member keeps in every condition except stopping and stopped. */
export function isWitness(member: Reasons | undefined): boolean {
  return member?.reasons.includes(WITNESS_REASON) === true;
}

/** Unlike the conditions stopping and stopped, this is also true of a member that stops while it is stalled or leaving. */
export function hasAnnouncedStop(member: Reasons | undefined): boolean {
  return member?.reasons.includes(STOPPING_REASON) === true;
}

/** Whether nothing but a drain keeps the member from being ready. */
export function isOnlyDrained({ reasons }: Reasons): boolean {
  return reasons.length === 1 && reasons[0] === DRAINING_REASON;
}

/** Whether something other than a drain, a shutdown or the role of a witness keeps the member from being ready. */
export function hasProblem({ reasons }: Reasons): boolean {
  return reasons.some((reason) => ![DRAINING_REASON, STOPPING_REASON, WITNESS_REASON].includes(reason));
}

/** Whether a node has drained itself in order to leave. Unlike the condition leaving, this outlasts its process. */
export function isDeparture(drain: EncodedDrain | null | undefined): boolean {
  if (drain?.reason !== LEAVING_REASON || (drain.fence ?? null) !== null) return false;
  return drain.author === undefined || drain.author === `node:${drain.id}`;
}

/** Returns the reasons that are still known to be true of a member that is not alive. */
export function lastingReasons({ reasons }: Reasons): string[] {
  return reasons.filter((reason) => reason === WITNESS_REASON || reason === STALLED_REASON);
}

export function withoutStall({ reasons }: Reasons): string[] {
  return reasons.filter((reason) => reason !== STALLED_REASON);
}
