/**
 * The Raft core: `createCore(options)` returns `step(event) -> effects` and `status()`. A step passes its event to
 * `event-handlers.ts`, does the work that follows every event, and checks the invariants.
 */
import { deliverCommitted } from './applying.ts';
import { InvariantError } from './assert.ts';
import { takeWrite } from './durability.ts';
import type { Effect } from './effects.ts';
import { isPromotable } from './election.ts';
import { handleEvent } from './event-handlers.ts';
import type { Event } from './events.ts';
import { checkDeep, checkState, checkTransition, captureState } from './invariants.ts';
import { announceWaiting, serveWaiting, takeTurns } from './learners.ts';
import { stepDownIfRemoved } from './membership.ts';
import type { CoreOptions, CoreStatus, RaftCore } from './port.ts';
import { broadcastHeartbeat, needsRound, releaseReads } from './reads.ts';
import { resetElectionDeadline } from './roles.ts';
import { createState, type RaftState } from './state.ts';
import { describeStatus } from './status.ts';
import { finishTransfer } from './transfer.ts';
import type { ReplicaId, Role, Term } from './types.ts';

export { decodeConfEntry, type ConfEntry } from './conf-change.ts';
export type { CoreOptions, CoreStatus, PeerStatus, RaftCore } from './port.ts';

/** Creates a core. Throws if the options are contradictory or the recovered state is inconsistent. */
export function createCore(options: CoreOptions): RaftCore {
  return new Core(options);
}

class Core implements RaftCore {
  readonly #state: RaftState;
  readonly #deepChecks: boolean;
  #started = false;
  #halted = false;
  /** The values in the last `role` effect. */
  #reportedRole: { role: Role; term: Term; leader: ReplicaId | null } | null = null;
  #wakeAtMs = Infinity;

  constructor(options: CoreOptions) {
    this.#state = createState(options);
    this.#deepChecks = options.deepChecks ?? false;
  }

  status(nowMs?: number): CoreStatus {
    return describeStatus(this.#state, nowMs ?? this.#state.nowMs, this.#halted);
  }

  step(event: Event): readonly Effect[] {
    if (this.#halted) return [];
    const s = this.#state;
    const before = captureState(s);
    s.effects = [];
    try {
      readClocks(s, event);
      // The host's timer has fired. If it fired early, a new wake-up must be requested.
      if (event.type === 'time') this.#wakeAtMs = Infinity;
      if (!this.#started) this.#start(s);
      handleEvent(s, event);
      this.#finish(s);
      checkTransition(before, s);
      if (this.#deepChecks) checkDeep(s);
      else checkState(s);
    } catch (error) {
      this.#halted = true;
      const kind = error instanceof InvariantError ? 'invariant' : 'error';
      return [
        { type: 'halt', reason: `${kind} in ${event.type}: ${error instanceof Error ? error.message : 'unknown'}` },
      ];
    }
    return s.effects;
  }

  /** Runs before the first event: reports the configuration, delivers committed entries and starts the timer. */
  #start(s: RaftState): void {
    this.#started = true;
    s.effects.push({ type: 'conf', index: s.applying, conf: s.conf });
    deliverCommitted(s);
    resetElectionDeadline(s);
    // A sole voter can campaign immediately.
    if (isPromotable(s) && s.conf.voters.length === 1 && s.conf.votersOutgoing.length === 0) {
      s.electionDeadlineMs = s.nowMs;
    }
  }

  /** Runs after every event: delivers entries, releases reads, then emits the write, the role and the next wake-up. */
  #finish(s: RaftState): void {
    deliverCommitted(s);
    if (s.leading !== null) {
      finishTransfer(s, s.leading);
      stepDownIfRemoved(s, s.leading);
    }
    if (s.pacing) announceWaiting(s);
    if (s.waitingLearners.size > 0) serveWaiting(s);
    if (s.leading !== null) {
      releaseReads(s, s.leading);
      if (needsRound(s, s.leading)) {
        broadcastHeartbeat(s, s.leading);
        releaseReads(s, s.leading);
      }
      takeTurns(s, s.leading);
    }
    const write = takeWrite(s);
    // The write goes first, so that it runs in parallel with the sends. Messages that depend on it are in `release`.
    if (write !== null) s.effects.unshift(write);
    this.#emitRole(s);
    this.#emitWakeAt(s);
  }

  #emitRole(s: RaftState): void {
    const { role, term, leader } = s;
    const reported = this.#reportedRole;
    if (reported !== null && reported.role === role && reported.term === term && reported.leader === leader) return;
    this.#reportedRole = { role, term, leader };
    s.effects.push({ type: 'role', role, term, leader });
  }

  /** Requests a wake-up only if it is earlier than the pending one. An early wake-up is cheaper than rescheduling. */
  #emitWakeAt(s: RaftState): void {
    const atMs = nextDeadlineMs(s);
    if (atMs === Infinity || (atMs >= this.#wakeAtMs && this.#wakeAtMs > s.nowMs)) return;
    this.#wakeAtMs = atMs;
    s.effects.push({ type: 'wake-at', atMs });
  }
}

function readClocks(s: RaftState, event: Event): void {
  s.nowMs = Math.max(s.nowMs, event.nowMs);
  if (!('wallMs' in event)) return;
  s.wallMs = event.wallMs;
  s.wallAtMs = s.nowMs;
}

function nextDeadlineMs(s: RaftState): number {
  let atMs = Math.min(s.electionDeadlineMs, s.commitFlushMs);
  if (s.leading !== null) {
    const { heartbeatDueMs, commitDueMs, turnDueMs, transfer } = s.leading;
    atMs = Math.min(atMs, heartbeatDueMs, commitDueMs, turnDueMs, transfer?.deadlineMs ?? Infinity);
  }
  // Forwarded reads are kept in the order of their deadlines, so only the first one matters.
  for (const deadlineMs of s.forwardedReads.values()) return Math.min(atMs, deadlineMs);
  return atMs;
}
