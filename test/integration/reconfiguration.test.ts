/**
 * Tests configuration changes on three nodes. Valid changes fail no request. An invalid change, or a listener whose
 * port is in use on one node, is rejected.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { isFree, rounds, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, targetsOf } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';
import { Traffic } from '../harness/traffic.ts';

const SWAPS = rounds(12, 48);
const ALGORITHMS = ['round-robin', 'least-connections', 'random', 'rendezvous', 'maglev'];
/**
 * One failed check takes a backend of a new pool down. The backends run in this process, so with the usual short timeout, a
 * stall on a busy machine would do that to all of them.
 */
const NEW_POOL_HEALTH = { path: '/ready', intervalMs: 10_000, timeoutMs: 10_000 };
const OTHER_PORT = 8081;
const LISTENER = { port: OTHER_PORT, protocol: 'http', routes: [{ match: {}, pool: 'api' }] };

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ proxyThreads: 2 });
});
// `wait=all` and the check of ports cover only the nodes that are listed as alive.
beforeEach(() => cluster.waitAllListedReady());
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('fails no requests while the configuration is replaced repeatedly', async () => {
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  await waitFor('traffic', () => traffic.okCount > 50);
  for (let swap = 0; swap < SWAPS; swap += 1) {
    const node = cluster.nodes[swap % cluster.nodes.length]!;
    const current = await node.call('GET', '/v1/config');
    const { body } = current;
    body.pools[0].algorithm = ALGORITHMS[swap % ALGORITHMS.length];
    for (const [index, backend] of body.pools[0].backends.entries()) backend.weight = 50 + ((swap + index) % 3) * 50;
    // Every other swap adds a second pool and routes to it. The next one removes it again.
    const second = { ...body.pools[0], name: 'second', algorithm: 'round-robin', health: NEW_POOL_HEALTH };
    body.pools = swap % 2 === 0 ? [body.pools[0], second] : [body.pools[0]];
    body.listeners[0].routes = [{ match: {}, pool: swap % 2 === 0 ? 'second' : 'api' }];
    const headers = { 'if-match': current.headers.get('etag')! };
    const written = await node.call('PUT', '/v1/config?wait=all', { body, headers });
    expect(written.status, JSON.stringify(written.body)).toBe(200);
  }
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, errors: [] });
});

it('adds and removes a listener without disturbing traffic on another', async () => {
  const [node] = cluster.nodes;
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  const { body: web } = await node!.call('GET', '/v1/listeners/web');
  const { extraPort, port } = await sharedFreePort(web.port);
  const added = await node!.call('PUT', '/v1/listeners/extra?wait=all', {
    body: { ...web, name: 'extra', port: extraPort },
  });
  expect(added.status, JSON.stringify(added.body)).toBe(200);
  expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(200);
  expect((await node!.call('DELETE', '/v1/listeners/extra?wait=all')).status).toBe(200);
  const closed = (): Promise<boolean> =>
    fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } }).then(
      () => false,
      () => true,
    );
  await waitFor('the listener to be closed', closed);
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, errors: [] });
});

it('rejects an invalid configuration with details and changes nothing', async () => {
  const [node] = cluster.nodes;
  const before = await node!.call('GET', '/v1/config');
  const body = structuredClone(before.body);
  body.listeners[0].routes = [{ match: {}, pool: 'nowhere' }];
  body.pools[0].backends[0].weight = -1;
  const refused = await node!.call('PUT', '/v1/config', { body, headers: { 'if-match': before.headers.get('etag')! } });
  expect(refused.status).toBe(422);
  expect(refused.body.error.code).toBe('INVALID_CONFIG');
  expect(JSON.stringify(refused.body.error.details)).toMatch(/weight/);
  expect((await node!.call('GET', '/v1/config')).headers.get('etag')).toBe(before.headers.get('etag'));
});

/** Finds a listener port that is free on every node once its port offset is added. */
async function sharedFreePort(webPort: number): Promise<{ extraPort: number; port: number }> {
  for (let step = 1; ; step += 1) {
    const free = await Promise.all(cluster.nodes.map((node) => isFree(node.webPort + step)));
    if (free.every(Boolean)) return { extraPort: webPort + step, port: cluster.nodes[0]!.webPort + step };
  }
}

