/**
 * Tests the control threads of a cluster over real TCP, disks and HTTP: writes through any node, conditional requests,
 * majority verdicts, loss of quorum, and restarts.
 */
import { rmSync } from 'node:fs';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { type TestResponse, TestBackend, TestCluster, type TestNode, testToken } from './testing/index.ts';

const QUICK = { intervalMs: 300, timeoutMs: 300, unhealthyAfter: 2, healthyAfter: 2 };
const NO_PROBES = { protocol: 'none' };

let cluster: TestCluster | null = null;
const backends: TestBackend[] = [];
afterEach(async () => {
  await cluster?.close();
  await Promise.all(backends.splice(0).map((backend) => backend.stop()));
  cluster = null;
});

function document(addresses: readonly string[], health: object = NO_PROBES): object {
  return {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ match: {}, pool: 'api' }] }],
    pools: [{ name: 'api', health, backends: addresses.map((address, at) => ({ id: `b${at + 1}`, address })) }],
  };
}

async function startCluster(count: number, seedConfig: unknown = null): Promise<TestNode[]> {
  cluster = new TestCluster({ seedConfig });
  const nodes = await cluster.start(count);
  await Promise.all(nodes.map((node) => node.whenReady()));
  return nodes;
}

async function backend(): Promise<TestBackend> {
  const server = await new TestBackend().start();
  backends.push(server);
  return server;
}

const put = (
  node: TestNode,
  path: string,
  body: unknown,
  headers: Record<string, string> = {},
): Promise<TestResponse> => node.request(path, { method: 'PUT', body, headers });
const patch = (
  node: TestNode,
  path: string,
  body: unknown,
  headers: Record<string, string> = {},
): Promise<TestResponse> => node.request(path, { method: 'PATCH', body, headers });

async function follower(nodes: readonly TestNode[]): Promise<TestNode> {
  const leader = await cluster!.leader();
  return nodes.find((node) => node !== leader)!;
}

