/** Runs the commands for apps against one node. Each test has its own apps, so none needs a reset. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, WEB_PORT } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';

const hasScript = spawnSync('script', ['--version']).status === 0;
const SHARED = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [] }], pools: [] };

let cluster: Cluster;
let node: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 4, document: SHARED });
  node = cluster.node('n1');
});
afterAll(() => cluster[Symbol.asyncDispose]());

const backend = (id: string) => ({ id, address: `127.0.0.1:${cluster.backends.find((item) => item.id === id)!.port}` });

function write(name: string, content: object | string): string {
  const path = join(cluster.directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content, null, 2));
  return path;
}

const appOf = (app: string, fields: object = {}) => ({
  app,
  hosts: [`${app}.test`],
  httpPort: WEB_PORT,
  backends: [backend('b1')],
  // The apps of these tests share their backends, and one of them denies a path.
  public: true,
  ...fields,
});
const fileOf = (app: string, fields?: object): string => write(`${app}.json`, appOf(app, fields));

/** Returns the standard output and error of a command, after checking its exit code. */
async function run(code: number, ...args: string[]): Promise<string> {
  const result = await node.run(...args);
  expect(result.code, `${args.join(' ')}: ${result.stdout}${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

const apply = (code: number, ...args: string[]): Promise<string> => run(code, 'apply', '--yes', ...args);

/** Returns the backend that serves the host, or the status of another response. */
async function visit(host: string, path = '/'): Promise<unknown> {
  const request = get({ host: '127.0.0.1', port: node.webPort, path, headers: { host }, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const body = await text(response);
  return response.statusCode === 200 ? JSON.parse(body).backend : response.statusCode;
}

/** Adds a site that is not an app. */
async function addSite(host: string, pool: string, id: string): Promise<void> {
  await node.call('PUT', `/v1/pools/${pool}`, { body: { backends: [backend(id)] } });
  await run(0, 'route', `web/${host}`, JSON.stringify({ match: { host }, pool, public: true }));
}

const expose = (code: number, host: string, ids: string[], ...args: string[]): Promise<string> => {
  const to = ids.map((id) => backend(id).address).join();
  return run(code, 'expose', host, '--to', to, '--http-port', `${WEB_PORT}`, ...args);
};

const weightOf = async (pool: string): Promise<number> =>
  (await node.call('GET', `/v1/pools/${pool}/backends/b1`)).body.weight;

it('applies, compares, prints, closes, rolls back and deletes an app', async () => {
  const file = fileOf('shop');
  expect(await run(1, 'diff', file)).toContain('+ pools.shop');
  expect(await apply(0, file, '--dry-run')).toContain('nothing was changed');
  expect(await run(64, 'apply', file)).toContain('use --yes');
  expect(await visit('shop.test')).toBe(503);
  expect(await apply(0, file)).toContain(`created app shop\nServing http://shop.test:${node.webPort}/\n`);
  expect([await visit('shop.test'), await run(0, 'diff', file)]).toEqual(['b1', '']);

  const input = (await node.run('get', 'app', 'shop')).stdout;
  const again = await flotilla(['apply', '--yes', '-', '-o', 'json', '--commit', 'abcdef0', '-s', node.api], { input });
  expect(JSON.parse(again.stdout)).toMatchObject({ changed: false, serving: true, problems: [] });

  await run(0, 'maintenance', '--app', 'shop');
  expect(await apply(0, fileOf('shop', { backends: [backend('b2')] }))).toMatch(/shop.test:\d+\/ is in maintenance/);
  expect(await run(0, 'apps')).toMatch(/^shop +shop.test +1 of 1 up +maintenance/m);
  expect(await visit('shop.test')).toBe(503);
  await run(0, 'maintenance', '--app', 'shop', '--end');
  expect(await visit('shop.test')).toBe('b2');

  expect(await run(0, 'rollback', '--app', 'shop')).toContain('restored app shop');
  expect(await visit('shop.test')).toBe('b1');
  await apply(0, fileOf('shop', { filters: [{ type: 'maintenance' }] }));
  expect(await run(1, 'maintenance', '--app', 'shop', '--end')).toContain('disable it in the file');
  await apply(0, fileOf('shop'));
  await run(0, 'delete', 'app', 'shop');
  expect(await visit('shop.test')).toBe(503);
  expect(await run(1, 'get', 'app', 'shop')).toContain('NOT_FOUND');
  expect(await run(0, 'history', '--app', 'shop')).toMatch(/app shop removed[^]*discarded +app shop changed/);
});

