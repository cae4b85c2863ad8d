/** The API of apps on two nodes: what needs requests, admission or concurrency. The other test files have the rules. */
import { CERTIFICATE_ONE as ONE, CERTIFICATE_TWO as TWO, freePorts } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

let cluster: TestCluster;
let [node, other]: TestNode[] = [] as unknown as [TestNode, TestNode];
let [httpPort, httpsPort]: number[] = [];
beforeAll(async () => {
  cluster = new TestCluster();
  [node, other] = await cluster.start(2);
  [httpPort, httpsPort] = await freePorts(2);
  await Promise.all(cluster.nodes.map((each) => each.whenReady()));
});
afterAll(() => cluster.close());
beforeEach(() => succeed('PUT /v1/config?changeApps=*', {}));

function call(request: string, body?: unknown, { via = node!, headers = {} } = {}) {
  const [method = '', path = ''] = request.split(' ');
  return via.request(path, { method, body, headers });
}

async function succeed(...args: Parameters<typeof call>) {
  const response = await call(...args);
  expect(response.status, response.text).toBe(200);
  return response.body;
}

const appOf = (name: string, fields: object = {}) => ({
  app: name,
  hosts: [`${name}.test`],
  backends: ['127.0.0.1:9'],
  health: { protocol: 'none' },
  httpPort,
  ...fields,
});
const withTls = (fields: object = {}) => ({
  httpsPort,
  certificate: 'own',
  certificates: [{ name: 'own', ...ONE }],
  ...fields,
});
const pathsOf = async (...args: Parameters<typeof call>): Promise<unknown> => {
  const { status, body } = await call(...args);
  return [status, ...body.error.details.map(({ path }: { path: string }) => path)];
};

it('previews, creates, lists, prints and deletes an app, and stores its key only in encrypted form', async () => {
  const file = appOf('shop', withTls());
  const preview = await succeed('PUT /v1/apps/shop?dryRun=true', file);
  expect(preview).toMatchObject({ changed: true, created: true, apps: [{ name: 'shop', change: 'created' }] });
  expect(preview.diff.impact).toMatchObject({
    listenersOpened: ['http', 'https'],
    backendsAdded: ['shop/127-0-0-1-9'],
  });
  const { revision } = await succeed(`PUT /v1/apps/shop?ifVersion=${preview.version}`, file);
  const hosts = [{ host: 'shop.test', url: `https://shop.test:${httpsPort}/` }];
  expect((await succeed('GET /v1/apps')).items).toMatchObject([
    { name: 'shop', hosts, backends: { up: 1, total: 1 }, isInMaintenance: false, isEdited: false, revision },
  ]);
  const { app } = await succeed('GET /v1/apps/shop');
  expect(app.certificates).toEqual([{ name: 'own', certPem: ONE.certPem, keyPem: '(kept)' }]);
  expect(await succeed('PUT /v1/apps/shop', app)).toMatchObject({ changed: false, revision });
  expect(await succeed('PUT /v1/apps/shop', file)).toMatchObject({ changed: false, apps: [{ change: 'unchanged' }] });
  expect((await call('GET /v1/backup?secrets=true')).text).not.toContain(ONE.keyPem.split('\n')[1]);
  expect((await succeed('GET /v1/config/history')).items[0].summary).toMatch(
    /^app shop added; listeners http https added/,
  );
  await succeed('DELETE /v1/apps/shop');
  expect(await succeed('GET /v1/config')).toMatchObject({ listeners: [], pools: [], certificates: [] });
  expect((await call('GET /v1/apps/shop')).status).toBe(404);
  await succeed('POST /v1/apps/shop/rollback');
  expect((await succeed('GET /v1/certificates/own')).certPem).toBe(ONE.certPem);
});

