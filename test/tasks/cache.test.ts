/** A team runs a cached site on three nodes: it purges, deploys, rolls back, and loses its backends. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { Cluster, type ClusterNode, WEB_PORT } from '../harness/cluster.ts';
import { TEST_HEALTH } from '../harness/cluster-options.ts';
import { flotilla } from '../harness/process.ts';

const POLL = { timeoutMs: 60_000, everyMs: 250 };
const CACHE_CONTROLS: Readonly<Record<string, string>> = {
  '/asset.js': 'max-age=3600, immutable',
  '/short': 'max-age=1',
  '/account': 'private',
};

const ports = await freePorts(2);
let cluster: Cluster;
let teamToken: string;
let servers: Server[] = [];
/** The text of all pages. It is never the same in two tests. */
let edition = 0;
/** While this is set, responses for `/slow` wait in it. */
let held: (() => void)[] | null = null;

async function startBackends(): Promise<void> {
  const start = async (port: number): Promise<Server> => {
    const server = createServer(({ url = '' }, response) => {
      const text = `edition ${edition}`;
      const respond = () => void response.setHeader('cache-control', CACHE_CONTROLS[url] ?? 'max-age=3600').end(text);
      if (url === '/slow' && held !== null) held.push(respond);
      else respond();
    });
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return server;
  };
  if (servers.length === 0) servers = await Promise.all(ports.map(start));
}

function stopBackends(): void {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
}

const get = (node: ClusterNode, path: string, host = 'shop.test') =>
  apiOf(`http://127.0.0.1:${node.webPort}`, { host })('GET', path);
const visit = async (node: ClusterNode, path: string, host?: string) => (await get(node, path, host)).text;
const visitAll = (path: string, host?: string) => Promise.all(cluster.nodes.map((node) => visit(node, path, host)));
const everywhere = (number: number): string[] => cluster.nodes.map(() => `edition ${number}`);

const asTeam = (...args: string[]) =>
  flotilla(args, { env: { FLOTILLA_SERVER: cluster.node('n2').api, FLOTILLA_TOKEN: teamToken } });
const asAdmin = (...args: string[]) => cluster.node('n1').run(...args);
const must = (...args: string[]) => cluster.node('n1').must(...args);

function applyApp(app: string, staleIfErrorMs = 3_600_000): Promise<string> {
  const file = join(cluster.directory, `${app}.json`);
  const backends = ports.map((port) => `127.0.0.1:${port}`);
  const filters = [{ type: 'cache', staleIfErrorMs }];
  writeFileSync(
    file,
    JSON.stringify({ app, hosts: [`${app}.test`], httpPort: WEB_PORT, backends, health: TEST_HEALTH, filters }),
  );
  return must('apply', file, '--yes', '--overwrite');
}

/** Stores the paths on all nodes, and then changes them on the backends. Returns the stored edition. */
async function storeAndEdit(...paths: string[]): Promise<number> {
  for (const path of paths) expect(await visitAll(path)).toEqual(everywhere(edition));
  edition++;
  for (const path of paths) expect(await visitAll(path)).toEqual(everywhere(edition - 1));
  return edition - 1;
}

beforeAll(async () => {
  await startBackends();
  const document = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http' }] };
  cluster = await Cluster.start({ backends: 0, document, proxyThreads: 2, network: 'relays' });
  for (const app of ['shop', 'blog']) await applyApp(app);
  const scope = { apps: ['shop'], hosts: ['shop.test'] };
  teamToken = (await cluster.request('POST', '/v1/tokens', { name: 'shop-ci', ...scope })).token;
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  stopBackends();
});
beforeEach(async () => {
  await startBackends();
  await cluster.recover();
  await cluster.waitAllBackendsUp('all');
  await cluster.settled();
  await cluster.waitAllListedReady();
  edition++;
  await must('purge', '*.test');
});

