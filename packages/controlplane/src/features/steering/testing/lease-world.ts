/**
 * A cluster on virtual time for tests of leases: the real state machine, holder and voter on each node, with a modelled log and
 * network. The log commits whenever the test lets it, which is more than Raft would allow. Every step checks that no node relies on
 * a lease that has ended. The faults are chosen by lease-schedule.ts.
 */
import { addressLease } from '../../../state-machine/index.ts';
import { type TestCommand, TestLog } from '../../../state-machine/testing/log.ts';

export const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
export const LEASE = addressLease(ADDRESS.address);

/** Repeats its choices for the same seed (mulberry32). */
export class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Both ends included. */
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

/** One run of a node, as far as the world knows it. */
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
  readonly dice: Dice;
  readonly log: TestLog;
  readonly hasStore: boolean;
  /** Every run of every node, including those that have ended: their addresses stay until the kernel removes them. */
  readonly runs: Run[] = [];
  /** Real time. */
  nowMs = 0;
  /** Nothing is committed before this time. */
  stalledUntilMs = 0;
  /** Speed of log time, as set by the leader's clock. */
  pace = 1;
  /** Messages are lost, duplicated and delayed at random. */
  isRough = false;
  /** By `from to`: until when datagrams are dropped. */
  readonly cutUntilMs = new Map<string, number>();
  /** For late duplicates. */
  readonly proposedTerms: Extract<TestCommand, { type: 'lease.terms' }>[] = [];
  /** Newest first. */
  readonly #events: { readonly atMs: number; readonly run: () => void }[] = [];
  /** The real time of the current log time. */
  #stampedMs = 0;

  constructor(dice: Dice, { level, hasStore }: { readonly level: number; readonly hasStore: boolean }) {
    this.dice = dice;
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

  /** The stamp that an entry would get now. */
  get logNowMs(): number {
    return this.log.nowMs + (this.nowMs - this.#stampedMs) * this.pace;
  }

  isMember({ nodeId, replica }: Run): boolean {
    return this.log.state.members.get(nodeId)?.replica === replica;
  }

  after(delayMs: number, run: () => void): void {
    const atMs = this.nowMs + delayMs;
    this.#events.splice(this.#events.findLastIndex((event) => event.atMs > atMs) + 1, 0, { atMs, run });
  }

  /** Runs for this long, or until `isDone` is true; returns whether it was. */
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

  /** A typical delay of a message, or sometimes a long one. */
  delayMs(longMs: number): number {
    return this.dice.integer(1, this.isRough && this.dice.integer(0, 9) === 0 ? longMs : 3);
  }

  transmit(from: string, to: string, deliver: (node: Run) => void): void {
    if ((this.cutUntilMs.get(`${from} ${to}`) ?? 0) > this.nowMs) return;
    for (let copies = this.isRough ? this.dice.pick([0, 1, 1, 1, 1, 1, 2]) : 1; copies > 0; copies--)
      this.after(this.delayMs(2_000), () => {
        const node = this.runs.findLast(({ replica }) => replica === to);
        node?.whenAwake(() => deliver(node));
      });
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
