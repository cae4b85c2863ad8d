/** Tests that each kind of write is refused if it opens a protected path, unless the route is public or was accepted before. */
import { freePorts } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { TestCluster, TestNode } from '../../testing/index.ts';
import { ADMIN, callAs, createToken, must, startSecured } from '../tokens/testing/teams.ts';

const [SHARED, OTHER] = [1, 2].map((number) => ({ id: 'b1', address: `127.0.1.${number}:80` }));
const BLOCK = { type: 'deny', when: { pathPrefix: '/admin' } };
const SHOP = { name: 'shop', match: { host: 'shop.test' }, pool: 'shop', filters: [BLOCK] };
const BLOG = { match: { host: 'blog.test' }, pool: 'blog' };
const WWW = { match: { host: 'www.test' }, pool: 'shop' };
const health = { protocol: 'none' };

let cluster: TestCluster;
let node: TestNode;
let admin: ReturnType<typeof callAs>;
let ports: number[];

const documentWith = (...routes: object[]) => ({
  listeners: [{ name: 'web', port: ports[0], protocol: 'http', routes: [SHOP, BLOG, ...routes] }],
  pools: [
    { name: 'shop', health, backends: [SHARED] },
    { name: 'blog', health, backends: [OTHER] },
  ],
});
const appOf = (host: string, more = {}) => ({
  hosts: [host],
  backends: [SHARED],
  health,
  httpPort: ports[0],
  plainHttp: true,
  ...more,
});

beforeAll(async () => {
  const started = await startSecured(1);
  [cluster, node] = [started.cluster, started.nodes[0]!];
  [admin, ports] = [callAs(node, ADMIN), await freePorts(2)];
});
afterAll(() => cluster.close());
beforeEach(async () => void (await must(admin('PUT', '/v1/config?changeApps=*', documentWith()))));

it.for<[string, string, (more: object) => object]>([
  ['PUT', '/v1/config', (more) => documentWith({ ...WWW, ...more })],
  ['PUT', '/v1/listeners/other', (more) => ({ port: ports[1], protocol: 'http', routes: [{ ...WWW, ...more }] })],
  ['PUT', '/v1/listeners/web/routes/www.test', (more) => ({ ...WWW, ...more })],
  ['PATCH', '/v1/listeners/web/routes/blog.test', (more) => ({ pool: 'shop', ...more })],
  ['PUT', '/v1/apps/www', (more) => appOf('www.test', more)],
  ['POST', '/v1/apps', (more) => ({ apps: [{ app: 'www', ...appOf('www.test', more) }] })],
  ['POST', '/v1/apps', (more) => ({ config: documentWith(), apps: [{ app: 'www', ...appOf('www.test', more) }] })],
])('refuses %s %s unless the route is public (%#)', async ([method, path, bodyOf]) => {
  for (const query of ['', '?dryRun=true', '?force=true']) {
    const { status, text } = await admin(method, path + query, bodyOf({}));
    expect([status, text]).toEqual([409, expect.stringContaining('shop.test')]);
    expect(text).toMatch(/without the deny filter[^]*route shop of listener web/);
    expect(text).toContain('public: true');
  }
  expect((await must(admin(method, path, bodyOf({ public: true })))).warnings ?? []).toEqual([]);
});

it('refuses a pool or backend that gives an open site the address of a protected one', async () => {
  expect((await admin('PUT', '/v1/pools/blog', { health, backends: [SHARED] })).status).toBe(409);
  expect((await admin('PUT', '/v1/pools/blog/backends/b1', SHARED)).status).toBe(409);
});

it('refuses a shift to a protected backend unless the route is public', async () => {
  const shift = () => admin('POST', '/v1/shifts?guardMs=600000', { route: 'blog.test', to: 'shop', steps: [10, 100] });
  const { status, text } = await shift();
  expect([status, text]).toEqual([409, expect.stringContaining('blog.test')]);
  expect(text).toContain('public: true');
  await must(admin('PATCH', '/v1/listeners/web/routes/blog.test', { public: true }));
  const { revision } = await must(shift());
  await must(admin('POST', `/v1/guards/${revision}/abort`));
});

it('leads a route that was open to the declaration when it follows a protected one to other backends', async () => {
  await must(admin('PUT', '/v1/apps/www', appOf('www.test', { public: true })));
  await must(admin('PUT', '/v1/apps/www', appOf('www.test')));
  const moved = { health, backends: [{ id: 'b1', address: '127.0.1.9:80' }] };
  await must(admin('PUT', '/v1/pools/shop', moved));
  const { status, text } = await admin('PUT', '/v1/apps/www', appOf('www.test', moved));
  expect([status, text]).toEqual([409, expect.stringMatching(/public: true.*already open/)]);
  await must(admin('PUT', '/v1/apps/www', appOf('www.test', { ...moved, public: true })));
  await must(admin('DELETE', '/v1/apps/www'));
});

it('warns if a write has too many routes to check', async () => {
  // Many equal sites beside many different routes exhaust the search with the least work.
  const routes = Array.from({ length: 1_100 }, (_, at) => [
    { match: { host: `s${at}.test` }, pool: 'shop', filters: [BLOCK] },
    { match: { host: `p${at}.test`, path: `/${at}` }, pool: 'shop', filters: [BLOCK], public: true },
  ]).flat();
  const listener = { port: ports[1], protocol: 'http', routes };
  const { warnings } = await must(admin('PUT', '/v1/listeners/api', listener));
  expect(warnings).toContainEqual({ path: 'listeners', message: expect.stringContaining('not all were checked') });
});

it('rolls back to an open route that has no declaration', async () => {
  await must(admin('PUT', '/v1/apps/www', appOf('www.test', { public: true })));
  const { revision } = await must(admin('PUT', '/v1/apps/www', appOf('www.test')));
  await must(admin('PUT', '/v1/apps/www', appOf('www.test', { backends: [OTHER] })));
  await must(admin('POST', '/v1/apps/www/rollback'));
  await must(admin('DELETE', '/v1/apps/www'));
  await must(admin('POST', '/v1/config/rollback', { revision }));
});

it("lets a team lift the rules of its own apps, but not anybody else's", async () => {
  const scope = { name: 'team', apps: ['www', 'own'], hosts: ['www.test', 'own.test'], backends: ['127.0.1.0/24'] };
  const team = callAs(node, await createToken(node, scope));
  const refused = await team('PUT', '/v1/apps/www', appOf('www.test', { public: true }));
  expect([refused.status, refused.text]).toEqual([409, expect.stringContaining('only an admin')]);
  expect(refused.text).not.toContain('shop');
  const backends = ['127.0.1.3:80'];
  await must(team('PUT', '/v1/apps/own', appOf('own.test', { backends, filters: [BLOCK] })));
  expect((await team('PUT', '/v1/apps/www', appOf('www.test', { backends }))).status).toBe(409);
  await must(team('PUT', '/v1/apps/www', appOf('www.test', { backends, public: true })));
});
