/** An in-process test cluster whose log is in a store. Each node has its own LevelDB. */
import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelStorage, type RaftLogger, type RaftNodeOptions, replicaOf, silentLogger } from '@flotilla/raft';
import { RecordingMachine } from '@flotilla/raft/testing';
import { openStoreLog } from '../log/bootstrap.ts';
import type { StoreNode } from '../log/store-node.ts';
import type { Store } from '../port.ts';
import type { LogCluster } from './log-suite.ts';

export interface StoreClusterOptions {
  readonly open: (name: string) => Promise<Store>;
  readonly names?: readonly string[];
  readonly secretOf?: (name: string) => string;
  readonly logger?: RaftLogger;
  readonly snapshots?: RaftNodeOptions['snapshots'];
  readonly signal?: AbortSignal;
  readonly onProgress?: (text: string) => void;
}

export class StoreCluster implements LogCluster {
  readonly #options: StoreClusterOptions;
  readonly #root: string;
  readonly #stalls = new Map<string, Promise<void>>();
  readonly #members = new Map<string, { readonly log: StoreNode; readonly machine: RecordingMachine }>();

  private constructor(options: StoreClusterOptions, root: string) {
    this.#options = options;
    this.#root = root;
  }

  static async start(options: StoreClusterOptions): Promise<StoreCluster> {
    const cluster = new StoreCluster(options, await mkdtemp(join(tmpdir(), 'store-cluster-')));
    await Promise.all((options.names ?? ['n1', 'n2', 'n3']).map((name) => cluster.restart(name)));
    return cluster;
  }

  member(name: string): { readonly log: StoreNode; readonly machine: RecordingMachine } {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`no member ${name}`);
    return member;
  }

  async kill(name: string): Promise<void> {
    await this.member(name).log.close({ transfer: false });
  }

  async restart(name: string): Promise<void> {
    const { open, logger = silentLogger, snapshots = { everyEntries: 300, trailingEntries: 100 } } = this.#options;
    const storage = new LevelStorage({ directory: join(this.#root, name) });
    const persist = storage.persist.bind(storage);
    storage.persist = (batch) => this.#stalls.get(name)?.then(() => persist(batch)) ?? persist(batch);
    const recovered = await storage.open();
    const machine = new RecordingMachine();
    const { log } = await openStoreLog({
      store: await open(name),
      storage,
      recovered,
      replica: await replicaOf({ storage, recovered, name }),
      clusterName: 'test',
      clusterSecrets: () => [this.#options.secretOf?.(name) ?? ''],
      stateMachine: machine,
      logger,
      snapshots,
      signal: this.#options.signal ?? new AbortController().signal,
      onProgress: this.#options.onProgress ?? (() => undefined),
    });
    this.#members.set(name, { log, machine });
    await log.open();
  }

  /** Blocks a member's log writes until the returned function is called. */
  stallDisk(name: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#stalls.set(name, promise);
    return resolve;
  }

  directoryOf(name: string): string {
    return join(this.#root, name);
  }

  /** Deletes the data directory of a stopped member. */
  wipe(name: string): void {
    rmSync(join(this.#root, name), { recursive: true });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#members.values()].map(({ log }) => log.close({ transfer: false })));
    rmSync(this.#root, { recursive: true });
  }
}
