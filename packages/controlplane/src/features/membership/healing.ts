/**
 * Heals a fenced node without an operator. The node reports the digests of its state, waits until its traffic is
 * drained, announces a successor replica, and restarts as that replica once the Raft group has accepted it. Each step
 * is persisted in the log or on disk before the next one, so the process may crash at any point.
 */
import { errorText, parseHostPort } from '@flotilla/shared';
import { alignedInterval, logFailure } from '@flotilla/shared/runtime';
import { newReplicaId, replicasOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Finding } from '../../node/finding.ts';
import type { Member } from '../../node/member.ts';
import { forgetSuccessor, readSuccessor, type Successor, writeSuccessor } from '../../recovery/successor.ts';
import { type FenceRow, type ReadonlyState, reportedSections } from '../../state-machine/index.ts';
import { HEALING_CHECK_MS, INSPECTION_SENT_MS, INSPECTIONS_SENT_COUNT } from './limits.ts';
import { awaitedNodes, isUndecided } from './replacement.ts';
import { fenceText, readFence } from './state/fence.ts';
import { healingObstacle, recentlyHealed } from './state/healing.ts';

/** Returns a warning for one day after a node has healed itself, so that an operator investigates the cause. */
export function healedFindings(state: ReadonlyState, id: string): Finding[] {
  const healed = recentlyHealed(state, id);
  if (healed === null) return [];
  const since = new Date(healed.atMs).toISOString();
  const summary = `Node ${id} has replaced a state that differed from the others; please report this as a bug`;
  const warnings = [
    `the state of this node differed at index ${healed.index}; it healed itself on ${since}. Report this with the log; the old data is in the data directory, in raft.fenced-…`,
  ];
  return [{ code: 'node-healed', subject: id, summary, sinceLogMs: healed.atMs, warnings }];
}

export class Healing {
  readonly #node: NodeServices;
  readonly #member: Member;
  readonly #dataDir: string;
  readonly #stopTimer: () => void;
  #busy = false;
  #isCatchingUp: boolean;
  /** Describes the current healing step. Empty if the node is not healing. */
  #step = '';
  /** The reason why the node cannot heal itself, or ''. */
  #obstacle = '';
  #sentCount = 0;
  #sentMs = -Infinity;
  #hasLoggedDifferences = false;

  constructor(node: NodeServices, member: Member) {
    this.#node = node;
    this.#member = member;
    this.#dataDir = node.settings.dataDir;
    this.#isCatchingUp = member.options.successor !== null;
    this.#stopTimer = alignedInterval(HEALING_CHECK_MS, () => this.run());
  }

  close(): void {
    this.#stopTimer();
  }

  /** Whether this replica is a successor that has not announced itself yet. */
  get isCatchingUp(): boolean {
    return this.#isCatchingUp;
  }

  /** The fence on this replica, or null. The state of a fenced replica has diverged and must not be trusted. */
  get fence(): FenceRow | null {
    const { state, nodeId, raft } = this.#member.host;
    const fence = readFence(state, nodeId);
    return fence?.replica === raft.replica ? fence : null;
  }

