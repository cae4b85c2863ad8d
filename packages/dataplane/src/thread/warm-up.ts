/**
 * Serves clients of our own before the first real ones: V8 compiles code only after it has run for a while, and until then a fresh node
 * needs up to twice the time for everything. Nothing of it leaves this thread and the loopback interface.
 */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ListenerSpec } from '@flotilla/shared';
import type { RoutingTable } from '../routing/table.ts';
import { Http2Session } from '../http2/session.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { IDLE_OWNER, IDLE_USER, InnerBackend, type InnerProtocol, LOOPBACK } from './inner-backend.ts';
import { openRehearsal } from './rehearsal.ts';
import type { Rehearsal } from './rehearsal.ts';

/** Of each kind of listener at once. */
const CLIENTS_COUNT = 4;
/** Of each client, one after the other: with so many, the first thousand real connections cost little more than later ones. */
const CONNECTIONS_COUNT = 250;
const REQUESTS_PER_CONNECTION_COUNT = 2;
/** A handshake costs as much as many requests, and little of it is ours. */
const SECURE_CONNECTIONS_COUNT = 12;
const REQUESTS_PER_HANDSHAKE_COUNT = 50;
const DATAGRAMS_COUNT = 500;
const FIELDS = 'Host: localhost\r\nUser-Agent: warm-up\r\nAccept: */*\r\n';
const KEPT = `GET / HTTP/1.1\r\n${FIELDS}\r\n`;
const LAST = `GET / HTTP/1.1\r\n${FIELDS}Connection: close\r\n\r\n`;
const HTTP2_FIELDS = [':method', 'GET', ':scheme', 'https', ':path', '/', ':authority', 'localhost', 'accept', '*/*'];

/** Resolves after `maxMs` at the latest, with the numbers of requests that reached the inner backend. */
export async function warmUp(table: RoutingTable, maxMs: number): Promise<Record<InnerProtocol, number>> {
  const endMs = performance.now() + maxMs;
  const backend = new InnerBackend();
  let rehearsal: Rehearsal | null = null;
  try {
    rehearsal = await openRehearsal(table, await backend.start());
    const clients = rehearsal.listeners.flatMap((listener) => Array.from({ length: CLIENTS_COUNT }, () => listener));
    await Promise.all(clients.map(({ port, spec }, at) => visit(port, spec, { endMs, isOdd: at % 2 === 1 })));
  } finally {
    rehearsal?.close();
    backend.close();
  }
  return backend.answered;
}

/** One connection after the other. */
async function visit(port: number, spec: ListenerSpec, visitor: { endMs: number; isOdd: boolean }): Promise<void> {
  if (spec.protocol === 'udp') return visitByUdp(port, visitor.endMs - performance.now());
  const isSecure = spec.protocol === 'https';
  const alpn = spec.tls?.alpn ?? [];
  const speaksHttp2 = alpn.includes('h2') && (visitor.isOdd || !alpn.includes('http/1.1'));
  const connectionsCount = isSecure ? SECURE_CONNECTIONS_COUNT : CONNECTIONS_COUNT;
  for (let count = 0; count < connectionsCount; count++) {
    const leftMs = visitor.endMs - performance.now();
    if (leftMs <= 0) return;
    await (isSecure ? visitSecure(port, speaksHttp2, leftMs) : visitPlain(port, leftMs));
  }
}

async function visitByUdp(port: number, leftMs: number): Promise<void> {
  if (leftMs <= 0) return;
  const socket = createSocket('udp4');
  const { promise, resolve } = Promise.withResolvers<void>();
  const limit = setTimeout(resolve, leftMs);
  let left = DATAGRAMS_COUNT;
  const ask = (): void => (left-- > 0 ? socket.send(KEPT) : resolve());
  socket
    .on('message', ask)
    .on('connect', ask)
    .on('error', () => resolve());
  socket.connect(port, LOOPBACK);
  await promise;
  clearTimeout(limit);
  socket.close();
}

function visitPlain(port: number, leftMs: number): Promise<void> {
  const ask = asking(REQUESTS_PER_CONNECTION_COUNT);
  const socket = dialPlain({ host: LOOPBACK, port }, () => ask(socket));
  socket.once('connect', () => ask(socket));
  return closed(socket, leftMs);
}

function visitSecure(port: number, speaksHttp2: boolean, leftMs: number): Promise<void> {
  const ALPNProtocols = [speaksHttp2 ? 'h2' : 'http/1.1'];
  // To ourselves: whatever name the certificate has.
  const socket = connectTls({ host: LOOPBACK, port, ALPNProtocols, rejectUnauthorized: false });
  const ask = asking(REQUESTS_PER_HANDSHAKE_COUNT);
  socket.once('secureConnect', () => {
    if (speaksHttp2) askByHttp2(socket);
    else ask(socket.on('data', () => ask(socket)));
  });
  return closed(socket, leftMs);
}

/** The next request, each time it is called, and then the end of the connection. */
function asking(count: number): (socket: Socket) => void {
  let left = count;
  return (socket) => {
    if (left-- > 0) socket.write(left === 0 ? LAST : KEPT, 'latin1');
    else socket.end();
  };
}

function askByHttp2(socket: Socket): void {
  let left = REQUESTS_PER_HANDSHAKE_COUNT;
  const ask = (): void => {
    if (left-- > 0) session.open(IDLE_USER).headers(HTTP2_FIELDS, true);
    else session.goaway();
  };
  const owner = { ...IDLE_OWNER, settled: ask, released: ask };
  const session = new Http2Session(socket, 'client', { owner, nowMs: () => performance.now() });
  socket.on('data', (chunk: Buffer) => session.receive(chunk));
  session.start();
}

/** Whatever became of it. */
function closed(socket: Socket, leftMs: number): Promise<void> {
  return new Promise((resolve) => {
    const limit = setTimeout(() => socket.destroy(), leftMs);
    socket.on('error', () => socket.destroy());
    socket.on('end', () => socket.destroy());
    socket.once('close', () => {
      clearTimeout(limit);
      resolve();
    });
  });
}
