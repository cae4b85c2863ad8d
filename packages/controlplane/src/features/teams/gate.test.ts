/**
 * The team `shop` uses every operation of the OpenAPI document, and tries to reach what belongs to the team `rival` or to the
 * cluster. All of those names contain `rival`, so a response that has this word is a leak.
 */
import type { Problem } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestAuthority, type TestCluster, type TestNode } from '../../testing/index.ts';
import { ADMIN, type Call, callAs, createToken, must, startSecured } from '../tokens/testing/teams.ts';

const UNCHECKED = { health: { protocol: 'none' } };
const authority = await TestAuthority.create();

let cluster: TestCluster;
let node: TestNode;
let [admin, shop, rival]: [Call, Call, Call] = [] as never;
let ports: { httpPort: number; httpsPort: number };
let rivalRevision = 0;

const certificateFor = async (name: string, host: string) => {
  const { cert: certPem, key: keyPem } = await authority.issue(host);
  return { name, certPem, keyPem };
};
const shopApp = (fields: object = {}) => ({
  hosts: ['shop.test'],
  backends: ['127.0.1.1:80'],
  ...UNCHECKED,
  httpPort: ports.httpPort,
  plainHttp: true,
  ...fields,
});
const rivalState = async () =>
  JSON.stringify([await must(admin('GET', '/v1/config')), (await must(admin('GET', '/v1/leases'))).items.length]);

beforeAll(async () => {
  const started = await startSecured(1);
  [cluster, node] = [started.cluster, started.nodes[0]!];
  const [httpPort = 0, httpsPort = 0] = await freePorts(2);
  ports = { httpPort, httpsPort };
  admin = callAs(node, ADMIN);
  const routes = [{ match: { host: 'rival.shop.test' }, pool: 'rival-shared' }];
  await must(
    admin('PUT', '/v1/config', {
      listeners: [
        { name: 'web', port: httpPort, protocol: 'http', routes },
        { name: 'tls', port: httpsPort, protocol: 'https', tls: { certificates: ['rival-default'] }, routes },
      ],
      pools: [{ name: 'rival-shared', ...UNCHECKED, backends: ['127.0.9.1:80'] }],
      certificates: [await certificateFor('rival-default', 'rival.shop.test')],
    }),
  );
  const teamOf = async (name: string, hosts: string[], network: string) =>
    callAs(
      node,
      await createToken(node, { name: `${name}-ci`, apps: [name, `${name}-*`], hosts, backends: [network] }),
    );
  shop = await teamOf('shop', ['shop.test', '*.shop.test'], '127.0.1.0/24');
  rival = await teamOf('rival', ['rival.test'], '127.0.2.0/24');
  await must(rival('PUT', '/v1/secrets/rival', { value: 'ann:{SHA}x' }));
  const filters = [{ type: 'basic-auth', users: 'rival' }];
  const app = {
    hosts: ['rival.test'],
    backends: [{ id: 'rival', address: '127.0.2.1:80' }],
    ...UNCHECKED,
    ...ports,
    filters,
  };
  const certificates = [await certificateFor('rival', 'rival.test')];
  rivalRevision = (await must(rival('PUT', '/v1/apps/rival?guardMs=600000', { ...app, certificates }))).revision;
  await must(rival('PATCH', '/v1/pools/rival/backends/rival', { state: 'draining' }));
  await must(rival('POST', '/v1/traces', { path: '/rival' }));
  await must(admin('POST', '/v1/leases/rival', { holder: 'rival', ttlMs: 600_000 }));
  await must(shop('PUT', '/v1/apps/shop', shopApp()));
});
afterAll(() => cluster.close());

