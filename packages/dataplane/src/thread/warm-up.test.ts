/** Tests that warm-up exercises the configured listeners without any externally visible effect. */
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { once } from 'node:events';
import type { CertificateSpec, ListenerTls, RoutingSnapshot } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { beforeAll, expect, test } from 'vitest';
import { buildTable } from '../routing/build-table.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { affinitySpec, backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { warmUp } from './warm-up.ts';

const WARM_UP_MS = 400;
/** Longer than the test timeout, so the warm-up must end by completing its work. */
const LONG_TIMEOUT_MS = 120_000;
const REQUESTS_COUNT = 2_000;
const NONE = { http1: 0, h2c: 0, udp: 0 };

let certificates: CertificateSpec[];
beforeAll(async () => {
  const authority = await TestAuthority.create();
  certificates = [
    { name: 'one', ...(await authority.issue('one.example.com')) },
    { name: 'corp', certPem: authority.certPem, keyPem: '' },
  ];
});

const tableOf = (snapshot: RoutingSnapshot) =>
  buildTable(snapshot, new RuntimeRegistry(privateCounts(16)), {
    nowMs: () => 0,
    logNowMs: () => 0,
    random: Math.random,
  });

const tls = (alpn: ListenerTls['alpn']): ListenerTls => ({
  certificates: ['one'],
  clientCa: 'corp',
  clientAuth: 'require',
  minVersion: '1.2',
  alpn,
});

test.each([
  ['HTTP/1.1', null],
  ['HTTP/1.1 over TLS with required client certificates', tls(['http/1.1'])],
  ['TLS without ALPN', tls([])],
  ['HTTP/2 over TLS', tls(['h2'])],
])('warms up %s', async (_name, settings) => {
  const protocol = settings === null ? 'http' : 'https';
  // The route is narrow and its backend does not exist. Warm-up must work anyway.
  const routes = [routeTo('app', { host: 'a.example.com', pathPrefix: '/x', method: 'PUT' })];
  const snapshot = routingSnapshot({
    listeners: [listenerSpec('web', { protocol, tls: settings, routes })],
    pools: [poolSpec('app', { backends: [backendSpec('b1', { port: 1 })] })],
    certificates,
  });
  expect((await warmUp(tableOf(snapshot), LONG_TIMEOUT_MS)).http1).toBeGreaterThanOrEqual(REQUESTS_COUNT);
});

test.each([
  ['tcp', 'http1', 'http1'],
  ['tls', 'http1', 'http1'],
  ['udp', 'http1', 'udp'],
  ['http', 'h2', 'h2c'],
] as const)('warms up a %s listener whose pool uses %s', async (protocol, poolProtocol, backendProtocol) => {
  const pool = poolSpec('app', { backends: [backendSpec('b1', { port: 1 })] });
  const snapshot = routingSnapshot({
    listeners: [listenerSpec('one', { protocol, maxConnectionsPerClient: 1 })],
    pools: [{ ...pool, upstream: { ...pool.upstream, protocol: poolProtocol } }],
  });
  expect(await warmUp(tableOf(snapshot), LONG_TIMEOUT_MS)).toEqual({ ...NONE, [backendProtocol]: REQUESTS_COUNT });
  expect((await warmUp(tableOf(snapshot), 5))[backendProtocol]).toBeLessThan(REQUESTS_COUNT);
});

test('finishes immediately if there is no listener to warm up', async () => {
  const listeners = [listenerSpec('db', { protocol: 'tcp', engine: 'kernel' })];
  expect(await warmUp(tableOf(routingSnapshot({ listeners, pools: [poolSpec('app')] })), LONG_TIMEOUT_MS)).toEqual(
    NONE,
  );
});

test('leaves no trace in metrics, sessions, shared memory or backends', async () => {
  let connectionCount = 0;
  const backend = createServer(() => connectionCount++).listen(0, '127.0.0.1');
  await once(backend, 'listening');
  const [port = 0, securePort = 0] = await freePorts(2);
  const affinity = affinitySpec({ type: 'source-ip' });
  const backends = [backendSpec('b1', { port: (backend.address() as AddressInfo).port })];
  const proxy = startProxyThreads({ warmUpMaxMs: WARM_UP_MS });
  try {
    await proxy.apply(
      routingSnapshot({
        listeners: [
          listenerSpec('web', { port, accessLog: { sampleRatio: 1 } }),
          listenerSpec('secure', { port: securePort, protocol: 'https', tls: tls(['h2', 'http/1.1']) }),
        ],
        pools: [poolSpec('app', { affinity, backends, outlier: null })],
        certificates,
      }),
    );
    const [thread] = proxy.threads;
    expect(thread?.received.map(({ type }) => type)).toEqual(['hello', 'listener', 'listener', 'active']);
    const stats = await thread?.stats();
    expect(stats).toMatchObject({ requests: [], durations: [], retries: [], errors: [] });
    expect([...(stats?.connections ?? []), ...(stats?.bytes ?? [])].filter((row) => row.at(-1) !== 0)).toEqual([]);
    expect(new Int32Array(proxy.memory.inFlight).some((count) => count !== 0)).toBe(false);
    expect(new Int32Array(proxy.memory.connections)).toEqual(Int32Array.of(0));
    expect(connectionCount).toBe(0);
  } finally {
    await proxy.close();
    backend.close();
  }
});
