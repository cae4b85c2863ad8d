/**
 * Compares the cost of connections with HAProxy's. Takes about half a minute.
 *
 *   ./scripts/with-node node bench/connections.ts [--only haproxy,flotilla] [--rounds 3] [--seconds 1]
 *       [--parts websocket,download,tls-download,flood] [--websockets 1500] [--downloads 100]
 *
 * - websocket: resident memory per idle WebSocket over TLS.
 * - download, tls-download: resident memory per download whose client has stopped reading. The kernel's socket buffers
 *   are not included; they take up to 10 MiB per download.
 * - flood: p99 latency on established TLS connections, alone and while another client starts full handshakes as fast as
 *   the proxy responds. That client abandons them, so that it needs little CPU time and can saturate the proxy.
 *
 * Each part starts a new proxy, so that it cannot reuse memory that an earlier part has freed. `flotilla:VALUE` is a
 * node with FLOTILLA_PROXY_IO=VALUE. The proxy runs on core 0, everything else on core 1.
 * Needs haproxy, nginx, h2load (nghttp2), openssl and ports 8102-8510, 9001-9023, 17410, 17510 of 127.0.0.1.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { paced } from './harness/load.ts';
import { flotilla, haproxy, TLS_OFFSET } from './harness/peers.ts';
import { ORIGIN_PORTS, residentMiB, serves, spread, Testbed } from './harness/testbed.ts';
import type { Contestant } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'haproxy,flotilla' },
    parts: { type: 'string', default: 'websocket,download,tls-download,flood' },
    websockets: { type: 'string', default: '1500' },
    downloads: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1' },
  },
});
const WEBSOCKET_KEY = Buffer.alloc(16, 1).toString('base64');
/** RFC 6455, section 1.3. */
const WEBSOCKET_ACCEPT = createHash('sha1')
  .update(`${WEBSOCKET_KEY}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`)
  .digest('base64');
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';
/** Larger than all socket buffers between the origin and the client. */
const DOWNLOAD = Buffer.alloc(64 * 2 ** 20);
const OPENING_AT_ONCE = 25;
/** Time for the buffers along a stalled download to fill. */
const SETTLE_MS = 500;
const ESTABLISHED = { connections: 16, perSecond: 1000 };
const FLOOD_CONNECTIONS = 64;
/** The content type of a TLS record with handshake messages. */
const HANDSHAKE_RECORD = 22;
const secureContext = createSecureContext({ ecdhCurve: 'X25519' });

interface Kind {
  readonly title: string;
  readonly count: number;
  readonly tls: boolean;
  readonly fields: string;
  readonly path: string;
  readonly status: number;
}

const download = { count: Number(values.downloads), fields: '', path: '/download', status: 200 };
const KINDS: Readonly<Record<string, Kind>> = {
  websocket: {
    title: 'memory per idle TLS WebSocket',
    count: Number(values.websockets),
    tls: true,
    fields: `${UPGRADE}Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${WEBSOCKET_KEY}\r\n`,
    path: '/',
    status: 101,
  },
  download: { ...download, title: 'memory per stalled download', tls: false },
  'tls-download': { ...download, title: 'memory per stalled TLS download', tls: true },
};

/** Starts origins that accept WebSockets, which nginx cannot. */
function startOrigins(): Promise<Server[]> {
  const started = ORIGIN_PORTS.map(async (port) => {
    const server = createServer(({ url }, response) => response.end(url === download.path ? DOWNLOAD : ''));
    server.on('upgrade', (_, socket) => {
      socket
        .on('error', () => socket.destroy())
        .on('end', () => socket.destroy())
        .resume();
      socket.write(`HTTP/1.1 101 Switching Protocols\r\n${UPGRADE}Sec-WebSocket-Accept: ${WEBSOCKET_ACCEPT}\r\n\r\n`);
    });
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return server;
  });
  return Promise.all(started);
}

