/** Backends and clients for HTTP/1.1 and HTTP/2, whose responses and departures a test decides one by one. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, request, type ServerResponse } from 'node:http';
import {
  type ClientHttp2Session,
  constants,
  createServer as createHttp2Server,
  type Http2ServerRequest,
  Http2ServerResponse,
} from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { readHttp2Response } from './http2-peers.ts';

/** A whole request that has reached a backend. */
export interface Arrival {
  readonly backend: string;
  readonly path: string;
  readonly body: string;
  /** False once the backend has responded, or the proxy has cancelled the request. */
  isOpen: boolean;
  /** The body of the response is the name of the backend. */
  respond(status?: number, trailers?: Record<string, string>): void;
  reset(): void;
}

/** Returns the backend's port. With HTTP/1.1, no connection is reused, so that a reset never looks like a stale one. */
export async function startScriptedBackend(
  backend: string,
  isHttp2: boolean,
  onArrival: (arrival: Arrival) => void,
): Promise<number> {
  const serve = (incoming: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse) => {
    let body = '';
    incoming.setEncoding('latin1');
    incoming.on('data', (chunk: string) => (body += chunk)).on('error', () => {});
    incoming.on('end', () => {
      const arrival: Arrival = {
        backend,
        path: incoming.url ?? '',
        body,
        isOpen: true,
        respond(status = 200, trailers) {
          arrival.isOpen = false;
          response.statusCode = status;
          if (!isHttp2) response.setHeader('connection', 'close');
          response.setHeader('content-type', incoming.headers['content-type'] ?? 'text/plain');
          if (trailers !== undefined) response.addTrailers(trailers);
          response.end(backend);
        },
        reset() {
          if (response instanceof Http2ServerResponse) response.stream.close(constants.NGHTTP2_INTERNAL_ERROR);
          else incoming.socket.resetAndDestroy();
        },
      };
      response.on('close', () => (arrival.isOpen = false));
      onArrival(arrival);
    });
  };
  const server = isHttp2 ? createHttp2Server(serve) : createServer(serve);
  const sockets: Socket[] = [];
  server.on('connection', (socket: Socket) => sockets.push(socket));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

export interface Call {
  readonly path?: string;
  readonly method?: string;
  readonly host?: string;
  /** The address in X-Forwarded-For. */
  readonly client?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** The status is 0 if there was no response. */
export interface Result {
  readonly status: number;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
}

export interface PendingCall {
  readonly result: Promise<Result>;
  /** Resets the connection or the stream. */
  leave(): void;
}

const fieldsOf = ({ client, headers }: Call) => ({ ...headers, ...(client && { 'x-forwarded-for': client }) });

export function callHttp1(port: number, call: Call): PendingCall {
  const { path = '/', method = 'GET', host = 'a', body } = call;
  const outgoing = request({
    host: '127.0.0.1',
    port,
    path,
    method,
    headers: { host, ...fieldsOf(call) },
    agent: false,
  });
  const result = new Promise<Result>((resolve) => {
    outgoing.on('error', () => resolve({ status: 0, body: '', headers: {} }));
    outgoing.on('response', (response) => {
      let text = '';
      response.on('data', (chunk: Buffer) => (text += chunk.toString())).on('error', () => {});
      response.on('close', () => resolve({ status: response.statusCode ?? 0, body: text, headers: response.headers }));
    });
  });
  outgoing.end(body);
  return { result, leave: () => void outgoing.socket?.resetAndDestroy() };
}

export function callHttp2(session: ClientHttp2Session, call: Call): PendingCall {
  const { path = '/', method = 'GET', host = 'a', body } = call;
  const fields = { ':path': path, ':method': method, ':authority': host, ...fieldsOf(call) };
  const stream = session.request(fields, { endStream: body === undefined });
  if (body !== undefined) stream.end(body);
  const result = readHttp2Response(stream).then((response) => ({
    ...response,
    status: response.headers[':status'] ?? 0,
  }));
  return { result, leave: () => stream.close(constants.NGHTTP2_CANCEL) };
}
