/** Starts a cluster, injects a fault while a backend goes down, repairs it, perhaps repeats that, and measures what clients would see. */
import { SimRandom, World } from '@flotilla/simulator';
import { Clients } from './clients.ts';
import { type Fault, repair, type Symptom, type Target } from './faults.ts';
import { type Environment, SimulatedNode } from './node.ts';
import { simulateSockets } from './sockets.ts';

const STEP_MS = 50;
const WRITE_EVERY_MS = 200;
const SETTLE_MAX_MS = 30_000;
/** A wrong verdict on a node can also follow the repair, when overdue timers fire. */
const AFTERMATH_MS = 2_500;
/** Long enough for an address to return to a node that has recovered from its first failure. */
const RETURN_MS = 5_500;

export class Scenario implements Environment {
  readonly world = new World();
  readonly random: SimRandom;
  readonly nodes: readonly SimulatedNode[];
  readonly prefer: readonly string[];
  readonly clients: Clients;
  readonly history: string[] = [];
  readonly violations: string[] = [];
  readonly longestMs = new Map<Symptom, number>();
  demotedPort: number | null = null;
  readonly #lastedMs = new Map<Symptom, number>();
  readonly #fault: Fault;
  #writtenMs = 0;

  constructor(seed: string, fault: Fault) {
    simulateSockets();
    this.#fault = fault;
    this.random = new SimRandom(seed);
    this.nodes = Array.from({ length: this.random.chance(0.25) ? 5 : 3 }, (_, at) => new SimulatedNode(at + 1, this));
    const hasPreference =
      fault.roundsCount !== undefined || (fault.movesMaxCount !== undefined && this.random.chance(0.5));
    this.prefer = hasPreference ? [this.nodes[this.random.integer(this.nodes.length)]!.id] : [];
    this.clients = new Clients(this.nodes, (text) => this.#note(text));
  }

  log(id: string, line: string): void {
    const {
      level,
      msg,
      time: _time,
      node: _node,
      thread: _thread,
      ...fields
    } = JSON.parse(line) as Record<string, string>;
    const text = `${id}: ${msg} ${JSON.stringify(fields)}`;
    this.#note(text);
    if (level === 'error') this.violations.push(text);
  }

  async play(role: NonNullable<Fault['role']>): Promise<void> {
    const { inject, lastsMs, roundsCount = 1, pauseMs = RETURN_MS } = this.#fault;
    const target = await this.#prepare(role === 'either' ? this.random.chance(0.5) : role === 'leader');
    const { term } = target.leader.status;
    const watch = async (durationMs: number, isReturn = false): Promise<void> => {
      for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += STEP_MS) {
        if (!isReturn && elapsedMs % WRITE_EVERY_MS === 0) this.#write(target.others[0]!);
        this.clients.step();
        await this.#advance(STEP_MS);
        this.#record(isReturn ? this.#holderSymptoms() : this.#symptoms(target, term));
      }
    };
    this.#writtenMs = this.world.nowMs;
    this.demotedPort = 1;
    this.clients.step();
    for (let round = 0; round < roundsCount; round++) {
      this.#note(`the fault strikes ${target.node.id}; ${target.leader.id} led ${this.nodes.length} nodes at first`);
      inject(target);
      await watch(lastsMs);
      this.#note('the repair begins');
      for (const node of this.nodes) this.world.after(this.random.between(0, 300), () => repair(node));
      await watch(AFTERMATH_MS);
      if (this.clients.movesCount > 0) await watch(pauseMs, true);
    }
    this.#checkLimits();
    await this.#until('recover', () => this.#isHealthy());
  }

