/** Request handler of the sample backend. By default it echoes the request, so that the client can see what arrived. */
import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { SAMPLE_BODY_MAX_BYTES, SAMPLE_BYTES_MAX, SAMPLE_CHUNK_BYTES, SAMPLE_WAIT_MAX_MS } from '../limits.ts';
import type { Workers } from './workers.ts';

export interface SampleState {
  readonly id: string;
  /** True while the health check fails. */
  failing: boolean;
  /** True while all requests but the health check fail. */
  isBroken: boolean;
  readonly workers: Workers;
  /** Acts like a restart of the process: breaks all connections, and refuses new ones for a moment. */
  readonly restart: () => void;
}

const CHUNK = Buffer.alloc(SAMPLE_CHUNK_BYTES, 'flotilla');

export async function respond(state: SampleState, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const url = request.url ?? '/';
  const mark = url.indexOf('?');
  const path = mark === -1 ? url : url.slice(0, mark);
  if (request.method === 'POST' && control(state, path, url, response)) return sendEcho(state, request, response);
  return state.workers.run(() => serve(state, path, request, response));
}

/** Returns false if the path is no control. Controls need no worker, so that they also work during an overload. */
function control(state: SampleState, path: string, url: string, response: ServerResponse): boolean {
  switch (path) {
    case '/fail':
      state.failing = true;
      return true;
    case '/break':
      state.isBroken = true;
      return true;
    case '/workers':
      state.workers.resize(numberParameter(url, 'n', Infinity) || Infinity);
      return true;
    case '/recover':
      recover(state);
      return true;
    case '/restart':
      response.once('close', state.restart);
      return true;
    default:
      return false;
  }
}

export function recover(state: SampleState): void {
  state.failing = state.isBroken = false;
  state.workers.resize(Infinity);
}

async function serve(
  state: SampleState,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const url = request.url ?? '/';
  if (path === '/ready' && request.method === 'GET')
    return sendJson(response, state.failing ? 503 : 200, { backend: state.id, ready: !state.failing });
  if (state.isBroken) return sendJson(response, 500, { backend: state.id, error: 'broken until POST /recover' });
  if (path === '/bytes') return sendBytes(response, numberParameter(url, 'n', SAMPLE_BYTES_MAX));
  if (path === '/slow') await sleep(numberParameter(url, 'ms', SAMPLE_WAIT_MAX_MS));
  return sendEcho(state, request, response);
}

function sendJson(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

function numberParameter(url: string, name: string, max: number): number {
  const value = Number(new URL(url, 'http://localhost').searchParams.get(name) ?? '0');
  return Number.isFinite(value) ? Math.min(Math.max(0, Math.trunc(value)), max) : 0;
}

async function sendEcho(state: SampleState, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, url, headers, socket } = request;
  const echo = {
    backend: state.id,
    method,
    path: url,
    headers,
    remote: `${socket.remoteAddress}:${socket.remotePort}`,
  };
  const hasBody = headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined;
  const body = JSON.stringify(hasBody ? { ...echo, body: await digestOf(request) } : echo);
  response.writeHead(200, { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }).end(body);
}

/** Returns the length and hash of the request body, so that the client can verify that it arrived intact. */
async function digestOf(request: IncomingMessage): Promise<{ bytes: number; sha256: string }> {
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > SAMPLE_BODY_MAX_BYTES) throw new Error('body too large');
    hash.update(chunk);
  }
  return { bytes, sha256: hash.digest('hex') };
}

async function sendBytes(response: ServerResponse, count: number): Promise<void> {
  response.writeHead(200, { 'content-type': 'application/octet-stream', 'content-length': count });
  for (let left = count; left > 0 && !response.destroyed; left -= CHUNK.length) {
    const chunk = left >= CHUNK.length ? CHUNK : CHUNK.subarray(0, left);
    if (!response.write(chunk)) await new Promise<void>((resolve) => onceDrained(response, resolve));
  }
  response.end();
}

function onceDrained(response: ServerResponse, resolve: () => void): void {
  const done = (): void => {
    response.off('drain', done);
    response.off('close', done);
    resolve();
  };
  response.on('drain', done);
  response.on('close', done);
}
