/**
 * Decides when a node reports that it has no quorum, which the log cannot record. Pure: the times are parameters.
 *
 * | the node reaches | it reports |
 * |---|---|
 * | a peer that has a quorum | nothing, because the leader reports this node |
 * | peers without one | if it has the newest state among them, and in a tie the first name |
 * | no peer | always, but only a warning if it has started after a long absence, in which it may have been removed |
 *
 * A minority cannot know whether the others have failed or it is cut off, so its message names both.
 */
import type { Problem } from '@flotilla/shared';
import type { PeerView } from '../../rpc/peers.ts';
import { ABSENT_AFTER_MS, CRITICAL_AFTER_MS, ENDED_AFTER_MS, STEP_MAX_MS } from './limits.ts';
import { createMessage } from './state/outbox.ts';
import type { Message, ProblemChange } from './state/tables.ts';
import { plainProblem } from './text.ts';

/** A lost quorum that has lasted. It is stored on disk, so that a restart neither repeats it nor loses its end. */
export interface Outage {
  readonly id: string;
  readonly problem: Problem;
  /** Whether this node has queued a message about it, and so owes one about its end. */
  readonly isAnnounced: boolean;
}

export interface Loss {
  readonly problem: Problem;
  /** The virtual addresses that no node holds, as far as this one can see. */
  readonly unheld?: readonly string[];
  /** True if this node has had no quorum since it started. */
  readonly hasJustStarted: boolean;
  readonly self: { readonly id: string; readonly appliedIndex: number; readonly logTimeMs: number };
  readonly peers: readonly (readonly [id: string, view: Pick<PeerView, 'reachable' | 'current' | 'appliedIndex'>])[];
}

export interface OutageStep {
  readonly change?: ProblemChange;
  readonly message?: Message;
}

export class OutageTracker {
  outage: Outage | null = null;
  #checkedMs = Infinity;
  #lostMs = 0;
  #reporterMs = 0;
  #workingMs = 0;

  /** False if there is nothing to do for as long as the node has a quorum. */
  get isActive(): boolean {
    return this.outage !== null || this.#lostMs > 0;
  }

  /** `loss` is null while the node has a quorum. A result that is not empty has changed `outage`. */
  step(loss: Loss | null, nowMs: number, wallMs: number): OutageStep {
    const stepMs = Math.max(0, Math.min(nowMs - this.#checkedMs, STEP_MAX_MS));
    this.#checkedMs = nowMs;
    return loss === null ? this.#working(stepMs, wallMs) : this.#lost(loss, stepMs, wallMs);
  }

  #lost(loss: Loss, stepMs: number, wallMs: number): OutageStep {
    this.#workingMs = 0;
    this.#lostMs += stepMs;
    // The wait also keeps the next node from taking over while the reporter restarts.
    this.#reporterMs = isReporter(loss) ? this.#reporterMs + stepMs : 0;
    if (this.#lostMs < CRITICAL_AFTER_MS) return {};
    const isNew = this.outage === null;
    const wasAbsent = loss.hasJustStarted && wallMs - loss.self.logTimeMs > ABSENT_AFTER_MS;
    // Log time stands still without a quorum, so the survivors derive the same id. Two outages are further apart.
    const id = `q${Math.floor(loss.self.logTimeMs / ENDED_AFTER_MS).toString(36)}`;
    const outage = (this.outage ??= { id, problem: describe(loss, wasAbsent), isAnnounced: false });
    const change = isNew ? { change: { problem: outage.problem, endedAt: null } } : {};
    if (outage.isAnnounced || this.#reporterMs < CRITICAL_AFTER_MS) return change;
    const problem = { ...describe(loss, wasAbsent), since: outage.problem.since };
    this.outage = { ...outage, problem, isAnnounced: true };
    return { ...change, message: createMessage(outage.id, wallMs, { problems: [problem] }) };
  }

  #working(stepMs: number, wallMs: number): OutageStep {
    this.#lostMs = 0;
    this.#reporterMs = 0;
    this.#workingMs += stepMs;
    if (this.outage === null || this.#workingMs < ENDED_AFTER_MS) return {};
    const { id, problem, isAnnounced } = this.outage;
    this.outage = null;
    const endedAt = new Date(wallMs - this.#workingMs).toISOString();
    const message = createMessage(`${id}-end`, wallMs, { ended: [{ ...problem, endedAt }] });
    return { change: { problem, endedAt }, ...(isAnnounced ? { message } : {}) };
  }
}

function isReporter({ self, peers }: Loss): boolean {
  return peers.every(([id, { reachable, current, appliedIndex }]) => {
    if (!reachable) return true;
    return !current && (appliedIndex === self.appliedIndex ? self.id < id : appliedIndex < self.appliedIndex);
  });
}

/** Words the problem so that it claims only what this node can know. */
function describe({ problem, unheld = [], self: { id }, peers }: Loss, wasAbsent: boolean): Problem {
  if (peers.some(([, { current }]) => current))
    return plainProblem({
      ...problem,
      summary: `${id} has no contact with the quorum.`,
      effect: `${id} applies no changes; the other nodes do.`,
    });
  const reached = peers.flatMap(([name, { reachable }]) => (reachable ? name : []));
  if (wasAbsent && peers.length > 0 && reached.length === 0)
    return plainProblem({
      ...problem,
      severity: 'warning',
      summary: `${id} has started after a long absence, and reaches no other node: they are down, or it is cut off or was removed.`,
      effect: `If ${id} was removed, stop it and delete its data directory. Otherwise the cluster may be down.`,
    });
  const addresses = `${unheld[0]}${unheld.length > 1 ? ` and ${unheld.length - 1} more addresses` : ''}`;
  const harm = (doubt: string): string =>
    unheld.length === 0 ? '' : `Clients cannot connect to ${addresses}${doubt}. `;
  // The missing nodes are too few to have a quorum of their own.
  if (peers.length === 0 || (reached.length > 0 && 2 * (reached.length + 1) > peers.length))
    return plainProblem({ ...problem, summary: harm('') + problem.summary });
  const summary =
    reached.length === 0
      ? `${id} reaches no other node: either they are down, or ${id} is cut off.`
      : `${id} reaches only ${reached.join(', ')}: either the other nodes are down, or these are cut off.`;
  return plainProblem({
    ...problem,
    summary: harm(', unless the other nodes still run') + summary,
    effect: `${id} refuses changes; if the others are down, so does the cluster.`,
  });
}