it('reports the errors of admission with their paths in the request', async () => {
  const put = (fields: object) => pathsOf('PUT /v1/apps/shop', appOf('shop', fields));
  expect(await put(withTls({ certificates: [{ name: 'own', ...ONE, keyPem: TWO.keyPem }] }))).toEqual([
    422,
    'certificates[0].keyPem',
  ]);
  expect(await put({ routes: [{ match: { pathRegex: '(' } }] })).toEqual([422, 'routes[0].match.pathRegex']);
  expect(await put({ filters: [{ type: 'plugin', name: 'missing' }] })).toContain('filters[0].name');
  expect(await put({ httpPort: node!.settings.apiListen.port })).toContain('httpPort');
  const apps = [appOf('a'), appOf('b', { routes: [{ match: { pathPrefix: '/x' }, pool: 'none' }] })];
  expect(await pathsOf('POST /v1/apps', { apps })).toEqual([422, 'apps[1].routes[0].pool']);
  expect((await succeed('GET /v1/config')).pools).toEqual([]);
});

it('accepts different apps at once through two nodes, although all of them create the listener', async () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  await Promise.all(
    names.map((name, at) => succeed(`PUT /v1/apps/${name}`, appOf(name), { via: at % 2 ? node! : other! })),
  );
  const { listeners } = await succeed('GET /v1/config');
  expect(
    listeners.map(({ routes }: { routes: { name: string }[] }) => routes.map(({ name }) => name).toSorted()),
  ).toEqual([names]);
});

