/** Tests the waits for a backend's state, and how `flotilla deploy` handles failures and interruptions. */
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Problem } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster } from '../../harness/cluster.ts';
import { openRequest } from '../../harness/open-request.ts';
import { flotilla, FlotillaProcess } from '../../harness/process.ts';
import { freshCluster } from './cluster.ts';

let cluster: Cluster;
const path = (id: string): string => `/v1/pools/api/backends/${id}`;
const call = (method: string, url: string, body?: object) =>
  cluster.node('n2').call(method, url, { body, timeoutMs: 65_000 });
const usage = async (id: string) => (await call('GET', `${path(id)}/usage`)).body;
const states = async (): Promise<string[]> => [(await usage('b1')).state, (await usage('b2')).state];
const env = () => ({ FLOTILLA_SERVER: cluster.node('n1').api });
const run = (line: string, ...rest: string[]) => flotilla([...line.split(' '), ...rest], { env: env() });
const failed = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
const printed = (text: string) => ({ code: 0, stdout: expect.stringContaining(text) });

async function enable(id: string): Promise<void> {
  await call('PATCH', path(id), { state: 'enabled' });
  await waitFor(`${id} to be used`, async () => {
    const { body } = await call('GET', `${path(id)}/usage?until=used`);
    return body.verdict === 'up' && body.nodes.every(({ status }: { status: string }) => status === 'seen');
  });
}

function startDeploy(script: string): FlotillaProcess {
  const child = new FlotillaProcess(['deploy', 'api', '--', 'sh', '-c', script], env());
  child.start();
  onTestFinished(async () => void (await child.end('SIGKILL')));
  return child;
}

/** Leaves b2 in maintenance. */
async function openAtB1() {
  await call('PATCH', `${path('b2')}?wait=all`, { state: 'maintenance' });
  const request = await openRequest(cluster.node('n3'));
  await waitFor('the request to be counted', async () => (await usage('b1')).nodes[2].open === 1);
  return request;
}

/**
 * Creates the pool `shop`, whose home page redirects to itself with a query, and names a script. The server s2 lacks that
 * script once the file `mark` exists.
 */
