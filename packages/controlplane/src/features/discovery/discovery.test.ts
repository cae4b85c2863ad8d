/** DNS discovery in a cluster: all nodes have the same backends, even if the DNS server or the leader fails. */
import { NameServer, waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

let server: NameServer;
let cluster: TestCluster;
beforeEach(async () => {
  server = await NameServer.start();
  cluster = new TestCluster();
});
afterEach(async () => {
  await cluster.close();
  await server.close();
});

const idsOf = (...octets: readonly number[]) => octets.map((last) => `10-0-0-${last}-80`);
const hosts = (...octets: readonly number[]) => ({ a: octets.map((last) => `10.0.0.${last}`) });

function documentWith(discover: object, pool: object = {}): object {
  return {
    pools: [
      {
        name: 'api',
        health: { protocol: 'none' },
        ...pool,
        discover: {
          name: 'pods.test',
          port: 80,
          servers: [server.address],
          refreshMinMs: 1_000,
          removeAfterMs: 0,
          ...discover,
        },
      },
    ],
  };
}

async function configure(node: TestNode, discover: object = {}, pool: object = {}): Promise<void> {
  await node.whenReady();
  const response = await node.request('/v1/config', { method: 'PUT', body: documentWith(discover, pool) });
  expect(response.status, response.text).toBe(200);
}

async function backendsOf(node: TestNode): Promise<string[]> {
  const { body } = await node.request('/v1/health?consistency=local');
  return body.items.map((item: { backend: string }) => item.backend);
}

async function whenAllHave(...octets: readonly number[]): Promise<void> {
  const expected = idsOf(...octets).join();
  for (const node of cluster.nodes)
    await waitFor(
      `${node.settings.nodeId} to have ${expected}`,
      async () => (await backendsOf(node)).join() === expected,
    );
}

it('updates the backends on every node, even if the leader restarts while the DNS records change', async () => {
  server.set('pods.test', hosts(1, 2));
  const nodes = await cluster.start(3);
  await configure(nodes[0] as TestNode);
  await whenAllHave(1, 2);
  const leader = await cluster.leader();
  const drained = await leader.request('/v1/pools/api/backends/10-0-0-2-80', {
    method: 'PATCH',
    body: { state: 'draining' },
  });
  expect(drained.status, drained.text).toBe(200);
  server.set('pods.test', hosts(2, 3));
  const stopped = cluster.restart(leader);
  await stopped;
  await whenAllHave(2, 3);
  for (const node of cluster.nodes) {
    const { body } = await node.request('/v1/pools/api/backends/10-0-0-2-80?consistency=local');
    expect(body).toMatchObject({ address: '10.0.0.2:80', state: 'draining' });
  }
});

it('applies removeAfterMs to a missing address after a leader change', async () => {
  server.set('pods.test', hosts(1, 2));
  const nodes = await cluster.start(3);
  await configure(nodes[0] as TestNode, { removeAfterMs: 60_000 });
  await whenAllHave(1, 2);
  server.set('pods.test', hosts(2, 3));
  await cluster.restart(await cluster.leader());
  await whenAllHave(1, 2, 3);
});

it('keeps the last backends while the DNS server is unresponsive, even across a full cluster restart', async () => {
  server.set('pods.test', hosts(1));
  const nodes = await cluster.start(3);
  await configure(nodes[0] as TestNode);
  await whenAllHave(1);
  server.mode = 'silent';
  for (const node of [...cluster.nodes]) await node.stop();
  await Promise.all([...cluster.nodes].map((node) => cluster.restart(node)));
  await whenAllHave(1);
  server.set('pods.test', null);
  server.mode = 'answers';
  const before = server.countOf('pods.test', 'a');
  await waitFor('more lookups of the deleted name', () => server.countOf('pods.test', 'a') > before + 2);
  await whenAllHave(1);
  server.set('pods.test', hosts(4));
  await whenAllHave(4);
});

it('warns while the DNS server is down, and discovers the backends once it starts', async () => {
  const { port } = server;
  await server.close();
  const [node] = (await cluster.start(1)) as [TestNode];
  await configure(node);
  await waitFor('the warning', async () => (await node.request('/v1/status')).body.warnings.length > 0);
  expect((await node.request('/v1/status')).body.warnings).toEqual([
    'pool api: pods.test has no answer: the DNS servers refuse connections (ECONNREFUSED)',
  ]);
  server = await NameServer.start(port);
  server.set('pods.test', hosts(1));
  await whenAllHave(1);
  await waitFor('the warning to clear', async () => (await node.request('/v1/status')).body.warnings.length === 0);
});

it('discovers at most maxBackends of a thousand addresses and warns about the rest', async () => {
  server.set('pods.test', { a: Array.from({ length: 1_000 }, (_, at) => `10.1.${at >> 8}.${at & 255}`) });
  const [node] = (await cluster.start(1)) as [TestNode];
  await configure(node, { maxBackends: 20 });
  await waitFor('twenty backends', async () => (await backendsOf(node)).length === 20);
  expect((await node.request('/v1/status')).body.warnings).toEqual([
    'pool api: pods.test has 980 more addresses than maxBackends allows, which is 20',
  ]);
  const { appliedIndex } = (await node.request('/v1/status')).body;
  await configure(node, { maxBackends: 1_000 });
  await waitFor('all backends', async () => (await backendsOf(node)).length === 1_000);
  expect((await node.request('/v1/status')).body.appliedIndex).toBeLessThan(appliedIndex + 30);
});

it('scales a pool with allowEmpty to zero and back', async () => {
  server.set('pods.test', hosts(1));
  const [node] = (await cluster.start(1)) as [TestNode];
  await configure(node, { allowEmpty: true });
  await whenAllHave(1);
  server.set('pods.test', null);
  await whenAllHave();
  expect((await node.request('/v1/status')).body.warnings).toEqual([]);
  server.set('pods.test', hosts(2));
  await whenAllHave(2);
});

/** Creates a host with a long TTL, and returns an SRV record for it. */
function target(last: number, more: object = {}) {
  server.set(`p${last}.test`, { ...hosts(last), ttlS: 3_600 });
  return { target: `p${last}.test`, port: 80, ...more };
}

async function whenShown(node: TestNode, fault: string): Promise<void> {
  await waitFor(`${node.settings.nodeId} to show "${fault}"`, async () => {
    expect((await node.request('/v1/discoveries?consistency=local')).body.items).toMatchObject([{ fault }]);
    expect((await node.request('/metrics')).text).toContain(`flotilla_discovery_fault{pool="api"} ${fault ? 1 : 0}`);
    return fault === '' || (await node.request('/v1/status')).body.warnings.includes(`pool api: ${fault}`);
  });
}

it('applies the usable SRV records, and shows unusable ones and a lost quorum on every node', async () => {
  server.set('broken.test', { fails: true });
  const unusable = [{ target: 'broken.test', port: 81 }, target(9, { port: 0 })];
  server.set('pods.test', { srv: [target(1), target(2), ...unusable] });
  const [node, other] = (await cluster.start(2)) as [TestNode, TestNode];
  await configure(node, { type: 'srv', port: null, removeAfterMs: 1 });
  await whenAllHave(1, 2);
  server.set('pods.test', { srv: [target(1), target(3), ...unusable] });
  await whenAllHave(1, 3);
  const reason = 'target broken.test: the DNS server failed (ESERVFAIL), and 1 more cannot be used';
  for (const each of cluster.nodes) await whenShown(each, `pods.test resolves only in part: ${reason}`);
  server.set('pods.test', { srv: [target(1), target(3)] });
  await whenShown(node, '');
  await other.stop();
  await whenShown(node, 'its backends are not updated from DNS while this node has no quorum');
});

it('keeps a backup in its tier if the preferred SRV record is also a configured backend', async () => {
  server.set('pods.test', { srv: [target(1), target(2, { priority: 5 })] });
  const [node] = (await cluster.start(1)) as [TestNode];
  await configure(node, { type: 'srv' }, { backends: [{ id: '10-0-0-1-80', address: '10.0.0.1:80' }] });
  await whenAllHave(1, 2);
  const priority = async () => (await node.request('/v1/pools/api/backends/10-0-0-2-80')).body.priority;
  expect(await priority()).toBe(1);
  server.set('pods.test', { srv: [target(2, { priority: 5 })] });
  await waitFor('the backup to move up', async () => (await priority()) === 0);
});

it('publishes the new TLS server name if a new DNS name has the same addresses', async () => {
  const [node] = (await cluster.start(1)) as [TestNode];
  for (const name of ['pods.test', 'other.test']) {
    server.set(name, hosts(1));
    await configure(node, { name }, { upstream: { tls: {} } });
    await whenAllHave(1);
    await waitFor(`the server name ${name}`, () => node.thread.snapshot?.pools[0]?.upstream.tls?.serverName === name);
  }
});