describe('three control threads', () => {
  it('accepts a configuration through a follower and serves it on all nodes', async () => {
    const nodes = await startCluster(3);
    const written = await put(await follower(nodes), '/v1/config?wait=all', document(['10.0.0.1:80', '10.0.0.2:80']));
    expect(written.status, written.text).toBe(200);
    expect(written.headers['etag']).toBe(`"${written.body.revision}"`);
    for (const node of nodes) {
      expect(node.thread.snapshot?.revision).toBe(written.body.revision);
      expect(node.thread.snapshot?.pools[0]?.backends.map(({ id }) => id)).toEqual(['b1', 'b2']);
      const read = await node.request('/v1/config');
      expect(read.body.pools[0].backends[0]).toMatchObject({ id: 'b1', address: '10.0.0.1:80', weight: 100 });
      expect(read.headers['etag']).toBe(written.headers['etag']);
    }
  });

  it('accepts exactly one of many conditional writes for the same revision across nodes', async () => {
    const nodes = await startCluster(3, document(['10.0.0.1:80']));
    const { headers } = await waitFor('the first configuration', async () => {
      const response = await nodes[0]!.request('/v1/config');
      return response.headers['etag'] === '"0"' ? null : response;
    });
    const ifMatch = { 'if-match': String(headers['etag']) };
    const responses = await Promise.all(
      Array.from({ length: 30 }, (_, at) =>
        patch(nodes[at % 3]!, '/v1/pools/api/backends/b1', { weight: at }, ifMatch),
      ),
    );
    const winners = responses.filter(({ status }) => status === 200);
    const losers = responses.filter(({ status }) => status === 412);
    expect([winners.length, losers.length]).toEqual([1, 29]);
    expect(losers[0]!.body.error).toMatchObject({ code: 'REVISION_MISMATCH', retry: 'no' });
    expect(losers[0]!.body.error.details).toEqual([{ path: 'revision', message: String(winners[0]!.body.revision) }]);
  });

  it('decides backend health by majority and publishes the verdicts to every proxy thread', async () => {
    const [first, second] = [await backend(), await backend()];
    const nodes = await startCluster(3, document([first.address, second.address], QUICK));
    const verdict = (node: TestNode, id: string): string | undefined =>
      node.thread.deltas.findLast((delta) => delta.id === id)?.verdict ??
      node.thread.snapshot?.pools[0]?.backends.find((each) => each.id === id)?.verdict;
    await waitFor('both up everywhere', () =>
      nodes.every((node) => verdict(node, 'b1') === 'up' && verdict(node, 'b2') === 'up'),
    );
    first.healthy = false;
    await waitFor('b1 down everywhere', () => nodes.every((node) => verdict(node, 'b1') === 'down'));
    expect(nodes.map((node) => verdict(node, 'b2'))).toEqual(['up', 'up', 'up']);
    const health = await nodes[1]!.request('/v1/health');
    const item = health.body.items.find((each: { backend: string }) => each.backend === 'b1');
    expect(item).toMatchObject({ pool: 'api', verdict: 'down' });
    expect(item.observers.filter((each: { ok: boolean }) => !each.ok).length).toBeGreaterThanOrEqual(2);
    first.healthy = true;
    await waitFor('b1 up again', () => nodes.every((node) => verdict(node, 'b1') === 'up'));
  });

  it('rejects writes and linearizable reads without a quorum, but still serves local reads', async () => {
    const nodes = await startCluster(3, document(['10.0.0.1:80']));
    await waitFor('a configuration', async () => (await nodes[2]!.request('/v1/config')).body.pools.length > 0);
    await Promise.all([nodes[0]!.stop(), nodes[1]!.stop()]);
    const alone = nodes[2]!;
    await waitFor('no quorum', async () => (await alone.request('/v1/status')).body.quorum === false);
    const [write, read] = await Promise.all([
      patch(alone, '/v1/pools/api/backends/b1', { weight: 1 }),
      alone.request('/v1/config'),
    ]);
    for (const response of [write, read]) {
      expect(response.status).toBe(503);
      expect(response.body.error).toMatchObject({ code: 'NO_QUORUM', retry: 'after' });
      expect(response.headers['retry-after']).toMatch(/^\d+$/);
    }
    const local = await alone.request('/v1/pools/api/backends/b1?consistency=local');
    expect(local.body).toMatchObject({ id: 'b1', weight: 100 });
    expect(Number(local.headers['x-flotilla-stale-ms'])).toBeGreaterThan(0);
    const list = await alone.request('/v1/pools?consistency=local');
    expect(list.body.staleMs).toBeGreaterThan(0);
    expect((await alone.request('/ready')).body).toMatchObject({ ready: true, stale: true });
  });

  it('serves the committed configuration from disk after restarting without its peers', async () => {
    const nodes = await startCluster(3, document(['10.0.0.1:80']));
    const written = await patch(nodes[0]!, '/v1/pools/api/backends/b1?wait=all', { weight: 7 });
    expect(written.status, written.text).toBe(200);
    // Later entries cause the commit index that covers this write to be persisted.
    await waitFor('later entries', async () => {
      const { body } = await nodes[0]!.request('/v1/status');
      return body.commitIndex >= written.body.revision + 2;
    });
    await Promise.all(nodes.map((node) => node.stop()));
    const alone = await cluster!.restart(nodes[0]!);
    expect((await alone.request('/live')).status).toBe(200);
    await waitFor('the snapshot', () => alone.thread.snapshot?.revision === written.body.revision);
    expect(alone.thread.snapshot?.pools[0]?.backends[0]?.weight).toBe(7);
    const ready = await alone.request('/ready');
    expect(ready.status).toBe(503);
    expect(ready.body.reasons.join()).toContain('not caught up');
    await Promise.all([cluster!.restart(nodes[1]!), cluster!.restart(nodes[2]!)]);
    await alone.whenReady();
  });
});

