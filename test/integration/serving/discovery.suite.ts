/** Tests DNS service discovery under traffic, with node failures and an operator's drain of a discovered backend. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts, NameServer, rounds, waitFor } from '@flotilla/shared/testing';
import { hasBrowser, openBrowser } from '../../harness/browser.ts';
import { type Cluster, type ClusterNode, targetsOf } from '../../harness/cluster.ts';
import { flotilla } from '../../harness/process.ts';
import { Traffic } from '../../harness/traffic.ts';
import { freshCluster } from './cluster.ts';

const NAME = '_http._tcp.api.test';

let server: NameServer;
let cluster: Cluster;
const directory = mkdtempSync(join(tmpdir(), 'flotilla-discovery-'));
beforeAll(async () => {
  server = await NameServer.start();
  server.set('host.test', { a: ['127.0.0.1'] });
  cluster = await freshCluster({
    document: (backends) => {
      publish(backends.map(({ port }) => port));
      const discover = {
        name: NAME,
        type: 'srv',
        servers: [server.address],
        refreshMinMs: 1_000,
        removeAfterMs: 2_000,
      };
      const health = { intervalMs: 500, timeoutMs: 500, unhealthyAfter: 4 };
      return {
        listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] }],
        pools: [{ name: 'api', health, discover }],
      };
    },
  });
});
afterAll(async () => {
  await server?.close();
  rmSync(directory, { recursive: true, force: true });
});

function publish(ports: readonly number[]): void {
  server.set(NAME, { srv: ports.map((port) => ({ target: 'host.test', port })) });
}

const idOf = (index: number) => `127-0-0-1-${cluster.backends[index]?.port}`;
const run = (...args: string[]) =>
  flotilla(args, { env: { FLOTILLA_SERVER: cluster.nodes.map((node) => node.api).join(',') } });

/** Returns the backends that a node knows, with their verdicts. */
async function verdicts(node: ClusterNode): Promise<string[]> {
  const { body } = await node.call('GET', '/v1/health?consistency=local');
  return body.items.map((item: { backend: string; verdict: string }) => `${item.backend} ${item.verdict}`).toSorted();
}

async function waitUntilUp(...indexes: readonly number[]): Promise<void> {
  const expected = indexes.map((index) => `${idOf(index)} up`).toSorted();
  await waitFor(`${expected.join()} on all nodes`, async () => {
    const all = await Promise.all(cluster.nodes.map(verdicts));
    return all.every((each) => each.join() === expected.join());
  });
}

/** Fails no requests when an instance leaves DNS just as the leader dies. */
async function removeInstanceAndKillLeader(): Promise<void> {
  await waitUntilUp(0, 1, 2);
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes), pauseMs: rounds(200, 25) }).start();
  await waitFor('traffic to all instances', () => Object.keys(traffic.report().okByBackend).length === 3);
  const leader = await cluster.leader();
  publish([0, 1].map((index) => cluster.backends[index]?.port ?? 0));
  traffic.markDown(leader.id);
  await leader.process.end('SIGKILL');
  leader.process.start();
  await leader.waitReady();
  traffic.markUp(leader.id);
  await waitUntilUp(0, 1);
  const { okByBackend, ...report } = await traffic.stop();
  expect(report).toMatchObject({ failed: 0, wrong: 0, errors: [] });
  expect(Object.keys(okByBackend).toSorted()).toEqual(['b1', 'b2', 'b3']);
  await cluster.converge();
}

/** Keeps a discovered backend drained across an apply and a full restart without DNS. */
async function drainAndRestartWithoutDns(): Promise<void> {
  const drained = `api/${idOf(0)}`;
  expect((await run('drain', drained)).stdout).toContain('gets no new sessions');
  const file = join(directory, 'cluster.yaml');
  const { stdout } = await run('get', 'config');
  expect(stdout).not.toContain(idOf(0));
  writeFileSync(file, stdout.replace('slowStartMs: 0', 'slowStartMs: 5'));
  const applied = await run('apply', '--yes', file);
  expect(applied.code, applied.stderr).toBe(0);
  const listed = JSON.parse((await run('get', 'backends', 'api', '--output', 'json')).stdout) as { items: object[] };
  expect(listed.items).toContainEqual(expect.objectContaining({ id: idOf(0), state: 'draining' }));
  expect((await run('audit')).stdout).toContain(`backend ${drained}: state enabled → draining`);
  const { mode } = server;
  onTestFinished(() => void (server.mode = mode));
  server.mode = 'silent';
  await Promise.all(cluster.nodes.map((node) => node.process.end('SIGKILL')));
  for (const node of cluster.nodes) node.process.start();
  await Promise.all(cluster.nodes.map((node) => node.waitReady()));
  await waitUntilUp(0, 1);
  const responses = await Promise.all(
    cluster.nodes.map(async (node) => (await fetch(`http://127.0.0.1:${node.webPort}/`)).json()),
  );
  expect(responses).toMatchObject([{ backend: 'b2' }, { backend: 'b2' }, { backend: 'b2' }]);
  const explained = await run('explain', 'http://any.test/');
  expect(explained.stdout).toContain(`127.0.0.1:${cluster.backends[1]?.port}`);
  await waitFor('the warning', async () => (await run('status')).stdout.includes(`${NAME} has no answer`));
  await waitFor(
    'doctor to report it once',
    async () => (await run('doctor')).stdout.match(/has no answer/g)?.length === 1,
  );
}

it('follows DNS through the loss of the leader, and keeps its backends and their states without DNS', async () => {
  await removeInstanceAndKillLeader();
  await drainAndRestartWithoutDns();
});

it.runIf(hasBrowser)('shows discovered backends in the dashboard and changes their weight', async () => {
  const browser = await openBrowser();
  try {
    const page = await browser.context.newPage();
    await page.goto(`http://${cluster.nodes[0]?.api}/#/backends`);
    await page.locator('#pools', { hasText: `discovered as ${NAME}` }).waitFor();
    const weight = page.locator(`tr[data-key="api/${idOf(1)}"]`, { hasText: 'DNS' }).getByRole('spinbutton');
    await weight.fill('17');
    await weight.press('Enter');
    const address = `127.0.0.1:${cluster.backends[1]?.port}`;
    await page.locator('.notification', { hasText: `${address}: weight 100 → 17` }).waitFor();
  } finally {
    await browser.close();
  }
});

it('drops the only address of a name when a request to it is refused on a follower, between two lookups', async () => {
  const [port = 0] = await freePorts(1);
  const instance = createServer((_request, response) => response.end('shop'));
  onTestFinished(() => instance.close().closeAllConnections());
  await once(instance.listen(port, '127.0.0.1'), 'listening');
  server.set('shop.test', { a: ['127.0.0.1'], ttlS: 600 });
  const discover = { name: 'shop.test', port, servers: [server.address], refreshMinMs: 600_000, refreshMaxMs: 600_000 };
  await cluster.request('PUT', '/v1/config', {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'shop' }] }],
    pools: [{ name: 'shop', health: { protocol: 'none' }, discover }],
  });
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader) as ClusterNode;
  const visit = async (): Promise<string> => (await fetch(`http://127.0.0.1:${follower.webPort}/`)).text();
  await waitFor('the instance to serve', async () => (await visit()) === 'shop');
  server.set('shop.test', { a: [] });
  instance.close().closeAllConnections();
  await waitFor('the address to be dropped', async () => {
    await visit();
    return (await verdicts(follower)).length === 0;
  });
});
