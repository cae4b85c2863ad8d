/** Tests `GET /v1/topology` against `GET /v1/explain`, and `GET /v1/traffic` on real nodes. */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { TestCluster, type TestNode, testToken } from '@flotilla/controlplane/testing';
import { explain } from '@flotilla/dataplane/table';
import { send, startApp } from '@flotilla/dataplane/testing';
import type { CurrentTraffic, Topology } from '@flotilla/shared';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const UNPROBED = { health: { protocol: 'none' } };

describe('topology', () => {
  const site = (name: string, rest: object = { pool: 'api' }) => ({ match: { host: `${name}.test` }, ...rest });
  const { certPem, keyPem } = CERTIFICATE_ONE;
  const passthrough = { match: { sni: 'db.test' }, passthrough: true, pool: 'api' };
  const seedConfig = {
    listeners: [
      { name: 'web', port: 8080, protocol: 'http', routes: [site('first'), { pool: 'api' }] },
      {
        name: 'secure',
        port: 8443,
        protocol: 'https',
        tls: { certificates: ['one'] },
        routes: [site('a'), passthrough, site('b')],
      },
      { name: 'tcp', port: 8000, lastPort: 8009, protocol: 'tcp', routes: [{ pool: 'api' }] },
      { name: 'udp', port: 8053, protocol: 'udp', routes: [{ pool: 'api' }] },
    ],
    pools: [{ name: 'api', ...UNPROBED }],
    certificates: [{ name: 'one', certPem, keyPem }],
  };
  const provided = (name: string, order: string, pool: string) =>
    ({
      kind: 'route',
      name,
      object: `Route ${name}`,
      value: { listener: 'web', order, route: site(name, { pool }) },
    }) as const;
  const resources = [
    provided('last', '3', 'shop'),
    provided('rejected', '2', 'missing'),
    provided('shop', '1', 'shop'),
    { kind: 'pool', name: 'shop', object: 'Service shop', value: { health: { protocol: 'none' } } },
    { kind: 'endpoints', name: 'shop', object: 'Service shop', value: [{ address: '127.0.0.1:81', state: 'ready' }] },
    { kind: 'listener', name: 'extra', object: 'Gateway extra', value: { port: 8081, protocol: 'http' } },
  ] as const;
  const listing = Promise.withResolvers<void>();
  const provider = {
    name: 'script',
    scope: 'leader',
    isEnabled: () => true,
    load: async () => ({
      async *watch(signal: AbortSignal) {
        await listing.promise;
        yield { type: 'complete', resources } as const;
        await once(signal, 'abort');
      },
    }),
  } as const;
  const cluster = new TestCluster(
    { seedConfig, tokens: [testToken('viewer', 'v')] },
    { providers: [provider], explain },
  );
  let node: TestNode;
  const get = (path: string, headers = {}) =>
    node.request(path, { headers: { authorization: 'Bearer v', ...headers } });
  beforeAll(async () => {
    [node] = (await cluster.start(1)) as [TestNode];
    await node.whenReady();
  });
  afterAll(() => cluster.close());

  it('responds with 304 until a provider changes something, and then lists routes where explain finds them', async () => {
    const before = await waitFor('the configuration', async () => {
      const response = await get('/v1/topology');
      return response.body.revision > 0 ? response : null;
    });
    const known = { 'if-none-match': before.headers['etag'] };
    expect(await get('/v1/topology', known)).toMatchObject({ status: 304, text: '' });
    expect((await node.request('/v1/topology')).status).toBe(401);
    listing.resolve();
    const topology = await waitFor('the provided resources', async () => {
      const body = (await get('/v1/topology', known)).body as Topology;
      return body.listeners.length === 5 && body.listeners[0]!.routes.length === 5 ? body : null;
    });
    const owner = (object: string) => ({ owner: { provider: 'script', object } });
    expect(topology).toMatchObject({
      revision: before.body.revision,
      listeners: [
        { routes: [{}, owner('Route shop'), { response: '503', ...owner('Route rejected') }, owner('Route last'), {}] },
        { routes: [{}, { host: 'db.test', conditions: ['TLS passthrough'] }, {}] },
        { ports: '8000-8009' },
        { protocol: 'udp' },
        owner('Gateway extra'),
      ],
      pools: [{ name: 'api' }, { name: 'shop', backends: [{ address: '127.0.0.1:81' }], ...owner('Service shop') }],
    });
    expect(topology.listeners[0]!.routes[0]).not.toHaveProperty('owner');
    for (const { name, routes } of topology.listeners)
      for (const [position, { host }] of routes.entries())
        expect((await get(`/v1/explain?listener=${name}&host=${host ?? 'other.test'}`)).body.route).toBe(position);
  });
});