describe('one control thread', () => {
  it('responds to API requests before the cluster has formed', async () => {
    cluster = new TestCluster({
      peers: [
        { id: 'n1', host: '127.0.0.1', port: 1 },
        { id: 'n2', host: '127.0.0.1', port: 2 },
      ],
    });
    const [node] = await cluster.start(1);
    expect((await node!.request('/live')).status).toBe(200);
    const ready = await node!.request('/ready');
    expect(ready.status).toBe(503);
    expect(ready.body.ready).toBe(false);
    await waitFor('the reason', async () => (await node!.request('/ready')).body.reasons.join().includes('n2'));
    expect((await node!.request('/v1/status')).body).toMatchObject({ node: { id: 'n1' }, leader: null, quorum: false });
    const config = await node!.request('/v1/config');
    expect([config.status, config.body.error.code]).toEqual([503, 'NO_LEADER']);
  });

  it('validates, dry-runs, records and rolls back configuration changes', async () => {
    const [node] = (await startCluster(1, document(['10.0.0.1:80']))) as [TestNode];
    // Fields of the current feature level appear once the cluster has reached that level, shortly after it forms.
    const before = await waitFor('a configuration with all fields', async () => {
      const response = await node.request('/v1/config');
      return response.body.pools?.[0]?.closeWhenDown === undefined ? null : response;
    });
    const bad = await put(node, '/v1/config', {
      listeners: [{ name: 'web', port: 0, protocol: 'http', colour: 1 }],
      pools: 7,
    });
    expect([bad.status, bad.body.error.code]).toEqual([422, 'INVALID_CONFIG']);
    expect(bad.body.error.details.length).toBeGreaterThanOrEqual(3);
    const dry = await put(node, '/v1/config?dryRun=true', document(['10.0.0.1:80', '10.0.0.2:80']));
    expect(dry.status, dry.text).toBe(200);
    expect(dry.body.changed).toBe(true);
    expect((await node.request('/v1/config')).headers['etag']).toBe(before.headers['etag']);
    const after = await put(node, '/v1/config', document(['10.0.0.2:80']));
    expect((await node.request('/v1/config')).body.pools[0].backends[0].address).toBe('10.0.0.2:80');
    const history = await node.request('/v1/config/history');
    expect(history.body.items[0]).toMatchObject({ revision: after.body.revision, action: 'config.replace' });
    const old = Number(String(before.headers['etag']).replaceAll('"', ''));
    const back = await node.request('/v1/config/rollback', { method: 'POST', body: { revision: old } });
    expect(back.status, back.text).toBe(200);
    expect((await node.request('/v1/config')).body).toEqual(before.body);
  });

  it('accepts and returns the configuration as YAML', async () => {
    const [node] = (await startCluster(1)) as [TestNode];
    const yaml = { 'content-type': 'application/yaml' };
    const text = 'pools:\n  - name: api\n    backends: [{ id: b1, address: "10.0.0.1:80" }]\n';
    const written = await node.request('/v1/config', { method: 'PUT', headers: yaml, body: text });
    expect(written.status, written.text).toBe(200);
    const read = await node.request('/v1/config', { headers: { accept: 'application/yaml' } });
    expect(read.headers['content-type']).toContain('application/yaml');
    expect(read.text).toContain('address: 10.0.0.1:80');
  });

  it('rejects invalid requests with a uniform error body and never with status 500', async () => {
    const [node] = (await startCluster(1, document(['10.0.0.1:80']))) as [TestNode];
    await waitFor('a configuration', async () => (await node.request('/v1/config')).headers['etag'] !== '"0"');
    const deep = '{"a":'.repeat(5_000) + '1' + '}'.repeat(5_000);
    const cases: [string, Parameters<TestNode['request']>[1], number][] = [
      ['/v1/nothing', {}, 404],
      ['/v1/config', { method: 'DELETE' }, 405],
      ['/v1/config?colour=red', {}, 400],
      ['/v1/config?wait=forever', { method: 'PUT', body: {} }, 400],
      ['/v1/config', { method: 'PUT', body: '{"a":' }, 400],
      ['/v1/config', { method: 'PUT', body: deep }, 400],
      ['/v1/config', { method: 'PUT', body: 'x', headers: { 'content-type': 'text/plain' } }, 415],
      ['/v1/config', { method: 'PUT', body: 'null' }, 400],
      ['/v1/config', { method: 'PUT', body: '[]' }, 422],
      ['/v1/config', { method: 'PUT', body: 'a: [', headers: { 'content-type': 'application/yaml' } }, 400],
      ['/v1/pools/UPPER', {}, 400],
      ['/v1/pools/none', {}, 404],
      ['/v1/pools/none/backends', {}, 404],
      ['/v1/pools/api/backends/none', { method: 'PATCH', body: { weight: 1 } }, 404],
      ['/v1/pools/api/backends/b1', { method: 'PATCH', body: { weight: 1001 } }, 422],
      ['/v1/pools/api/backends/b1', { method: 'PATCH', body: { weight: 'x' } }, 422],
      ['/v1/pools/api/backends/b1', { method: 'PATCH', body: [] }, 400],
      ['/v1/pools/api/backends/b1', { method: 'PATCH', body: { weight: 1 }, headers: { 'if-match': 'x' } }, 400],
      ['/v1/pools/api', { method: 'DELETE' }, 409],
      ['/v1/config/rollback', { method: 'POST', body: { revision: 1_000_000 } }, 404],
      ['/v1/config/rollback', { method: 'POST', body: { revision: 'x' } }, 400],
      ['/v1/config/history/999999', {}, 404],
      ['/v1/members/none/drain', {}, 404],
      ['/v1/members/none', { method: 'DELETE' }, 404],
      ['/v1/members', { method: 'POST', body: {} }, 400],
      ['/v1/watch?from=-1', {}, 400],
      ['/%00', {}, 404],
      ['/v1/pools/%E0%A4%A', {}, 400],
    ];
    for (const [path, request, status] of cases) {
      const response = await node.request(path, request);
      expect([path, request, response.status, response.text].slice(0, 3), response.text).toEqual([
        path,
        request,
        status,
      ]);
      expect(response.body.error, response.text).toMatchObject({
        code: expect.any(String),
        message: expect.any(String),
      });
      expect(response.body.error).toHaveProperty('hint');
      expect(response.body.error).toHaveProperty('retry');
      expect(response.body.error).toHaveProperty('details');
    }
  });

  it('applies a write only once per idempotency key', async () => {
    const [node] = (await startCluster(1, document(['10.0.0.1:80']))) as [TestNode];
    await waitFor('a configuration', async () => (await node.request('/v1/config')).headers['etag'] !== '"0"');
    const key = { 'idempotency-key': 'once-1' };
    const [first, second] = [
      await patch(node, '/v1/pools/api/backends/b1', { weight: 5 }, key),
      await patch(node, '/v1/pools/api/backends/b1', { weight: 5 }, key),
    ];
    expect(second.body).toMatchObject({ revision: first.body.revision, index: first.body.index, replayed: true });
  });

  it('serves its OpenAPI document, API docs and metrics', async () => {
    const [node] = (await startCluster(1, document(['10.0.0.1:80']))) as [TestNode];
    const { body } = await node.request('/openapi.json');
    expect(body.openapi).toBe('3.1.0');
    expect(Object.keys(body.paths)).toEqual(
      expect.arrayContaining(['/v1/config', '/v1/pools/{pool}/backends/{name}', '/live']),
    );
    expect((await node.request('/docs')).status).toBeLessThan(400);
    const metrics = await waitFor('metrics of the pool', async () => {
      const { text } = await node.request('/metrics');
      return text.includes('flotilla_backend_weight{pool="api",backend="b1"} 100') ? text : null;
    });
    for (const name of [
      'raft_is_leader 1',
      'raft_has_leader 1',
      'raft_term',
      'raft_commit_index',
      'config_revision',
      'event_loop_delay_seconds',
    ])
      expect(metrics).toContain(`flotilla_${name}`);
    expect(metrics).toContain('process_cpu_user_seconds_total');
  });

  it('requires a token with a sufficient role if tokens are configured', async () => {
    cluster = new TestCluster({
      tokens: [testToken('admin', 'alpha'), testToken('viewer', 'vega')],
    });
    const [node] = (await cluster.start(1)) as [TestNode];
    await node.whenReady();
    const bearer = (token: string) => ({ authorization: `Bearer ${token}` });
    expect((await node.request('/v1/config')).body.error.code).toBe('UNAUTHENTICATED');
    expect((await node.request('/v1/config', { headers: bearer('vega') })).status).toBe(200);
    expect((await put(node, '/v1/config', {}, bearer('vega'))).body.error.code).toBe('FORBIDDEN');
    expect((await put(node, '/v1/config', {}, bearer('alpha'))).status).toBe(200);
    expect((await node.request('/metrics')).status).toBe(200);
  });
});

