/**
 * What a fenced node does to come back by itself: it tells what its state looks like, waits until its traffic is drained,
 * announces a new replica of its name, and restarts as that one when the group has taken it. Each step is in the log or on
 * disk before the next one, so that any of them may be the last of a process.
 */
import { randomBytes } from 'node:crypto';
import type { ConfState } from '@flotilla/raft';
import { errorText, type HostPort, parseHostPort } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, replicasOf } from '../../host/cluster-host.ts';
import { healingCheckMs, incarnationBytes, inspectionSentMs, inspectionsSentCount } from '../../limits.ts';
import { forgetSuccessor, readSuccessor, type Successor, writeSuccessor } from '../../recovery/successor.ts';
import {
  clusterLevel,
  commandLevel,
  type FenceRow,
  fenceText,
  healFault,
  readFence,
  type ReadonlyState,
  recentlyHealed,
} from '../../state-machine/index.ts';
import { awaitedNodes, isUndecided } from './replacement.ts';

/** For a day: what a node should be looked at for, though all is well again. */
export function healedWarnings(state: ReadonlyState, id: string): string[] {
  const healed = recentlyHealed(state, id);
  if (healed === null) return [];
  const since = new Date(healed.atMs).toISOString();
  return [
    `the state of this node differed at index ${healed.index}; it healed itself on ${since}. Report this with the log; the old data is in the data directory, in raft.fenced-…`,
  ];
}

export interface HealingOptions {
  readonly host: ClusterHost;
  readonly dataDir: string;
  /** First membership of the cluster. */
  readonly initialConf: ConfState;
  /** Who this node became at its start. */
  readonly successor: Successor | null;
  /** The replicas that whoever is there knows as members; none where it is of another cluster. */
  readonly membersBy: (address: HostPort) => Promise<readonly string[]>;
  /** The state is whole. By half of it this node could take itself for fenced, or the others for there. */
  readonly isOpen: () => boolean;
  /** Ends all threads of this node and starts them again. */
  readonly restart: () => void;
  readonly log: Logger;
}

export class Healing {
  readonly #options: HealingOptions;
  readonly #timer: NodeJS.Timeout;
  #busy = false;
  #isReturning: boolean;
  /** What it waits for; '' where it does not heal itself. */
  #step = '';
  /** Why it does not. */
  #fault = '';
  #sentCount = 0;
  #sentMs = -Infinity;
  #isExplained = false;

