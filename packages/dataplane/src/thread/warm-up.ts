/**
 * Sends synthetic traffic through a new proxy thread before it serves real clients. V8 optimizes code only after it has
 * run for a while, and until then requests take up to twice as long. The traffic stays within this thread and the
 * loopback interface.
 */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ListenerSpec } from '@flotilla/shared';
import type { RoutingTable } from '../routing/table.ts';
import { Http2Session } from '../http2/session.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { NOOP_OWNER, NOOP_USER, WarmUpBackend, type WarmUpProtocol, LOOPBACK } from './warm-up-backend.ts';
import { openWarmUpListeners } from './warm-up-listeners.ts';
import type { WarmUpListeners } from './warm-up-listeners.ts';

/** Concurrent clients per kind of listener. */
const CLIENTS_COUNT = 4;
/**
 * Sequential connections per client. With this many, the first 1,000 real connections cost little more than later ones.
 */
const CONNECTIONS_COUNT = 250;
const REQUESTS_PER_CONNECTION_COUNT = 2;
/** Use few TLS connections, because a handshake is expensive and runs little of our code. */
const SECURE_CONNECTIONS_COUNT = 12;
const REQUESTS_PER_HANDSHAKE_COUNT = 50;
const DATAGRAMS_COUNT = 500;
const FIELDS = 'Host: localhost\r\nUser-Agent: warm-up\r\nAccept: */*\r\n';
const KEEP_ALIVE_REQUEST = `GET / HTTP/1.1\r\n${FIELDS}\r\n`;
const CLOSING_REQUEST = `GET / HTTP/1.1\r\n${FIELDS}Connection: close\r\n\r\n`;
const HTTP2_FIELDS = [':method', 'GET', ':scheme', 'https', ':path', '/', ':authority', 'localhost', 'accept', '*/*'];

/** Resolves within `maxMs` with the number of requests that reached the warm-up backend, by protocol. */
export async function warmUp(table: RoutingTable, maxMs: number): Promise<Record<WarmUpProtocol, number>> {
  const endMs = performance.now() + maxMs;
  const backend = new WarmUpBackend();
  let copies: WarmUpListeners | null = null;
  try {
    copies = await openWarmUpListeners(table, await backend.start());
    const clients = copies.listeners.flatMap((listener) => Array.from({ length: CLIENTS_COUNT }, () => listener));
    await Promise.all(clients.map(({ port, spec }, index) => runClient(port, spec, { endMs, isOdd: index % 2 === 1 })));
  } finally {
    copies?.close();
    backend.close();
  }
  return backend.served;
}

/** Runs one client, which opens connections sequentially until it is done or time runs out. */
async function runClient(port: number, spec: ListenerSpec, client: { endMs: number; isOdd: boolean }): Promise<void> {
  if (spec.protocol === 'udp') return runUdpClient(port, client.endMs - performance.now());
  const isSecure = spec.protocol === 'https';
  const alpn = spec.tls?.alpn ?? [];
  const speaksHttp2 = alpn.includes('h2') && (client.isOdd || !alpn.includes('http/1.1'));
  const connectionsCount = isSecure ? SECURE_CONNECTIONS_COUNT : CONNECTIONS_COUNT;
  for (let count = 0; count < connectionsCount; count++) {
    const leftMs = client.endMs - performance.now();
    if (leftMs <= 0) return;
    await (isSecure ? runTlsConnection(port, speaksHttp2, leftMs) : runPlainConnection(port, leftMs));
  }
}

async function runUdpClient(port: number, leftMs: number): Promise<void> {
  if (leftMs <= 0) return;
  const socket = createSocket('udp4');
  const { promise, resolve } = Promise.withResolvers<void>();
  const limit = setTimeout(resolve, leftMs);
  let left = DATAGRAMS_COUNT;
  const sendNext = (): void => (left-- > 0 ? socket.send(KEEP_ALIVE_REQUEST) : resolve());
  socket
    .on('message', sendNext)
    .on('connect', sendNext)
    .on('error', () => resolve());
  socket.connect(port, LOOPBACK);
  await promise;
  clearTimeout(limit);
  socket.close();
}

function runPlainConnection(port: number, leftMs: number): Promise<void> {
  const sendNext = requestSender(REQUESTS_PER_CONNECTION_COUNT);
  const socket = dialPlain({ host: LOOPBACK, port }, () => sendNext(socket));
  socket.once('connect', () => sendNext(socket));
  return waitForClose(socket, leftMs);
}

function runTlsConnection(port: number, speaksHttp2: boolean, leftMs: number): Promise<void> {
  const ALPNProtocols = [speaksHttp2 ? 'h2' : 'http/1.1'];
  // The server is this thread, so there is no need to verify its certificate.
  const socket = connectTls({ host: LOOPBACK, port, ALPNProtocols, rejectUnauthorized: false });
  const sendNext = requestSender(REQUESTS_PER_HANDSHAKE_COUNT);
  socket.once('secureConnect', () => {
    if (speaksHttp2) sendHttp2Requests(socket);
    else sendNext(socket.on('data', () => sendNext(socket)));
  });
  return waitForClose(socket, leftMs);
}

/** Returns a function that sends the next request on each call, and closes the connection after `count` requests. */
function requestSender(count: number): (socket: Socket) => void {
  let left = count;
  return (socket) => {
    if (left-- > 0) socket.write(left === 0 ? CLOSING_REQUEST : KEEP_ALIVE_REQUEST, 'latin1');
    else socket.end();
  };
}

function sendHttp2Requests(socket: Socket): void {
  let left = REQUESTS_PER_HANDSHAKE_COUNT;
  const sendNext = (): void => {
    if (left-- > 0) session.open(NOOP_USER).headers(HTTP2_FIELDS, true);
    else session.goaway();
  };
  const owner = { ...NOOP_OWNER, settingsReceived: sendNext, released: sendNext };
  const session = new Http2Session(socket, 'client', { owner, nowMs: () => performance.now() });
  socket.on('data', (chunk: Buffer) => session.receive(chunk));
  session.start();
}

/** Resolves when the socket closes for any reason, and destroys it after `leftMs`. */
function waitForClose(socket: Socket, leftMs: number): Promise<void> {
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
