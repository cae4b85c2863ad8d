/**
 * Tests the API's other protections: token revocation, logging of rejected calls, host checks, secret session keys and
 * invalid peer data.
 */
import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, request as httpRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import { encodeKey, newPinKey } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { TestCluster, type TestNode, testToken } from '../testing/index.ts';
import { Peers } from '../rpc/peers.ts';
import { Authenticator } from './auth.ts';
import { createServer, type CallRecord } from './server.ts';

let cluster: TestCluster | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

async function start(settings: ConstructorParameters<typeof TestCluster>[0]): Promise<TestNode> {
  cluster = new TestCluster(settings);
  const [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  return node;
}

async function watch({ settings }: TestNode, token: string, lines: string[] = []): Promise<{ ended: boolean }> {
  const { host, port } = settings.apiListen;
  const headers = token === '' ? {} : { authorization: `Bearer ${token}` };
  const request = httpRequest({ host, port, path: '/v1/watch?sessions=true', agent: false, headers }).end();
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const state = { ended: false };
  response.on('data', (chunk: Buffer) => lines.push(chunk.toString()));
  for (const end of ['end', 'error', 'close']) response.on(end, () => (state.ended = true));
  return state;
}

it('closes only the streams whose token is removed or changes role', async () => {
  const kept = testToken('viewer', 'kept');
  const node = await start({ tokens: [testToken('admin', 'a'), testToken('viewer', 'lost'), kept] });
  const [demoted, lost, other] = [await watch(node, 'a'), await watch(node, 'lost'), await watch(node, 'kept')];
  node.handle?.renew({
    tokens: [testToken('viewer', 'a'), kept],
    raftTls: null,
    apiTls: null,
    clusterSecret: node.settings.clusterSecret,
  });
  await waitFor('the end of both', () => demoted.ended && lost.ended);
  expect(other.ended).toBe(false);
});

it('logs rejected calls with the identity of the caller', async () => {
  const records: CallRecord[] = [];
  const authenticator = new Authenticator([testToken('viewer', 'vega', 'grafana')]);
  const options = { authenticator, tls: null, version: '0', onInternalError: () => undefined };
  const app = createServer({ ...options, onCallRecord: (record) => void records.push(record) }, (routes) =>
    routes.get('/secret', { config: { role: 'admin' } }, () => 'secret'),
  );
  try {
    const url = await app.listen({ host: '127.0.0.1', port: 0 });
    for (const token of ['vega', 'guessed'])
      await fetch(`${url}/secret`, { headers: { authorization: `Bearer ${token}` } });
  } finally {
    await app.close();
  }
  const call = { source: '127.0.0.1', method: 'GET', path: '/secret' };
  expect(records).toEqual([
    { ...call, actor: 'viewer@grafana', role: 'viewer', status: 403 },
    { ...call, actor: '', role: '', status: 401 },
  ]);
});

it('rejects unknown host names on all routes if no tokens are configured', async () => {
  const node = await start({ apiAdvertise: { host: 'lb.example', port: 7400 } });
  for (const path of ['/live', '/ready', '/metrics', '/openapi.json', '/docs/', '/v1/status', '/nothing']) {
    const statusOf = async (host: string): Promise<number> => (await node.request(path, { headers: { host } })).status;
    expect(await statusOf('evil.example:7400'), path).toBe(403);
    expect(await statusOf('intranet'), path).toBe(403);
    const own = await Promise.all(['127.0.0.1:7400', '[::1]', 'localhost:7400', 'n1', 'lb.example'].map(statusOf));
    // The node has no listeners, so it is not ready.
    expect(new Set(own), path).toEqual(new Set([{ '/nothing': 404, '/ready': 503 }[path] ?? 200]));
  }
});

it('hides the value of a learned cookie behind an alias that also identifies the session', async () => {
  const backends = [{ id: 'b1', address: '10.0.0.1:80' }];
  const affinity = { type: 'cookie-learn', name: 'user', ttlMs: 3_600_000 };
  const pools = [{ name: 'app', affinity, health: { protocol: 'none' }, backends }];
  const node = await start({ seedConfig: { pools } });
  await waitFor('the pool', () => node.thread.snapshot?.pools.length === 1);
  const seen: string[] = [];
  const request = async (path: string, method = 'GET') => {
    const response = await node.request(path, { method });
    seen.push(response.text);
    return response;
  };
  await watch(node, '', seen);
  const users = ['alice', 'bob', 'carol'];
  const words = users.flatMap((user) => {
    const key = newPinKey();
    encodeKey('app', user, key);
    return [key.pool, ...key.words, 0];
  });
  node.thread.send({ type: 'pin-proposals', words: Int32Array.from(words), skipped: 0 });
  const first = await waitFor('all sessions', async () => {
    const { body } = await request('/v1/sessions?limit=3');
    return body.items.length === users.length ? body : null;
  });
  const names = (first.items as { key: string }[]).map(({ key }) => key);
  for (const name of names) expect(name).toMatch(/^#[0-9a-f]{32}$/);
  const page = (await request('/v1/sessions?limit=1')).body;
  expect((await request(`/v1/sessions?limit=2&cursor=${page.cursor}`)).body.items).toEqual(first.items.slice(1));
  // A session can be addressed by its alias or by its real key.
  const [name = ''] = names;
  const { status, body } = await request(`/v1/sessions/app/${encodeURIComponent(name)}`);
  expect([status, body.key]).toEqual([200, name]);
  expect((await request(`/v1/sessions/app/${encodeURIComponent(name)}`, 'DELETE')).status).toBe(200);
  expect((await request(`/v1/sessions/app/${encodeURIComponent(name)}`, 'DELETE')).status).toBe(404);
  const left = (await Promise.all(users.map((user) => node.request(`/v1/sessions/app/${user}`)))).map(
    (item) => item.status,
  );
  expect(left.filter((status) => status === 200)).toHaveLength(2);
  const user = users[left.indexOf(200)] ?? '';
  expect((await request(`/v1/sessions/app/${user}`, 'DELETE')).status).toBe(200);
  expect((await request('/v1/audit')).body.items[0].target).toMatch(/^session app\/#[0-9a-f]{32}$/);
  await waitFor('the events', () => seen.join('').split('event: session').length === 3);
  // Pins and audit entries outlive the affinity that created them.
  for (const next of [{ type: 'source-ip' }, { type: 'header', name: 'x-user' }]) {
    const changed = await node.request('/v1/pools/app', { method: 'PUT', body: { ...pools[0], affinity: next } });
    expect(changed.status).toBe(200);
    for (const list of ['sessions', 'audit', 'events']) expect((await request(`/v1/${list}`)).text).toContain('#');
  }
  expect(seen.join('\n')).not.toMatch(/alice|bob|carol/);
  // The key must not appear in the encoding of page cursors either.
  for (const item of users) expect(seen.join('\n')).not.toContain(Buffer.from(item).reverse().toString('hex'));
});

it('rejects a new member with an invalid address', async () => {
  const node = await start({});
  const good = { id: 'n9', raft: '127.0.0.1:1', api: '127.0.0.1:1' };
  for (const bad of ['127.0.0.1:99999', 'a%:80', '[::1:80', 'x?:80', 'who@127.0.0.1:80', '127.0.0.1:0'])
    for (const field of ['raft', 'api']) {
      const { status, body } = await node.request('/v1/members', { method: 'POST', body: { ...good, [field]: bad } });
      expect([status, body.error.code], `${field} ${bad}`).toEqual([400, 'BAD_REQUEST']);
    }
  expect((await node.request('/v1/members')).body.items).toHaveLength(1);
});

it('reports a peer as unreachable if its stored address is invalid', async () => {
  const peers = new Peers(
    () => [{ id: 'n9', api: '127.0.0.1:99999' }],
    () => null,
  );
  try {
    await peers.refresh();
    expect(peers.view('n9')).toMatchObject({ reachable: false, reasons: [expect.stringContaining('is invalid')] });
  } finally {
    peers.close();
  }
});

it('tolerates malformed status responses from a peer', async () => {
  let payload: unknown = null;
  const fakePeer = createHttpServer((_request, response) => response.end(JSON.stringify(payload)));
  fakePeer.listen(0, '127.0.0.1');
  await once(fakePeer, 'listening');
  const api = `127.0.0.1:${(fakePeer.address() as AddressInfo).port}`;
  const peers = new Peers(
    () => [{ id: 'n9', api }],
    () => null,
  );
  try {
    payload = { ready: 'yes', connections: 'many', appliedIndex: 1.5, reasons: 7 };
    await peers.refresh();
    const nothing = { ready: false, connections: 0, appliedIndex: 0 };
    expect(peers.view('n9')).toMatchObject({ ...nothing, reachable: true, reasons: [] });
    payload = { connections: -1, reasons: [null, { a: 1 }, 'starting'] };
    await peers.refresh();
    expect(peers.view('n9')).toMatchObject({ connections: 0, reasons: ['null', '[object Object]', 'starting'] });
  } finally {
    peers.close();
    fakePeer.close();
  }
});

it('serves the API documentation with a policy that allows plain HTTP and forbids framing', async () => {
  const node = await start({});
  const policy = String((await node.request('/docs/')).headers['content-security-policy']);
  expect(policy).toContain("frame-ancestors 'none'");
  expect(policy).not.toContain('upgrade-insecure-requests');
});
