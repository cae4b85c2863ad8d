/**
 * Performs one short TCP exchange without a `net.Socket`, which would take several times the CPU time. That matters at
 * thousands of health checks per second. Requires `hasNativeIo()`.
 */
import { constants } from 'node:os';
import { POLL, Poller, systemError, TcpSocket, threadResources, transferBuffers } from '@flotilla/native';
import { ipSocketAddress } from './socket-address.ts';

export interface TcpExchangeEvents {
  /** Returns the request as Latin-1, or null to send nothing. It must fit into the socket's send buffer. */
  connected(): string | null;
  received(latin1: string): void;
  /** `error` is null if the peer closed the connection. */
  ended(error: Error | null): void;
}

/** Open exchanges by their serial number. */
const exchanges = new Map<number, Exchange>();
let lastSerial = 0;
let poller: Poller | undefined;

/**
 * Connects to an address without a zone ID, and returns a function that closes the connection. Throws if it cannot
 * start. Events are never emitted synchronously, or after closing.
 */
export function exchangeOverTcp(ip: string, port: number, events: TcpExchangeEvents): () => void {
  poller ??= new Poller(dispatch);
  const exchange = new Exchange(poller, TcpSocket.connect(ipSocketAddress(ip, port), threadResources()), events);
  return () => exchange.close();
}

function dispatch(count: number, source: Poller): void {
  for (let at = 0; at < count; at++) exchanges.get(source.serialAt(at))?.ready(source.eventsAt(at));
}

class Exchange {
  readonly #serial = (lastSerial = (lastSerial + 1) | 0);
  readonly #poller: Poller;
  readonly #socket: TcpSocket;
  readonly #events: TcpExchangeEvents;
  #watched = 0;

  constructor(source: Poller, socket: TcpSocket, events: TcpExchangeEvents) {
    this.#poller = source;
    this.#socket = socket;
    this.#events = events;
    exchanges.set(this.#serial, this);
    if (exchanges.size === 1) source.keepAlive(true);
    this.#watch(POLL.writable);
  }

  ready(events: number): void {
    if (this.#watched === POLL.readable) return this.#read();
    const errno = (events & POLL.failed) === 0 ? 0 : this.#socket.takeError();
    if (errno !== 0) return this.#end(systemError(errno, 'connect'));
    const text = this.#events.connected();
    if (this.#socket.fd < 0) return;
    // If the write fails, so does the read.
    if (text !== null) this.#socket.write(transferBuffers().output.write(text, 'latin1'));
    this.#watch(POLL.readable);
  }

  close(): void {
    this.#socket.close();
    if (exchanges.delete(this.#serial) && exchanges.size === 0) this.#poller.keepAlive(false);
  }

  /** If the kernel refuses, no event follows, and the caller's timeout ends the exchange. */
  #watch(events: number): void {
    this.#poller.change(this.#socket, this.#serial, this.#watched, events);
    this.#watched = events;
  }

  #read(): void {
    const result = this.#socket.read();
    if (result > 0) this.#events.received(transferBuffers().input.toString('latin1', 0, result));
    else if (result !== -constants.errno.EAGAIN) this.#end(result === 0 ? null : systemError(-result, 'read'));
  }

  #end(error: Error | null): void {
    this.close();
    this.#events.ended(error);
  }
}
