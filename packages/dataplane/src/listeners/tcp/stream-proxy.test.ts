/** Tests TCP and TLS passthrough on real proxy threads, including limits and the PROXY protocol. */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import type { ListenerSpec, PoolSpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import type { TestProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';
import { untilSteady } from '../../testing/until-steady.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function listen(onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => socket.destroy());
    cleanups.push(() => socket.destroy());
    onSocket(socket);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

const echo = (): Promise<number> => listen((socket) => socket.pipe(socket));

async function start(
  ports: readonly number[],
  settings: { listener?: Partial<ListenerSpec>; pool?: Partial<PoolSpec>; threads?: number } = {},
): Promise<{ threads: TestProxyThreads; port: number }> {
  const threads = startProxyThreads({ count: settings.threads ?? 1 });
  cleanups.push(() => threads.close());
  const [port = 0] = await freePorts(1);
  const backends = ports.map((backendPort, slot) => backendSpec(`b${slot + 1}`, { port: backendPort, slot }));
  const snapshot = routingSnapshot({
    listeners: [listenerSpec('raw', { port, protocol: 'tcp', routes: [routeTo('app')], ...settings.listener })],
    pools: [poolSpec('app', { backends, ...settings.pool })],
  });
  await threads.apply(snapshot);
  return { threads, port };
}

async function dial(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
  socket.on('error', () => {});
  cleanups.push(() => socket.destroy());
  // The proxy thread can accept the connection and reset it before this thread sees that it was established.
  await once(socket, 'connect').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ECONNRESET') throw error;
  });
  return socket;
}

/** Resolves when the proxy has ended the connection, by FIN or by reset. */
async function ended(socket: Socket): Promise<void> {
  if (socket.destroyed) return;
  socket.resume();
  await new Promise((resolve) => void socket.once('end', resolve).once('close', resolve));
}

async function readAll(socket: Socket): Promise<Buffer> {
  const parts: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => parts.push(chunk));
  await once(socket, 'end');
  return Buffer.concat(parts);
}

async function errorsOf(threads: TestProxyThreads): Promise<string[]> {
  return (await threads.threads[0]!.stats()).errors.map(([, reason]) => reason);
}

describe('tcp', () => {
  test('echoes 32 MiB intact across a half-close', async () => {
    const { port } = await start([await echo()]);
    const socket = await dial(port);
    const sent = randomBytes(32 * 1024 * 1024);
    const received = readAll(socket);
    socket.end(sent);
    expect(
      createHash('sha256')
        .update(await received)
        .digest('hex'),
    ).toBe(createHash('sha256').update(sent).digest('hex'));
  });

  test('delivers all data to a backend that half-closes first and reads late', async () => {
    // Use many sizes, since the point at which data stays in the proxy instead of the kernel depends on the machine.
    const lengths = Array.from({ length: 32 }, (_, index) => (index + 1) * 200_000);
    const backends: Socket[] = [];
    const { threads, port } = await start([
      await listen((socket) => {
        socket.pause();
        socket.end('bye');
        backends.push(socket);
      }),
    ]);
    const clients = await Promise.all(lengths.map(() => dial(port)));
    await Promise.all(clients.map((client) => ended(client)));
    clients.forEach((client, index) => client.end(Buffer.alloc(lengths[index] ?? 0, 'x')));
    await untilSteady('the uploads', async () => {
      const { bytes } = await threads.threads[0]!.stats();
      return bytes.reduce((sum, [, , count]) => sum + count, 0);
    });
    const received = await Promise.all(
      backends.map(async (socket) => {
        let bytes = 0;
        socket.on('data', (chunk: Buffer) => (bytes += chunk.length));
        await ended(socket);
        return bytes;
      }),
    );
    expect(received.toSorted((a, b) => a - b)).toEqual(lengths);
  });

  test('applies backpressure to the sender when the reader pauses', async () => {
    let accepted = 0;
    const source = await listen((socket) => {
      const chunk = Buffer.alloc(65_536);
      const writeMore = (): void => {
        do accepted += chunk.length;
        while (socket.write(chunk));
      };
      socket.on('drain', writeMore);
      writeMore();
    });
    const { port } = await start([source]);
    const socket = await dial(port);
    socket.pause();
    let last = -1;
    await waitFor(
      'the source to stall',
      () => {
        const hasStalled = accepted === last;
        last = accepted;
        return hasStalled && accepted > 0;
      },
      { everyMs: 300 },
    );
    expect(accepted).toBeLessThan(32 * 1024 * 1024);
    socket.resume();
    await waitFor('the source to resume', () => accepted > last + 8 * 1024 * 1024);
  });

  test('retries the next backend when one refuses the connection', async () => {
    const [closed = 0] = await freePorts(1);
    const { threads, port } = await start([closed, await echo()]);
    for (let attempt = 0; attempt < 4; attempt++) {
      const socket = await dial(port);
      socket.end('hello');
      expect((await readAll(socket)).toString()).toBe('hello');
    }
    expect(await errorsOf(threads)).toEqual([]);
    // The backend refuses once and is then skipped as suspect.
    expect((await threads.threads[0]!.stats()).retries).toEqual([['app', 'connect-failure', 1]]);
    await waitFor('nothing in flight', () =>
      new Int32Array(threads.memory.inFlight).slice(0, 2).every((count) => count === 0),
    );
  });

  test('closes the stream and counts an error if no backend is reachable', async () => {
    const [closed = 0] = await freePorts(1);
    const { threads, port } = await start([closed]);
    await ended(await dial(port));
    expect(await errorsOf(threads)).toEqual(['no-backend']);
  });

  test('closes a stream after the idle timeout', async () => {
    const timeouts = { headerMs: 100, idleMs: 100, requestMs: 100, tunnelMs: 100, udpIdleMs: 100 };
    const { threads, port } = await start([await echo()], { listener: { timeouts } });
    await ended(await dial(port));
    expect(await errorsOf(threads)).toEqual(['stream-idle-timeout']);
  });

  test('least connections counts the streams of all threads', async () => {
    const { threads, port } = await start([await echo(), await echo()], {
      pool: { algorithm: 'least-connections' },
      threads: 2,
    });
    for (let count = 0; count < 24; count++) {
      const socket = await dial(port);
      socket.write('x');
      await once(socket, 'data');
    }
    const inFlight = new Int32Array(threads.memory.inFlight);
    expect([inFlight[0], inFlight[1]]).toEqual([12, 12]);
    expect(Math.min(...new Int32Array(threads.memory.connections))).toBeGreaterThan(0);
  });
});

