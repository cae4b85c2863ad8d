/** Tests that a PROXY header attributes a request to its client, and not to the node. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { NO_EXTENSIONS, proxiedAddresses } from '../base/connection.ts';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { InProcessProxy } from '../testing/in-process-proxy.ts';
import { proxyHeader } from './proxy-header-out.ts';

test.each([
  ['10.1.1.1', 'PROXY TCP4 10.1.1.1 0.0.0.0 7 0\r\n'],
  ['fd00::1', 'PROXY TCP6 fd00::1 ::ffff:0.0.0.0 7 0\r\n'],
])('names the client %s although its closed socket has no local address', (clientIp, expected) => {
  const endpoints = { clientIp, clientPort: 7, localIp: '', localPort: 0, extensions: NO_EXTENSIONS };
  expect(proxyHeader('v1', proxiedAddresses(endpoints))).toBe(expected);
});

test.each(['forward-auth', 'mirror'] as const)('names the client in the PROXY header of a %s request', async (type) => {
  const received: string[] = [];
  const server = createServer((socket) => {
    let text = '';
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk) => {
      text += String(chunk);
      if (!text.endsWith('\r\n\r\n')) return;
      received.push(text);
      socket.end('HTTP/1.1 204 No Content\r\n\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const snapshot = configuredSnapshot(
    { trustedProxies: ['127.0.0.1/32'], filters: [{ type, pool: 'app', path: '/own' }], routes: [{ pool: 'app' }] },
    { pools: { app: (server.address() as AddressInfo).port } },
  );
  const pools = snapshot.pools.map((pool) => ({
    ...pool,
    upstream: { ...pool.upstream, proxyProtocol: 'v1' as const },
  }));
  const proxy = new InProcessProxy({ ...snapshot, pools });
  await proxy.listen();
  onTestFinished(() => proxy.close());
  const client = connect(proxy.port, '127.0.0.1').resume();
  onTestFinished(() => void client.destroy());
  client.write('GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 10.1.1.1\r\n\r\n');
  const own = await waitFor("the filter's request", () => received.find((text) => text.includes('GET /own')));
  expect(own).toMatch(/^PROXY TCP4 10\.1\.1\.1 /);
});