it('needs a decision to undo an edit, but none for a drain', async () => {
  const file = fileOf('blog', { backends: [backend('b1'), backend('b2')] });
  await apply(0, file);
  await run(0, 'drain', 'blog/b2');
  expect(await apply(0, file)).toContain('no changes');
  await run(0, 'weight', 'blog/b1', '7');
  expect(await run(0, 'get', 'app', 'blog.test')).toMatch(/^app: blog[^]*later edits:\n.*weight: 100 → 7/);
  expect(await apply(1, file)).toMatch(/weight: 100 → 7[^]*nothing was changed\n.*--merge.*--overwrite/);
  const filters = [{ type: 'deny', when: { path: '/a' } }];
  await apply(0, fileOf('blog', { backends: [backend('b1'), backend('b2')], filters }), '--merge');
  expect([await weightOf('blog'), await visit('blog.test', '/a')]).toEqual([7, 403]);
  const conflicting = write('other.json', appOf('blog', { backends: [{ ...backend('b1'), weight: 9 }] }));
  expect(await apply(1, conflicting, '--merge', '--dry-run')).toContain('changed both in the file and by an edit');
  await run(0, 'rollback', '--app', 'blog');
  expect([await weightOf('blog'), await visit('blog.test', '/a')]).toEqual([7, 'b1']);
  await apply(0, file, '--overwrite');
  expect(await weightOf('blog')).toBe(100);
  expect((await node.call('GET', '/v1/pools/blog/backends/b2')).body.state).toBe('draining');
});

it.runIf(hasScript)('takes the prompt as the decision, and refuses an edit that is made while it is open', async () => {
  const file = fileOf('asked');
  await apply(0, file);
  await run(0, 'weight', 'asked/b1', '7');
  const agreeAfter = async (change: () => Promise<unknown>): Promise<unknown> => {
    // `script` provides a pseudo-terminal.
    const child = spawn('script', ['-qec', `${REPOSITORY}flotilla apply ${file} --server ${node.api}`, '/dev/null']);
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => (output += chunk));
    await waitFor('the prompt', () => output.includes('discard the edits'));
    await change();
    child.stdin.write('y\n');
    return (await once(child, 'close'))[0];
  };
  expect([await agreeAfter(() => run(0, 'weight', 'asked/b1', '8')), await weightOf('asked')]).toEqual([1, 8]);
  expect([await agreeAfter(() => apply(0, fileOf('unrelated'))), await weightOf('asked')]).toEqual([0, 100]);
});

it.runIf(hasScript)('asks before it replaces a secret of an app, and names the app to a script', async () => {
  const hash = `{SHA}${'x'.repeat(27)}=`;
  const set = (user: string) => ['secrets', 'set', 'admins', '--file', write(`${user}.txt`, `${user}:${hash}`)];
  await run(0, ...set('ann'));
  await apply(0, fileOf('payroll', { filters: [{ type: 'basic-auth', users: 'admins' }] }));
  const command = `echo 'bob:${hash}' | ${REPOSITORY}flotilla secrets set admins --server ${node.api}`;
  const child = spawn('script', ['-qec', command, '/dev/null']);
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => (output += chunk));
  await waitFor('the prompt', () => /app payroll[^]*Continue\?/.test(output));
  child.stdin.write('n\n');
  expect((await once(child, 'close'))[0]).toBe(1);
  expect(await run(0, ...set('bob'))).toMatch(/secret admins replaced\n[^]*This changes app payroll/);
  await run(0, 'delete', 'app', 'payroll');
});

it('keeps the apps if a cluster file is applied with --exact', async () => {
  await apply(0, fileOf('exact'));
  await apply(0, write('cluster.json', SHARED), '--exact');
  expect(await visit('exact.test')).toBe('b1');
});