it('refuses every write that names something of others, and shows nothing of theirs in any read', async () => {
  const { paths } = (await node.request('/openapi.json')).body as {
    paths: Record<string, Record<string, { 'x-role'?: string }>>;
  };
  const before = await rivalState();
  const bodies: Record<string, object> = {
    'POST /v1/apps': { apps: [{ app: 'rival', ...shopApp() }] },
    'POST /v1/shifts': { to: 'rival', steps: [100] },
    'POST /v1/shifts/plan': { to: 'shop', route: 'rival', steps: [100] },
    'POST /v1/deployments': { pool: 'rival' },
    'POST /v1/cache/purge': { host: 'rival.test' },
    'POST /v1/deployments/{id}/end': { status: 'deployed', reason: '' },
    'POST /v1/leases/{name}': { holder: 'shop', ttlMs: 60_000 },
    'PUT /v1/leases/{name}': { token: 1 },
    'POST /v1/traces': { apps: 'rival', path: '/' },
  };
  const queries: Record<string, string> = {
    'DELETE /v1/leases/{name}': '?token=1',
    'GET /v1/explain': '?listener=web&host=rival.test',
    'GET /v1/served': '?revision=1',
  };
  const [{ id: trace }] = (await must(admin('GET', '/v1/traces'))).items;
  const outcomes: string[] = [];
  for (const [pattern, methods] of Object.entries(paths))
    for (const [verb, operation] of Object.entries(methods)) {
      const [method, endpoint] = [verb.toUpperCase(), `${verb.toUpperCase()} ${pattern}`];
      if (operation['x-role'] === undefined) continue;
      const ids = pattern.includes('traces') ? trace : pattern.includes('members') ? 'n1' : String(rivalRevision);
      const path =
        pattern.replace(/\{(id|revision)\}/, ids).replaceAll(/\{\w+\}/g, 'rival') + (queries[endpoint] ?? '');
      const { status, text } = await shop(
        method,
        path,
        method === 'GET'
          ? undefined
          : (bodies[endpoint] ??
              (method === 'DELETE' || /(confirm|abort|renew|forget|\{id\}\/end)$/.test(pattern) ? undefined : {})),
      );
      const isHarmless = method === 'GET' && status === 200 && !/\brival/.test(text);
      outcomes.push(status === 403 ? 'refused' : isHarmless ? 'shown' : `${endpoint}: ${status} ${text.slice(0, 300)}`);
    }
  const { refused = [], shown = [], ...others } = Object.groupBy(outcomes, (outcome) => outcome);
  expect(Object.keys(others)).toEqual([]);
  expect([refused.length > 110, shown.length > 25]).toEqual([true, true]);
  expect(await rivalState()).toBe(before);
});

it.each<[string, () => object | Promise<object>, string, string]>([
  ['a foreign host', () => ({ hosts: ['shop.test', 'rival.test'] }), 'hosts[1]', '--host rival.test'],
  ['a foreign app to rename', () => ({ renamedFrom: 'rival' }), 'renamedFrom', '--app rival'],
  ['a foreign address', () => ({ backends: ['127.0.2.1:80'] }), 'backends[0].address', '--backends 127.0.2.1'],
  ['a name', () => ({ backends: ['localhost:80'] }), 'backends[0].address', '--backends localhost'],
  [
    'a name to discover',
    () => ({ discover: { name: 'db.internal', port: 80 } }),
    'discover.name',
    '--backends db.internal',
  ],
  ['a Unix socket', () => ({ backends: ['unix:/run/a.sock'] }), 'backends[0].address', 'admin'],
  [
    'a foreign secret',
    () => ({ filters: [{ type: 'basic-auth', users: 'rival' }] }),
    'filters[0].users',
    'no secret rival',
  ],
  ['a pool of the cluster', () => ({ routes: [{ pool: 'rival-shared' }] }), 'routes[0].pool', 'no pool'],
  ['a mirror', () => ({ filters: [{ type: 'mirror', pool: 'rival' }] }), 'filters[0].pool', 'no pool'],
  ['a shared name', () => ({ pools: [{ name: 'auth', backends: ['127.0.1.1:80'] }] }), 'pools[0].name', '"shop-"'],
  ['files', () => ({ routes: [{ match: { path: '/a' }, files: { root: '/etc' } }] }), 'routes[0].files', 'admin'],
  ['a plug-in', () => ({ filters: [{ type: 'plugin', name: 'any' }] }), 'filters[0]', 'admin'],
  ['a listener', () => ({ listener: { maxConnections: 1 } }), 'listener', 'admin'],
  ['a new port', async () => ({ httpPort: (await freePorts(1))[0] }), 'app', 'opening one needs an admin'],
  ['a site below its wildcard', () => ({ hosts: ['shop.test', 'rival.shop.test'] }), 'app', '--host rival.shop.test'],
  [
    'a CA in its own network',
    () => ({ plainHttp: false, acme: { directory: 'https://127.0.1.1/dir' } }),
    'acme.directory',
    '--backends https://127.0.1.1',
  ],
  [
    'a foreign certificate',
    () => ({ plainHttp: false, ...ports, certificate: 'rival' }),
    'certificate',
    'no certificate',
  ],
  [
    'a certificate with a foreign name',
    async () => ({
      plainHttp: false,
      ...ports,
      certificate: 'own',
      certificates: [await certificateFor('own', 'rival.test')],
    }),
    'certificates[0].certPem',
    '--host rival.test',
  ],
  [
    'the name of a certificate of the cluster',
    async () => ({ plainHttp: false, ...ports, certificates: [await certificateFor('rival-default', 'shop.test')] }),
    'certificates[0].name',
    'is taken',
  ],
  [
    'too many hosts and routes',
    () => ({
      hosts: ['shop.test', ...Array.from({ length: 60 }, (_, at) => `h${at}.shop.test`)],
      routes: Array.from({ length: 20 }, (_, at) => ({ match: { path: `/${at}` } })),
    }),
    'app',
    '1000 routes',
  ],
])('refuses an app with %s, and names the field', async (_, fields, path, message) => {
  const before = await rivalState();
  const { status, body, text } = await shop('PUT', '/v1/apps/shop?takeOver=true&changeApps=*', shopApp(await fields()));
  expect(status, text).toBe(403);
  expect(body.error.details).toContainEqual({ path, message: expect.stringContaining(message) });
  expect(await rivalState()).toBe(before);
});