describe('a port that is in use on one node', () => {
  let blocked: ClusterNode;
  let first: ClusterNode;
  beforeAll(() => {
    [first, , blocked] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  });

  /** Occupies the port on which n3 would listen, as another program would. A deleted listener may still hold it. */
  async function occupy(host: string): Promise<Server> {
    const occupant = createServer((socket) => socket.end());
    onTestFinished(() => void occupant.close());
    await waitFor('the port to be free', () => once(occupant.listen(blocked.webPort + 1, host), 'listening'));
    return occupant;
  }

  async function deleteListener(name: string): Promise<void> {
    expect((await first.call('DELETE', `/v1/listeners/${name}?wait=all`)).status).toBe(200);
  }

  it('rejects a listener whose port is in use, naming the node, the port and the field', async () => {
    await occupy('127.0.0.1');
    const { revision } = await first.status();
    const refused = await first.call('PUT', '/v1/listeners/other', { body: LISTENER });
    expect([refused.status, refused.body.error.code], JSON.stringify(refused.body)).toEqual([409, 'CONFLICT']);
    const message = expect.stringMatching(
      new RegExp(`^n3 cannot listen on 127.0.0.1:${blocked.webPort + 1}: .*EADDRINUSE`),
    );
    expect(refused.body.error.details).toEqual([{ path: 'port', message }]);
    const document = (await first.call('GET', '/v1/config')).body as { listeners: object[] };
    const whole = { ...document, listeners: [...document.listeners, { name: 'other', ...LISTENER }] };
    const replaced = await first.call('PUT', '/v1/config', { body: whole });
    expect(replaced.body.error.details).toEqual([{ path: 'listeners[1].port', message }]);
    const dry = await first.call('PUT', '/v1/listeners/other?dryRun=true', { body: LISTENER });
    expect([dry.status, dry.body.warnings]).toEqual([200, [{ path: 'port', message }]]);
    expect((await first.status()).revision).toBe(revision);
    // Other writes still work.
    expect((await first.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 40 } })).status).toBe(
      200,
    );
  });

  it('reports a forced listener that a node cannot open, and recovers when the port is free', async () => {
    const occupant = await occupy('127.0.0.1');
    const forced = await first.call('PUT', '/v1/listeners/other?force=true&wait=all&timeoutMs=60000', {
      body: LISTENER,
    });
    expect([forced.status, forced.body.error.code], JSON.stringify(forced.body)).toEqual([504, 'NOT_SERVED']);
    expect(forced.body.error.details).toEqual([{ path: 'n3', message: expect.stringContaining('EADDRINUSE') }]);
    expect(forced.body.error.hint).toContain('rollback');
    expect((await fetch(`http://127.0.0.1:${first.webPort + 1}/`)).status).toBe(200);
    const reasons = async (): Promise<string> => (await blocked.call('GET', '/ready')).body.reasons.join();
    expect(await reasons()).toContain(`cannot open port ${blocked.webPort + 1}`);
    await waitFor('n3 to be listed as not ready', async () => {
      const { items } = (await first.call('GET', '/v1/members')).body;
      return items.find(({ id }: { id: string }) => id === 'n3').ready === false;
    });
    // Changes unrelated to that listener still succeed with wait=all.
    expect((await first.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 30 } })).status).toBe(
      200,
    );
    expect((await blocked.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 31 } })).status).toBe(
      200,
    );
    await new Promise((done) => occupant.close(done));
    await blocked.waitReady();
    expect((await fetch(`http://127.0.0.1:${blocked.webPort + 1}/`)).status).toBe(200);
    await deleteListener('other');
  });

  it("checks only a listener's own addresses for conflicts, and explains requests by address", async () => {
    await occupy('127.0.0.2');
    const put = (name: string, address: string) =>
      first.call('PUT', `/v1/listeners/${name}?wait=all`, { body: { ...LISTENER, addresses: [address] } });
    const message = expect.stringMatching(/^n3 cannot listen on 127.0.0.2:\d+: .*EADDRINUSE/);
    expect((await put('two', '127.0.0.2')).body.error.details).toEqual([{ path: 'port', message }]);
    expect([(await put('three', '127.0.0.3')).status, (await put('four', '127.0.0.4')).status]).toEqual([200, 200]);
    expect((await fetch(`http://127.0.0.4:${blocked.webPort + 1}/`)).status).toBe(200);
    const explain = (host: string) =>
      flotilla(['explain', `http://${host}:${OTHER_PORT}/`], { env: { FLOTILLA_SERVER: first.api } });
    expect((await explain('127.0.0.4')).stdout).toContain('of listener four');
    expect((await explain('shop.example')).stderr).toContain('add --listener with one of:');
    for (const name of ['three', 'four']) await deleteListener(name);
  });

  it("checks every port of a range on every node, and finds the nodes' own ports", async () => {
    /** Takes the ports as n3 would open them, and returns the messages about n3. */
    const check = async (port: number, lastPort: number, fields: object = {}) => {
      const offset = blocked.webPort - (OTHER_PORT - 1);
      const body = { ...LISTENER, protocol: 'tcp', port: port - offset, lastPort: lastPort - offset, ...fields };
      const { warnings } = (await first.call('PUT', '/v1/listeners/range?dryRun=true', { body })).body;
      return (warnings as { message: string }[]).map(({ message }) => message).filter((text) => text.startsWith('n3 '));
    };
    const apiPort = Number(blocked.api.split(':')[1]);
    expect(await check(apiPort - 1, apiPort + 1)).toEqual([expect.stringMatching(`:${apiPort}: .*EADDRINUSE`)]);
    // Stay within this file's block of ports. The occupied ones are beyond those that fit into one request to n3.
    const base = blocked.webPort + (blocked.webPort % 2_000 < 1_000 ? 100 : -500);
    const occupants = [0, 1, 2, 3, 4].map((at) => createServer().listen(base + 300 + at, '127.0.9.2'));
    onTestFinished(() => occupants.forEach((server) => server.close()));
    await Promise.all(occupants.map((server) => once(server, 'listening')));
    expect(await check(base, base + 310, { addresses: ['127.0.9.2'] })).toEqual([
      ...[300, 301, 302].map((at) => expect.stringContaining(`127.0.9.2:${base + at}: `)),
      'n3 cannot open 2 more ports',
    ]);
  });
});
