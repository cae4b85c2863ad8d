/**
 * The reference parser: llhttp in strict mode, as used by Node's HTTP server and client. It parses bytes directly, or
 * acts as the proxy's backend or client.
 */
import { createServer, request } from 'node:http';
import type { ClientRequest, IncomingMessage, Server } from 'node:http';
import { Duplex } from 'node:stream';
import type { Readable } from 'node:stream';

/** Larger than any generated head, so that the reference never rejects a message for its size. */
const HEAD_MAX_BYTES = 262_144;
/** The reference is considered finished after this many event loop turns without an event. */
const QUIET_TURNS = 4;

export interface ParsedRequest {
  readonly method: string;
  readonly target: string;
  readonly version: string;
  /** Alternating names and values, as received. */
  readonly fields: readonly string[];
  readonly trailers: readonly string[];
  readonly body: string;
}

/** Creates a server that calls `seen` for every complete request and `broken` for every client error. */
export function referenceServer(seen: (request: ParsedRequest) => void, broken: (code: string) => void): Server {
  const server = createServer({ maxHeaderSize: HEAD_MAX_BYTES, insecureHTTPParser: false }, (incoming, reply) => {
    const chunks: Buffer[] = [];
    const report = (): void => {
      if (!incoming.complete || !open.delete(incoming)) return;
      seen(toParsedRequest(incoming, chunks));
      reply.end('ok');
    };
    open.set(incoming, report);
    incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
    incoming.on('error', () => undefined);
    incoming.on('close', () => open.delete(incoming));
    incoming.on('end', report);
  });
  const open = new Map<IncomingMessage, () => void>();
  server.maxHeadersCount = 0;
  server.keepAliveTimeout = 60_000;
  server.requestTimeout = 0;
  server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
    // Report requests that were complete before the error, even though their `end` event has not fired yet.
    for (const [incoming, report] of open) {
      if (incoming.socket !== socket) continue;
      flush(incoming);
      report();
    }
    broken(error.code ?? error.message);
    socket.destroy();
  });
  return server;
}

/** Flushes a stream's buffered data to its `data` listener. */
function flush(stream: Readable): void {
  while (stream.read() !== null);
}

function toParsedRequest(incoming: IncomingMessage, chunks: readonly Buffer[]): ParsedRequest {
  return {
    method: incoming.method ?? '',
    target: incoming.url ?? '',
    version: incoming.httpVersion,
    fields: incoming.rawHeaders,
    trailers: incoming.rawTrailers,
    body: Buffer.concat(chunks).toString('latin1'),
  };
}

export interface RequestsRead {
  readonly requests: readonly ParsedRequest[];
  /** The error that stopped the parser, or '' if there was none. */
  readonly error: string;
}

/** Parses the bytes as requests with the reference alone, without a proxy. */
export async function readRequests(text: string): Promise<RequestsRead> {
  const requests: ParsedRequest[] = [];
  let error = '';
  let events = 0;
  const server = referenceServer(
    (parsed) => {
      requests.push(parsed);
      events++;
    },
    (code) => {
      error ||= code;
      events++;
    },
  );
  const pipe = new BytePipe(text, () => events++);
  server.emit('connection', pipe);
  await quiet(() => events);
  pipe.destroy();
  return { requests, error };
}

export interface ResponseRead {
  /** `until-end` means that closing the connection delimits the body. `switched` means status 101. */
  readonly kind: 'whole' | 'until-end' | 'broken' | 'switched';
  readonly status: number;
  readonly fields: readonly string[];
  readonly body: string;
}

const BROKEN: ResponseRead = { kind: 'broken', status: 0, fields: [], body: '' };

/** Parses the bytes with the reference as the response to a request with this method. */
export async function readResponse(text: string, method: string): Promise<ResponseRead> {
  let events = 0;
  const pipe = new BytePipe(text, () => events++);
  const outgoing = request({ method, createConnection: () => pipe, maxHeaderSize: HEAD_MAX_BYTES });
  const reply = new ResponseReader(outgoing, () => events++);
  outgoing.end();
  await quiet(() => events);
  const first = reply.result;
  if (first === null) {
    pipe.push(null);
    await quiet(() => events);
  }
  const result = first ?? reply.result ?? BROKEN;
  pipe.destroy();
  return first === null && result.kind === 'whole' ? { ...result, kind: 'until-end' } : result;
}

/** Reads the complete response to one request. */
export class ResponseReader {
  result: ResponseRead | null = null;
  readonly done: Promise<ResponseRead>;

  constructor(outgoing: ClientRequest, event: () => void = () => undefined) {
    this.done = new Promise((resolve) => {
      let whole: (() => ResponseRead | null) | null = null;
      // Extra bytes after a complete message invalidate the connection but not the message.
      const settle = (result: ResponseRead): void => {
        event();
        this.result ??= whole?.() ?? result;
        resolve(this.result);
      };
      outgoing.on('error', () => settle(BROKEN));
      outgoing.on('upgrade', (_response, socket) => {
        socket.destroy();
        settle({ ...BROKEN, kind: 'switched', status: 101 });
      });
      outgoing.on('response', (response) => {
        event();
        const chunks: Buffer[] = [];
        whole = () => {
          if (!response.complete) return null;
          flush(response);
          const { statusCode = 0, rawHeaders } = response;
          return {
            kind: 'whole',
            status: statusCode,
            fields: rawHeaders,
            body: Buffer.concat(chunks).toString('latin1'),
          };
        };
        response.on('data', (chunk: Buffer) => {
          chunks.push(chunk);
          event();
        });
        response.on('error', () => settle(BROKEN));
        response.on('close', () => settle(BROKEN));
        response.on('end', () => settle(BROKEN));
      });
    });
  }
}

/** A fake socket that yields the given bytes once and discards all writes. */
class BytePipe extends Duplex {
  readonly #wrote: () => void;

  constructor(text: string, wrote: () => void) {
    super({ allowHalfOpen: true });
    this.#wrote = wrote;
    this.push(Buffer.from(text, 'latin1'));
  }

  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  override _read(): void {}

  override _write(_chunk: unknown, _encoding: string, done: () => void): void {
    this.#wrote();
    done();
  }
}

/**
 * Waits until the event count stops changing. No real I/O is involved, so a few idle turns mean that no more events
 * will come.
 */
async function quiet(events: () => number): Promise<void> {
  let last = events();
  for (let turns = 0; turns < QUIET_TURNS; turns++) {
    await new Promise<void>((resolve) => setImmediate(resolve));
    if (events() !== last) turns = -1;
    last = events();
  }
}