describe('cluster membership', () => {
  it('lets a new node join, become a voter, drain and leave', async () => {
    const nodes = await startCluster(3, { ...document(['10.0.0.1:80']), settings: { drainPropagationMs: 0 } });
    const fourth = await cluster!.join('n4', nodes[1]!);
    await fourth.whenReady();
    expect(fourth.thread.snapshot?.pools[0]?.name).toBe('api');
    await waitFor('a vote for n4', async () => {
      const { body } = await nodes[0]!.request('/v1/members');
      return body.items.find((each: { id: string }) => each.id === 'n4')?.voter === true;
    });
    const drain = await put(nodes[2]!, '/v1/members/n4/drain', { deadlineMs: 500, reason: 'test' });
    expect(drain.status, drain.text).toBe(200);
    await waitFor('not ready', async () => (await fourth.request('/ready')).status === 503);
    await waitFor('drained', async () => (await nodes[0]!.request('/v1/members/n4/drain')).body.phase === 'drained');
    expect(fourth.thread.draining).toBe(true);
    expect((await nodes[0]!.request('/v1/members/n4/drain', { method: 'DELETE' })).status).toBe(200);
    await fourth.whenReady();
    expect(fourth.thread.draining).toBe(false);
    const gone = await nodes[0]!.request('/v1/members/n4', { method: 'DELETE' });
    expect(gone.status, gone.text).toBe(200);
    const { items } = (await nodes[1]!.request('/v1/audit')).body;
    const removal = items.find(({ action }: { action: string }) => action === 'member.remove');
    expect(removal).toMatchObject({ action: 'member.remove', target: 'n4', author: 'anonymous', source: '127.0.0.1' });
    await waitFor('n4 to know', async () => (await fourth.request('/ready')).body.reasons.join().includes('removed'));
    expect((await nodes[1]!.request('/v1/members')).body.items.map((each: { id: string }) => each.id)).toEqual([
      'n1',
      'n2',
      'n3',
    ]);
  });

  it.each(['leader', 'follower'])('lets a %s remove itself from the cluster', async (role) => {
    const nodes = await startCluster(3, document(['10.0.0.1:80']));
    await Promise.all(nodes.map((node) => node.whenReady()));
    const leader = await cluster!.leader();
    const target = role === 'leader' ? leader : nodes.find((node) => node !== leader)!;
    const id = target.settings.nodeId;
    const response = await target.request(`/v1/members/${id}`, { method: 'DELETE' });
    expect([response.status, response.text]).toEqual([200, expect.stringContaining('"removed":true')]);
    for (const other of nodes.filter((node) => node !== target)) {
      const { items } = (await other.request('/v1/members')).body;
      expect(items.map((each: { id: string }) => each.id)).not.toContain(id);
    }
  });

  it('rejects a node that lost its disk until it is removed and joins as a new member', async () => {
    const nodes = await startCluster(3, document(['10.0.0.1:80']));
    const lost = nodes[2]!;
    await lost.stop();
    rmSync(lost.settings.dataDir, { recursive: true });
    const wiped = await cluster!.restart(lost);
    await waitFor('the refusal', () => wiped.fatal?.includes('FLOTILLA_JOIN'));
    await wiped.stop();
    expect((await nodes[0]!.request('/v1/members/n3', { method: 'DELETE' })).status).toBe(200);
    const again = await cluster!.join('n3', nodes[0]!);
    await again.whenReady();
    await waitFor('its vote', async () => {
      const { body } = await nodes[0]!.request('/v1/members');
      return body.items.filter((each: { voter: boolean }) => each.voter).length === 3;
    });
    const written = await patch(again, '/v1/pools/api/backends/b1?wait=all', { weight: 3 });
    expect(written.status, written.text).toBe(200);
  });

  it('transfers leadership on a request to a follower', async () => {
    const nodes = await startCluster(3);
    const target = await follower(nodes);
    const response = await target.request('/v1/leader/transfer', {
      method: 'POST',
      body: { to: target.settings.nodeId },
    });
    expect(response.status, response.text).toBe(200);
    expect(response.body.id).toBe(target.settings.nodeId);
    await waitFor(
      'the new leader',
      async () => (await nodes[0]!.request('/v1/leader')).body.id === target.settings.nodeId,
    );
  });
});
