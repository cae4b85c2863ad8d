/**
 * One simulated machine: a persistent disk, and the processes that start and stop on it. Each process runs production
 * code from `RaftNode` down to the store, on a simulated clock, disk and network.
 */
import { LevelStorage, RaftError, RaftNode } from '@flotilla/raft';
import type { ConfState, RaftNodeOptions, Recovered } from '@flotilla/raft';
import type { Message } from '@flotilla/raft/internals';
import { NodeLoop } from '../engine/node-loop.ts';
import type { SimRandom } from '../engine/random.ts';
import type { World } from '../engine/world.ts';
import type { SimDisk } from '../environment/disk.ts';
import type { SimNetwork } from '../environment/network.ts';
import type { SnapshotStreams } from '../environment/snapshot-streams.ts';
import { simHost } from '../environment/store-host.ts';
import { SimTransport } from '../environment/transport.ts';
import { Ledger } from './ledger.ts';
import type { LedgerListener } from './ledger.ts';
import { TwinMachine } from './twin-machine.ts';

/**
 * `down`: no process is running. `damaged`: the store failed validation, and the node needs a new disk and identity.
 */
export type NodeState = 'down' | 'starting' | 'up' | 'damaged' | 'retired';

export interface NodeListener extends LedgerListener {
  onSend(to: string, message: Message): void;
  onRole(change: { readonly role: string; readonly term: number; readonly leader: string | null }): void;
  onConf(index: number, conf: ConfState): void;
  onDiverged(text: string): void;
  /** Called when the process halts itself. */
  onHalt(error: RaftError): void;
  /** Called for an uncaught error, which is always a bug. */
  onUncaught(error: unknown): void;
  onRecovered(recovered: Recovered): void;
  onSnapshotSaved(): void;
}

export interface NodeOptions {
  /** Replica id: name and incarnation. */
  readonly replica: string;
  readonly disk: SimDisk;
  readonly world: World;
  readonly network: SimNetwork;
  readonly streams: SnapshotStreams;
  readonly random: SimRandom;
  readonly rate: number;
  readonly latencyMs: () => number;
  readonly raft: Pick<RaftNodeOptions, 'core' | 'snapshots' | 'digestEvery'>;
  /** The cluster's initial membership, which is written when the store is created. */
  readonly initialConf: ConfState;
  /** The feature level of the installed release. */
  readonly featureLevel: number;
  readonly listener: (node: SimNode) => NodeListener;
}

export interface Process {
  readonly loop: NodeLoop;
  readonly transport: SimTransport;
  readonly ledger: Ledger;
  readonly machine: TwinMachine;
  readonly storage: LevelStorage;
  /** Null until the store is open. */
  raft: RaftNode | null;
  /** Whether the process was told to stop, possibly before it finished opening. */
  isStopping: boolean;
}

const CLUSTER_ID = 'simulated';

export class SimNode {
  readonly replica: string;
  readonly disk: SimDisk;
  state: NodeState = 'down';
  process: Process | null = null;
  /** The number of processes started so far. */
  startCount = 0;
  /** The feature level of the installed release. A running process keeps the level that it started with. */
  featureLevel: number;
  readonly #options: NodeOptions;
  readonly #listener: NodeListener;
  readonly #endListeners = new Set<() => void>();

  constructor(options: NodeOptions) {
    this.#options = options;
    this.replica = options.replica;
    this.disk = options.disk;
    this.featureLevel = options.featureLevel;
    this.#listener = options.listener(this);
  }

  /**
   * The Raft node. As in production, it accepts requests once the store is open, before the state has been restored.
   */
  get raft(): RaftNode | null {
    return this.process?.raft ?? null;
  }

