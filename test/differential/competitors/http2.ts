/** Either end of an HTTP/2 connection, with flow control. Unlike `node:http2`, it never ends a stream by itself. */
import type { Socket } from 'node:net';
import { block, frame, word } from '@flotilla/dataplane/testing';
import type { ReleasedHpack } from '../hpack.ts';
import { type Accept, type Fields, isInterim, type Receiver, type Sender } from './peer.ts';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const [DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE] = [0, 1, 3, 4, 6, 8];
const [END_STREAM, ACK, END_HEADERS] = [1, 1, 4];
const [INITIAL_WINDOW_SIZE, ENABLE_CONNECT_PROTOCOL] = [4, 8];
const [NO_ERROR, CANCEL] = [0, 8];
const FRAME_MAX_BYTES = 16_384;
const DEFAULT_WINDOW_BYTES = 65_535;

interface Stream {
  receiver?: Receiver;
  /** Content that waits for a window, and the actions that must follow it. */
  readonly queue: (string | (() => void))[];
  /** The send window minus its initial size, which a SETTINGS frame can change. */
  creditBytes: number;
  unreadBytes: number;
  isPaused: boolean;
}

export class Http2Connection {
  /** Resolves after the proxy's SETTINGS, which a client needs before it opens a WebSocket. */
  readonly ready: Promise<unknown>;
  readonly #socket: Socket;
  readonly #accept: Accept | undefined;
  readonly #decoder: InstanceType<ReleasedHpack['HpackDecoder']>;
  readonly #streams = new Map<number, Stream>();
  #windowBytes = DEFAULT_WINDOW_BYTES;
  #initialWindowBytes = DEFAULT_WINDOW_BYTES;
  #lastStreamId = -1;

  constructor(socket: Socket, hpack: ReleasedHpack, accept?: Accept) {
    this.#socket = socket;
    this.#accept = accept;
    this.#decoder = new hpack.HpackDecoder();
    const isClient = accept === undefined;
    if (isClient) socket.write(PREFACE);
    this.#write(SETTINGS, 0, 0, isClient ? '' : Buffer.from([0, ENABLE_CONNECT_PROTOCOL, ...word(1)]));
    this.#write(WINDOW_UPDATE, 0, 0, word(2 ** 30));
    let input = Buffer.alloc(0);
    let at = isClient ? 0 : PREFACE.length;
    socket.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      for (let end; at + 9 <= input.length && (end = at + 9 + input.readUIntBE(at, 3)) <= input.length; at = 0) {
        this.#receive(input[at + 3]!, input[at + 4]!, input.readUInt32BE(at + 5), input.subarray(at + 9, end));
        input = input.subarray(end);
      }
      this.#flush();
    });
    socket.on('end', () => socket.end());
    socket.on('close', () => this.#streams.forEach(({ receiver }) => receiver?.close()));
    this.ready = new Promise((resolve) => void socket.once('data', resolve).once('close', resolve));
  }

  open(receiver: Receiver): Sender {
    return this.#addStream((this.#lastStreamId += 2), () => receiver);
  }

  #addStream(id: number, receiverFor: (sender: Sender) => Receiver): Sender {
    const stream: Stream = { queue: [], creditBytes: 0, unreadBytes: 0, isPaused: false };
    const enqueue = (item: Stream['queue'][number]) => {
      stream.queue.push(item);
      this.#flush();
    };
    const headers = (fields: Fields, flags: number) =>
      enqueue(() => this.#write(HEADERS, END_HEADERS | flags, id, block(Object.entries(fields))));
    const reset = (code: number) => {
      if (this.#streams.delete(id)) this.#write(RST_STREAM, 0, id, word(code));
    };
    const sender: Sender = {
      head: (fields, framing) => headers(fields, framing === 'none' && !isInterim(fields) ? END_STREAM : 0),
      data: enqueue,
      end: (trailers) => (trailers ? headers(trailers, END_STREAM) : enqueue(() => this.#write(DATA, END_STREAM, id))),
      close: () => enqueue(() => (this.#accept ? reset(NO_ERROR) : void this.#socket.end())),
      reset: () => reset(CANCEL),
      pauseReading: (durationMs) => {
        stream.isPaused = true;
        setTimeout(() => {
          stream.isPaused = false;
          this.#flush();
        }, durationMs);
      },
    };
    this.#streams.set(id, stream);
    stream.receiver = receiverFor(sender);
    return sender;
  }

  #flush(): void {
    for (const [id, stream] of this.#streams) {
      if (!stream.isPaused && stream.unreadBytes > DEFAULT_WINDOW_BYTES / 2) {
        this.#write(WINDOW_UPDATE, 0, id, word(stream.unreadBytes));
        stream.unreadBytes = 0;
      }
      for (let item; (item = stream.queue.shift()) !== undefined; ) {
        if (typeof item !== 'string') {
          item();
          continue;
        }
        const windowBytes = Math.min(this.#windowBytes, this.#initialWindowBytes + stream.creditBytes);
        const bytes = Math.max(0, Math.min(item.length, FRAME_MAX_BYTES, windowBytes));
        if (bytes < item.length) stream.queue.unshift(item.slice(bytes));
        if (bytes === 0) break;
        this.#write(DATA, 0, id, item.slice(0, bytes));
        this.#windowBytes -= bytes;
        stream.creditBytes -= bytes;
      }
    }
  }

  #write(...parts: Parameters<typeof frame>): void {
    if (!this.#socket.writable) return;
    // Frames of one turn of the event loop share a write, as they do in real libraries.
    this.#socket.cork();
    this.#socket.write(frame(...parts));
    process.nextTick(() => this.#socket.uncork());
  }

  #receive(type: number, flags: number, id: number, payload: Buffer): void {
    if (id === 0) return this.#receiveControl(type, flags, payload);
    if (type === HEADERS) return this.#receiveHeaders(flags, id, payload);
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (type === WINDOW_UPDATE) stream.creditBytes += payload.readUInt32BE(0);
    else if (type === RST_STREAM) {
      this.#streams.delete(id);
      stream.receiver?.close();
    } else if (type === DATA) {
      stream.unreadBytes = flags & END_STREAM ? 0 : stream.unreadBytes + payload.length;
      stream.receiver?.data(payload.toString('latin1'));
      if (flags & END_STREAM) stream.receiver?.end({});
    }
  }

  #receiveControl(type: number, flags: number, payload: Buffer): void {
    if (flags & ACK) return;
    if (type === WINDOW_UPDATE) this.#windowBytes += payload.readUInt32BE(0);
    else if (type === PING) this.#write(PING, ACK, 0, payload);
    else if (type === SETTINGS) {
      for (let at = 0; at < payload.length; at += 6)
        if (payload.readUInt16BE(at) === INITIAL_WINDOW_SIZE) this.#initialWindowBytes = payload.readUInt32BE(at + 2);
      this.#write(SETTINGS, ACK, 0);
    }
  }

  #receiveHeaders(flags: number, id: number, payload: Buffer): void {
    const list = this.#decoder.decode(payload, 0, payload.length, Infinity) ?? [];
    const fields: Fields = {};
    for (let at = 0; at < list.length; at += 2) fields[list[at]!] = list[at + 1]!;
    if (':method' in fields) this.#addStream(id, (sender) => this.#accept!(fields, sender));
    const receiver = this.#streams.get(id)?.receiver;
    const isHead = ':method' in fields || ':status' in fields;
    if (isHead) receiver?.head(fields);
    if (flags & END_STREAM) receiver?.end(isHead ? {} : fields);
  }
}
