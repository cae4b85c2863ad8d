/**
 * The control thread's interface to the replicated state. It proposes commands with a timeout, turns rejections into
 * errors, and offers linearizable and local reads. All writes go through it.
 */
import { randomBytes } from 'node:crypto';
import { setImmediate as immediate } from 'node:timers/promises';
import type { ConfState, ProposeOptions, RaftStatus, ReplicatedLog } from '@flotilla/raft';
import { FlotillaError } from '@flotilla/shared';
import { configItemsCount } from '../features/configuration/state/index.ts';
import {
  BUSY_AFTER_APPLY_MS,
  COMMAND_MAX_BYTES,
  DIGESTS_KEPT_COUNT,
  INCARNATION_BYTES,
  LARGE_BODY_BYTES,
  LARGE_CONFIG_COUNT,
  PROPOSAL_TIMEOUT_MS,
  PROPOSAL_TIMEOUT_PER_ITEM_MS,
  PROPOSAL_TIMEOUT_PER_MIB_MS,
  QUORUM_CHECK_MS,
} from '../limits.ts';
import type { Workload } from '../ports.ts';
import {
  clusterLevel,
  type ClusterStateMachine,
  type Command,
  type CommandOk,
  type CommandResult,
  encodeCommand,
  type ReadonlyState,
} from '../state-machine/index.ts';
import { incarnationOf } from '../state/members.ts';
import { refuseUnadmitted } from './admitted.ts';
import { belowFloorError, mustWaitForFloor } from './floor.ts';

export type Consistency = 'linearizable' | 'local';

/** A command without its version field. */
export type Draft = Command extends infer C ? (C extends Command ? Omit<C, 'v'> : never) : never;

export interface Checkpoint {
  readonly index: number;
  readonly digest: string;
}

export class ClusterHost {
  readonly raft: ReplicatedLog;
  readonly machine: ClusterStateMachine;
  readonly nodeId: string;
  /** Called when the first announced work begins, and when the last one ends. */
  onWorkload: (workload: Workload) => void = () => undefined;
  /** Set by the membership feature while this node knows that it was removed from the cluster. */
  isRemoved = false;
  readonly #longWork = new Set<object>();
  readonly #nowMs: () => number;
  readonly #checkpoints: Checkpoint[] = [];
  #statusCheckedMs = -Infinity;
  /** The last time a quorum was observed. */
  #quorumMs = -Infinity;
  #withoutQuorum = false;

  /** `nowMs` must be a monotonic clock. */
  constructor(
    raft: ReplicatedLog,
    machine: ClusterStateMachine,
    nodeId: string,
    nowMs = (): number => performance.now(),
  ) {
    this.raft = raft;
    this.machine = machine;
    this.nodeId = nodeId;
    this.#nowMs = nowMs;
    machine.beforeLongStep = (commandBytes) => {
      const afterMs = BUSY_AFTER_APPLY_MS * (1 + commandBytes / 1_048_576);
      if (commandBytes > 0 || this.hasLargeConfig) setTimeout(this.announceBusy(), afterMs).unref();
    };
  }

  get hasLargeConfig(): boolean {
    return configItemsCount(this.state) >= LARGE_CONFIG_COUNT;
  }