  /** Starts a process, unless the node is not down. `peers` lists all replicas that are not retired. */
  start(peers: readonly string[]): void {
    if (this.state !== 'down') return;
    const { world, network, streams, random, rate, latencyMs } = this.#options;
    this.startCount += 1;
    this.state = 'starting';
    const processRandom = random.fork(`life ${this.startCount}`);
    const onUncaught = (error: unknown): void => this.#listener.onUncaught(error);
    const wallOffsetMs = Math.round(processRandom.between(-50, 50));
    const loop = new NodeLoop({ world, rate, wallOffsetMs, latencyMs, onUncaught });
    const transport = new SimTransport({
      replica: this.replica,
      network,
      loop,
      streams,
      onSend: (to, message) => this.#listener.onSend(to, message),
      onBadFrame: onUncaught,
    });
    const ledger = new Ledger(this.#listener);
    const machine = new TwinMachine(ledger, this.featureLevel, () => new Promise((resolve) => loop.immediate(resolve)));
    const storage = new LevelStorage({ directory: this.replica }, simHost({ world, loop, disk: this.disk }));
    const process: Process = { loop, transport, ledger, machine, storage, raft: null, isStopping: false };
    this.process = process;
    this.setPeers(peers);
    loop.io(() => {
      this.#open(process, processRandom).catch((error: unknown) => {
        if (loop.ended) return;
        if (error instanceof RaftError && error.code === 'STOPPED' && process.isStopping) return;
        if (error instanceof RaftError && (error.code === 'DAMAGED' || error.code === 'DISK')) {
          this.#ended(error.code === 'DAMAGED' ? 'damaged' : 'down');
          this.#listener.onHalt(error);
        } else onUncaught(error);
      });
    });
  }

  setPeers(peers: readonly string[]): void {
    this.process?.transport.setPeers(
      peers.filter((peer) => peer !== this.replica).map((replica) => ({ replica, host: replica, port: 1 })),
    );
  }

  /** Simulates SIGKILL or a power failure. Returns true if the disk lost a write. */
  kill(): boolean {
    this.#ended('down');
    return this.disk.crash();
  }

  /** Shuts the machine down permanently. */
  retire(): void {
    if (this.process !== null) this.kill();
    this.state = 'retired';
  }

  /** Simulates SIGTERM, even during startup. Resolves when the Raft node has closed and the process can exit. */
  async stop(options: { readonly transfer?: boolean } = {}): Promise<void> {
    const { process } = this;
    if (process === null) return;
    process.isStopping = true;
    await process.raft?.close(options);
  }

  /** Subscribes to the end of the process. Returns a function that unsubscribes. */
  onEnd(run: () => void): () => void {
    this.#endListeners.add(run);
    return () => void this.#endListeners.delete(run);
  }

  async #open(process: Process, random: SimRandom): Promise<void> {
    const { storage, loop, transport, machine } = process;
    let recovered = await storage.open();
    this.#listener.onRecovered(recovered);
    if (recovered.identity === null && recovered.faults.length === 0) {
      const identity = { clusterId: CLUSTER_ID, replica: this.replica, format: 1, createdMs: 0 };
      await storage.initialise(identity, this.#options.initialConf);
      recovered = { ...recovered, identity, initialConf: this.#options.initialConf };
    }
    const raft = new RaftNode({
      storage,
      recovered,
      transport,
      stateMachine: machine,
      clock: loop,
      random,
      metrics: { snapshotSaved: () => this.#listener.onSnapshotSaved() },
      ...this.#options.raft,
    });
    process.raft = raft;
    raft.on('role', (change) => this.#listener.onRole(change));
    raft.on('conf', ({ index, conf }) => this.#listener.onConf(index, conf));
    raft.on('diverged', ({ replica, index, ours, theirs }) =>
      this.#listener.onDiverged(`${replica} at ${index}: ${theirs} is not ${ours}`),
    );
    raft.on('halt', (error) => this.#halted(process, error, random));
    await raft.open();
    if (this.state === 'starting') this.state = 'up';
  }

  /** Ends the process of a halted Raft node. After a disk error, it sometimes attempts a clean shutdown first. */
  #halted(process: Process, error: RaftError, random: SimRandom): void {
    const end = (): void => {
      if (this.process !== process) return;
      this.#ended('down');
      this.disk.crash();
      this.#listener.onHalt(error);
    };
    if (process.loop.ended) return;
    if (error.code === 'DISK' && process.raft !== null && random.chance(0.5)) {
      // A disk that failed once may fail again here; the process ends either way.
      this.stop({ transfer: false }).then(end, end);
    } else end();
  }

  #ended(state: NodeState): void {
    const { process } = this;
    this.state = state;
    if (process === null) return;
    this.process = null;
    process.loop.end();
    process.transport.shutDown();
    for (const run of [...this.#endListeners]) run();
  }
}
