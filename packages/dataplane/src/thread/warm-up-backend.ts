/** The loopback backend used during warm-up. It responds to every request immediately. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { Http2Session, type SessionOwner } from '../http2/session.ts';
import type { StreamUser } from '../http2/stream.ts';
import { createWireServer } from '../wire/wire-server.ts';
import { receive, type Wire } from '../wire/wire.ts';

export const LOOPBACK = '127.0.0.1';
export const NOOP_USER: StreamUser = { fields() {}, data() {}, ended() {}, flush() {}, reset() {}, drained() {} };
export const NOOP_OWNER: SessionOwner = {
  opened: () => null,
  settingsReceived() {},
  released() {},
  goingAway() {},
  pong() {},
  ended() {},
};

const RESPONSE = 'HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\nok';
const HTTP2_FIELDS = [':status', '200', 'content-type', 'text/plain', 'content-length', '2'];
const BODY = Buffer.from('ok');

export type WarmUpProtocol = 'http1' | 'h2c' | 'udp';

export class WarmUpBackend {
  readonly served: Record<WarmUpProtocol, number> = { http1: 0, h2c: 0, udp: 0 };
  readonly #wires = new Set<Wire>();
  readonly #servers: { close(): void }[] = [];

  /** Starts one server per protocol and resolves with their ports. */
  async start(): Promise<Record<WarmUpProtocol, number>> {
    return {
      http1: await this.#listen((wire) => this.#serveHttp1(wire)),
      h2c: await this.#listen((wire) => this.#serveHttp2(wire)),
      udp: await this.#echo(),
    };
  }

  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const wire of this.#wires) wire.destroy();
  }

  async #listen(serve: (wire: Wire) => void): Promise<number> {
    const server: Server = createWireServer({
      needsSocket: () => false,
      accepted: (wire) => {
        this.#wires.add(wire);
        wire.on('close', () => this.#wires.delete(wire));
        wire.on('error', () => wire.destroy());
        wire.on('end', () => wire.destroy());
        serve(wire);
      },
    });
    this.#servers.push(server);
    await once(server.listen(0, LOOPBACK), 'listening');
    return (server.address() as AddressInfo).port;
  }

  #serveHttp1(wire: Wire): void {
    const received = (): void => {
      this.served.http1++;
      wire.write(RESPONSE, 'latin1');
    };
    receive(wire, { received });
  }

  #serveHttp2(wire: Wire): void {
    const opened: SessionOwner['opened'] = (stream) => ({
      ...NOOP_USER,
      fields: () => {
        this.served.h2c++;
        stream.headers(HTTP2_FIELDS, false);
        stream.queue({ buffer: BODY, start: 0, end: BODY.length, isBorrowed: false });
        stream.end();
        stream.pump();
      },
    });
    const owner = { ...NOOP_OWNER, opened };
    const session = new Http2Session(wire, 'server', { owner, nowMs: () => performance.now() });
    session.start();
    receive(wire, { received: (buffer, length) => session.receive(buffer.subarray(0, length)) });
  }

  async #echo(): Promise<number> {
    const socket = createSocket('udp4', (datagram, from) => {
      this.served.udp++;
      socket.send(datagram, from.port, from.address);
    });
    this.#servers.push(socket);
    await once(socket.bind(0, LOOPBACK), 'listening');
    return socket.address().port;
  }
}
