/**
 * Serves or holds long-lived connections on a machine of a test network.
 *
 * `serve PORT ADDRESS…` runs an echo server on TCP, and on UDP at each address. A TCP client that first sends `d`
 * receives an endless download instead.
 *
 * `hold HOST PORT COUNT KIND` keeps connections open and reports at the end which ones broke. Depending on KIND, they
 * send frequently, rarely, over UDP, or download.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer, isIPv6, type Socket } from 'node:net';

export type StreamKind = 'echo' | 'idle' | 'udp' | 'download';

/**
 * Benchmarks and release runs send densely. An ordinary test run sends less, because 250 dense streams take half a
 * core, and on a busy machine the starved servers then accept no connection within the timeout.
 */
const IS_DENSE = process.env['VITEST'] === undefined || process.env['FLOTILLA_TEST_RELEASE'] === '1';
const ECHO_INTERVAL_MS = IS_DENSE ? 50 : 150;
const SEND_INTERVAL_MS: Readonly<Record<StreamKind, number>> = {
  echo: ECHO_INTERVAL_MS,
  udp: ECHO_INTERVAL_MS,
  idle: 25_000,
  download: 0,
};
const TIMEOUT_MS = 10_000;
const SLOW_MS = 200;
const DOWNLOAD = 'd';
const CHUNK = Buffer.alloc(4_096, DOWNLOAD);
const CHUNK_INTERVAL_MS = IS_DENSE ? 5 : 25;

export interface StreamReport {
  readonly opened: number;
  /** The number of broken connections, by reason. */
  readonly broken: Readonly<Record<string, number>>;
  readonly echoes: number;
  /** The longest time that a connection had to wait for data, once it was open. */
  readonly longestGapMs: number;
}

/** The interface that TCP and UDP connections share. */
interface Transport {
  send(text: string): void;
  close(): void;
}

interface Events {
  readonly onData: (bytes: number) => void;
  readonly onOver: (reason: string) => void;
}

function openTcp(host: string, port: number, { onData, onOver }: Events): Transport {
  const socket = connect({ host, port });
  socket.on('data', (bytes) => onData(bytes.length));
  socket.on('error', (error: NodeJS.ErrnoException) => onOver(error.code ?? error.message));
  socket.on('end', () => onOver('closed'));
  return { send: (text) => void socket.write(text), close: () => socket.destroy() };
}

function openUdp(host: string, port: number, { onData, onOver }: Events): Transport {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  socket.on('message', (bytes) => onData(bytes.length));
  socket.on('error', (error: NodeJS.ErrnoException) => onOver(error.code ?? error.message));
  return { send: (text) => socket.send(text, port, host), close: () => socket.close() };
}

function hold(host: string, port: number, { count, kind }: { count: number; kind: StreamKind }): void {
  let opened = 0;
  let echoes = 0;
  let settled = 0;
  let longestGapMs = 0;
  let isFinished = false;
  const broken: Record<string, number> = {};
  const settle = (): void => {
    if (++settled === count) process.send?.('open');
  };
  /** One function per connection that returns how long it has been waiting for a response. */
  const waits: (() => number)[] = [];
  const start = (): void => {
    /** When the connection started waiting for a response, or 0 if it is not waiting. */
    let waitingSinceMs = 0;
    let state: 'opening' | 'open' | 'over' = 'opening';
    const onData = (bytes: number): void => {
      const nowMs = performance.now();
      echoes += bytes;
      if (state === 'open' && waitingSinceMs > 0 && !isFinished)
        longestGapMs = Math.max(longestGapMs, nowMs - waitingSinceMs);
      waitingSinceMs = kind === 'download' ? nowMs : 0;
      if (state !== 'opening') return;
      state = 'open';
      opened++;
      settle();
    };
    const onOver = (reason: string): void => {
      if (state === 'over') return;
      if (state === 'opening') settle();
      state = 'over';
      clearInterval(sendTimer);
      clearInterval(timeoutTimer);
      transport.close();
      if (!isFinished) broken[reason] = (broken[reason] ?? 0) + 1;
    };
    const transport = (kind === 'udp' ? openUdp : openTcp)(host, port, { onData, onOver });
    const send = (): void => {
      if (waitingSinceMs === 0) waitingSinceMs = performance.now();
      transport.send(kind === 'download' ? DOWNLOAD : 'x');
    };
    send();
    const sendTimer = kind === 'download' ? undefined : setInterval(send, SEND_INTERVAL_MS[kind]);
    const waitMs = (): number => (waitingSinceMs === 0 || state === 'over' ? 0 : performance.now() - waitingSinceMs);
    const timeoutTimer = setInterval(() => (waitMs() > TIMEOUT_MS ? onOver('timeout') : undefined), TIMEOUT_MS / 10);
    waits.push(waitMs);
  };
  for (let at = 0; at < count; at++) start();
  const end = (): void => {
    // Wait until slow connections recover or time out. Otherwise a hung connection would be reported as healthy.
    if (waits.some((waitMs) => waitMs() > SLOW_MS)) return void setTimeout(end, SLOW_MS);
    isFinished = true;
    const report: StreamReport = { opened, broken, echoes, longestGapMs: Math.round(longestGapMs) };
    process.send?.(report, () => process.exit());
  };
  process.on('message', end);
}

function serve(socket: Socket): void {
  socket.on('error', () => undefined);
  socket.once('data', (first) => {
    if (first.toString() !== DOWNLOAD) {
      socket.write(first);
      socket.pipe(socket);
      return;
    }
    const timer = setInterval(() => (socket.writableNeedDrain ? undefined : socket.write(CHUNK)), CHUNK_INTERVAL_MS);
    socket.on('close', () => clearInterval(timer));
  });
}

function serveUdp(port: number, host: string): void {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  socket.on('message', (bytes, from) => socket.send(bytes, from.port, from.address));
  socket.bind(port, host);
}

const [mode, ...args] = process.argv.slice(2);
process.on('disconnect', () => process.exit());
if (mode === 'serve') {
  const [port, ...addresses] = args;
  for (const address of addresses) serveUdp(Number(port), address);
  createServer(serve).listen(Number(port), () => process.send?.('open'));
} else {
  const [host = '', port, count, kind = 'echo'] = args;
  hold(host, Number(port), { count: Number(count), kind: kind as StreamKind });
}