it.each([
  ['PUT', '/v1/apps/shop?force=true', {}, 'force'],
  ['POST', '/v1/apps', { apps: [], config: {} }, 'config'],
  ['PATCH', '/v1/pools/shop/backends/127-0-1-1-80', { address: '127.0.2.1:80' }, 'address'],
  ['PUT', '/v1/certificates/own', { acme: { domains: ['rival.test'] } }, 'acme'],
  ['POST', '/v1/traces', { id: '00000000', path: '/' }, 'id'],
  ['GET', '/v1/failures?here=true', undefined, 'here'],
])('refuses %s %s with a parameter or field that is not listed', async (method, path, body, name) => {
  const response = await shop(method, path, body);
  expect([response.status, response.body.error.details]).toMatchObject([403, [{ path: name }]]);
});

it('shows no route or certificate of others in a preview or a revision', async () => {
  const app = shopApp({ plainHttp: false, ...ports, certificates: [await certificateFor('shop', 'shop.test')] });
  const preview = await must(shop('PUT', '/v1/apps/shop?dryRun=true', app));
  const { revision } = await must(shop('PUT', '/v1/apps/shop', app));
  const texts = [preview, await must(shop('GET', `/v1/config/history/${revision}`))].map((body) =>
    JSON.stringify(body),
  );
  for (const text of texts)
    expect([text.includes('shop.test'), /.{80}rival.{80}/.exec(text)?.[0]]).toEqual([true, undefined]);
});

it('keeps what an admin has put into its app, but cannot change or move that', async () => {
  const login = { type: 'forward-auth', pool: 'rival-shared', path: '/check' };
  const app = (fields: object) => shopApp({ hosts: ['api.shop.test'], filters: [login], ...fields });
  const { revision } = await must(admin('PUT', '/v1/apps/shop-api', app({})));
  expect((await must(shop('GET', '/v1/config/history'))).items).toContainEqual(expect.objectContaining({ revision }));
  await must(shop('PUT', '/v1/apps/shop-api', app({ backends: ['127.0.1.2:80'] })));
  expect((await shop('PUT', '/v1/apps/shop-api', app({ filters: [{ ...login, path: '/delete' }] }))).status).toBe(403);
  expect((await shop('PUT', '/v1/apps/shop-copy', app({ hosts: ['copy.shop.test'] }))).status).toBe(403);
  await must(shop('DELETE', '/v1/apps/shop-api'));
  expect((await shop('POST', '/v1/apps/shop-api/rollback')).status).toBe(403);
});