describe('limits', () => {
  test('enforces the connection limit of a listener', async () => {
    const { threads, port } = await start([await echo()], { listener: { maxConnections: 2 } });
    const [first] = [await dial(port), await dial(port)];
    await waitFor('both connections', () => new Int32Array(threads.memory.connections)[0] === 2);
    await ended(await dial(port));
    expect(await errorsOf(threads)).toEqual(['max-connections']);
    first.destroy();
    await waitFor('a free slot', () => new Int32Array(threads.memory.connections)[0] === 1);
    const next = await dial(port);
    next.write('x');
    expect(String((await once(next, 'data'))[0])).toBe('x');
  });

  test('enforces the connection limit per client', async () => {
    const { threads, port } = await start([await echo()], { listener: { maxConnectionsPerClient: 1 } });
    const first = await dial(port);
    first.write('x');
    await once(first, 'data');
    await ended(await dial(port));
    expect(await errorsOf(threads)).toEqual(['max-connections-per-client']);
  });

  test('counts all addresses in an IPv6 /64 as one client', async () => {
    const listener = { maxConnectionsPerClient: 1, proxyProtocol: { accept: true, trusted: ['127.0.0.0/8'] } };
    const { threads, port } = await start([await echo()], { listener });
    const connectFrom = async (ip: string): Promise<Socket> => {
      const socket = await dial(port);
      socket.write(`PROXY TCP6 ${ip} ::1 1 2\r\nx`);
      return socket;
    };
    await once(await connectFrom('2001:db8:0:1::1'), 'data');
    await ended(await connectFrom('2001:db8:0:1:ffff::2'));
    await once(await connectFrom('2001:db8:0:2::1'), 'data');
    expect(await errorsOf(threads)).toEqual(['max-connections-per-client']);
  });

  test('closes a stream at the maximum connection age', async () => {
    const { threads, port } = await start([await echo()], { listener: { maxConnectionAgeMs: 100 } });
    await ended(await dial(port));
    expect(await errorsOf(threads)).toEqual(['connection-age']);
  });
});