  #checkLimits(): void {
    const { limitsMs, movesMaxCount = 0, breaksMaxCount = 0 } = this.#fault;
    const { movesCount, breaksCount } = this.clients;
    for (const [symptom, longestMs] of this.longestMs) {
      const limitMs = limitsMs[symptom] ?? Infinity;
      if (longestMs > limitMs) this.violations.push(`${symptom} for ${longestMs} ms; the limit is ${limitMs} ms`);
    }
    if (movesCount > movesMaxCount)
      this.violations.push(`the address moved ${movesCount} times; the limit is ${movesMaxCount}`);
    if (breaksCount > breaksMaxCount)
      this.violations.push(`connections broke ${breaksCount} times; the limit is ${breaksMaxCount}`);
  }

  async #prepare(isLeader: boolean): Promise<Target> {
    const isPlaced = (): boolean => this.nodes.every(({ id, agent }) => agent.holds || !this.prefer.includes(id));
    await this.#until('start', () => this.#isHealthy() && isPlaced());
    const node = this.nodes.find(({ agent }) => agent.holds)!;
    const others = this.nodes.filter((each) => each !== node);
    const leader = isLeader ? node : others[this.random.integer(others.length)]!;
    const previous = this.nodes.find(({ status }) => status.role === 'leader')!;
    if (previous !== leader)
      previous.thread.post(() => previous.host.raft.transferLeadership(leader.host.raft.replica));
    await this.#advance(this.random.between(2_000, 3_000));
    await this.#until('settle', () => leader.status.role === 'leader' && node.agent.holds);
    return { node, leader, others };
  }

  #holderSymptoms(): Record<'two holders' | 'no holder', boolean> {
    const holders = this.nodes.filter(({ agent }) => agent.holds);
    return { 'two holders': holders.length > 1, 'no holder': holders.length === 0 };
  }

  #symptoms({ node, others }: Target, term: number): Record<Symptom, boolean> {
    const hasMoved = others.some(({ agent }) => agent.holds);
    return {
      ...this.#holderSymptoms(),
      'the address has not moved': !hasMoved,
      'the address has moved': hasMoved,
      'no writes': this.world.nowMs - this.#writtenMs > WRITE_EVERY_MS + STEP_MS,
      'a new term': this.nodes.some(({ status }) => status.term > term),
      'requests go to a backend that is down': !this.nodes.every((each) => each.routesCorrectly()),
      'the node is ready': !node.thread.loop.paused && node.isReady,
      'the node is out of service': !this.#isInService(node),
      'another node is out of service': !others.every((other) => this.#isInService(other)),
    };
  }

  #record(symptoms: Partial<Record<Symptom, boolean>>): void {
    for (const [symptom, isPresent] of Object.entries(symptoms) as [Symptom, boolean][]) {
      const beforeMs = this.#lastedMs.get(symptom) ?? 0;
      if (isPresent === (beforeMs === 0)) this.#note(`${isPresent ? 'begins' : 'ends'}: ${symptom}`);
      this.#lastedMs.set(symptom, isPresent ? beforeMs + STEP_MS : 0);
      if (isPresent) this.longestMs.set(symptom, Math.max(this.longestMs.get(symptom) ?? 0, beforeMs + STEP_MS));
    }
  }

  /** A blocked thread responds to no request, so it does not report that it is unready either. */
  #isInService(node: SimulatedNode): boolean {
    const rows = this.nodes.map(({ host }) => host.state.members.get(node.id));
    return rows.every((row) => row?.alive === true && row.ready) && (node.thread.loop.paused || node.isReady);
  }

  #isHealthy(): boolean {
    const works = (node: SimulatedNode): boolean =>
      node.status.quorum && this.#isInService(node) && node.routesCorrectly();
    return this.nodes.filter(({ agent }) => agent.holds).length === 1 && this.nodes.every(works);
  }

  #write({ thread, host }: SimulatedNode): void {
    const onWritten = (): void => void (this.#writtenMs = this.world.nowMs);
    // A failed write shows as a gap between the successful ones.
    thread.post(() => host.proposeOwn({ type: 'tick' }).then(onWritten, () => undefined));
  }

  async #until(action: string, isDone: () => boolean): Promise<void> {
    for (let elapsedMs = 0; !isDone(); elapsedMs += STEP_MS) {
      if (elapsedMs > SETTLE_MAX_MS) throw new Error(`the cluster did not ${action}`);
      await this.#advance(STEP_MS);
    }
  }

  #advance(byMs: number): Promise<void> {
    return this.world.runUntil(this.world.nowMs + byMs);
  }

  #note(text: string): void {
    this.history.push(`${(this.world.nowMs / 1_000).toFixed(6)} ${text}`);
  }
}