it('passes a secret to the next token of the team, but not to whoever reuses its name', async () => {
  await must(shop('PUT', '/v1/secrets/users?app=shop', { value: 'one' }));
  const next = callAs(node, await createToken(node, { name: 'shop-next', apps: ['shop*'], hosts: ['shop.test'] }));
  await must(next('PUT', '/v1/secrets/users', { value: 'two' }));
  expect((await rival('PUT', '/v1/secrets/users', { value: 'three' })).status).toBe(403);
  await must(shop('DELETE', '/v1/secrets/users'));
  await must(admin('PUT', '/v1/secrets/users', { value: 'four' }));
  expect((await shop('PUT', '/v1/secrets/users', { value: 'five' })).status).toBe(403);
});

it("renews the certificate of its app, but not the cluster's that its app names, until an admin moves it", async () => {
  const team = callAs(
    node,
    await createToken(node, { name: 'wiki', apps: ['wiki'], hosts: ['wiki.test'], backends: ['127.0.1.0/24'] }),
  );
  const certificate = await certificateFor('wiki', 'wiki.test');
  const app = shopApp({ hosts: ['wiki.test'], plainHttp: false, ...ports, certificate: 'wiki' });
  await must(admin('PUT', '/v1/certificates/wiki', certificate));
  expect((await team('PUT', '/v1/apps/wiki', app)).status).toBe(403);
  await must(admin('PUT', '/v1/apps/wiki', app));
  expect((await team('PUT', '/v1/certificates/wiki', certificate)).status).toBe(403);
  await must(admin('PATCH', '/v1/owners/certificate/wiki', { app: 'wiki' }));
  await must(team('PUT', '/v1/certificates/wiki', certificate));
  await must(team('DELETE', '/v1/apps/wiki'));
  await must(team('DELETE', '/v1/certificates/wiki'));
});

it('does not adopt a wildcard of the cluster that only its app gets, and is warned of an upload that nobody gets', async () => {
  const { tls } = await must(admin('GET', '/v1/listeners/tls'));
  const list = (...added: string[]) =>
    must(admin('PATCH', '/v1/listeners/tls', { tls: { certificates: [...tls.certificates, ...added] } }));
  const upload = async (by: Call, name: string) =>
    by('PUT', `/v1/certificates/${name}`, await certificateFor(name, '*.eu.shop.test'));
  await must(upload(admin, 'eu'));
  await list('eu');
  await must(shop('PUT', '/v1/apps/shop-eu', shopApp({ hosts: ['a.eu.shop.test'], plainHttp: false, ...ports })));
  expect((await upload(shop, 'eu')).status).toBe(403);
  expect((await upload(admin, 'eu')).text).not.toContain('no visitor');
  expect((await upload(admin, 'eu-next')).text).toContain('no visitor gets this certificate, because no listener');
  await list('eu', 'eu-next');
  expect((await upload(admin, 'eu-next')).text).toContain('listener tls prefers certificate eu');
  await must(shop('DELETE', '/v1/apps/shop-eu'));
  await list();
});

it('takes its names from a default route or a wider wildcard, but not from a narrower one, and never past a login', async () => {
  const put = (host: string) => shop('PUT', '/v1/apps/shop-new?dryRun=true&takeOver=true', shopApp({ hosts: [host] }));
  const login = { filters: [{ type: 'basic-auth', users: 'rival' }] };
  const statuses: number[] = [];
  for (const route of [{}, login, { match: { hostRegex: '^a[.]us' } }, { match: { host: '*.us.shop.test' } }]) {
    await must(admin('PUT', '/v1/listeners/web/routes/rest', { pool: 'rival-shared', ...route }));
    statuses.push((await put('a.us.shop.test')).status);
    await must(admin('DELETE', '/v1/listeners/web/routes/rest'));
  }
  for (const fields of [{}, login, { hosts: ['*.us.shop.test'] }]) {
    await must(admin('PUT', '/v1/apps/wide?changeApps=wide', shopApp({ hosts: ['*.test'], ...fields })));
    statuses.push((await put('a.us.shop.test')).status);
  }
  await must(admin('DELETE', '/v1/apps/wide'));
  expect(statuses).toEqual([200, 403, 403, 403, 200, 403, 403]);
});

