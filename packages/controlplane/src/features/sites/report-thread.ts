/**
 * Serves the message of this node to other sites, and nothing else. It is a thread of its own, so that a large change
 * of the configuration does not look like a dead site, and so that unknown clients cannot delay Raft.
 */
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { type SiteKey, TLS_OPTIONS } from './keys.ts';
import {
  HANDSHAKE_TIMEOUT_MS,
  HANDSHAKES_MAX_COUNT,
  KEEP_ALIVE_MS,
  READER_HEADER,
  REPORT_PATH,
  STALL_MAX_MS,
} from './limits.ts';

export interface ReportListen {
  readonly host: string;
  readonly port: number;
  readonly keys: readonly SiteKey[];
}

export interface ToReportThread {
  /** Present if it has changed, or if listening has failed. */
  readonly listen?: ReportListen;
  readonly gossip: string;
  /** When `gossip` was built, on the clock of `process.hrtime`. */
  readonly builtNs: bigint;
}

/** Counts the messages that were served. */
const served = workerData as Int32Array;
let latest: ToReportThread | undefined;
let close = (): void => undefined;

parentPort?.on('message', (message: ToReportThread) => {
  latest = message;
  if (message.listen !== undefined) listen(message.listen);
});

/** A new server also ends the connections and session tickets of keys that were removed. */
function listen({ host, port, keys }: ReportListen): void {
  close();
  const pskCallback = (_socket: unknown, identity: string) =>
    keys.find((key) => key.identity === identity)?.psk ?? null;
  const options = { ...TLS_OPTIONS, pskCallback, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
  const server = createServer({ ...options, keepAliveTimeout: KEEP_ALIVE_MS }, ({ method, url, headers }, response) => {
    const delayMs = Math.ceil(Number(process.hrtime.bigint() - (latest?.builtNs ?? 0n)) / 1e6);
    if (method !== 'GET' || url !== REPORT_PATH) return void response.writeHead(404).end();
    if (delayMs > STALL_MAX_MS) return void response.writeHead(503).end();
    Atomics.add(served, 0, 1);
    if (READER_HEADER in headers) parentPort?.postMessage({ reader: headers[READER_HEADER] });
    response.setHeader('content-type', 'application/json').end(`{"delayMs":${delayMs},"gossip":${latest?.gossip}}`);
  });
  const handshakes = limitHandshakes(server);
  server.on('error', (error) => parentPort?.postMessage(error.message));
  server.listen({ host, port, exclusive: true }, () => parentPort?.postMessage(''));
  close = () => {
    server.close().closeAllConnections();
    for (const socket of handshakes.values()) socket.destroy();
  };
}

/** Closes the oldest unauthenticated connection instead of refusing new ones, which would lock out the other sites. */
function limitHandshakes(server: Server): ReadonlyMap<string, Socket> {
  const pending = new Map<string, Socket>();
  const keyOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
  server.on('connection', (socket: Socket) => {
    const key = keyOf(socket);
    pending.set(key, socket);
    socket.once('close', () => pending.get(key) === socket && pending.delete(key));
    if (pending.size <= HANDSHAKES_MAX_COUNT) return;
    for (const [oldestKey, oldest] of pending.entries().take(1)) {
      pending.delete(oldestKey);
      oldest.destroy();
    }
  });
  server.on('secureConnection', (socket) => pending.delete(keyOf(socket)));
  return pending;
}