describe('the PROXY protocol', () => {
  const proxyProtocol = { accept: true, trusted: ['127.0.0.0/8'] };

  test.each(['v1', 'v2'] as const)('forwards the original client address in a PROXY %s header', async (version) => {
    const { port } = await start([await echo()], {
      listener: { proxyProtocol },
      pool: { upstream: { ...poolSpec('x').upstream, proxyProtocol: version } },
    });
    const socket = await dial(port);
    const received = readAll(socket);
    // Send the header and the first payload bytes in one write. The payload must not be lost.
    socket.end('PROXY TCP4 192.0.2.1 198.51.100.2 1000 443\r\nhello');
    const text = (await received).toString('latin1');
    expect(text.endsWith('hello')).toBe(true);
    const binary = String.fromCharCode(192, 0, 2, 1, 198, 51, 100, 2, 3, 232, 1, 187);
    expect(text).toContain(version === 'v1' ? '192.0.2.1 198.51.100.2 1000 443' : binary);
    expect(
      text.startsWith(version === 'v1' ? 'PROXY TCP4 192.0.2.1 198.51.100.2 1000 443\r\n' : '\r\n\r\n\0\r\nQUIT\n'),
    ).toBe(true);
  });

  test('forwards PROXY v2 extensions except for the checksum', async () => {
    const { port } = await start([await echo()], {
      listener: { proxyProtocol },
      pool: { upstream: { ...poolSpec('x').upstream, proxyProtocol: 'v2' } },
    });
    const socket = await dial(port);
    const received = readAll(socket);
    const addressBlock = [192, 0, 2, 1, 198, 51, 100, 2, 3, 232, 1, 187];
    const serverName = [0x02, 0, 1, 0x61];
    const checksum = [0x03, 0, 4, 1, 2, 3, 4];
    const header = (extensions: number[]): Buffer =>
      Buffer.concat([
        Buffer.from('\r\n\r\n\0\r\nQUIT\n\x21\x11', 'latin1'),
        Buffer.from([0, addressBlock.length + extensions.length, ...addressBlock, ...extensions]),
      ]);
    socket.end(Buffer.concat([header([...checksum, ...serverName]), Buffer.from('hello')]));
    expect(await received).toEqual(Buffer.concat([header(serverName), Buffer.from('hello')]));
  });

  test('rejects a trusted peer that sends no PROXY header', async () => {
    const { threads, port } = await start([await echo()], { listener: { proxyProtocol } });
    const socket = await dial(port);
    socket.write('GET / HTTP/1.1\r\n');
    await ended(socket);
    expect(await errorsOf(threads)).toEqual(['proxy-header-malformed']);
  });

  test('treats a PROXY header from an untrusted peer as payload', async () => {
    const listener = { proxyProtocol: { accept: true, trusted: ['192.0.2.0/24'] } };
    const { port } = await start([await echo()], { listener });
    const socket = await dial(port);
    const received = readAll(socket);
    socket.end('PROXY UNKNOWN\r\n');
    expect((await received).toString()).toBe('PROXY UNKNOWN\r\n');
  });
});

test('routes TLS passthrough connections by server name', async () => {
  const authority = await TestAuthority.create();
  const startTlsBackend = async (name: string): Promise<number> => {
    const { certPem, keyPem } = await authority.issue(name);
    const server = createTlsServer({ cert: certPem, key: keyPem }, (socket) => {
      socket.on('error', () => {});
      socket.end(name);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    cleanups.push(() => server.close());
    return (server.address() as AddressInfo).port;
  };
  const threads = startProxyThreads();
  cleanups.push(() => threads.close());
  const [port = 0] = await freePorts(1);
  const pools = [
    poolSpec('one', { backends: [backendSpec('b1', { port: await startTlsBackend('one.example.com') })] }),
    poolSpec('two', { backends: [backendSpec('b1', { port: await startTlsBackend('a.two.example.com'), slot: 1 })] }),
  ];
  const routes = [routeTo('one', { sni: 'one.example.com' }), routeTo('two', { sni: '*.two.example.com' })];
  await threads.apply(routingSnapshot({ listeners: [listenerSpec('sni', { port, protocol: 'tls', routes })], pools }));
  const send = async (servername: string): Promise<string> => {
    const socket = connectTls({ host: '127.0.0.1', port, servername, ca: authority.certPem });
    cleanups.push(() => socket.destroy());
    const [chunk] = (await once(socket, 'data')) as [Buffer];
    return chunk.toString();
  };
  expect(await send('one.example.com')).toBe('one.example.com');
  expect(await send('a.two.example.com')).toBe('a.two.example.com');
  await expect(send('three.example.com')).rejects.toThrow();
});

test('writes an access log entry for each stream, even if no backend is available', async () => {
  const listener = { accessLog: { sampleRatio: 1 } };
  const { threads, port } = await start([await echo()], { listener });
  const lines = threads.threads[0]!.collectAccessLog();
  const socket = await dial(port);
  const received = readAll(socket);
  socket.end('hello');
  await received;
  await waitFor('the log entry', () => lines.length > 0);
  const stream = { listener: 'raw', client: '127.0.0.1', protocol: 'tcp', serverName: '', status: 0 };
  expect(lines[0]).toMatchObject({ ...stream, reason: '', pool: 'app', backend: 'b1', bytesIn: 5, bytesOut: 5 });
  const noBackend = await start([], { listener });
  const noBackendLines = noBackend.threads.threads[0]!.collectAccessLog();
  await ended(await dial(noBackend.port));
  await waitFor('the log entry', () => noBackendLines.length > 0);
  expect(noBackendLines[0]).toMatchObject({ ...stream, reason: 'no-backend', backend: '', bytesIn: 0, bytesOut: 0 });
});
