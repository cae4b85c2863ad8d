/**
 * A seeded chaos test: lost responses, delayed writes, a slow, full or unreachable store, node restarts, lost disks and
 * log compaction. The results returned to callers must remain true throughout.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { RaftError, type ReplicatedLog } from '@flotilla/raft';
import { seeds, waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

const SEEDS = seeds({ few: 1, many: 8 });
const STEP_COUNT = 30;
const STEP_MS = 120;
const NAMES = ['n1', 'n2', 'n3'];
const WRITERS_COUNT = 12;
const BURST_COUNT = 8;
const TIMEOUT_MS = 500;
const PAUSE_MAX_MS = 20;
const ACKNOWLEDGED_MIN_COUNT = 100;
const LAST = 'last';
const VALUE_MAX_BYTES = 1 << 15;
const LARGE_BYTES = 2 * VALUE_MAX_BYTES;
/** Error codes which guarantee that the proposal had no effect. */
const NO_EFFECT_CODES = ['NO_LEADER', 'NO_QUORUM', 'OVERLOADED', 'DISK_FULL', 'STOPPED'];
const HEALTHY = { unreachable: false, full: false, lostResponses: 0, lateWrites: 0, delayMs: 2 };

/** Returns a seeded generator of numbers in [0, 1). */
function randomOf(seed: number): () => number {
  let state = Math.imul(seed, 2_654_435_761);
  return () => {
    state = (Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 0x9e3779b9) | 0;
    return ((state ^ (state >>> 13)) >>> 0) / 2 ** 32;
  };
}

interface Outcome {
  readonly acknowledged: number;
  readonly repeated: number;
  readonly lost: readonly string[];
  readonly appliedButRejected: readonly string[];
}

class Chaos {
  readonly #random: () => number;
  readonly #faults: ReadonlyMap<string, MemoryFaults>;
  readonly #cluster: StoreCluster;
  readonly #busy = new Set<string>();
  readonly #acknowledged: string[] = [];
  readonly #rejected: string[] = [];
  #isOver = false;

  private constructor(cluster: StoreCluster, random: () => number, faults: ReadonlyMap<string, MemoryFaults>) {
    this.#cluster = cluster;
    this.#random = random;
    this.#faults = faults;
  }

  static async run(seed: number): Promise<Outcome> {
    const random = randomOf(seed);
    const database = new MemoryDatabase();
    const faults = new Map(NAMES.map((name): [string, MemoryFaults] => [name, { ...HEALTHY, random }]));
    const open = (name: string) => Promise.resolve(database.client(faults.get(name), VALUE_MAX_BYTES));
    const snapshots = { everyEntries: 200, trailingEntries: 50 };
    const cluster = await StoreCluster.start({ open, names: NAMES, snapshots });
    try {
      const chaos = new Chaos(cluster, random, faults);
      await chaos.#run();
      return await chaos.#outcome();
    } finally {
      for (const nodeFaults of faults.values()) Object.assign(nodeFaults, HEALTHY);
      await cluster.close();
    }
  }

  async #run(): Promise<void> {
    const writers = Array.from({ length: WRITERS_COUNT }, (_, at) => this.#write(at));
    const restarts: Promise<void>[] = [];
    for (let step = 0; step < STEP_COUNT; step++) {
      const name = this.#pick(NAMES);
      if (this.#random() < 0.15) restarts.push(this.#restart(name));
      else this.#disturb(this.#faults.get(name) as MemoryFaults);
      await sleep(STEP_MS);
    }
    for (const faults of this.#faults.values()) Object.assign(faults, HEALTHY);
    this.#isOver = true;
    await Promise.all([...restarts, ...writers]);
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  #disturb(faults: MemoryFaults): void {
    const { random } = faults;
    const kinds = [
      {},
      {},
      { unreachable: true },
      { full: true },
      { lostResponses: 0.3 },
      { lateWrites: 0.3 },
      { delayMs: 100 },
    ];
    Object.assign(faults, HEALTHY, { random }, this.#pick(kinds));
  }

  async #restart(name: string): Promise<void> {
    // Restart only one node at a time, so that the others keep running.
    if (this.#busy.size > 0) return;
    this.#busy.add(name);
    await this.#cluster.kill(name);
    if (this.#random() < 0.5) this.#cluster.wipe(name);
    await this.#cluster.restart(name);
    this.#busy.delete(name);
  }

  async #write(writer: number): Promise<void> {
    for (let i = 0; !this.#isOver; i++) {
      const { log } = this.#cluster.member(this.#pick(NAMES));
      const texts = Array.from({ length: BURST_COUNT }, (_, at) => `${writer}:${i}:${at} ${this.#padding()}`);
      await Promise.all(texts.map((text) => this.#propose(log, text)));
      await sleep(this.#random() * PAUSE_MAX_MS);
    }
  }

  #padding(): string {
    return this.#random() < 0.002 ? 'x'.repeat(LARGE_BYTES) : '';
  }

  async #propose(log: ReplicatedLog, text: string): Promise<void> {
    try {
      await log.propose(Buffer.from(text), { timeoutMs: TIMEOUT_MS });
      this.#acknowledged.push(text);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      if (NO_EFFECT_CODES.includes(error.code)) this.#rejected.push(text);
    }
  }

  /** Waits for the nodes to converge, then compares their state with the results returned to callers. */
  async #outcome(): Promise<Outcome> {
    const members = NAMES.map((name) => this.#cluster.member(name));
    for (const { log } of members) await waitFor('a write', () => log.propose(Buffer.from(LAST)).then(() => true));
    for (const { log } of members) await log.readIndex();
    await waitFor('equal states', () => new Set(members.map(({ machine }) => machine.digest())).size === 1);
    const commands = members[0]?.machine.commands.filter((text) => text !== LAST) ?? [];
    const found = new Set(commands);
    return {
      acknowledged: this.#acknowledged.length,
      repeated: commands.length - found.size,
      lost: this.#acknowledged.filter((text) => !found.has(text)),
      appliedButRejected: this.#rejected.filter((text) => found.has(text)),
    };
  }
}

it.each(SEEDS)(
  'applies acknowledged writes exactly once and rejected writes never, with fault seed %i',
  async (seed) => {
    const { acknowledged, ...violations } = await Chaos.run(seed);
    expect(violations).toEqual({ repeated: 0, lost: [], appliedButRejected: [] });
    expect(acknowledged).toBeGreaterThan(ACKNOWLEDGED_MIN_COUNT);
  },
);
