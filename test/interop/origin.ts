/** An HTTP backend for interoperability tests. It echoes requests as JSON and serves bodies of any size. */
import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { startHttpBackend } from '@flotilla/dataplane/testing';
import type { TestBackend } from '@flotilla/dataplane/testing';

export interface EchoedRequest {
  readonly name: string;
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly trailers: Readonly<Record<string, string>>;
  readonly bodyBytes: number;
  readonly bodySha256: string;
}

/**
 * Sends the next event of an open stream, by stream ID. Shared, because an acknowledgement may reach another origin of
 * the pool.
 */
const eventStreams = new Map<string, () => void>();

/**
 * - `/bytes/N`: N bytes.
 * - `/events?id=ID`: three events. Each but the first waits for a request to `/ack?id=ID`, so a proxy that buffers
 *   stalls the stream.
 * - Anything else: {@link EchoedRequest} as JSON.
 */
export function startOrigin(name: string): Promise<TestBackend> {
  return startHttpBackend(name, (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '/', 'http://origin');
    const id = searchParams.get('id') ?? '';
    if (pathname.startsWith('/bytes/')) bytes(response, Number(pathname.slice('/bytes/'.length)));
    else if (pathname === '/events') events(id, response);
    else if (pathname === '/ack') acknowledge(id, response);
    else echo(name, request, response);
  });
}

function bytes(response: ServerResponse, count: number): void {
  response.setHeader('content-type', 'application/octet-stream');
  response.end(Buffer.alloc(count, 'flotilla'));
}

function events(id: string, response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  let sent = 0;
  const sendNext = (): void => {
    response.write(`data: ${++sent}\n\n`);
    if (sent < 3) eventStreams.set(id, sendNext);
    else response.end();
  };
  sendNext();
}

function acknowledge(id: string, response: ServerResponse): void {
  const sendNext = eventStreams.get(id);
  eventStreams.delete(id);
  sendNext?.();
  response.end();
}

function echo(name: string, request: IncomingMessage, response: ServerResponse): void {
  const hash = createHash('sha256');
  let bodyBytes = 0;
  request.on('data', (chunk: Buffer) => {
    bodyBytes += chunk.length;
    hash.update(chunk);
  });
  request.on('end', () => {
    const echoed = {
      name,
      method: request.method,
      url: request.url,
      headers: request.headers,
      trailers: request.trailers,
      bodyBytes,
      bodySha256: hash.digest('hex'),
    };
    response.setHeader('content-type', 'application/json');
    response.end(`${JSON.stringify(echoed)}\n`);
  });
}
