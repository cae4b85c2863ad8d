/** Opens a loopback port for each probe of an app, and hands its one connection to the listener that it is for. */
import { timingSafeEqual } from 'node:crypto';
import { PROBE_CONNECTION_MAX_MS, type ProbeCommand, type ProbeConnection, type ProbeReply } from '@flotilla/shared';
import { NO_EXTENSIONS } from '../base/connection.ts';
import { type Probe, PROBE_CLIENT, UNROUTED } from '../base/probe.ts';
import type { Timers } from '../base/timers.ts';
import { listenForWires } from '../wire/wire-server.ts';
import type { Wire } from '../wire/wire.ts';
import type { ListenerSet } from './listener-set.ts';

const LOOPBACK = '127.0.0.1';
/** More than one connection arrives only if another program scans the ports. */
const CONNECTIONS_MAX_COUNT = 8;

export class ProbePorts {
  readonly #listeners: Pick<ListenerSet, 'streamListener'>;
  readonly #timers: Timers;
  readonly #reply: (reply: ProbeReply) => void;
  readonly #open = new Map<number, { readonly probe: Probe; readonly close: () => void }>();

  constructor(listeners: Pick<ListenerSet, 'streamListener'>, timers: Timers, reply: (reply: ProbeReply) => void) {
    this.#listeners = listeners;
    this.#timers = timers;
    this.#reply = reply;
  }

  receive(command: ProbeCommand): void {
    const { id } = command;
    if (command.type === 'open-probe') {
      const opening = this.#listen(id, command.connection).catch(() => null);
      return void opening.then((port) => this.#reply({ type: 'probe-opened', id, port }));
    }
    const open = this.#open.get(id);
    this.#reply({ type: 'probe-closed', id, report: open?.probe.report() ?? UNROUTED });
    open?.close();
  }

  close(): void {
    for (const { close } of this.#open.values()) close();
  }

  async #listen(id: number, { token, routes, destination, ...target }: ProbeConnection): Promise<number | null> {
    const listener = this.#listeners.streamListener(target.listener);
    if (listener === undefined || listener.closing()) return null;
    const probe: Probe = { routes, destination, report: () => UNROUTED };
    const client = { clientIp: PROBE_CLIENT, clientPort: 0, extensions: NO_EXTENSIONS };
    const wires: Wire[] = [];
    const accepted = (wire: Wire): void => {
      if (wires.length >= CONNECTIONS_MAX_COUNT) return void wire.destroy();
      wires.push(wire);
      readToken(wire, Buffer.from(token), () => {
        server.close();
        listener.acceptProbe(wire, { ...client, localIp: LOOPBACK, localPort: target.port }, probe);
      });
    };
    const address = { host: LOOPBACK, port: 0, isBindAddress: true };
    const server = await listenForWires(address, { accepted, failed: () => undefined });
    const close = (): void => {
      this.#open.delete(id);
      deadline.cancel();
      server.close();
      for (const wire of wires) wire.destroy();
    };
    const deadline = this.#timers.after(PROBE_CONNECTION_MAX_MS, close);
    // A control thread that has restarted may use an ID again.
    this.#open.get(id)?.close();
    this.#open.set(id, { probe, close });
    return server.port;
  }
}

/** Closes a connection that begins with anything else. */
function readToken(wire: Wire, token: Buffer, onMatch: () => void): void {
  let received = Buffer.alloc(0);
  const read = (chunk: Buffer): void => {
    received = Buffer.concat([received, chunk]);
    if (received.length < token.length) return;
    wire.off('data', read);
    if (!timingSafeEqual(received.subarray(0, token.length), token)) return void wire.destroy();
    wire.pause();
    onMatch();
    // The rest is put back after the listener has attached, so that it sees one continuous stream.
    if (received.length > token.length) wire.unshift(received.subarray(token.length));
  };
  wire.on('data', read);
  if (wire.isPaused()) wire.resume();
}
