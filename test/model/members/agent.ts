/**
 * A steering process without a kernel. It holds an address while the node assigns it and its lease is renewed. After a
 * planned move, it serves its remaining connections, and the new holder forwards their packets.
 */
import { connect } from 'node:net';
import type { FromSteering, StartSteering, SteeringView, ToSteering } from '@flotilla/shared';
import { current, type Thread } from './threads.ts';

const REPORT_EVERY_MS = 250;

export class Agent {
  /** The number of clients that are connected to this node through the address. */
  connectionsCount = 0;
  readonly #thread: Thread;
  readonly #untilMs = new Map<number, number>();
  #view: SteeringView | null = null;
  #isHandingOver = false;
  #send: (message: FromSteering) => void = () => undefined;

  constructor(thread: Thread) {
    this.#thread = thread;
  }

  get holds(): boolean {
    const { loop } = this.#thread;
    const address = this.#view?.addresses[0];
    return !loop.paused && address?.task === 'hold' && loop.nowMs() < (this.#untilMs.get(address.token) ?? 0);
  }

  get token(): number {
    return this.#view?.addresses[0]?.token ?? 0;
  }

  /** Whether the packets that reach this agent get through to the connections of `other`, perhaps through `relays`. */
  leadsTo(other: Agent, relays: readonly Agent[]): boolean {
    if (other === this) return true;
    const next = relays.find((agent) => agent.#isHandingOver && agent.#link === this.#view?.addresses[0]?.formerLink);
    const rest = relays.filter((agent) => agent !== next);
    return next?.leadsTo(other, rest) === true;
  }

  get #link(): string {
    return this.#thread.machine.address;
  }

  readonly start: StartSteering = (onMessage) => {
    const control = current;
    this.#send = (message) => control.post(() => onMessage(message));
    this.#thread.post(() => setInterval(() => this.#report(), REPORT_EVERY_MS));
    return { send: (message) => this.#thread.post(() => this.#receive(message)), close: () => Promise.resolve(true) };
  };

  #receive(message: ToSteering): void {
    if (message.type === 'ports') this.#send({ type: 'ports-applied', id: message.id, canDivert: false });
    if (message.type === 'renewed')
      for (const token of message.tokens)
        this.#untilMs.set(token, Math.max(this.#untilMs.get(token) ?? 0, message.untilMs));
    if (message.type !== 'view') return;
    const { renewalSocket } = message.view;
    if (renewalSocket !== undefined && renewalSocket !== this.#view?.renewalSocket)
      connect(renewalSocket).on('data', (line) => this.#receive(JSON.parse(line.toString()) as ToSteering));
    this.#isHandingOver = message.view.addresses[0]?.task === 'yield' && (this.#isHandingOver || this.holds);
    this.#view = message.view;
    this.#report();
  }

  #report(): void {
    if (this.connectionsCount === 0) this.#isHandingOver = false;
    const addresses = (this.#view?.addresses ?? []).map(({ name, address, task, token }) => {
      if (task === 'yield' && token > 0)
        this.#send({ type: 'released', token, link: this.#isHandingOver ? this.#link : '' });
      const isDrained = task === 'yield' && token === 0 && !this.#isHandingOver;
      return { name, address, held: this.holds, interface: 'eth0', foreign: false, fault: '', isDrained };
    });
    const unused = { faults: [], neighbors: [], services: [], counts: [], responses: {} };
    this.#send({ type: 'status', addresses, secretHash: 'ab'.repeat(32), ...unused });
  }
}