it("purges a prefix on all nodes with a team's token, including a response in flight", async () => {
  await visitAll('/news/1', 'blog.test');
  const old = await storeAndEdit('/news/1', '/about');
  const { stdout, stderr } = await asTeam('purge', 'http://shop.test/news');
  expect(stdout + stderr).toMatch(/^purged shop\.test\/news on n1, n2, n3\n$/);
  expect(await visitAll('/news/1')).toEqual(everywhere(edition));
  expect([await visitAll('/about'), await visitAll('/news/1', 'blog.test')]).toEqual([
    everywhere(old),
    everywhere(old),
  ]);
  for (const host of ['blog.test', '*.test', '*.shop.test'])
    expect((await asTeam('purge', host)).stderr).toContain(`have no host ${host}`);
  expect(await asAdmin('purge', 'shpo.test')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no route serves'),
  });

  const waiting = (held = [] as (() => void)[]);
  const inFlight = visitAll('/slow');
  await waitFor('the requests to reach the backends', () => waiting.length === cluster.nodes.length);
  held = null;
  edition++;
  await must('purge', 'shop.test/slow');
  for (const respond of waiting) respond();
  await inFlight;
  expect(await visitAll('/slow')).toEqual(everywhere(edition));
});

it('purges one URL on all nodes, and keeps its query out of the audit trail', async () => {
  const old = await storeAndEdit('/', '/?p=secret', '/about');
  expect((await asTeam('purge', 'shop.test/?p=secret')).stdout).toBe('purged only shop.test/?p=secret on n1, n2, n3\n');
  expect([await visitAll('/?p=secret'), await visitAll('/')]).toEqual([everywhere(edition), everywhere(old)]);
  await must('purge', 'shop.test', '--exact');
  expect([await visitAll('/'), await visitAll('/about')]).toEqual([everywhere(edition), everywhere(old)]);
  expect(await must('audit')).not.toContain('p=secret');
});

it.each(['stopped', 'cut off'])('reports a node that is %s, which applies the purge when it returns', async (fault) => {
  await cluster.makeLeader('n1');
  await storeAndEdit('/');
  const n3 = cluster.node('n3');
  if (fault === 'stopped') n3.process.signal('SIGSTOP');
  else cluster.relays.partition(['n3'], ['n1', 'n2']);
  const { stdout, stderr } = await asAdmin('purge', 'shop.test');
  expect(stdout + stderr).toMatch(/^purged shop\.test on n1, n2\nwarning: n3 has not applied this/);
  await cluster.recover();
  await waitFor('n3 to apply the purge', async () => (await visit(n3, '/')) === `edition ${edition}`, POLL);
});

it('expires pages but not immutable assets at a deployment and at a rollback', async () => {
  const asset = await storeAndEdit('/', '/asset.js');
  const expectPurged = async () => {
    await cluster.converge();
    await waitFor('the new page', async () => String(await visitAll('/')) === String(everywhere(edition)), POLL);
    expect(await visitAll('/asset.js')).toEqual(everywhere(asset));
  };
  await must('deploy', 'shop', '--watch', '0', '--', 'true');
  await expectPurged();
  await applyApp('shop', 7_200_000);
  await storeAndEdit('/');
  await must('rollback', '--app', 'shop', '--yes');
  await expectPurged();
});

it('shows hits and the reasons for misses in top, explain and trace', async () => {
  const [, id = ''] = /trace (\w{8})/.exec(await must('trace', '--path', '/', '--detach')) ?? [];
  const summary = String.raw`\d+ % hits.*not stored: .*\d+ % private`;
  await waitFor(
    'the figures',
    async () => {
      for (const path of ['/', '/', '/account']) await visitAll(path);
      expect(await must('top', '--once')).toMatch(new RegExp(`^cache: ${summary}`, 'm'));
      expect(await must('explain', `http://shop.test:${WEB_PORT}/`)).toMatch(
        new RegExp(`^cache of listener web: ${summary}`, 'm'),
      );
      return true;
    },
    POLL,
  );
  expect(await must('trace', id)).toMatch(/\(cache: hit\)[^]*\(cache: private\)/);
});

it('serves expired pages while all backends are down, also after a rollback, and reports the pool', async () => {
  await applyApp('shop', 1_800_000);
  for (const path of ['/', '/short']) await visitAll(path);
  await must('rollback', '--app', 'shop', '--yes');
  stopBackends();
  await waitFor('the problem', async () => /pool shop/i.test((await asAdmin('problems')).stdout), POLL);
  for (const node of cluster.nodes) {
    await waitFor(
      'the page to expire',
      async () => Number((await get(node, '/short')).headers.get('age') ?? Infinity) > 1,
    );
    for (const path of ['/', '/short']) expect(await visit(node, path)).toBe(`edition ${edition}`);
  }
});
