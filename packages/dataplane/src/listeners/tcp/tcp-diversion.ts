/**
 * The sockets that accept a thread's diverted TCP connections: one for each IP family, whatever the number of ports.
 * They are transparent (TPROXY), so a connection keeps the address and port that its client used, and needs no rule once
 * it is established.
 */
import { errorText, type ThreadPorts } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { canonicalAddress } from '../../routing/address.ts';
import { listenForWires, type WireServer } from '../../wire/wire-server.ts';
import type { Wire } from '../../wire/wire.ts';
import type { PlannedPort } from '../ports/port-planner.ts';
import type { StreamListener } from './stream-listener.ts';

const loopbackFor = (ip: string): string => (ip.includes(':') ? '::1' : '127.0.0.1');

export class TcpDiversion {
  readonly #listener: (name: string) => StreamListener | null;
  readonly #log: Logger;
  /** The listening sockets by loopback address. An unused one stays open, because its accept queue may not be empty. */
  readonly #servers = new Map<string, WireServer>();
  #planned: ReadonlyMap<number, PlannedPort> = new Map();
  #isClosed = false;

  constructor(listener: (name: string) => StreamListener | null, log: Logger) {
    this.#listener = listener;
    this.#log = log;
  }

  /** Resolves with an error for each listener that lacks a socket. Calls must not overlap. */
  async reconcile(planned: ReadonlyMap<number, PlannedPort>): Promise<Map<string, string>> {
    this.#planned = planned;
    // The kernel may have chosen a port that a listener needs now.
    for (const [host, server] of this.#servers)
      if (planned.has(server.port) && this.#servers.delete(host)) {
        server.acceptQueued();
        server.close();
      }
    const errors = new Map<string, string>();
    for (const plan of new Set(planned.values().map((port) => port.plan)))
      for (const ip of plan.divertedTcp) {
        const error = await this.#open(loopbackFor(ip));
        if (error !== '') errors.set(plan.listenerAt(ip) ?? '', `cannot listen for ${ip}: ${error}`);
      }
    return errors;
  }

  *ports(): Generator<ThreadPorts> {
    for (const { port, plan } of this.#planned.values())
      for (const ip of plan.divertedTcp) {
        const server = this.#servers.get(loopbackFor(ip));
        if (server !== undefined) yield { transport: 'tcp', ip, port, lastPort: port, hiddenPort: server.port };
      }
  }

  acceptQueued(): void {
    for (const server of this.#servers.values()) server.acceptQueued();
  }

  close(): void {
    this.acceptQueued();
    this.#isClosed = true;
    for (const server of this.#servers.values()) server.close();
    this.#servers.clear();
  }

  async #open(host: string): Promise<string> {
    if (this.#servers.has(host) || this.#isClosed) return '';
    try {
      const server = await listenForWires(
        { host, port: 0, isBindAddress: false, isTransparent: true },
        {
          accepted: (wire) => this.#accept(wire),
          failed: (error) => this.#log.error({ err: error, host }, 'accept'),
        },
      );
      this.#servers.set(host, server);
    } catch (error) {
      return errorText(error);
    }
    if (this.#isClosed) this.close();
    return '';
  }

  #accept(wire: Wire): void {
    const port = wire.localPort ?? 0;
    const name = this.#planned.get(port)?.plan.listenerAt(canonicalAddress(wire.localAddress ?? '')) ?? null;
    const listener = name === null ? null : this.#listener(name);
    if (listener === null) wire.resetAndDestroy();
    else listener.accept(wire, port);
  }
}
