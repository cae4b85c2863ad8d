/** A deterministic simulation of nodes that share limits: the real tables and protocol, with virtual time and network. */
import { combine32, type Quotas } from '@flotilla/shared';
import { FULL_MESH_MAX_COUNT } from '../../../state/full-mesh.ts';
import { simulatedQuotas } from '../../../testing/simulated-quotas.ts';
import { Exchange } from '../exchange.ts';
import { HubExchange } from '../hub/hub-exchange.ts';
import { type Call, CALL_TIMEOUT_MS, type Protocol } from '../protocol.ts';

export const STEP_MS = 2;

export interface Limit {
  readonly requests: number;
  readonly perMs: number;
  readonly burst?: number;
  /** Selects the bucket. */
  readonly client?: number;
}

export class SimulatedNode {
  readonly id: string;
  quotas: Quotas = simulatedQuotas();
  /** Null while the control thread is down. */
  exchange: Protocol | null = null;
  /** The holders of shares in this node's copy of the log, or null for all members. */
  holders: readonly string[] | null = null;
  stalledUntilMs = 0;
  tickAtMs = 0;
  /** Calls sent and received. */
  callsCount = 0;

  constructor(id: string) {
    this.id = id;
  }
}

export class Simulation {
  readonly nodes: readonly SimulatedNode[];
  /** The protocol of the control threads that start from now on. */
  usesHub: boolean;
  nowMs = 1_000_000;
  /** The holders of shares that the log reports as dead. */
  lost: readonly string[] = [];
  lossRatio = 0;
  delayMaxMs = 4;
  /** Whether a node's connections to another node are blocked. */
  isCut: (from: SimulatedNode, to: SimulatedNode) => boolean = () => false;
  callsCount = 0;
  readonly #events = new Map<number, (() => void)[]>();
  readonly #seed: number;
  #draws = 0;

  constructor({ count = 3, seed = 1 } = {}) {
    this.#seed = seed;
    this.usesHub = count > FULL_MESH_MAX_COUNT;
    this.nodes = Array.from({ length: count }, (_, at) => new SimulatedNode(`n${at + 1}`));
    for (const node of this.nodes) this.startControl(node);
    this.run(this.usesHub ? 1_500 : 500);
  }

  random(): number {
    return combine32(this.#seed, this.#draws++) / 2 ** 32;
  }

  node(at: number): SimulatedNode {
    return this.nodes[at] as SimulatedNode;
  }

  startControl(node: SimulatedNode): void {
    const { id: self, quotas } = node;
    const options = { self, session: `${self}:${this.#draws++}`, quotas };
    node.exchange = this.usesHub ? new HubExchange(options) : new Exchange(options);
    this.setMembers(node, this.nodes);
    this.#tick(node);
  }

  setMembers(node: SimulatedNode, members: readonly SimulatedNode[]): void {
    const ids = members.map(({ id }) => id);
    node.exchange?.setMembers({ members: ids, holders: node.holders ?? ids, lost: this.lost }, this.nowMs);
  }

  /** Changes the holders of shares in the log. The nodes in `informed` apply the change one by one, the others never. */
  commitHolders(holders: readonly SimulatedNode[], informed = this.nodes): void {
    for (const node of informed)
      this.after(this.random() * this.delayMaxMs, () => {
        node.holders = holders.map(({ id }) => id);
        this.setMembers(node, this.nodes);
      });
  }

  /** Restarts the process, which loses its memory. */
  restart(node: SimulatedNode): void {
    node.quotas = simulatedQuotas();
    this.startControl(node);
  }

  /** Sends `count` requests of one client to a node at the same moment, and returns how many it admits. */
  request(node: SimulatedNode, { requests, perMs, burst = requests, client = 1 }: Limit, count = 1): number {
    const key = { high: client, low: client, intervalMs: perMs / requests };
    let admitted = 0;
    while (admitted < count && node.quotas.rates.take(key, burst, this.nowMs).isAdmitted) admitted++;
    return admitted;
  }

  after(delayMs: number, event: () => void): void {
    const atMs = this.nowMs + Math.max(1, Math.ceil(delayMs / STEP_MS)) * STEP_MS;
    this.#events.set(atMs, [...(this.#events.get(atMs) ?? []), event]);
  }

  run(durationMs: number, eachStep?: () => void): void {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs; ) {
      this.nowMs += STEP_MS;
      for (const event of this.#events.get(this.nowMs) ?? []) event();
      this.#events.delete(this.nowMs);
      eachStep?.();
      for (const node of this.nodes) {
        const dueMs = Math.min(node.tickAtMs, node.exchange?.nextTickMs(this.nowMs) ?? Infinity);
        if (this.nowMs >= Math.max(dueMs, node.stalledUntilMs)) this.#tick(node);
      }
    }
  }

  #tick(node: SimulatedNode): void {
    if (node.exchange === null) return;
    for (const call of node.exchange.tick(this.nowMs)) this.#send(node, call);
    node.tickAtMs = node.exchange.nextTickMs(this.nowMs);
  }