it('prints Serving only for the hosts whose certificate the node has seen', async () => {
  const [httpsPort] = await freePorts(1);
  const certificates = [{ name: 'wiki', ...(await (await TestAuthority.create()).issue('wiki', ['wiki.test'])) }];
  const fields = {
    hosts: ['wiki.test', 'www.wiki.test'],
    httpsPort: httpsPort! - (node.webPort - WEB_PORT),
    certificates,
    certificate: 'wiki',
  };
  const output = await apply(0, fileOf('wiki', fields));
  expect(output).toContain(`Serving https://wiki.test:${httpsPort}/`);
  expect(output).toContain(
    `https://www.wiki.test:${httpsPort}/ is configured, but its certificate does not have that name`,
  );
  await run(0, 'delete', 'app', 'wiki');
});

it('prints Serving only if a backend has accepted a request, and says what one that rejects them wants', async () => {
  let rejection: string | null = 'Client sent an HTTP request to an HTTPS server.';
  const server = createServer(({ headers }, response) => {
    const page = headers.host === 'inner.test' ? null : rejection;
    response.writeHead(page === null ? 200 : 400).end(page);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const backends = [{ id: 'b', address: `127.0.0.1:${(server.address() as AddressInfo).port}` }];
  const file = (fields: object = {}) => fileOf('picky', { backends, health: { intervalMs: 200 }, ...fields });
  const isServing = async (path: string) =>
    JSON.parse((await node.run('apply', '--yes', path, '-o', 'json')).stdout).serving;
  const isListed = async () => (await node.run('problems')).stdout.includes('backend-rejecting');

  expect(await apply(0, file())).toMatch(/is configured, but backend picky\/b .*wants TLS; add "upstream: \{ tls/);
  expect(await isServing(file())).toBe(false);
  await waitFor('the problem', isListed);
  rejection = 'This API has no home page.';
  expect(await apply(0, file())).toContain('responds to its check with status 400. It may want');
  expect(await isServing(file())).toBe(true);
  await waitFor('the end of the problem', async () => !(await isListed()));
  rejection = null;
  expect(await apply(0, file())).toContain('Serving http://picky.test');

  const health = { protocol: 'none' };
  rejection = '<h1>Bad Request (400)</h1>';
  expect(await apply(0, file({ health }))).toContain('add "picky.test" to Django');
  expect(await apply(0, file({ health, routes: [{ rewrite: { host: 'inner.test' } }] }))).toContain('Serving');
  server.close().closeAllConnections();
  expect(await apply(0, file({ health }))).toContain('backend picky/b fails a request for /: connection refused');
  expect(await isServing(file({ health }))).toBe(false);
  await run(0, 'delete', 'app', 'picky');
});

it('follows a change of upstream.tls at once, in Serving and in the problems', async () => {
  const { certPem: cert, keyPem: key } = await (await TestAuthority.create()).issue('console', ['console.test']);
  const secure = createSecureServer({ cert, key }, (_, response) => response.end());
  const plain = createServer((_, response) => response.writeHead(400).end('This port requires TLS.'));
  // Like nginx, the port responds to plain HTTP with an error page. A TLS handshake begins with the byte 22.
  const server = createTcpServer((socket) =>
    socket.once('readable', () => {
      const start = socket.read() as Buffer | null;
      if (start === null) return;
      socket.unshift(start);
      (start[0] === 22 ? secure : plain).emit('connection', socket);
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const backends = [{ id: 'b', address: `127.0.0.1:${(server.address() as AddressInfo).port}` }];
  const isListed = async () => (await node.run('problems')).stdout.includes('backend-rejecting');
  for (const hasTls of [true, false, true]) {
    const upstream = hasTls ? { tls: { verify: false } } : {};
    // The interval is so long that no periodic health check runs during the test.
    const output = await apply(0, fileOf('console', { backends, upstream, health: { intervalMs: 300_000 } }));
    expect(output).toContain(hasTls ? 'Serving http://console.test' : 'wants TLS');
    await waitFor('the problems to follow', async () => (await isListed()) !== hasTls);
  }
  await run(0, 'delete', 'app', 'console');
});

it('prints a file for a running site, and applies it only with --take-over', async () => {
  await addSite('old.test', 'old-test', 'b2');
  const file = write('old.yaml', (await node.run('get', 'app', 'old.test')).stdout);
  expect(await apply(1, file, '--overwrite')).toContain('add --take-over');
  await apply(0, file, '--take-over');
  expect([await visit('old.test'), await run(0, 'apps')]).toEqual(['b2', expect.stringMatching(/^old-test /m)]);
});

it('turns a site into an app with `expose`, and keeps its weights, routes and maintenance when that is repeated', async () => {
  await addSite('quick.test', 'quick', 'b3');
  expect(await expose(0, 'quick.test', ['b3', 'b4'], '--public')).toContain('quick.test becomes app quick');
  expect(await expose(0, 'quick.test', ['b3', 'b4'])).toContain('no changes');
  await run(0, 'weight', 'quick/b3', '50');
  await run(0, 'weight', `quick/${backend('b4').address}`, '20');
  await run(0, 'route', 'web/gone', '{match: {host: quick.test, pathPrefix: /gone}, respond: {status: 410}}');
  await run(0, 'maintenance', '--app', 'quick');
  await expose(0, 'quick.test', ['b3']);
  expect(await visit('quick.test')).toBe(503);
  await run(0, 'maintenance', '--app', 'quick', '--end');
  await waitFor('the site to open', async () => (await visit('quick.test')) === 'b3');
  expect(await visit('quick.test', '/gone')).toBe(410);
  expect((await node.call('GET', '/v1/pools/quick')).body.backends).toMatchObject([{ id: 'b3', weight: 50 }]);
  expect((await node.call('GET', '/v1/listeners/web/routes/quick.test')).body).toMatchObject({ pool: 'quick' });

  await apply(0, write('quick.yaml', (await node.run('get', 'app', 'quick.test')).stdout));
  expect(await expose(1, 'quick.test', ['b3'])).toContain('applied from a file');
  await run(0, 'delete', 'app', 'quick');
});

it('refuses to expose a backend that is protected under another name, unless the site is public', async () => {
  const filters = [{ type: 'deny', when: { pathPrefix: '/admin' } }];
  await apply(0, fileOf('closed', { backends: [backend('b4')], filters }));
  expect(await expose(1, 'alias.test', ['b4'])).toContain('--public');
  expect(await visit('alias.test', '/admin')).toBe(503);
  await expose(0, 'alias.test', ['b4'], '--public');
  for (const app of ['alias-test', 'closed']) await run(0, 'delete', 'app', app);
});

it('applies all apps of a directory or none, with the locations of errors, and keeps an app without a file', async () => {
  await apply(0, fileOf('stays'));
  const directory = dirname(write('sites/a.json', appOf('one')));
  const second = (fields: string): string =>
    write(
      'sites/b.yaml',
      `app: two\nhttpPort: ${WEB_PORT}\nbackends: [${backend('b2').address}]\n${fields}\npublic: true`,
    );
  second('hosts: [stays.test]');
  expect(await node.run('apply', '--yes', directory)).toMatchObject({
    stderr: expect.stringMatching(/b.yaml:4:9: hosts\[0\]: .*stays/),
  });
  second('hosts: [two.test]\nfilters: [{ type: basic-auth, users: none }]');
  expect(await run(78, 'validate', directory)).toMatch(/b.yaml:5:\d+: filters\[0\]\S*: there is no secret/);
  second('hosts: [two.test]\nroutes: [{ headers: { set: { X-Client: $remote_addr } } }]');
  expect(await apply(78, directory, '--strict')).toMatch(/warning: \S+b.yaml:5:30: routes\[0\].headers/);
  expect(await visit('one.test')).toBe(503);
  await apply(0, directory);

  const pools = [{ name: 'shared', backends: [backend('b2')] }];
  write('sites/cluster.json', { ...SHARED, pools });
  second('hosts: [two.test]\nroutes: [{ pool: shared }]');
  write('sites/saved.yaml', '# revision 1 of 2025-01-01T00:00:00.000Z\nsecrets: []');
  expect(await apply(0, directory)).toContain('warning: revision comments do not count');
  await run(0, 'diff', directory);
  expect(await Promise.all(['one', 'two', 'stays'].map((app) => visit(`${app}.test`)))).toEqual(['b1', 'b2', 'b1']);
  await run(0, 'delete', 'app', 'two');
});

it('does not claim to serve an app whose backends are down, and fails if a change breaks it', async () => {
  const [closed] = await freePorts(1);
  const health = { intervalMs: 500, unhealthyAfter: 1 };
  const down = { backends: [{ id: 'dead', address: `127.0.0.1:${closed}` }], health };
  const output = await apply(0, fileOf('frail', down));
  expect(output).toMatch(/backend frail\/dead is down[^]*is configured, but no backend/);
  expect(output).not.toContain('Serving');
  await apply(0, fileOf('frail', { health }));
  const advice = [...(await apply(1, fileOf('frail', down))).matchAll(/rollback .*/g)].map(([command]) => command);
  expect(advice).toEqual([expect.stringMatching(/^rollback --app frail \d+$/)]);
  await run(0, ...advice[0]!.split(' '));
  expect(await visit('frail.test')).toBe('b1');
});

it('reports a guard only to its own app, and applies the same file again after its undo', async () => {
  await apply(0, fileOf('guarded'));
  await apply(0, fileOf('bystander'));
  const file = fileOf('guarded', { backends: [backend('b2')] });
  await apply(0, file, '--confirm-within', '5m');
  expect(await visit('guarded.test')).toBe('b2');
  const guardOf = async (path: string) =>
    JSON.parse((await node.run('apply', '--yes', path, '-o', 'json')).stdout).guard;
  expect([await guardOf(file), await guardOf(fileOf('bystander'))]).toEqual([expect.any(Object), undefined]);
  await run(0, 'abort');
  await waitFor('the undo', async () => (await visit('guarded.test')) === 'b1');
  expect(await run(0, 'rollback', '--app', 'guarded')).toMatch(/^no changes[^]*a guard has already undone/);
  await apply(0, file);
  expect(await visit('guarded.test')).toBe('b2');
});

it('shifts, routes and deploys an app with two hosts', async () => {
  const hosts = ['pair.test', 'www.pair.test'];
  const health = { intervalMs: 200, healthyAfter: 1 };
  // A deployment also takes its servers out of other pools, so no other test uses these.
  const pools = [{ name: 'pair-next', health, backends: [backend('b3'), backend('b4')] }];
  await apply(0, fileOf('pair', { hosts, pools }));
  await run(0, 'weight', 'pair-next/b3', '0');
  await run(0, 'shift', 'pair', '--to', 'pair-next', '--steps', '100', '--guard', '1s');
  expect(await Promise.all(hosts.map((host) => visit(host)))).toEqual(['b4', 'b4']);
  await run(0, 'weight', 'pair-next/b3', '100');
  expect(await run(1, 'delete', 'route', 'web/pair')).toContain('app pair has one for each of its hosts');
  const gone = ['route', 'web/gone', '{ match: { host: pair.test, path: /gone }, respond: { status: 410 } }'];
  const taken = ['route', 'web/taken', '{ match: { host: pair.test }, respond: { status: 410 } }'];
  expect(await run(1, ...taken)).toContain('add --change-apps pair');
  expect(await run(0, ...gone)).toContain('This changes app pair');
  expect(await visit('pair.test', '/gone')).toBe(410);
  expect(await apply(1, fileOf('pair', { hosts, pools }))).toContain('/gone');
  await apply(0, fileOf('pair', { hosts, pools }), '--overwrite');
  await run(0, 'deploy', 'pair-next', '--', 'true');
  expect(await run(0, 'apps')).not.toMatch(/^pair .*edited/m);
});

it('refuses options that cannot apply', async () => {
  const file = write('cluster.json', SHARED);
  expect(await apply(64, file, '--take-over')).toContain('is for apps');
  expect(await apply(64, file, '--timeout', '1m')).toContain('is for apps');
  expect(await run(64, 'rollback', '1', '--merge')).toContain('need --app');
  expect(await run(64, 'maintenance', 'a/b', '--app', 'a')).toContain('either');
  expect(await run(64, 'maintenance', '--app', 'a', '--wait')).toContain('cannot be used with');
});