  /** Describes the divergence and the progress of healing. Empty if the node is neither fenced nor healing. */
  get text(): string {
    const { fence } = this;
    if (fence !== null) return fenceText(fence, { step: this.#step, obstacle: this.#obstacle });
    return this.#isCatchingUp ? 'healing: copying the state of the other nodes' : '';
  }

  run(): void {
    // A partial state could show an outdated fence or outdated members.
    if (this.#busy || !this.#member.opened) return;
    this.#busy = true;
    void this.#round()
      .catch((error: unknown) => logFailure(this.#node.log, error, 'healing has to wait'))
      .finally(() => (this.#busy = false));
  }

  async #round(): Promise<void> {
    if (this.#isCatchingUp) return this.#finish();
    const announced = await this.#acceptedSuccessor();
    if (announced !== null) return this.#restartAsSuccessor(announced);
    const { fence } = this;
    if (fence === null) return undefined;
    if (fence.differs === undefined) await this.#inspect(fence);
    else this.#logDifferences(fence.differs);
    if (fence.successor === undefined) return this.#announce(fence);
    return this.#awaitReplacement(fence);
  }

  /**
   * Returns the successor record if the cluster accepted the successor while this node was down. The node is not
   * notified of that, and its own log may end before the announcement or even before the fence.
   */
  async #acceptedSuccessor(): Promise<Successor | null> {
    const { host } = this.#member;
    if (host.status().leader !== null) return null;
    const record = readSuccessor(this.#dataDir);
    if (record?.replica !== host.raft.replica) return null;
    return (await this.#isReplaced(record.replica, record.successor)) ? record : null;
  }

  /** Finishes healing once the new replica has announced itself, which lifts the fence. */
  #finish(): void {
    const { host } = this.#member;
    if (host.state.members.get(host.nodeId)?.replica !== host.raft.replica) return;
    this.#isCatchingUp = false;
    forgetSuccessor(this.#dataDir);
    this.#node.log.warn({ replica: host.raft.replica }, 'healed: using the state of the other nodes');
  }

  /**
   * Reports the digests of the state. This is repeated because the leader at the time may have been unable to compare
   * them.
   */
  async #inspect({ replica }: FenceRow): Promise<void> {
    const { host } = this.#member;
    const sections = host.machine.inspection(host.nodeId);
    const nowMs = performance.now();
    if (sections === undefined || this.#sentCount >= INSPECTIONS_SENT_COUNT) return;
    if (nowMs - this.#sentMs < INSPECTION_SENT_MS) return;
    this.#sentMs = nowMs;
    this.#sentCount += 1;
    await host.proposeOwn({ type: 'fence.inspect', id: host.nodeId, replica, sections: reportedSections(sections) });
  }

  #logDifferences(differs: string): void {
    if (this.#hasLoggedDifferences) return;
    this.#hasLoggedDifferences = true;
    const where = differs === '' ? 'nothing any more' : differs;
    this.#node.log.error({ where }, 'differences between the state of this node and the leader');
  }

  async #announce({ replica }: FenceRow): Promise<void> {
    const { host } = this.#member;
    const { nodeId: id, state, raft } = host;
    const { disk, leader } = host.status();
    this.#obstacle =
      healingObstacle(state, id) ?? (disk.full || disk.stalled ? 'its disk is full or does not respond' : '');
    this.#step = this.#obstacle === '' ? 'draining its traffic first' : '';
    if (this.#obstacle !== '' || state.drains.get(id)?.phase !== 'drained' || leader === raft.replica) return;
    const before = readSuccessor(this.#dataDir);
    const successor = before?.replica === replica ? before.successor : newReplicaId(id);
    const rows = [...state.members.entries()].map(([, row]) => row).filter((row) => row.id !== id);
    const members = rows.map((row) => ({ replica: row.replica, raft: row.raft }));
    const conf = this.#member.options.recovered.initialConf;
    const record = { clusterId: raft.clusterId, conf, replica, successor, members };
    try {
      await writeSuccessor(this.#dataDir, { ...record, isMember: false });
    } catch (error) {
      this.#step = '';
      this.#obstacle = `its disk failed: ${errorText(error)}`;
      return;
    }
    await host.proposeOwn({ type: 'fence.heal', id, replica, successor });
    this.#node.log.warn({ successor }, 'healing: this node rejoins as a new replica with the state of the other nodes');
  }

  async #awaitReplacement({ replica, successor = '' }: FenceRow): Promise<void> {
    const { host } = this.#member;
    const record = readSuccessor(this.#dataDir);
    if (record?.replica !== replica || record.successor !== successor) {
      this.#step = '';
      this.#obstacle = `its disk lacks the announced replica (${successor})`;
      return;
    }
    const { conf } = host.status();
    const nodes = awaitedNodes(host.state, conf, replica);
    this.#obstacle = isUndecided(host.state, conf) ? 'no majority of the nodes has the same state' : '';
    this.#step = nodes.length === 0 ? 'rejoining as a new replica' : `waiting for ${nodes.join(', ')}`;
    if (this.#obstacle !== '') this.#step = '';
    if (await this.#isReplaced(replica, successor)) await this.#restartAsSuccessor(record);
  }

  async #restartAsSuccessor(record: Successor): Promise<void> {
    await writeSuccessor(this.#dataDir, { ...record, isMember: true });
    this.#step = 'restarting as a new replica';
    this.#node.log.warn({ successor: record.successor }, 'the cluster accepted the new replica; restarting');
    this.close();
    this.#node.links.onEnd?.('restart');
  }

  /**
   * Whether the replacement is complete, so that no node needs this replica's vote any more. Every peer that responds
   * must know of it: one that does not would wait forever for the old replica's vote if the leader died now. Querying
   * the peers also covers the case that this replica missed the change, because removed replicas receive no more
   * messages.
   */
  async #isReplaced(replica: string, successor: string): Promise<boolean> {
    const { host } = this.#member;
    const { membersBy } = this.#member.options;
    const { conf, leader } = host.status();
    if (replicasOf(conf).includes(replica) && leader !== null) return false;
    const others = [...host.state.members.entries()].flatMap(([id, { raft }]) => {
      const address = id === host.nodeId ? null : parseHostPort(raft);
      return address === null ? [] : [address];
    });
    const responses = await Promise.all(others.map((address) => membersBy(address).catch((): readonly string[] => [])));
    // Ignore nodes that are unreachable, or belong to another cluster or to none.
    const known = responses.filter((members) => members.length > 0);
    return known.length > 0 && known.every((members) => members.includes(successor) && !members.includes(replica));
  }
}
