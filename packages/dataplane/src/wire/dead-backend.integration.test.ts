/** Cuts off a backend's machine in a network namespace, and waits for the kernel's real timers to end its streams. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';

const [DEAD_PORT, LIVE_PORT] = [9100, 9200];
/** The kernel would retransmit for a quarter of an hour. */
const LIMIT_MS = 150_000;

const program = `(async () => {
  const { execFileSync } = require('node:child_process');
  const { once } = require('node:events');
  const [http, http2] = [require('node:http'), require('node:http2')];
  const { waitFor } = await import('${import.meta.resolve('@flotilla/shared/testing')}');
  const { startProxyThreads } = await import('${import.meta.resolve('../testing/proxy-threads.ts')}');
  const specs = await import('${import.meta.resolve('../testing/snapshots.ts')}');
  const ports = [${DEAD_PORT}, ${LIVE_PORT}];
  for (const port of ports) {
    // The backend never reads from a WebSocket.
    const switched = 'HTTP/1.1 101 Switching Protocols\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\n\\r\\n';
    http.createServer().on('upgrade', (_, socket) => socket.write(switched)).listen(port);
    const head = { 'content-type': 'application/grpc' };
    http2.createServer().on('stream', (stream) => stream.on('error', () => {}).resume().respond(head)).listen(port + 1);
  }
  const pools = ports.flatMap((port) => [port, port + 1]).map((port, slot) => {
    const pool = specs.poolSpec('p' + port, { backends: [specs.backendSpec('b1', { port, slot })] });
    return { ...pool, upstream: { ...pool.upstream, protocol: port % 2 ? 'h2c' : 'http1' } };
  });
  const routes = pools.map(({ name }) => specs.routeTo(name, { path: '/' + name }));
  await startProxyThreads().apply(specs.routingSnapshot({ listeners: [specs.listenerSpec('web', { routes })], pools }));

  const openWebSocket = async (port) => {
    const headers = { connection: 'Upgrade', upgrade: 'websocket' };
    return (await once(http.get('http://127.0.0.1:8080/p' + port, { headers, agent: false }), 'upgrade'))[1];
  };
  const openGrpc = async (port) => {
    const headers = { ':method': 'POST', ':path': '/p' + (port + 1), 'content-type': 'application/grpc' };
    const stream = http2.connect('http://127.0.0.1:8080').request(headers);
    await once(stream, 'response');
    return stream;
  };
  // The live streams come first, so that their timers expire before those of the dead ones.
  const streams = {
    'live idle WebSocket': await openWebSocket(${LIVE_PORT}),
    'live congested WebSocket': await openWebSocket(${LIVE_PORT}),
    'live idle gRPC': await openGrpc(${LIVE_PORT}),
    'dead idle WebSocket': await openWebSocket(${DEAD_PORT}),
    'dead sending WebSocket': await openWebSocket(${DEAD_PORT}),
    'dead sending gRPC': await openGrpc(${DEAD_PORT}),
  };
  const open = new Set(Object.keys(streams));
  for (const [name, stream] of Object.entries(streams))
    for (const event of ['error', 'end', 'close']) stream.resume().on(event, () => open.delete(name));
  streams['live congested WebSocket'].write(Buffer.alloc(50_000_000));
  const dead = '{ ${DEAD_PORT}, ${DEAD_PORT + 1} }';
  const rules = 'type filter hook input priority 0; tcp dport ' + dead + ' drop; tcp sport ' + dead + ' drop;';
  execFileSync('nft', ['table ip off { chain input { ' + rules + ' }; }']);
  setInterval(() => [...open].filter((name) => name.includes('sending')).forEach((name) => streams[name].write('ping')), 1_000);
  const haveEnded = () => ![...open].some((name) => name.startsWith('dead'));
  await waitFor('the end of the streams', haveEnded, { timeoutMs: ${LIMIT_MS} });
  console.log([...open].join(', '));
  process.exit();
})()`;

test(
  'ends the idle and the sending streams to a dead machine, and none to a live one',
  async (context) => {
    skipUnlessRuns(context, 'root and nftables', ['unshare', '-n', 'nft', 'list', 'tables']);
    const command = ['-n', 'sh', '-ec', 'ip link set lo up; exec "$0" -e "$1"', process.execPath, program];
    const { stdout } = await promisify(execFile)('unshare', command, { timeout: LIMIT_MS });
    expect(stdout).toBe('live idle WebSocket, live congested WebSocket, live idle gRPC\n');
  },
  LIMIT_MS + 10_000,
);