  /** Keeps work that blocks this thread from causing an election. Returns the function to call after it. */
  announceBusy(): () => void {
    const work = { end: this.raft.announceBusy() };
    if (this.#longWork.add(work).size === 1) this.onWorkload('blocking');
    return () => {
      work.end();
      if (this.#longWork.delete(work) && this.#longWork.size === 0)
        this.onWorkload(this.hasLargeConfig ? 'heavy' : 'light');
    };
  }

  /** The newest digest and those of recent checkpoints, which are at the same indexes on every node. */
  digests(): { readonly appliedIndex: number; readonly digest: string; readonly recent: readonly Checkpoint[] } {
    return { appliedIndex: this.state.meta.index, digest: this.machine.digest(), recent: this.#checkpoints };
  }

  /** Records a checkpoint. Call it whenever Raft computes a digest for comparison. */
  noteCheckpoint(checkpoint: Checkpoint): void {
    this.#checkpoints.push(checkpoint);
    if (this.#checkpoints.length > DIGESTS_KEPT_COUNT) this.#checkpoints.shift();
  }

  get state(): ReadonlyState {
    return this.machine.state;
  }

  get revision(): number {
    return this.machine.state.meta.revision;
  }

  get incarnation(): string {
    return incarnationOf(this.raft.replica);
  }

  /**
   * Returns the Raft status and refreshes the cached quorum state. Once this reports quorum loss, later writes fail
   * cleanly instead of with an unknown outcome.
   */
  status(): RaftStatus {
    const status = this.raft.status();
    this.#statusCheckedMs = this.#nowMs();
    this.#withoutQuorum = status.role === 'leader' && !status.quorum;
    if (status.quorum) this.#quorumMs = this.#statusCheckedMs;
    return status;
  }

  /**
   * How stale this node's state may be, in whole milliseconds. Null if the node has not reached a quorum since it
   * started.
   */
  get staleMs(): number | null {
    const { role, quorum, staleMs } = this.status();
    if (quorum) return finite(staleMs);
    // A current or recent leader has no last contact with a leader, so use the last time it had a quorum.
    const ownMs = this.#nowMs() - this.#quorumMs;
    return finite(role === 'leader' ? ownMs : Math.min(staleMs, ownMs));
  }

  /** Resolves when the command is committed and applied locally. Throws if the state machine rejects it. */
  async propose(draft: Draft, givenMs?: number, options: Omit<ProposeOptions, 'timeoutMs'> = {}): Promise<CommandOk> {
    refuseUnadmitted(draft);
    const isDeparture = draft.type === 'lease.release' || (draft.type === 'member.remove' && draft.id === this.nodeId);
    if (!isDeparture) this.assertNotRemoved();
    if (mustWaitForFloor(this.state, draft.type)) await this.#whenAtFloor(draft, givenMs ?? PROPOSAL_TIMEOUT_MS);
    const data = encodeCommand({ v: 1, ...draft } as Command, clusterLevel(this.state));
    if (data.length > COMMAND_MAX_BYTES)
      throw new FlotillaError('TOO_LARGE', `the change has ${data.length} bytes; the maximum is ${COMMAND_MAX_BYTES}`);
    if (draft.source === undefined) this.#refuseWithoutSpace(data);
    const timeoutMs = givenMs ?? this.#timeoutMs(draft, data.length);
    const deadlineMs = this.#nowMs() + timeoutMs;
    if (data.length >= LARGE_BODY_BYTES) await immediate();
    if (!this.#hasQuorum()) await this.#whenQuorum(deadlineMs);
    const remainingMs = Math.max(1, deadlineMs - this.#nowMs());
    const { result } = await this.raft.propose(data, { ...options, timeoutMs: remainingMs });
    const outcome = result as CommandResult;
    if (outcome.ok) return outcome;
    throw new FlotillaError(outcome.code, outcome.message, { details: outcome.details });
  }

  /**
   * Raft retries a command that a nearly full leader rejects, so that a client's request survives the handover. The
   * leader's own commands, which have no source address, fail at once: its tasks run in sequence, and waiting would
   * delay the ticks with which leases expire.
   */
  #refuseWithoutSpace(data: Uint8Array): void {
    const { role, disk } = this.raft.status();
    if (role === 'leader' && disk.full && !this.machine.isEssential(data))
      throw new FlotillaError('DISK_FULL', 'the disk of this node is nearly full; nothing was changed');
  }

  /** A client's command is refused at once, because it was validated by the rules of the lower level. */
  async #whenAtFloor({ type, source }: Draft, timeoutMs: number): Promise<void> {
    const deadlineMs = this.#nowMs() + timeoutMs;
    while (mustWaitForFloor(this.state, type)) {
      if (source !== undefined || this.#nowMs() >= deadlineMs) throw belowFloorError();
      await new Promise((resolve) => void setTimeout(resolve, QUORUM_CHECK_MS));
    }
  }

  /** Raft peers reject a removed node, but an external store would accept its writes. */
  assertNotRemoved(): void {
    if (this.isRemoved) throw this.removedError('NO_QUORUM');
  }

  removedError(code: 'NO_LEADER' | 'NO_QUORUM'): FlotillaError {
    return new FlotillaError(code, `${this.nodeId} was removed from the cluster; nothing was changed`, {
      hint: 'Send the request to a member.',
    });
  }

  #timeoutMs(draft: Draft, bytes: number): number {
    const itemsCount = draft.type.startsWith('config.') ? configItemsCount(this.state) : 0;
    return (
      PROPOSAL_TIMEOUT_MS +
      (bytes / 1_048_576) * PROPOSAL_TIMEOUT_PER_MIB_MS +
      itemsCount * PROPOSAL_TIMEOUT_PER_ITEM_MS
    );
  }

  /**
   * False if this node is a leader that has lost its quorum. The status is cached briefly because every write calls
   * this.
   */
  #hasQuorum(): boolean {
    if (this.#nowMs() - this.#statusCheckedMs >= QUORUM_CHECK_MS) this.status();
    return !this.#withoutQuorum;
  }

  /**
   * Waits for a quorum until the deadline. A leader without one would accept the command with an unknown outcome,
   * whereas failing here guarantees that nothing changed.
   */
  async #whenQuorum(deadlineMs: number): Promise<void> {
    while (!this.#hasQuorum()) {
      if (this.#nowMs() >= deadlineMs)
        throw new FlotillaError('NO_QUORUM', 'a majority of nodes is unreachable; nothing was changed');
      await new Promise((resolve) => void setTimeout(resolve, QUORUM_CHECK_MS));
    }
  }

  /** Like `propose`, with this node as the author. */
  proposeOwn(draft: Draft, timeoutMs?: number, onStored?: () => void): Promise<CommandOk> {
    return this.propose({ ...draft, author: `node:${this.nodeId}` }, timeoutMs, { onStored });
  }

  /**
   * Like `proposeOwn`, for a decision that rests on the leader's own observations or timers. It is never passed on to
   * another leader: a leader that was frozen finds its peers silent and its deadlines over before it learns of its successor.
   */
  async proposeAsLeader(draft: Draft): Promise<CommandOk> {
    const { role, term } = this.status();
    if (role !== 'leader')
      throw new FlotillaError('NO_LEADER', 'this node is no longer the leader; nothing was changed');
    return this.propose({ author: `node:${this.nodeId}`, ...draft }, undefined, { onlyInTerm: term });
  }

  /**
   * For a linearizable read, waits until `state` includes every write acknowledged before the call. A local read does
   * not wait.
   */
  async read(consistency: Consistency): Promise<void> {
    if (consistency !== 'linearizable') return;
    try {
      await this.raft.readIndex({ timeoutMs: PROPOSAL_TIMEOUT_MS });
    } catch (error) {
      this.assertNotRemoved();
      throw error;
    }
  }
}

/** Rounds a number, or returns null if it is missing or not finite, because JSON cannot represent Infinity. */
export function finite(value: number | undefined): number | null {
  return value === undefined || !Number.isFinite(value) ? null : Math.round(value);
}

/** Generates the replica ID for an empty data directory. */
export function newReplicaId(nodeId: string): string {
  return `${nodeId}#${randomBytes(INCARNATION_BYTES).toString('hex')}`;
}

/** Returns the node name of a replica ID: `n1#9f2c` → `n1`. */
export function nameOf(replica: string): string {
  return replica.split('#')[0] ?? replica;
}

/** All replicas in a Raft configuration: voters and learners, incoming and outgoing. */
export function replicasOf(conf: ConfState): string[] {
  return [...new Set([...conf.voters, ...conf.votersOutgoing, ...conf.learners, ...conf.learnersNext])];
}