/** Opens a connection, sends a request, and stops reading when the response begins. */
async function hold(port: number, { tls, fields, path, status }: Kind): Promise<Socket> {
  const host = '127.0.0.1';
  const socket = tls
    ? connectTls({ host, port: port + TLS_OFFSET, servername: 'localhost', secureContext, rejectUnauthorized: false })
    : connect(port, host);
  socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n${fields}\r\n`);
  await once(socket, 'readable');
  const line = String(socket.read('HTTP/1.1 200'.length));
  if (line !== `HTTP/1.1 ${status}`) throw new Error(`expected status ${status}, but received ${line}`);
  return socket;
}

async function kibPerConnection(pid: number, port: number, kind: Kind): Promise<number> {
  const sockets: Socket[] = [];
  const grow = async (count: number): Promise<number> => {
    for (let left = count; left > 0; left -= OPENING_AT_ONCE) {
      const opening = Array.from({ length: Math.min(left, OPENING_AT_ONCE) }, () => hold(port, kind));
      sockets.push(...(await Promise.all(opening)));
    }
    await sleep(SETTLE_MS);
    return residentMiB(pid) * 1024;
  };
  try {
    // The first connections also pay for compiled code and for buffers that all connections share.
    const beforeKiB = await grow(Math.ceil(kind.count / 4));
    return ((await grow(kind.count)) - beforeKiB) / kind.count;
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

function clientHello(): Promise<Buffer> {
  return new Promise((resolve) => {
    const socket = new Duplex({ read: () => undefined, write: resolve });
    connectTls({ socket, servername: 'localhost', secureContext });
  });
}

/** Starts handshakes and drops each when the server has done its key exchange and signature. Returns their rate. */
async function abandonHandshakes(port: number, seconds: number): Promise<number> {
  const hello = await clientHello();
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  const repeat = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const socket = connect(port, '127.0.0.1');
      socket.write(hello);
      const [response] = (await once(socket, 'data')) as [Buffer];
      socket.resetAndDestroy();
      if (response[0] !== HANDSHAKE_RECORD) throw new Error('the proxy rejected a handshake');
      if (performance.now() < endMs) count += 1;
    }
  };
  await Promise.all(Array.from({ length: FLOOD_CONNECTIONS }, repeat));
  return count / seconds;
}

async function flood(port: number): Promise<Record<string, string>> {
  const url = `https://localhost:${port + TLS_OFFSET}/`;
  const seconds = Number(values.seconds);
  const p99 = (): Promise<number> => paced(url, seconds, ESTABLISHED.connections, ESTABLISHED.perSecond);
  const duringFlood = async (): Promise<{ readonly p99Ms: number; readonly perSecond: number }> => {
    // The flood begins when the measured connections are established, within the part that `paced` leaves out.
    const flooding = sleep(150 * seconds).then(() => abandonHandshakes(port + TLS_OFFSET, 0.85 * seconds));
    const [p99Ms, perSecond] = await Promise.all([p99(), flooding]);
    return { p99Ms, perSecond };
  };
  // Warm up the JIT compiler.
  await duringFlood();
  const quietMs = await p99();
  const rounds = [];
  for (let round = 0; round < Number(values.rounds); round += 1) rounds.push(await duringFlood());
  return {
    'p99 of established TLS connections': `${quietMs.toFixed(1)} ms`,
    '… during a flood of handshakes': spread(
      rounds.map(({ p99Ms }) => p99Ms),
      1,
      ' ms',
    ),
    '… handshakes of that flood': spread(
      rounds.map(({ perSecond }) => perSecond),
      0,
      '/s',
    ),
  };
}

// Ignore the machine's openssl.cnf, which could make HAProxy use a slower key exchange than Flotilla.
process.env['OPENSSL_CONF'] = '/dev/null';
const parts = values.parts.split(',');
const unknown = parts.find((part) => part !== 'flood' && !(part in KINDS));
if (unknown !== undefined) throw new Error(`Unknown part ${unknown}. Use ${Object.keys(KINDS).join(', ')} or flood.`);
execFileSync('taskset', ['-apc', '1', String(process.pid)], { stdio: 'ignore' });
const testbed = new Testbed();
const table: Record<string, Record<string, string>> = {};

/** Starts each proxy afresh, measures it, and adds the results to the table that is printed at the end. */
async function compare(
  contestants: readonly Contestant[],
  measure: (pid: number, port: number) => Promise<Record<string, string>>,
): Promise<void> {
  for (const contestant of contestants)
    await testbed.during(contestant, '0', async (pid) => {
      const { name, port } = contestant;
      await waitFor(`a response from ${name}`, () => serves(port));
      for (const [row, cell] of Object.entries(await measure(pid, port))) {
        table[row] = { ...table[row], [name]: cell };
        console.error(`${name}, ${row}: ${cell}`);
      }
    });
}

try {
  const tls = testbed.certificate();
  const contestants = values.only
    .split(',')
    .map((name) => (name === 'haproxy' ? haproxy(testbed, tls) : flotilla(name)));
  const origins = await startOrigins();
  try {
    for (const kind of parts.flatMap((part) => KINDS[part] ?? []))
      await compare(contestants, async (pid, port) => ({
        [kind.title]: `${(await kibPerConnection(pid, port, kind)).toFixed(0)} KiB`,
      }));
  } finally {
    for (const origin of origins) origin.close().closeAllConnections();
  }
  if (parts.includes('flood')) {
    await testbed.startOrigin();
    await compare(contestants, (_, port) => flood(port));
  }
} finally {
  await testbed.close();
}
console.table(table);