it('never mixes simultaneous versions of one app, and gives a host to only one of two apps', async () => {
  const version = (at: number) => appOf('race', { hosts: [`v${at}.test`], backends: [`127.0.0.1:${10 + at}`] });
  const via = (at: number) => ({ via: at % 2 ? node! : other!, headers: { 'idempotency-key': `version-${at}` } });
  await Promise.all([0, 1, 2, 3].map((at) => succeed('PUT /v1/apps/race?changeApps=race', version(at), via(at))));
  const { app, edits, versions } = await succeed('GET /v1/apps/race');
  expect([edits, versions.length]).toEqual([[], 4]);
  expect((await succeed('GET /v1/listeners/http')).routes).toMatchObject([{ match: { host: app.hosts[0] } }]);
  for (const at of [0, 1, 2, 3])
    expect(await succeed('PUT /v1/apps/race?changeApps=race', version(at), via(at))).toMatchObject({ replayed: true });
  const rivals = [node!, other!].map((each, at) =>
    call(`PUT /v1/apps/r${at}`, appOf(`r${at}`, { hosts: ['one.test'] }), { via: each }),
  );
  expect((await Promise.all(rivals)).map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([200, 409]);
});

it('fails on an outdated version of the app, but not after changes of other apps or states', async () => {
  await succeed('PUT /v1/apps/shop', appOf('shop'));
  const { version } = await succeed('GET /v1/apps/shop');
  expect((await call('PUT /v1/apps/shop', appOf('shop'), { headers: { 'if-none-match': '*' } })).status).toBe(400);
  await succeed('PUT /v1/apps/blog', appOf('blog'));
  await succeed('PATCH /v1/pools/shop/backends/127-0-0-1-9', { state: 'draining' });
  const next = appOf('shop', { hosts: ['shop.test', 'www.shop.test'] });
  expect((await succeed(`PUT /v1/apps/shop?ifVersion=${version}&dryRun=true`, next)).version).toBe(version);
  await succeed('PATCH /v1/pools/shop/backends/127-0-0-1-9', { weight: 5 });
  expect((await call(`PUT /v1/apps/shop?ifVersion=${version}&edits=merge`, next)).body.error.code).toBe(
    'VERSION_MISMATCH',
  );
});

it('warns if an app loses its access rule, and shows only its own routes in a dry run', async () => {
  await succeed('POST /v1/apps', {
    apps: [
      appOf('shop', { filters: [{ type: 'deny', when: { pathPrefix: '/admin' } }] }),
      appOf('blog', { backends: ['127.0.0.1:10'] }),
    ],
  });
  const { warnings, diff } = await succeed('PUT /v1/apps/shop?dryRun=true', appOf('shop'));
  expect(warnings).toEqual([{ path: 'hosts', message: expect.stringContaining('deny') }]);
  expect(diff.changes).toMatchObject([
    { path: 'listeners.http.routes', before: [{ name: 'shop' }], after: [{ name: 'shop' }] },
  ]);
  expect((await succeed('PUT /v1/apps/shop', appOf('shop'))).warnings).toEqual(warnings);
});

it('shows only the certificate that an app adds to a shared listener', async () => {
  await succeed('PUT /v1/apps/shop', appOf('shop', withTls()));
  const file = appOf('blog', { ...withTls(), certificate: 'next', certificates: [{ name: 'next', ...TWO }] });
  const { diff } = await succeed('PUT /v1/apps/blog?dryRun=true', file);
  expect(diff.changes.filter(({ path }: { path: string }) => path.includes('.tls.'))).toEqual([
    { path: 'listeners.https.tls.certificates', kind: 'added', after: 'next' },
  ]);
});

it('starts and ends maintenance, and checks its page', async () => {
  await succeed('PUT /v1/apps/shop', appOf('shop'));
  expect(await pathsOf('PUT /v1/apps/shop/maintenance', { except: ['office'] })).toEqual([422, 'except[0]']);
  await succeed('PUT /v1/apps/shop/maintenance');
  expect(await succeed('GET /v1/apps/shop')).toMatchObject({ isInMaintenance: true, isEdited: false });
  await succeed('DELETE /v1/apps/shop/maintenance');
  expect(await succeed('DELETE /v1/apps/shop/maintenance')).toMatchObject({ changed: false });
});

it('keeps apps in a whole document with keep=apps, and reports errors at their original positions', async () => {
  await succeed('PUT /v1/apps/shop', appOf('shop', withTls()));
  const documentWith = (route: object) => ({
    listeners: [{ name: 'web', port: httpPort, protocol: 'http', routes: [route] }],
  });
  expect(await pathsOf('PUT /v1/config?keep=apps', documentWith({ pool: 'none' }))).toEqual([
    422,
    'listeners[0].routes[0].pool',
  ]);
  const document = documentWith({ respond: { status: 404 } });
  expect((await succeed('PUT /v1/config?keep=apps&dryRun=true', document)).kept).toEqual([
    'apps.shop',
    'listeners.https',
  ]);
  expect(await pathsOf('PUT /v1/config?keep=app', document)).toEqual([400, 'querystring.keep']);
  await succeed('PUT /v1/config?keep=apps', document);
  expect(await succeed('PUT /v1/config?keep=apps,states', document)).toMatchObject({ changed: false });
  expect((await succeed('GET /v1/apps')).items).toMatchObject([{ name: 'shop', isEdited: false }]);
});

it.each(['json', 'yaml'])('removes an app through PUT /v1/config as %s only if changeApps names it', async (type) => {
  await succeed('POST /v1/apps', { apps: ['shop', 'blog', 'trial'].map((name) => appOf(name)) });
  const put = async (dropped: RegExp, query = '', hasMatch = true) => {
    const [config, { revision }] = [await succeed('GET /v1/config'), await succeed('GET /v1/apps')];
    const body = JSON.stringify(config, (key, value) =>
      ['routes', 'pools'].includes(key) ? value.filter(({ name }: { name: string }) => !dropped.test(name)) : value,
    );
    const headers = { 'content-type': `application/${type}`, ...(hasMatch && { 'if-match': `"${revision}"` }) };
    const { status } = await call(`PUT /v1/config${query}`, body, { headers });
    return [status, (await succeed('GET /v1/apps')).items.length];
  };
  expect(await put(/trial/, '', false)).toEqual([409, 3]);
  expect(await put(/trial/)).toEqual([409, 3]);
  expect(await put(/trial/, '?keep=certificates,states')).toEqual([409, 3]);
  expect(await put(/trial/, '?changeApps=trial')).toEqual([200, 2]);
  expect(await put(/./, '?changeApps=shop')).toEqual([409, 2]);
  expect(await put(/./, '?changeApps=shop,blog', false)).toEqual([200, 0]);
});

it.each([{}, { exact: true }])('deletes an app in a rollback with %j only if changeApps names it', async (fields) => {
  const { revision } = await succeed('PUT /v1/apps/blog', appOf('blog'));
  await succeed('PUT /v1/apps/shop', appOf('shop'));
  const { body } = await call('POST /v1/config/rollback', { revision, ...fields });
  expect(body.error.details).toEqual([{ path: 'app shop', message: 'would be deleted' }]);
  await succeed('POST /v1/config/rollback?changeApps=shop', { revision, ...fields });
  expect((await succeed('GET /v1/apps')).items).toMatchObject([{ name: 'blog' }]);
  const { items } = await succeed('GET /v1/config/history?app=shop&limit=2');
  expect(items).toMatchObject([{ action: 'config.rollback', owners: ['app/shop'] }, { isDiscarded: true }]);
  await succeed('POST /v1/apps/shop/rollback');
});

it('lets If-Match with keep=apps ignore the changes of apps, unless the document has them', async () => {
  const { revision } = await succeed('PUT /v1/apps/shop', appOf('shop'));
  const whole = await succeed('GET /v1/config');
  const put = async (document: object) =>
    (await call('PUT /v1/config?keep=apps', document, { headers: { 'if-match': `"${revision}"` } })).status;
  await succeed('PUT /v1/apps/shop', appOf('shop', { backends: ['127.0.0.1:10'] }));
  expect([await put(whole), await put({ pools: [{ name: 'a' }] }), await put({})]).toEqual([412, 200, 412]);
});

it('lets no write through one node change an app that is created through another at the same time', async () => {
  const listener = { name: 'http', port: httpPort, protocol: 'http', routes: [] };
  for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
    await succeed('PUT /v1/config?changeApps=*', { listeners: [listener] });
    const write = () =>
      call('PUT /v1/listeners/http', { ...listener, maxConnections: 9 }, { headers: { 'idempotency-key': key } });
    const [, { status }] = await Promise.all([succeed('PUT /v1/apps/shop', appOf('shop'), { via: other! }), write()]);
    expect([200, 409]).toContain(status);
    expect(await succeed('GET /v1/apps/shop')).toMatchObject({ isEdited: false });
    expect((await write()).status).toBe(status);
  }
});

it('validates the configuration of a directory after its apps are placed, and applies both in one revision', async () => {
  await succeed('PUT /v1/apps/other', appOf('other'));
  const listeners = [{ name: 'secure', port: httpsPort, protocol: 'https', tls: { minVersion: '1.3' } }];
  await succeed('PUT /v1/secrets/users', { value: 'ann:{SHA}x' });
  const config = { listeners };
  const apps = [appOf('shop', withTls({ filters: [{ type: 'basic-auth', users: 'users' }] }))];
  expect(await pathsOf('POST /v1/apps', { apps: [], config })).toEqual([422, 'config.listeners[0].tls.certificates']);
  const { revision, kept } = await succeed('POST /v1/apps', { apps, config });
  expect(kept).toEqual(['apps.other', 'listeners.http', 'secrets.users']);
  expect((await succeed('GET /v1/listeners/secure')).tls).toMatchObject({ minVersion: '1.3', certificates: ['own'] });
  expect((await succeed('GET /v1/apps')).items).toMatchObject([
    { name: 'other' },
    { name: 'shop', revision, isEdited: false },
  ]);
  expect(await succeed('POST /v1/apps?keep=certificates,states', { apps, config })).toMatchObject({
    changed: false,
    revision,
  });
});