  #send(from: SimulatedNode, { to: id, report }: Call): void {
    const { exchange } = from;
    const to = this.nodes.find((node) => node.id === id) as SimulatedNode;
    let isSettled = false;
    const settle = (reply: object | null): void => {
      if (isSettled || from.exchange !== exchange) return;
      isSettled = true;
      exchange?.settle(id, reply, this.nowMs);
      this.#tick(from);
    };
    const transmit = (receiver: SimulatedNode, event: () => void): void => {
      if (!this.isCut(from, to) && this.random() >= this.lossRatio)
        this.#deliver(receiver, this.random() * this.delayMaxMs, event);
    };
    this.callsCount++;
    from.callsCount++;
    to.callsCount++;
    this.#deliver(from, CALL_TIMEOUT_MS, () => settle(null));
    transmit(to, () => {
      const isUnderstood = to.exchange?.constructor === exchange?.constructor;
      const reply = isUnderstood ? (to.exchange?.receive(report, this.nowMs) ?? null) : null;
      this.#tick(to);
      transmit(from, () => settle(reply));
    });
  }

  #deliver(node: SimulatedNode, delayMs: number, event: () => void): void {
    this.after(delayMs, () => {
      if (this.nowMs >= node.stalledUntilMs) event();
      else this.#deliver(node, node.stalledUntilMs - this.nowMs, event);
    });
  }

  /**
   * Injects one random fault, or heals the network. Half of the faults hit the usual hub, if there is one.
   *
   * Returns whether it has cut a link. Each loss of contact may exceed a limit once, and a client that takes all it can
   * get never pays that back, so a test must not add up the excess of several.
   */
  disturb(): boolean {
    const { isCut: wasCut, nodes } = this;
    const pick = (): SimulatedNode => this.node(Math.floor(this.random() * this.nodes.length));
    const [a, b] = [this.usesHub && this.random() < 0.5 ? this.node(0) : pick(), pick()];
    const faults = [
      () => (this.isCut = () => false),
      () => (this.isCut = () => false),
      () => (this.isCut = (from, to) => (from === a) !== (to === a)),
      () => (this.isCut = (from, to) => (from === a && to === b) || (from === b && to === a)),
      () => (this.isCut = (from, to) => from === a && to === b),
      () => (this.isCut = () => true),
      () => (this.lossRatio = this.random() < 0.5 ? 0 : 0.02),
      () => (this.delayMaxMs = this.random() < 0.5 ? 4 : 150),
      () => (a.stalledUntilMs = this.nowMs + this.random() * 3_000),
      () => this.restart(a),
      () => {
        a.exchange = null;
        this.after(this.random() * 3_000, () => this.startControl(a));
      },
    ];
    faults[Math.floor(this.random() * faults.length)]?.();
    return nodes.some((from) => nodes.some((to) => from !== to && this.isCut(from, to) && !wasCut(from, to)));
  }
}
