/** A real node between a scripted client and scripted backends, which report what they receive. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePorts } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { REPOSITORY } from '../harness/process.ts';
import { SeededRandom } from '../harness/random.ts';
import type { Case, Version } from './cases.ts';
import type { ReleasedHpack } from './hpack.ts';
import { Http2Peer } from './http2-peer.ts';

export interface Setup {
  readonly client: Version;
  readonly backend: Version;
  readonly isTrusted: boolean;
  readonly tableBytes: number;
}

export type Received = Record<'client' | 'backend', string>;

const HOST = '127.0.0.1';
/**
 * Follows the requests of an HTTP/1 client, to show whether the connection is still usable. Without it, Connection in
 * the response would depend on when the FIN arrives. There are two, because a truncated request can absorb one.
 */
const FOLLOW_UP = 'GET /follow-up HTTP/1.1\r\nHost: a\r\nX-Route: local\r\nConnection: close\r\n\r\n'.repeat(2);
const EDITS = { set: { 'X-Set': 'edited' }, remove: ['X-Drop', 'Via'] };
const FILTER_EDITS = {
  set: { 'X-Set': '%{header.x-same}' },
  remove: ['X-Drop'],
  setIfAbsent: { 'X-Samf': 'absent' },
  append: { 'X-Add': '%{header.cookie}', Cookie: 'added=1' },
};
const respond = { headers: { 'X-Local': '%{header.x-same}' }, body: 'local' };
const routes = (pool: string) => [
  { match: { path: '/local' }, respond },
  { match: { header: { 'X-Route': 'local' } }, respond: { status: 204 } },
  { match: { cookie: { route: 'local' }, method: 'GET' }, respond },
  { match: { path: '/redirect' }, redirect: { scheme: 'https', host: 'c.example' } },
  {
    match: { pathPrefix: '/edit' },
    pool,
    rewrite: { pathPrefix: '/edited', host: 'c.example' },
    headers: { ...EDITS, response: EDITS },
  },
  {
    match: { pathPrefix: '/filter' },
    pool,
    filters: [{ type: 'headers', request: FILTER_EDITS, response: FILTER_EDITS }],
  },
  { match: { path: '/buffer' }, pool, buffering: { request: true } },
  { pool },
];

const closed = (socket: Socket) => new Promise((resolve) => void socket.once('close', resolve));

/** Splits off the first HTTP/1 message and joins its chunks. `rest` is missing if the message is incomplete. */
function takeMessage(input: string): { text: string; rest?: string } {
  let at = input.indexOf('\r\n\r\n') + 4;
  if (at < 4) return { text: input };
  let text = input.slice(0, at);
  if (!/\ntransfer-encoding:/i.test(text)) {
    at += Number(/\ncontent-length:\s*(\d+)/i.exec(text)?.[1] ?? 0);
    return at > input.length ? { text: input } : { text: input.slice(0, at), rest: input.slice(at) };
  }
  for (;;) {
    const [line, digits = '', extension] = /^([\da-f]+)(.*)\r\n/i.exec(input.slice(at)) ?? [];
    if (line === undefined) return { text: text + input.slice(at) };
    const size = parseInt(digits, 16);
    at += line.length;
    text += extension + input.slice(at, at + size);
    if (size === 0) break;
    at += size + 2;
  }
  const end = input.indexOf('\r\n\r\n', at - 2) + 4;
  return end < 4
    ? { text: text + input.slice(at) }
    : { text: `${text}<last chunk>\r\n${input.slice(at, end)}`, rest: input.slice(end) };
}

export class ProxyUnderTest {
  /** What the HPACK encoders have done. */
  readonly events = new Set<string>();
  readonly #hpack: ReleasedHpack;
  readonly #servers: Server[] = [];
  #cluster: Cluster | undefined;
  /** The ports of the two backends, of their listeners, and of their listeners that trust the client. */
  #ports: number[] = [];
  #listenerPort = 0;
  #client: Http2Peer | undefined;
  #case!: Case;
  /** Each function waits until the backend has finished with one request, and returns its transcript. */
  #forwarded: (() => Promise<string>)[] = [];

  constructor(hpack: ReleasedHpack) {
    this.#hpack = hpack;
  }