  constructor(options: HealingOptions) {
    this.#options = options;
    this.#isReturning = options.successor !== null;
    this.#timer = setInterval(() => this.run(), healingCheckMs);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** This node's state differs from that of the others: it must not be believed. Null where it does not. */
  get fence(): FenceRow | null {
    const { state, nodeId, raft } = this.#options.host;
    const fence = readFence(state, nodeId);
    return fence?.replica === raft.replica ? fence : null;
  }

  /** What is wrong with this node's state and what becomes of it; '' where nothing is. */
  get text(): string {
    const { fence } = this;
    if (fence !== null) return fenceText(fence, { step: this.#step, fault: this.#fault });
    return this.#isReturning ? 'healing: copying the state of the other nodes' : '';
  }

  run(): void {
    if (this.#busy || !this.#options.isOpen()) return;
    this.#busy = true;
    void this.#round()
      .catch((error: unknown) => this.#options.log.debug({ reason: errorText(error) }, 'healing has to wait'))
      .finally(() => (this.#busy = false));
  }

  async #round(): Promise<void> {
    if (this.#isReturning) return this.#return();
    const announced = await this.#takenIn();
    if (announced !== null) return this.#become(announced);
    const { fence } = this;
    if (fence === null || clusterLevel(this.#options.host.state) < commandLevel('fence.heal')) return undefined;
    if (fence.differs === undefined) await this.#inspect(fence);
    else this.#explained(fence.differs);
    if (fence.successor === undefined) return this.#announce(fence);
    return this.#exchange(fence);
  }

  /**
   * The others took in the announced replica while this node was down: nobody tells it, and its own state may end before the
   * announcement, or before the fence.
   */
  async #takenIn(): Promise<Successor | null> {
    const { host, dataDir } = this.#options;
    if (host.status().leader !== null) return null;
    const record = readSuccessor(dataDir);
    if (record?.replica !== host.raft.replica) return null;
    return (await this.#isExchanged(record.replica, record.successor)) ? record : null;
  }

  /** The announcement of the new replica ended the fence. */
  #return(): void {
    const { host, dataDir, log } = this.#options;
    if (host.state.members.get(host.nodeId)?.replica !== host.raft.replica) return;
    this.#isReturning = false;
    forgetSuccessor(dataDir);
    log.warn({ replica: host.raft.replica }, 'healed: using the state of the other nodes');
  }

  /** Repeated, since whoever led then may not have been able to compare. */
  async #inspect({ replica }: FenceRow): Promise<void> {
    const { host } = this.#options;
    const sections = host.machine.inspection(host.nodeId);
    const nowMs = performance.now();
    if (sections === undefined || this.#sentCount >= inspectionsSentCount) return;
    if (nowMs - this.#sentMs < inspectionSentMs) return;
    this.#sentMs = nowMs;
    this.#sentCount += 1;
    await host.proposeOwn({ type: 'fence.inspect', id: host.nodeId, replica, sections });
  }

  #explained(differs: string): void {
    if (this.#isExplained) return;
    this.#isExplained = true;
    const where = differs === '' ? 'nothing any more' : differs;
    this.#options.log.error({ where }, 'differences between the state of this node and the leader');
  }

  async #announce({ replica }: FenceRow): Promise<void> {
    const { host, dataDir, log } = this.#options;
    const { nodeId: id, state, raft } = host;
    const { disk, leader } = host.status();
    this.#fault = healFault(state, id) ?? (disk.full || disk.stalled ? 'its disk is full or does not respond' : '');
    this.#step = this.#fault === '' ? 'draining its traffic first' : '';
    if (this.#fault !== '' || state.drains.get(id)?.phase !== 'drained' || leader === raft.replica) return;
    const before = readSuccessor(dataDir);
    const drawn = `${id}#${randomBytes(incarnationBytes).toString('hex')}`;
    const successor = before?.replica === replica ? before.successor : drawn;
    const rows = [...state.members.entries()].map(([, row]) => row).filter((row) => row.id !== id);
    const members = rows.map((row) => ({ replica: row.replica, raft: row.raft }));
    const record = { clusterId: raft.clusterId, conf: this.#options.initialConf, replica, successor, members };
    try {
      await writeSuccessor(dataDir, { ...record, isMember: false });
    } catch (error) {
      this.#step = '';
      this.#fault = `its disk failed: ${errorText(error)}`;
      return;
    }
    await host.proposeOwn({ type: 'fence.heal', id, replica, successor });
    log.warn({ successor }, 'healing: this node rejoins as a new replica with the state of the other nodes');
  }

  async #exchange({ replica, successor = '' }: FenceRow): Promise<void> {
    const { host, dataDir } = this.#options;
    const record = readSuccessor(dataDir);
    if (record?.replica !== replica || record.successor !== successor) {
      this.#step = '';
      this.#fault = `its disk lacks the announced replica (${successor})`;
      return;
    }
    const { conf } = host.status();
    const nodes = awaitedNodes(host.state, conf, replica);
    this.#fault = isUndecided(host.state, conf) ? 'no majority of the nodes has the same state' : '';
    this.#step = nodes.length === 0 ? 'rejoining as a new replica' : `waiting for ${nodes.join(', ')}`;
    if (this.#fault !== '') this.#step = '';
    if (await this.#isExchanged(replica, successor)) await this.#become(record);
  }

  async #become(record: Successor): Promise<void> {
    const { dataDir, log, restart } = this.#options;
    await writeSuccessor(dataDir, { ...record, isMember: true });
    this.#step = 'restarting as a new replica';
    log.warn({ successor: record.successor }, 'the cluster accepted the new replica; restarting');
    this.close();
    restart();
  }

  /**
   * Nobody may need this replica's vote any more. So whoever answers must know that the exchange is done: one that did not
   * would ask it for its vote if the leader died now, and would wait for ever where it is gone. Asking also helps where this
   * replica itself was not told: nobody talks to one that is no member.
   */
  async #isExchanged(replica: string, successor: string): Promise<boolean> {
    const { host, membersBy } = this.#options;
    const { conf, leader } = host.status();
    if (replicasOf(conf).includes(replica) && leader !== null) return false;
    const others = [...host.state.members.entries()].flatMap(([id, { raft }]) => {
      const address = id === host.nodeId ? null : parseHostPort(raft);
      return address === null ? [] : [address];
    });
    const answers = await Promise.all(others.map((address) => membersBy(address).catch((): readonly string[] => [])));
    // Of another cluster, or of none: nobody who counts.
    const known = answers.filter((members) => members.length > 0);
    return known.length > 0 && known.every((members) => members.includes(successor) && !members.includes(replica));
  }
}
