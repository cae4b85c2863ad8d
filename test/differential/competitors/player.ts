/** Plays scenarios through a proxy, as both client and backend, and records what arrives. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReleasedHpack } from '../hpack.ts';
import { Http1Connection } from './http1.ts';
import { Http2Connection } from './http2.ts';
import { type Accept, type Fields, HOST, isInterim, type Receiver, type Sender, type Version } from './peer.ts';
import {
  type Action,
  type Arrival,
  type Event,
  isEvent,
  LARGE_BYTES,
  type Message,
  type Scenario,
  type Side,
} from './scenarios.ts';

const PAUSE_MS = 30;
const SOCKET_OPTIONS = { noDelay: true, allowHalfOpen: true };
/** Each body is the end of this text, which has no pattern that could hide reordered bytes. */
const CONTENT = createHash('shake128', { outputLength: LARGE_BYTES }).digest().toString('latin1');
const TRAILERS = { 'x-checksum': 'abc' };
const NEXT_RESPONSE: Message = {
  fields: { ':status': '200', 'content-length': '7' },
  framing: 'length',
  bytes: 7,
  hasTrailers: false,
};

const bodyOf = ({ bytes }: Message) => CONTENT.slice(CONTENT.length - bytes);
const target = (path: string): Fields => ({ ':scheme': 'http', ':authority': 'app.example', ':path': path });

/** Compares what arrives with the message that was sent. */
class Inbox implements Receiver {
  readonly arrivals = new Set<Arrival>();
  fields: Fields | undefined;
  readonly #message: Message;
  #bytes = 0;
  #onArrival: (() => void) | undefined;

  constructor(message: Message) {
    this.#message = message;
  }

  head(fields: Fields): void {
    if (isInterim(fields)) return this.#add(fields[':status'] as Arrival);
    const isIntact = this.fields === undefined && fields[':status'] === this.#message.fields[':status'];
    this.fields = fields;
    this.#add(isIntact ? 'head' : 'damage');
  }

  data(text: string): void {
    if (text !== bodyOf(this.#message).slice(this.#bytes, (this.#bytes += text.length))) this.#add('damage');
    if (this.#bytes >= this.#message.bytes >> 1) this.#add('part');
  }

  end(trailers: Fields): void {
    this.#add(this.#bytes === this.#message.bytes ? 'end' : 'damage');
    if (trailers['x-checksum'] === TRAILERS['x-checksum']) this.#add('trailers');
  }

  close(): void {
    this.#add('close');
  }

  /** Waits until the arrival has happened or has become impossible. Returns false after a timeout. */
  wait(arrival: Arrival, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs, false);
      this.#onArrival = () => {
        if (!([arrival, 'close', 'damage'] as const).some((each) => this.arrivals.has(each))) return;
        clearTimeout(timer);
        resolve(true);
      };
      this.#onArrival();
    });
  }

  #add(arrival: Arrival): void {
    if (!this.arrivals.has('damage')) this.arrivals.add(arrival);
    this.#onArrival?.();
  }
}

function act(sender: Sender, action: Exclude<Action, 'next'>, message: Message): void {
  const { fields, framing, bytes, hasTrailers } = message;
  if (action === 'head') sender.head(fields, framing);
  else if (action === '100' || action === '103') sender.head({ ':status': action }, 'none');
  else if (action === 'pause') sender.pauseReading(PAUSE_MS);
  else if (action === 'close' || action === 'reset') sender[action]();
  else if (framing !== 'none') {
    const body = bodyOf(message);
    if (bytes > 0) sender.data(action === 'part' ? body.slice(0, bytes >> 1) : body.slice(bytes >> 1), framing);
    if (action === 'end') sender.end(hasTrailers ? TRAILERS : null, framing);
  }
}

export interface Outcome {
  readonly events: readonly Event[];
  /** The first event that did not occur in time. */
  readonly stalledAt: Event | undefined;
  readonly responseHead: Fields | undefined;
}

export class Player {
  readonly #hpack: ReleasedHpack;
  readonly #servers: Server[] = [];
  /** The scenarios whose request has not reached a backend yet, by path. */
  readonly #expected = new Map<string, (sender: Sender) => Receiver>();
  #playedCount = 0;

  constructor(hpack: ReleasedHpack) {
    this.#hpack = hpack;
  }

  /** Returns the backend's port. */
  async startBackend(version: Version): Promise<number> {
    const accept: Accept = ({ ':path': path = '' }, sender) => {
      const start = this.#expected.get(path);
      this.#expected.delete(path);
      if (start !== undefined) return start(sender);
      if (path === '/next') for (const action of ['head', 'part', 'end'] as const) act(sender, action, NEXT_RESPONSE);
      return new Inbox(NEXT_RESPONSE);
    };
    const server = createServer(SOCKET_OPTIONS, (socket) => void this.#wrap(socket, version, accept));
    this.#servers.push(server);
    await once(server.listen(0, HOST), 'listening');
    return (server.address() as AddressInfo).port;
  }

  stop(): void {
    for (const server of this.#servers) server.close();
  }

  /** The script continues after a timeout, because a proxy that buffers a message delivers it only after its end. */
  async play(scenario: Scenario, port: number, timeouts: { firstMs: number; laterMs: number }): Promise<Outcome> {
    const path = `/${this.#playedCount++}`;
    const { response } = scenario;
    const request = { ...scenario.request, fields: { ...target(path), ...scenario.request.fields } };
    const inboxes = { client: new Inbox(response), backend: new Inbox(request), next: new Inbox(NEXT_RESPONSE) };
    const backend = new Promise<Sender>((resolve) => {
      this.#expected.set(path, (sender) => {
        resolve(sender);
        return inboxes.backend;
      });
    });
    const socket = connect({ ...SOCKET_OPTIONS, host: HOST, port });
    await once(socket, 'connect');
    const connection = this.#wrap(socket, scenario.client);
    await connection.ready;
    const client = connection.open(inboxes.client);
    let stalledAt: Event | undefined;
    const wait = async (event: Event) => {
      const [receiver, arrival] = event.split(' gets ') as [keyof typeof inboxes, Arrival];
      const timeoutMs = stalledAt === undefined ? timeouts.firstMs : timeouts.laterMs;
      if (!(await inboxes[receiver].wait(arrival, timeoutMs))) stalledAt ??= event;
    };
    for (const step of scenario.steps) {
      if (typeof step === 'number') await sleep(step);
      else if (isEvent(step)) await wait(step);
      else {
        const [side, action] = step.split(' ') as [Side, Action];
        if (action === 'next') connection.open(inboxes.next).head({ ':method': 'GET', ...target('/next') }, 'none');
        else if (side === 'client') act(client, action, request);
        else void backend.then((sender) => act(sender, action, response));
      }
    }
    if (stalledAt !== undefined) await Promise.all(scenario.steps.filter(isEvent).map(wait));
    socket.destroy();
    this.#expected.delete(path);
    const events = Object.entries(inboxes).flatMap(([receiver, { arrivals }]) =>
      [...arrivals].map((arrival) => `${receiver} gets ${arrival}` as Event),
    );
    return { events, stalledAt, responseHead: inboxes.client.fields };
  }

  #wrap(socket: Socket, version: Version, accept?: Accept): Http1Connection | Http2Connection {
    socket.on('error', () => socket.destroy());
    return version === '2'
      ? new Http2Connection(socket, this.#hpack, accept)
      : new Http1Connection(socket, version, accept);
  }
}