  async start(code: string): Promise<void> {
    const ports = (this.#ports = await freePorts(6));
    for (const port of ports.slice(0, 2)) {
      const server = createServer({ noDelay: true }, (socket) => {
        socket.on('error', () => socket.destroy());
        if (port === ports[0]) this.#serveHttp1(socket);
        else this.#serveHttp2(socket);
      });
      this.#servers.push(server);
      await once(server.listen(port, HOST), 'listening');
    }
    const pools = ['http1', 'h2c'].map((protocol, at) => ({
      name: protocol,
      upstream: { protocol },
      health: { protocol: 'none' },
      retry: { attempts: 1 },
      backends: [{ id: 'b1', address: `${HOST}:${ports[at]}` }],
    }));
    const listeners = ports.slice(2).map((port, at) => ({
      name: `web${at}`,
      port,
      protocol: 'http',
      trustedProxies: at < 2 ? [] : [`${HOST}/32`],
      // Release 0.4.0 forwards these headers, and does not have the field.
      ...(code === REPOSITORY && { dropUnderscoreHeaders: false }),
      routes: routes(pools[at % 2]!.name),
    }));
    this.#cluster = await Cluster.prepare({
      nodes: 1,
      backends: 0,
      document: { listeners, pools },
      settings: { portOffset: 0 },
    });
    const node = this.#cluster.node('n1');
    node.process.code = code;
    node.process.start();
    await node.waitReady();
  }

  async stop(): Promise<void> {
    this.#client?.socket.destroy();
    await this.#cluster?.[Symbol.asyncDispose]();
    for (const server of this.#servers) server.close();
  }

  /** Selects the listener for the next cases. An HTTP/2 client sends them all on one connection. */
  use({ client, backend, isTrusted, tableBytes }: Setup): void {
    this.#client?.socket.destroy();
    this.#listenerPort = this.#ports[backend + (isTrusted ? 3 : 1)]!;
    const note = (event: string) => this.events.add(`client: ${event}`);
    this.#client = client === 1 ? undefined : new Http2Peer(this.#connect(), { hpack: this.#hpack, note, tableBytes });
  }

  async run(item: Case): Promise<Received> {
    this.#case = item;
    this.#forwarded = [];
    const responses = await (this.#client?.request(item.requests, new SeededRandom(item.id)) ?? this.#requestHttp1());
    const client = this.#normalize(responses.join(''));
    const requests: string[] = [];
    for (const finish of this.#forwarded) requests.push(this.#normalize(await finish()));
    // An error can follow a complete body. Whether that was forwarded depends on whether a backend connection was idle.
    const mayBeForwarded = client.includes('x-flotilla-error: bad-content-length');
    return { client, backend: mayBeForwarded ? '' : requests.toSorted().join('\n') };
  }

  #normalize(text: string): string {
    return text
      .replace(/(?<=\nx-request-id: )[\da-f]{24}/gi, '<id>')
      .replace(/(?<=\ndate: )\w{3}, \d\d \w{3} (?!2001)\d{4} [\d:]{8} GMT/gi, '<now>')
      .replace(/(?<=\nsec-websocket-key: )(?!dGhlIHNh)[\w+/]{22}==/gi, '<key>')
      .replace(/(?<=127\.0\.0\.1:|\nx-forwarded-port: )\d+/gi, (port) =>
        this.#ports.includes(Number(port)) ? `<port ${this.#ports.indexOf(Number(port))}>` : port,
      );
  }

  #connect(): Socket {
    const socket = connect({ port: this.#listenerPort, host: HOST, noDelay: true });
    return socket.on('error', () => socket.destroy());
  }

  /** The client half-closes, so that even an incomplete request has a result without a timeout. */
  async #requestHttp1(): Promise<string[]> {
    let input = '';
    const socket = this.#connect().on('data', (bytes) => (input += bytes.toString('latin1')));
    await closed(socket.end(this.#case.requests.map(({ text }) => text).join('') + FOLLOW_UP, 'latin1'));
    const responses: string[] = [];
    while (input !== '') {
      const { text, rest = '' } = takeMessage(input);
      responses.push(text);
      input = rest;
    }
    return responses;
  }

  /** A request that the proxy has given up can reach the backend during the next case. */
  #isLate(request: string): boolean {
    const id = /\nx-case: (\d+)/.exec(request)?.[1];
    return id !== undefined && Number(id) !== this.#case.id;
  }

  #serveHttp1(socket: Socket): void {
    let input = '';
    socket.on('data', (bytes) => {
      input += bytes.toString('latin1');
      const { text, rest } = takeMessage(input);
      if (rest === undefined || socket.writableEnded || this.#isLate(text)) return;
      input = rest;
      const { kind, response } = this.#case;
      const key = /\nsec-websocket-key:\s*(\S+)/i.exec(text)?.[1];
      const accept = () => createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64');
      socket.write(response.text!.replace('<accept>', accept), 'latin1');
      // The next case must not start while the proxy could still reuse a connection that is closing.
      const closing = kind === 'odd response' || kind === 'websocket' ? closed(socket.end()) : Promise.resolve();
      this.#forwarded.push(() => closing.then(() => text));
    });
  }

  #serveHttp2(socket: Socket): void {
    const peer: Http2Peer = new Http2Peer(socket, {
      hpack: this.#hpack,
      note: (event) => this.events.add(`backend: ${event}`),
      onRequest: (id, text) => {
        if (this.#isLate(text)) return;
        socket.write(peer.encode(id, this.#case.response, new SeededRandom(this.#case.id + 1)));
        this.#forwarded.push(() => peer.ping().then(() => peer.transcripts.get(id)!));
      },
    });
  }
}
