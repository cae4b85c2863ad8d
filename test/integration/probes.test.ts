/** Runs the probes of apps on one node. Each test has its own app and servers. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import type { ProbeOutcome } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, TEST_HEALTH, WEB_PORT } from '../harness/cluster.ts';

const SHARED = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [] }], pools: [] };
const WELCOME = [{ path: '/page', text: 'Welcome' }];

let cluster: Cluster;
let node: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 0, document: SHARED });
  node = cluster.node('n1');
});
afterAll(() => cluster[Symbol.asyncDispose]());

/** Starts a server that responds with `body`, and records the requests other than its health checks. */
async function serve(id = 'b1', body = 'Welcome') {
  const site = { body, status: 200, requests: [] as IncomingMessage[], backend: { id, address: '' } };
  const server = createServer((request, response) => {
    if (request.url === '/ready') return response.end();
    site.requests.push(request);
    return response.writeHead(site.status, { 'cache-control': 'max-age=600' }).end(site.body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  site.backend.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return site;
}

const health = { ...TEST_HEALTH, path: '/ready' };

/** Returns the revision. */
async function apply(app: string, fields: object, query = ''): Promise<number> {
  const body = { app, hosts: [`${app}.test`], httpPort: WEB_PORT, health, probes: WELCOME, ...fields };
  const response = await node.call('PUT', `/v1/apps/${app}${query}`, { body });
  expect(response.status, response.text).toBeLessThan(300);
  if (query === '') await cluster.waitAllBackendsUp('all');
  onTestFinished(async () => void (await node.call('DELETE', `/v1/apps/${app}`)));
  return response.body.revision;
}

const outcomesOf = async (app: string): Promise<ProbeOutcome[]> =>
  (await node.callUntilOk('POST', `/v1/apps/${app}/probes`, {})).items;

/** Waits until the probes have these results, because a change needs a moment to reach the proxy. */
async function expectResults(app: string, ...wanted: string[]): Promise<void> {
  const read = async () => (await outcomesOf(app)).map(({ result, detail }) => `${result}: ${detail}`);
  await expect.poll(read, { timeout: 20_000 }).toEqual(wanted);
}

const store = (name: string, value: string) => node.callUntilOk('PUT', `/v1/secrets/${name}`, { value });
const [PASSED, WRONG] = ['passed: status 200', 'failed: status 200, but the body lacks the expected text'];

it('passes the PROXY protocol, address rules, limits and the cache, but not a login or a wrong certificate', async () => {
  const site = await serve();
  const authority = await TestAuthority.create();
  const certificate = async (name: string, host: string) => {
    const { certPem, keyPem } = await authority.issue(host);
    return { certificates: [{ name, certPem, keyPem }], certificate: name };
  };
  await store('users', `ann:{SHA}${createHash('sha1').update('pw').digest('base64')}`);
  await store('member', `Authorization: Basic ${btoa('ann:pw')}\nCookie: a=1\n`);
  const app = {
    backends: [site.backend],
    httpPort: null,
    httpsPort: WEB_PORT + 1,
    listener: { allow: ['10.1.0.0/16'], proxyProtocol: { accept: true, trusted: ['0.0.0.0/0'] } },
    filters: [
      { type: 'deny', when: { not: [{ clientIp: ['10.1.0.0/16'] }] } },
      { type: 'rate-limit', requests: 1, perMs: 3_600_000 },
      { type: 'cache' },
      { type: 'basic-auth', users: 'users', when: { pathPrefix: '/account' } },
    ],
    probes: [...WELCOME, { path: '/account', headersSecret: 'member' }, { path: '/account', status: 401 }],
  };
  await apply('vault', { ...app, ...(await certificate('right', 'vault.test')) });
  const login = expect.stringMatching(/^passed: status 401/);
  await expectResults('vault', PASSED, PASSED, login);
  expect(site.requests.find(({ url }) => url === '/account')?.headers).toMatchObject({
    host: `vault.test:${node.webPort + 1}`,
    cookie: 'a=1',
    'x-forwarded-proto': 'https',
    'x-forwarded-for': '0.0.0.0',
  });
  site.body = 'Sorry';
  await expectResults('vault', WRONG, PASSED, login);
  await apply('vault', { ...app, probes: WELCOME, ...(await certificate('wrong', 'other.test')) }, '?changeApps=vault');
  await expectResults('vault', 'failed: the certificate does not have that name');
});

it('counts and logs nothing, gets no backend ejected, and pauses during maintenance', async () => {
  const site = await serve();
  site.status = 500;
  await apply('quiet', { backends: [site.backend], outlier: { consecutiveErrors: 1, maxEjectedRatio: 1 } });
  await expectResults('quiet', 'failed: status 500 instead of 200');
  const { nodes } = (await node.call('GET', '/v1/pools/quiet/outcomes?after=start')).body;
  expect(nodes).toMatchObject([{ responses: [] }]);
  expect((await node.call('GET', '/metrics')).text).not.toMatch(/^flotilla_\w*requests_total.*pool="quiet".* [1-9]/m);
  expect((await node.call('GET', '/v1/failures')).text).not.toContain('quiet');
  expect((await node.call('GET', '/v1/health?pool=quiet')).body.items).toMatchObject([{ verdict: 'up' }]);
  await node.must('maintenance', '--app', 'quiet');
  await expectResults('quiet', 'paused: the app is in maintenance');
});

it('never reaches another site, with a Host in its secret or after its route is lost', async () => {
  const [own, other] = [await serve(), await serve()];
  await apply('other', { hosts: ['*.test'], backends: [other.backend], probes: [] });
  await store('stray', 'Cookie: TOPSECRET\nHost: other.test');
  const routes = [{ match: { pathPrefix: '/kept' } }];
  await apply('lost', { backends: [own.backend], routes, probes: [{ path: '/', headersSecret: 'stray' }] });
  await expectResults('lost', expect.stringMatching(/^invalid: secret stray has a header in line 2 that/));
  const problem = await waitFor('the warning', async () => {
    const { items } = (await node.call('GET', '/v1/problems')).body;
    return items.find(({ id }: { id: string }) => id === 'probe-failing:lost.test');
  });
  expect([problem.severity, JSON.stringify(problem).includes('TOPSECRET')]).toEqual(['warning', false]);
  await store('stray', 'Cookie: TOPSECRET');
  await expectResults('lost', PASSED);
  await node.callUntilOk('DELETE', '/v1/listeners/web/routes/lost?changeApps=lost');
  await expectResults('lost', 'failed: no route of the app gets it');
  expect(other.requests).toEqual([]);
});

it('rejects a release or a shift by a probe or by --check, before a server gets clients', async () => {
  const [first, second, next, api] = [await serve('b1'), await serve('b2'), await serve('b3', 'Sorry'), await serve()];
  await apply('shop', {
    backends: [first.backend, second.backend],
    pools: [
      { name: 'shop-next', health, backends: [next.backend] },
      { name: 'shop-api', health, backends: [api.backend] },
    ],
    routes: [{ match: { pathPrefix: '/api' }, pool: 'shop-api' }],
    probes: [...WELCOME, { path: '/api', status: 418 }],
  });
  const shift = await node.run('shift', 'shop', '--to', 'shop-next');
  expect([shift.code, shift.stderr]).toEqual([1, expect.stringContaining('pool shop-next fails the probes')]);

  first.body = 'Sorry';
  const rejected = await node.run('deploy', 'shop', '--', 'true');
  expect([rejected.code, rejected.stderr]).toEqual([1, expect.stringContaining('shop/b1 fails the probes')]);
  expect(rejected.stderr).toContain('--accept /page');
  expect(rejected.stderr).not.toContain('Sorry');
  const stateOfFirst = async () => (await node.call('GET', '/v1/pools/shop/backends/b1')).body.state;
  expect(await stateOfFirst()).toBe('maintenance');

  const checked = await node.run('deploy', 'shop', '--accept', '/page', '--check', 'exit 3', '--', 'true');
  expect([checked.code, checked.stderr]).toEqual([1, expect.stringContaining('--check exited with 3 for shop/b1')]);
  expect(await stateOfFirst()).toBe('maintenance');

  first.body = 'Welcome';
  const file = join(cluster.directory, 'checked');
  await node.must('deploy', 'shop', '--check', `echo $FLOTILLA_BACKEND >> ${file}`, '--', 'true');
  expect(readFileSync(file, 'utf8')).toBe('b1\nb2\n');
  expect(first.requests.map(({ url }) => url)).not.toContain('/api');
});

it('calls a change of an idle site healthy if its probes pass, and undoes one after which they fail', async () => {
  const [first, second, wrong] = [await serve(), await serve('b2'), await serve('b3', 'Sorry')];
  const endOf = (revision: number) =>
    waitFor('the end of the guard', async () => {
      const { body } = await node.call('GET', `/v1/guards/${revision}`);
      return body.endedAt !== null && body;
    });
  await apply('idle', { backends: [first.backend] });
  const sound = await apply('idle', { backends: [second.backend] }, '?guardMs=5000');
  expect(await endOf(sound)).toMatchObject({ status: 'healthy', evidence: ['the probes of app idle pass'] });
  const broken = await apply('idle', { backends: [wrong.backend] }, '?guardMs=5000');
  expect(await endOf(broken)).toMatchObject({ status: 'undone', evidence: [expect.stringContaining('passed before')] });
});