describe('current traffic', () => {
  let cluster: Cluster;
  let n1: ClusterNode;
  let n2: ClusterNode;
  beforeAll(async () => {
    const routes = [
      { match: { path: '/broken' }, respond: { status: 503 } },
      { match: { path: '/app' }, pool: 'api' },
    ];
    const document = {
      listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }],
      pools: [
        {
          name: 'api',
          ...UNPROBED,
          upstream: { maxConnections: 1, maxConnectionsScope: 'node', queueTimeoutMs: 60_000 },
        },
      ],
    };
    cluster = await Cluster.start({ nodes: 2, backends: 0, document });
    [n1, n2] = cluster.nodes as [ClusterNode, ClusterNode];
    await cluster.waitAllListedReady();
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const traffic = async () => (await n1.call('GET', '/v1/traffic?consistency=local')).body as CurrentTraffic;

  /** Sums the requests and queues of all nodes under the keys of the topology. */
  async function queueRequests(): Promise<void> {
    const held: ServerResponse[] = [];
    const { port } = await startApp(
      ({ url }, response) => void (url === '/app' ? held.push(response) : response.end()),
    );
    const added = await n1.call('PUT', '/v1/pools/api/backends/b1?wait=all', {
      body: { address: `127.0.0.1:${port}` },
    });
    expect(added.status).toBeLessThan(300);
    const { body, headers } = await n1.call('GET', '/v1/topology');
    const known = { headers: { 'if-none-match': headers.get('etag')! } };
    expect((await n2.call('GET', '/v1/topology', known)).status).toBe(304);
    const [broken, app] = (body as Topology).listeners[0]!.routes.map(({ key }) => key);

    const waiting = [n1, n1, n2, n2, n2].map(({ webPort }) => send(webPort, '/app'));
    await waitFor('one request from each node', () => held.length === 2);
    const queued = [{ queued: 3 }];
    await expect.poll(traffic, { timeout: 20_000, interval: 250 }).toMatchObject({
      listeners: queued,
      routes: [{ route: app, queued: 3 }],
      pools: [{ open: 2, queued: 3 }],
      backends: [{ backend: 'b1', open: 2, queued: 0 }],
    });
    for (const command of [
      ['top', '--every', '200'],
      ['explain', '/app'],
    ])
      await expect
        .poll(async () => (await flotilla([...command, '--server', n1.api])).stdout, { timeout: 20_000 })
        .toMatch(/OPEN +QUEUE.*\n.*b1 .* 2 +3 shared/);

    for (const at of waiting.keys()) (await waitFor('the next request', () => held[at])).end();
    await Promise.all(waiting);
    const isTimed = { p50Ms: expect.any(Number), p99Ms: expect.any(Number) };
    const summary = async () => {
      // The figures cover only the last seconds.
      for (const path of ['/broken', '/app?at-once']) await send(n2.webPort, path);
      const { routes, ...rest } = await traffic();
      return { ...rest, routes: Object.fromEntries(routes.map((route) => [route.route, route])) };
    };
    await expect.poll(summary, { timeout: 20_000, interval: 250 }).toMatchObject({
      listeners: [{ listener: 'web', queued: 0, ...isTimed }],
      routes: {
        [app!]: { errors: 0, ...isTimed },
        [broken!]: { errors: expect.toSatisfy((rate: number) => rate > 0) },
      },
      backends: [{ pool: 'api', backend: 'b1', errors: 0, ...isTimed }],
      nodes: [{ id: 'n2', error: null }],
    });
  }

  /** Reports a hanging peer, and still responds without a quorum. */
  async function suspendPeer(): Promise<void> {
    n2.process.signal('SIGSTOP');
    onTestFinished(() => n2.process.signal('SIGCONT'));
    const afterRequest = () => send(n1.webPort, '/broken').then(traffic);
    await expect
      .poll(afterRequest, { timeout: 20_000, interval: 250 })
      .toMatchObject({ listeners: [{ listener: 'web' }], nodes: [{ id: 'n2', error: expect.any(String) }] });
    expect((await n1.call('GET', '/v1/topology?consistency=local')).status).toBe(200);
  }

  it('reports the traffic of all nodes, and then of the only one that responds', async () => {
    await queueRequests();
    await suspendPeer();
  });
});
