/**
 * A cluster on virtual time for tests of leases: the real state machine, holder and voter on each node, with a modelled log and
 * network. The log commits whenever the test lets it, which is more than Raft would allow. Every step checks that no node relies on
 * a lease that has ended. The faults are chosen by lease-schedule.ts.
 */
import { RENEW_EVERY_MS } from '../limits.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { type TestCommand, TestLog } from '../../../state-machine/testing/log.ts';
import { leaseEndMs } from '../../locks/state/leases.ts';
import { addressLease } from '../state/address-plan.ts';

export const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
export const LEASE = addressLease(ADDRESS.address);

/** A seeded pseudorandom number generator (mulberry32). */
export class SeededRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns an integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return min + Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * (max - min + 1));
  }

  pick<T>(items: readonly T[]): T {
    return items[this.integer(0, items.length - 1)] as T;
  }
}

/** The part of a node's run that the simulation needs. */
export interface NodeRun {
  readonly replica: string;
  readonly nodeId: string;
  readonly session: string;
  readonly isRunning: boolean;
  readonly token: number;
  readonly reliesUntilMs: number;
  whenAwake(run: () => void): void;
  logGrew(): void;
}

export class LeaseWorld<Run extends NodeRun> {
  readonly random: SeededRandom;
  readonly log: TestLog;
  readonly hasStore: boolean;
  /** Every run of every node, including those that have ended: their addresses stay until the kernel removes them. */
  readonly runs: Run[] = [];
  /** The true time of the simulation, from which the nodes' clocks drift. */
  nowMs = 0;
  /** Nothing is committed before this time. */
  stalledUntilMs = 0;
  /** The interval of renewals in the log, which is longer if there are many other holders. */
  logEveryMs = RENEW_EVERY_MS;
  /** Speed of log time, as set by the leader's clock. */
  pace = 1;
  /** If true, messages are lost, duplicated and delayed at random. */
  isUnreliable = false;
  /** The time until which datagrams are dropped, keyed by `from to`. */
  readonly cutUntilMs = new Map<string, number>();
  /** All terms proposed so far, for replay as late duplicates. */
  readonly proposedTerms: Extract<TestCommand, { type: 'lease.terms' }>[] = [];
  /** The voters of the built-in log, each from the entry at `index` on. While this is empty, every member votes. */
  readonly voterChanges: { readonly index: number; readonly voters: readonly string[] }[] = [];
  /** Scheduled events, latest first. */
  readonly #events: { readonly atMs: number; readonly run: () => void }[] = [];
  /** The simulation time that corresponds to the current log time. */
  #stampedMs = 0;

  constructor(random: SeededRandom, { level, hasStore }: { readonly level: number; readonly hasStore: boolean }) {
    this.random = random;
    this.log = new TestLog(level);
    this.log.isChecked = false;
    this.hasStore = hasStore;
  }

  get running(): Run[] {
    return this.runs.filter(({ isRunning }) => isRunning);
  }

  /** The node that relies on the lease now. */
  get holder(): Run | undefined {
    return this.runs.find((run) => run.reliesUntilMs > this.nowMs);
  }

  /** The timestamp that a log entry would get now. */
  get logNowMs(): number {
    return this.log.nowMs + (this.nowMs - this.#stampedMs) * this.pace;
  }

  isMember({ nodeId, replica }: Run): boolean {
    return this.log.state.members.get(nodeId)?.replica === replica;
  }

  /** The voters of the built-in log, as a node with this state knows them. */
  votersAt({ meta, members }: ReadonlyState): readonly string[] {
    const change = this.voterChanges.findLast(({ index }) => index <= meta.index);
    return change?.voters ?? [...members.entries()].map(([, { replica }]) => replica);
  }

  after(delayMs: number, run: () => void): void {
    const atMs = this.nowMs + delayMs;
    this.#events.splice(this.#events.findLastIndex((event) => event.atMs > atMs) + 1, 0, { atMs, run });
  }

  /** Advances the simulation by `durationMs`, or until `isDone` returns true. Returns whether it did. */
  run(durationMs: number, isDone = (): boolean => false): boolean {
    const endMs = this.nowMs + durationMs;
    for (let next = this.#events.at(-1); next !== undefined && next.atMs <= endMs; next = this.#events.at(-1)) {
      this.#events.pop();
      this.nowMs = next.atMs;
      next.run();
      this.#check();
      if (isDone()) return true;
    }
    this.nowMs = endMs;
    return false;
  }

  /** Returns a random message delay: usually short, but occasionally up to `longMs` if the network is unreliable. */
  delayMs(longMs: number): number {
    return this.random.integer(1, this.isUnreliable && this.random.integer(0, 9) === 0 ? longMs : 3);
  }

  transmit(from: string, to: string, deliver: (node: Run) => void): void {
    if ((this.cutUntilMs.get(`${from} ${to}`) ?? 0) > this.nowMs) return;
    for (let copies = this.isUnreliable ? this.random.pick([0, 1, 1, 1, 1, 1, 2]) : 1; copies > 0; copies--)
      this.after(this.delayMs(2_000), () => {
        const node = this.runs.findLast(({ replica }) => replica === to);
        node?.whenAwake(() => deliver(node));
      });
  }

  /** Simulates the leader, which commits a tick every second and as soon as a lease expires. */
  lead(count = 0): void {
    const row = this.log.state.leases.get(LEASE);
    const isDue = row !== undefined && leaseEndMs(this.log.state, row) <= this.logNowMs;
    if ((isDue || count % 50 === 0) && this.nowMs >= this.stalledUntilMs) this.commit({ type: 'tick' });
    this.after(20, () => this.lead(count + 1));
  }

  announce(replica: string, featureLevel: number): void {
    const [id = ''] = replica.split('#');
    this.commit({ type: 'member.announce', id, replica, raft: 'a:1', api: 'a:2', version: '1', featureLevel });
    this.commit({ type: 'member.status', id, ready: true, reasons: [] });
  }

  /** Commits the command as soon as the log works, even if its sender has died by then. */
  propose(command: TestCommand, onCommit?: () => void): void {
    if (command.type === 'lease.terms') this.proposedTerms.push(command);
    this.after(this.delayMs(4_000), () => {
      if (this.nowMs < this.stalledUntilMs)
        return this.after(this.stalledUntilMs - this.nowMs, () => this.propose(command, onCommit));
      this.commit(command);
      onCommit?.();
    });
  }

  commit(command: TestCommand): void {
    const passedMs = Math.max(0, Math.floor((this.nowMs - this.#stampedMs) * this.pace));
    this.log.pass(passedMs);
    this.#stampedMs += passedMs / this.pace;
    this.log.run(command);
    for (const node of this.running) node.logGrew();
  }

  #check(): void {
    const token = this.log.state.leases.get(LEASE)?.token;
    const relying = this.runs.filter((run) => run.reliesUntilMs > this.nowMs);
    const names = (): string => relying.map(({ replica, session }) => `${replica} (${session})`).join(' and ');
    if (relying.length > 1) throw new Error(`${names()} hold the address at ${this.nowMs} ms`);
    if (relying.some((run) => run.token !== token))
      throw new Error(`${names()} relies on a lease that has ended, at ${this.nowMs} ms`);
  }
}