async function startShop(mark: string): Promise<void> {
  const start = async (id: string) => {
    const server = createServer(({ url }, response) => {
      if (url === '/') response.writeHead(302, { location: '/?lang=en' }).end();
      else if (url === '/app.js') response.writeHead(id === 's2' && existsSync(mark) ? 404 : 200).end();
      else response.writeHead(200, { 'content-type': 'text/html' }).end('<script src="/app.js"></script>');
    }).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return { id, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
  };
  const backends = await Promise.all(['s1', 's2', 's3', 's4'].map(start));
  onTestFinished(async () => void (await call('DELETE', '/v1/pools/shop')));
  await cluster.request('PUT', '/v1/pools/shop?wait=all', { backends, health: { protocol: 'none' } });
}

beforeAll(async () => {
  cluster = await freshCluster();
  await cluster.request('DELETE', `${path('b3')}?wait=all`);
});
beforeEach(async () => {
  await call('PATCH', '/v1/pools/api', { affinity: null });
  await Promise.all(['b1', 'b2'].map(enable));
});

it('waits for a request on another node, and warns of the last backend and of sticky sessions', async () => {
  await call('PATCH', '/v1/pools/api', { affinity: { type: 'source-ip' } });
  const request = await openAtB1();
  expect((await call('GET', `${path('b1')}/usage?until=idle`)).status).toBe(409);
  const early = await run('drain api/b1 --wait --timeout 300ms');
  expect(early).toMatchObject(failed('n3: 1 open'));
  expect(early.stderr).toContain('pool api has no usable backend left');
  expect((await call('GET', `${path('b1')}/usage?until=idle&timeoutMs=0`)).status).toBe(504);
  const waiting = run('drain api/b1 --wait');
  expect(await request.finish()).toBe(200);
  expect(await waiting).toMatchObject(printed('has nothing open on n1, n2, n3'));
  expect((await waiting).stderr).toContain('sticky sessions still reach api/b1');
});

it('gives a sticky session the time of the drain, although it has nothing open between its requests', async () => {
  await call('PATCH', '/v1/pools/api', { affinity: { type: 'cookie' } });
  await call('PATCH', `${path('b2')}?wait=all`, { state: 'maintenance' });
  const url = `http://127.0.0.1:${cluster.node('n3').webPort}/`;
  const first = await fetch(url);
  const [cookie = ''] = first.headers.getSetCookie().map((text) => text.split(';')[0]);
  await enable('b2');
  const child = startDeploy('true');
  await child.waitForOutput('for its sticky sessions');
  const next = await fetch(url, { headers: { cookie } });
  for (const response of [first, next]) expect(await response.text()).toContain('b1');
  expect((await child.end('SIGINT')).code).toBe(130);
  expect(await states()).toEqual(['enabled', 'enabled']);
});

it('stops at endless work with --strict, and otherwise warns and continues', async () => {
  const request = await openAtB1();
  await enable('b2');
  expect(await run('deploy api --drain-timeout 0 --strict -- true')).toMatchObject(failed('was not run'));
  expect(await states()).toEqual(['enabled', 'enabled']);
  const forced = await run('deploy api --drain-timeout 0 --only b1 -- true');
  expect(forced).toMatchObject({ code: 0, stderr: expect.stringContaining('n3: 1 open') });
  await request.finish();
});

it('stops at a failed command, and does not resume a backend that an operator has since taken out', async () => {
  expect(await run('deploy api -- false')).toMatchObject(failed('exited with 1 for api/b1'));
  expect(await states()).toEqual(['maintenance', 'enabled']);
  await enable('b1');
  await run('maintenance api/b1');
  const refused = await run('deploy api -- true');
  expect(refused).toMatchObject(failed('without api/b2, the pool has 0 in service'));
  expect(refused.stdout).toContain('api/b1 is skipped');
  expect(await states()).toEqual(['maintenance', 'enabled']);
});

it('skips an unfinished backend once an operator has confirmed its maintenance', async () => {
  expect(await run('deploy api -- false')).toMatchObject(failed('maintenance api/b1'));
  await run('maintenance api/b1');
  expect(await run('deploy api --min-in-service 0 -- true')).toMatchObject(printed('deployed b2; skipped b1'));
});

it('warns of a return without a check, and deploys a server in both of its pools', async () => {
  const backends = await Promise.all(['b1', 'b2'].map(async (id) => ({ id, address: (await usage(id)).address })));
  onTestFinished(async () => void (await call('DELETE', '/v1/pools/other')));
  await call('PUT', '/v1/pools/other?wait=all', { backends, health: { protocol: 'none' } });
  expect((await run('undrain other/b1 --wait')).stderr).toContain('without a new health check');
  expect(await run('deploy other -- false')).toMatchObject(failed('undrain api/b1 --wait'));
  expect(await states()).toEqual(['maintenance', 'enabled']);
  expect(await run('deploy api -- true')).toMatchObject(printed('api/b2 is draining, and so is other/b2'));
  expect((await call('GET', '/v1/pools/other/backends/b1')).body.state).toBe('enabled');
});

it('stops at an unhealthy backend, and deploys that one first when repeated', async () => {
  const post = (url: string) => [
    process.execPath,
    '-e',
    `fetch('http://' + process.env.FLOTILLA_BACKEND_HOST + ':' + process.env.FLOTILLA_BACKEND_PORT + '${url}', { method: 'POST' })`,
  ];
  expect(await run('deploy api --only b2 --timeout 1s --', ...post('/fail'))).toMatchObject(
    failed('did not return to service'),
  );
  expect(await states()).toEqual(['enabled', 'maintenance']);
  expect(await run('deploy api --', ...post('/recover'))).toMatchObject(printed('deployed b2, b1\n'));
});

it('takes out all servers with a rejected release, and reports it as a problem until it is forgotten', async () => {
  const mark = `${cluster.directory}/broken`;
  await startShop(mark);
  const result = await run('deploy shop --probe / -- sh -c', `[ $FLOTILLA_BACKEND = s1 ] || touch ${mark}`);
  expect(result).toMatchObject(failed('its file /app.js gets status 404'));
  expect(result.stderr).toContain('In maintenance: shop/s2, shop/s1.');
  expect(result.stderr).not.toContain('undrain');
  const backendStates = async (): Promise<string[]> =>
    (await call('GET', '/v1/pools/shop')).body.backends.map(({ state }: { state: string }) => state);
  expect(await backendStates()).toEqual(['maintenance', 'maintenance', 'enabled', 'enabled']);

  const problems = async (): Promise<Problem[]> =>
    ((await call('GET', '/v1/problems')).body.items as Problem[]).filter(({ subject }) => subject.startsWith('shop'));
  const isReported = async (): Promise<boolean> => (await problems()).some(({ code }) => code === 'deployment-failed');
  await waitFor('the problem', isReported);
  expect(new Set((await problems()).map(({ next }) => next))).toEqual(new Set(['flotilla deploy shop --status']));
  const status = await run('deploy shop --status');
  expect(status).toMatchObject(printed('rejected release: s1, s2\nprevious release: s3, s4'));
  expect(status.stdout).toMatch(/^rejected: GET … .* its file … gets status 404/m);
  expect((await run('undrain shop/s1')).stderr).toContain('a deployment has rejected the release of shop/s1');

  expect(await run('deploy shop --forget -- true')).toMatchObject({ code: 64 });
  expect((await run('deploy shop --forget')).stderr).toContain('shop/s2 is still out of service');
  await run('undrain shop/s2');
  expect(await run('deploy shop --forget')).toMatchObject(printed('now count as having the previous release'));
  await waitFor('the end of the problem', async () => !(await isReported()));
  expect(await run('deploy shop --forget')).toMatchObject(printed('has no unfinished deployment'));
});

it('refuses a second run, and resumes after SIGINT, the loss of the lock and SIGKILL', async () => {
  const hang = async (): Promise<FlotillaProcess> => {
    const child = startDeploy(
      'echo "at $FLOTILLA_POOL $FLOTILLA_BACKEND $FLOTILLA_LOCK?token=$FLOTILLA_LOCK_TOKEN"; exec sleep 600',
    );
    await child.waitForOutput('at api b1');
    return child;
  };
  const first = await hang();
  expect(await run('deploy api -- true')).toMatchObject(failed('another deployment of pool api is running'));
  expect((await first.end('SIGINT')).code).toBe(130);
  const second = await hang();
  await call('DELETE', `/v1/leases/${/at api b1 (\S+)/.exec(second.output)?.[1]}`);
  expect((await second.waitForEnd()).code).toBe(69);
  await (await hang()).end('SIGKILL');
  expect(await states()).toEqual(['maintenance', 'enabled']);
  expect(await run('deploy api -- true')).toMatchObject(printed('deployed b1, b2\n'));
  expect((await call('GET', '/v1/leases')).body.items).toEqual([]);
});

it('waits for the replacement of a backend, and leaves a background process of the command running', async () => {
  const { address } = await usage('b1');
  const gate = `${cluster.directory}/replaced`;
  const child = startDeploy(
    `[ -e ${gate} ] && exit; sleep 600 >/dev/null 2>&1 & echo "server $!"; until [ -e ${gate} ]; do sleep 0.1; done`,
  );
  const { backends } = (await call('GET', '/v1/pools/api')).body;
  onTestFinished(async () => void (await call('PATCH', '/v1/pools/api', { backends })));
  await child.waitForOutput(/server \d+/);
  await call('DELETE', path('b1'));
  writeFileSync(gate, '');
  await child.waitForOutput('waiting for its replacement');
  expect(process.kill(Number(/server (\d+)/.exec(child.output)?.[1]))).toBe(true);
  await call('PUT', path('new'), { address });
  await child.waitForOutput('deployed new, b2');
  expect((await child.waitForEnd()).code).toBe(0);
});

it('continues after its only server has died, and claims nothing about that node', async () => {
  const n1 = cluster.node('n1');
  onTestFinished(async () => {
    await n1.process.end('SIGKILL');
    n1.process.start();
    await n1.waitReady();
  });
  const result = await run('deploy api -- sh -c', `[ $FLOTILLA_BACKEND = b2 ] || kill -9 ${n1.process.pid}`);
  expect(result).toMatchObject(printed('api/b2 is in service on n2, n3\nunproven: pool api had too few'));
  expect(result).toMatchObject(printed('deployed b1, b2'));
  expect(result.stderr).toContain('not waiting for n1');
  expect((await call('PATCH', path('b1'), { state: 'maintenance' })).body.unconfirmed).toContain('n1');
});