it('uploads no certificate for a site below its wildcard, and presents an upload only while an app names it', async () => {
  for (const host of ['rival.shop.test', '*.shop.test'])
    expect((await shop('PUT', '/v1/certificates/mine?app=shop-x', await certificateFor('mine', host))).status).toBe(
      403,
    );
  await must(shop('PUT', '/v1/certificates/mine?app=shop-x', await certificateFor('mine', 'x.shop.test')));
  const { certificates, ...rest } = await must(admin('GET', '/v1/config'));
  const document = { ...rest, certificates: certificates.filter(({ name }: { name: string }) => name !== 'mine') };
  expect((await must(admin('PUT', '/v1/config?keep=certificates&dryRun=true', document))).changed).toBe(false);
  await must(shop('PUT', '/v1/certificates/next?app=shop-x', await certificateFor('next', 'x.shop.test')));
  const presented = async () =>
    (await must(admin('GET', '/v1/listeners/tls'))).tls.certificates.filter((name: string) => /mine|next/.test(name));
  for (const certificate of ['mine', 'next']) {
    await must(
      shop('PUT', '/v1/apps/shop-x', shopApp({ hosts: ['x.shop.test'], plainHttp: false, ...ports, certificate })),
    );
    expect(await presented()).toEqual([certificate]);
  }
  await must(shop('DELETE', '/v1/certificates/mine'));
  await must(shop('DELETE', '/v1/apps/shop-x'));
  expect(await presented()).toEqual([]);
  await must(shop('POST', '/v1/apps/shop-x/rollback'));
  expect(await presented()).toEqual(['next']);
  await must(shop('DELETE', '/v1/apps/shop-x'));
});

it('cannot open port 443 without TLS', async () => {
  const { status, text } = await shop('PUT', '/v1/apps/shop?dryRun=true', shopApp({ httpPort: 443 }));
  expect([status, text]).toEqual([403, expect.stringContaining('opening one needs an admin')]);
});

it('keeps the pending change of a token that has been replaced', async () => {
  const scope = { apps: ['shop-old'], hosts: ['old.shop.test'], backends: ['127.0.1.0/24'] };
  const old = callAs(node, await createToken(node, { name: 'old', ...scope }));
  const { revision } = await must(
    old('PUT', '/v1/apps/shop-old?confirmWithinMs=600000', shopApp({ hosts: scope.hosts })),
  );
  await must(admin('DELETE', '/v1/tokens/old'));
  const stranger = callAs(node, await createToken(node, { name: 'old', apps: ['other'], hosts: ['other.test'] }));
  expect((await stranger('POST', `/v1/guards/${revision}/abort`)).status).toBe(403);
  await must(
    callAs(node, await createToken(node, { name: 'new', ...scope }))('POST', `/v1/guards/${revision}/confirm`),
  );
});

it("sees that a certificate of the cluster is incomplete or expires if it is for one of the team's hosts", async () => {
  await must(admin('PUT', '/v1/certificates/company', await certificateFor('company', 'shop.test')));
  await must(
    admin('PATCH', '/v1/listeners/tls?changeApps=*', { tls: { certificates: ['rival-default', 'rival', 'company'] } }),
  );
  const ofCertificates = async () =>
    (await must(shop('GET', '/v1/problems'))).items.flatMap(({ code, subject }: Problem) =>
      code.startsWith('certificate-') ? subject : [],
    );
  await waitFor('the problem', async () => (await ofCertificates()).includes('company'));
  expect(await ofCertificates()).not.toContain('rival');
  expect((await shop('GET', '/v1/certificate-status')).text).toContain('company');
});

it('cannot exceed its limit of secrets with parallel requests', async () => {
  const statuses = await Promise.all(
    Array.from({ length: 60 }, async (_, at) => (await shop('PUT', `/v1/secrets/shop-${at}`, { value: 'a' })).status),
  );
  expect([200, 403].map((wanted) => statuses.filter((status) => status === wanted).length)).toEqual([50, 10]);
});

it('leaves the listeners open when it deletes its last app', async () => {
  await must(shop('DELETE', '/v1/apps/shop'));
  expect((await must(admin('GET', '/v1/listeners'))).items).toHaveLength(2);
});
