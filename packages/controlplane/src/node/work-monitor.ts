/**
 * Defines a working node: one that is in contact with a quorum, sees entries being committed, and can store them.
 * Heartbeats prove only the first. Pure: the time is a parameter.
 *
 * A node that does not work uses its own health checks. It gives up traffic only if it has seen a peer working, so
 * a failure of all nodes moves nothing. docs/failure-modes.md has the effects of each condition.
 */
import type { RaftStatus } from '@flotilla/raft';
import type { PeerView } from '../rpc/peers.ts';

export const WORK_CHECK_MS = 250;
/** The log is blocked if entries are waiting and none has been committed for this long. */
const BLOCKED_AFTER_MS = 2_500;
/** Longer than an election, so that a change of the leader moves no address. */
const CUT_OFF_GRACE_MS = 2_000;
/** An election or a failed poll must not return the traffic to a node that does not work. */
const SUCCESSORS_KEPT_MS = 3_000;

/**
 * - cut-off: the node has no contact with a quorum.
 * - blocked: a quorum responds but commits nothing, as when most disks hang.
 * - stalled: the node's own disk hangs, or the node has not caught up since.
 */
export type WorkCondition = 'working' | 'cut-off' | 'blocked' | 'stalled';

type LogFacts = Pick<RaftStatus, 'quorum' | 'commit' | 'lastIndex' | 'applied' | 'disk' | 'isDiskHung'>;
type PeerFacts = Pick<PeerView, 'reachable' | 'ready' | 'current' | 'appliedIndex' | 'atMs'>;

export interface WorkSources {
  readonly status: () => LogFacts;
  /** The latest polls by node. Called only while the node is in doubt, because it causes polls in a large cluster. */
  readonly peers: () => readonly (readonly [id: string, view: PeerFacts])[];
  /** Whether a peer is in service according to the state that this node has applied. */
  readonly wasReady: (id: string) => boolean;
}

export class WorkMonitor {
  readonly #sources: WorkSources;
  /** The peers that are up to date and have `targets`, and whether they applied entries between their last two polls. */
  #serving = new Map<string, PeerFacts & { readonly hasAdvanced: boolean; readonly targets: readonly string[] }>();
  #successors: readonly string[] = [];
  #candidates: readonly string[] = [];
  #isStalled = false;
  /** A stalled node works again once it has applied this index, which its successors had when its disk recovered. */
  #catchUpIndex = 0;
  #commit = 0;
  #updatedMs = Infinity;
  #uncommittedForMs = 0;
  #cutOffForMs = 0;
  #unservedForMs = 0;

  constructor(sources: WorkSources) {
    this.#sources = sources;
  }

  get condition(): WorkCondition {
    if (this.#isStalled) return 'stalled';
    const { quorum, commit } = this.#sources.status();
    if (!quorum) return 'cut-off';
    return commit === this.#commit && this.#uncommittedForMs >= BLOCKED_AFTER_MS ? 'blocked' : 'working';
  }

  /** The working peers that should get this node's addresses. Empty if this node works, or if no ready peer does. */
  get successors(): readonly string[] {
    return this.#successors;
  }

  /**
   * The peers that become the successors of a stalled node with `confirm`. Routine polls are too old for that decision:
   * a released address cannot be taken back, and has no holder if the log has stopped since.
   */
  get candidates(): readonly string[] {
    return this.#candidates;
  }

  /** Reports that the log has just committed an entry. Returns true if this withdraws the node. */
  confirm(): boolean {
    if (this.#candidates.length === 0) return false;
    this.#successors = this.#candidates;
    this.#candidates = [];
    return true;
  }

  /** Whether the node must fail its readiness check. For a node that is cut off, `readyWithoutQuorum` decides that. */
  get isWithdrawn(): boolean {
    return this.#isStalled && this.#successors.length > 0;
  }

  /** Must be called every `WORK_CHECK_MS`. */
  update(nowMs: number): void {
    const { quorum, commit, lastIndex, applied, disk, isDiskHung = false } = this.#sources.status();
    // A thread that did not run could neither send heartbeats nor see progress, so a long gap proves nothing.
    const gapMs = Math.max(0, nowMs - this.#updatedMs);
    const stepMs = gapMs > 2 * WORK_CHECK_MS ? 0 : gapMs;
    this.#updatedMs = nowMs;
    const isWaiting = quorum && lastIndex > commit && commit === this.#commit;
    this.#uncommittedForMs = isWaiting ? this.#uncommittedForMs + stepMs : 0;
    this.#commit = commit;
    this.#cutOffForMs = quorum ? 0 : this.#cutOffForMs + stepMs;
    this.#isStalled = isDiskHung || (this.isWithdrawn && quorum && applied < this.#catchUpIndex);

    // Every election interrupts the quorum briefly, which must not make all nodes poll each other.
    if (this.#isStalled || disk.stalled || this.#cutOffForMs > 2 * WORK_CHECK_MS)
      this.#readPeers(!quorum && !this.#isStalled);
    else this.#serving.clear();
    const serving = [...this.#serving.values()];
    if (isDiskHung) this.#catchUpIndex = Math.max(this.#catchUpIndex, ...serving.map((peer) => peer.appliedIndex));
    this.#unservedForMs = serving.length > 0 ? 0 : this.#unservedForMs + stepMs;

    const hasFailed = this.#isStalled || this.#cutOffForMs >= CUT_OFF_GRACE_MS;
    const known = [...this.#successors, ...this.#candidates];
    // A peer whose disk stopped at the same time may not have noticed yet, so its own report is not enough.
    const working = new Set(
      serving.flatMap(({ hasAdvanced, targets }) => targets.filter((id) => hasAdvanced || known.includes(id))),
    );
    this.#candidates = [];
    if (!hasFailed || this.#unservedForMs >= SUCCESSORS_KEPT_MS) this.#successors = [];
    else if (this.#isStalled && !this.isWithdrawn) this.#candidates = [...working];
    else if (working.size > 0) this.#successors = [...working];
  }

  /**
   * The targets of a peer are the nodes that get traffic if it works: the peer itself, if it is ready. A witness takes no
   * traffic, but shows a node that is cut off that the cluster works without it. The voters will then end its leases in
   * any case, so the nodes behind the partition are the targets.
   */
  #readPeers(isCutOff: boolean): void {
    const peers = this.#sources.peers();
    const presumed = peers.flatMap(([id, { ready, reachable }]) =>
      isCutOff && (ready || !reachable) && this.#sources.wasReady(id) ? [id] : [],
    );
    const previous = this.#serving;
    this.#serving = new Map();
    for (const [id, view] of peers) {
      const targets = view.ready ? [id] : presumed;
      if (targets.length === 0 || !view.current) continue;
      const before = previous.get(id);
      const hasAdvanced = view.appliedIndex > (before?.appliedIndex ?? Infinity);
      this.#serving.set(id, before?.atMs === view.atMs ? before : { ...view, hasAdvanced, targets });
    }
  }
}
