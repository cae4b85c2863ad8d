/** Tests through the API who may replace, use and send a secret. Each test has its own apps and tokens on one node. */
import { freePorts } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { TestCluster, TestNode } from '../../testing/index.ts';
import { certificateOf } from '../apps/testing/samples.ts';
import { ADMIN, type Call, callAs, createToken, must, startSecured } from '../tokens/testing/teams.ts';

const passwordOf = (user: string) => ({ value: `${user}:{SHA}${'x'.repeat(27)}=` });
const login = (users: string) => ({ filters: [{ type: 'basic-auth', users }] });
const sending = (passwordSecret: string) => ({ health: { protocol: 'redis', passwordSecret } });

let cluster: TestCluster;
let node: TestNode;
let admin: Call;
let httpPort = 0;
const addresses = new Map<string, string>();

beforeAll(async () => {
  const started = await startSecured(1);
  [cluster, node] = [started.cluster, started.nodes[0]!];
  admin = callAs(node, ADMIN);
  httpPort = (await freePorts(1))[0]!;
  await must(admin('PUT', '/v1/listeners/web', { port: httpPort, protocol: 'http' }));
});
afterAll(() => cluster.close());

async function teamOf(...apps: string[]): Promise<Call> {
  const scope = { apps, hosts: ['*.test'], backends: ['127.0.1.0/24'] };
  return callAs(node, await createToken(node, { name: crypto.randomUUID(), ...scope }));
}

/** Each app has its own backend, because an open route to a protected one would be refused. */
const apply = (by: Call, app: string, fields: object = {}) =>
  by('PUT', `/v1/apps/${app}`, {
    hosts: [`${app}.test`],
    backends: [addresses.getOrInsert(app, `127.0.1.1:${addresses.size + 1}`)],
    health: { protocol: 'none' },
    httpPort,
    plainHttp: true,
    ...fields,
  });

const store = (by: Call, target: string, user = 'ann') => by('PUT', `/v1/secrets/${target}`, passwordOf(user));
const statusOf = async (response: ReturnType<Call>) => (await response).status;

const ownerOf = async (secret: string, by = admin) =>
  (await must(by('GET', '/v1/owners'))).items.find(({ name }: { name: string }) => name === secret);

it("lets an allowed app use the cluster's secret, but not replace, delete or send it", async () => {
  const team = await teamOf('shop', 'shop-docs');
  await must(store(admin, 'company'));
  expect(await statusOf(apply(team, 'shop', login('company')))).toBe(403);
  await must(apply(admin, 'shop', login('company')));
  await must(apply(admin, 'payroll', login('company')));
  const view = { owner: { kind: 'cluster' }, allowedApps: ['shop'], usingApps: ['shop'] };
  expect(await ownerOf('company', team)).toMatchObject(view);
  await must(admin('DELETE', '/v1/apps/payroll'));
  expect(await statusOf(store(team, 'company', 'bob'))).toBe(403);
  expect(await statusOf(apply(team, 'shop', sending('company')))).toBe(403);
  expect(await statusOf(apply(team, 'shop-docs', login('company')))).toBe(403);

  const disallow = (by: Call) => by('PATCH', '/v1/owners/secret/company', { disallow: ['shop'] });
  expect((await disallow(admin)).text).toContain('app shop uses the secret company');
  await must(apply(team, 'shop'));
  expect([await statusOf(team('DELETE', '/v1/secrets/company')), await statusOf(disallow(team))]).toEqual([403, 403]);
  await must(apply(team, 'shop', login('company')));
  await must(apply(team, 'shop'));
  await must(disallow(admin));
  expect(await statusOf(apply(team, 'shop', login('company')))).toBe(403);
  await must(store(admin, 'company?allow=shop,shop-docs'));
  await must(apply(team, 'shop-docs', login('company')));
});

it('gives a new secret to the app that the request, the token or the name says', async () => {
  const [single, several] = [await teamOf('solo'), await teamOf('news', 'news-*')];
  await must(apply(several, 'news-eu'));
  await must(store(single, 'a'));
  for (const target of ['b?app=news-us', 'news-key', 'news-eu-key']) await must(store(several, target));
  const owners = await Promise.all(['a', 'b', 'news-key', 'news-eu-key'].map((name) => ownerOf(name)));
  expect(owners.map(({ owner }) => owner.name)).toEqual(['solo', 'news-us', 'news', 'news-eu']);
  expect((await store(several, 'c')).text).toContain('--app NAME');
  for (const target of ['c?app=solo', 'b?app=news', 'b?allow=news', 'a'])
    expect(await statusOf(store(several, target)), target).toBe(403);
  await must(store(admin, 'b', 'bob'));
  await must(store(several, 'b?app=news-us'));
  expect((await ownerOf('b')).owner.name).toBe('news-us');
});

it('passes a secret on with its app, also under a new name, and keeps it for the apps that name it', async () => {
  const [first, next] = [await teamOf('wiki', 'docs'), await teamOf('wiki', 'kb')];
  await must(store(first, 'wiki-users'));
  await must(apply(first, 'wiki', login('wiki-users')));
  await must(apply(first, 'docs', login('wiki-users')));
  await must(apply(next, 'kb', { ...sending('wiki-users'), hosts: ['wiki.test'], renamedFrom: 'wiki' }));
  expect(await statusOf(store(first, 'wiki-users', 'bob'))).toBe(403);
  await must(store(next, 'wiki-users', 'bob'));
  await must(apply(first, 'docs', { ...login('wiki-users'), slowStartMs: 1_000 }));
  const { status, body } = await next('DELETE', '/v1/secrets/wiki-users');
  expect([status, body.error.details]).toMatchObject([409, [{ path: 'app docs' }, { path: 'app kb' }]]);
});

it('gives a token that is newer than the deletion of an app neither its secrets nor its history', async () => {
  const first = await teamOf('forum');
  for (const target of ['forum-users', 'forum-key']) await must(store(first, target));
  await must(store(admin, 'lent?allow=forum'));
  const { revision } = await must(apply(first, 'forum', login('forum-users')));
  await must(first('PUT', '/v1/pools/forum/backends/old', { address: '127.0.1.3:80' }));
  await must(first('DELETE', '/v1/apps/forum'));
  await must(first('POST', '/v1/apps/forum/rollback'));
  await must(first('DELETE', '/v1/apps/forum'));

  const next = await teamOf('forum');
  const expectNothingLeft = async () => {
    for (const secret of ['forum-key', 'lent']) expect(await statusOf(apply(next, 'forum', login(secret)))).toBe(403);
    expect(await statusOf(next('PUT', '/v1/secrets/forum-key', { value: '(kept)' }))).toBe(403);
    expect(await statusOf(next('POST', '/v1/apps/forum/rollback', { revision }))).toBe(404);
    const { items } = await must(next('GET', '/v1/config/history'));
    expect(items).not.toContainEqual(expect.objectContaining({ revision }));
    expect((await next('GET', '/v1/audit')).text).not.toContain('forum/old');
  };
  await expectNothingLeft();
  const { revision: guard } = await must(store(next, 'forum-users?guardMs=600000', 'bob'));
  await must(apply(next, 'forum', sending('forum-users')));
  await expectNothingLeft();
  expect((await must(next('POST', `/v1/guards/${guard}/abort`))).status).toBe('undo-failed');
  expect((await ownerOf('forum-key')).owner).toEqual({ kind: 'cluster' });
});

it("gives a newer token nothing of a deleted app if an admin applies the new team's file", async () => {
  const first = await teamOf('store');
  await must(store(first, 'store-users'));
  const { revision } = await must(apply(first, 'store', login('store-users')));
  await must(first('DELETE', '/v1/apps/store'));
  const next = await teamOf('store');
  const created = await must(apply(admin, 'store'));
  expect(await statusOf(apply(next, 'store', login('store-users')))).toBe(403);
  await must(apply(next, 'store'));
  expect((await must(next('GET', '/v1/config/history?app=store'))).items).toMatchObject([
    { revision: created.revision },
  ]);
  expect(await statusOf(next('POST', '/v1/apps/store/rollback', { revision }))).toBe(404);
  await next('POST', '/v1/apps/store/rollback');
  expect(await ownerOf('store-users')).toMatchObject({ owner: { kind: 'cluster' }, allowedApps: [], usingApps: [] });
});

it('refuses a password file without a valid line, and warns only its author of an ignored one', async () => {
  const team = await teamOf('club');
  await must(store(team, 'club'));
  await must(apply(team, 'club', login('club')));
  const put = (value: string) => team('PUT', '/v1/secrets/club', { value });
  expect((await put('ann:sesame')).text).toContain('would have no valid line');
  expect((await must(put('# nobody'))).warnings).toBeUndefined();
  expect(JSON.stringify(await must(put(`${passwordOf('ann').value}\nbob`)))).toContain('ignores line 2');
  const config = await must(admin('GET', '/v1/config'));
  expect(JSON.stringify(await must(admin('PUT', '/v1/config?dryRun=true', config)))).not.toContain('ignores line');
});

it('writes one backend of its own pool within the scope, unless the pool sends the secret of somebody else', async () => {
  const team = await teamOf('api');
  await must(apply(team, 'api'));
  const put = (address: string) => team('PUT', '/v1/pools/api/backends/new', { address });
  await must(put('127.0.1.2:80'));
  for (const address of ['127.0.2.1:80', 'localhost:80', 'unix:/run/a.sock'])
    expect((await put(address)).body.error).toMatchObject({ code: 'FORBIDDEN', details: [{ path: 'address' }] });
  await must(team('DELETE', '/v1/pools/api/backends/new'));
  await must(store(admin, 'database'));
  await must(admin('PATCH', '/v1/pools/api', sending('database')));
  expect((await put('127.0.1.2:80')).body.error.details).toMatchObject([{ path: 'pool.health.passwordSecret' }]);
});

it('refuses an encrypted value, which a team need not know', async () => {
  const team = await teamOf('vault');
  expect(await statusOf(team('PUT', '/v1/secrets/vault', { value: '-----BEGIN SEALED SECRET-----\nAA==' }))).toBe(403);
});

it("prunes only the team's own apps of a set, and with sameAuthor only those that the token has applied", async () => {
  const team = await teamOf('own-*');
  const fileOf = (app: string) => ({
    app,
    hosts: [`${app}.test`],
    httpPort,
    plainHttp: true,
    routes: [{ respond: {} }],
  });
  await must(admin('POST', '/v1/apps?set=sites', { apps: ['own-kept', 'own-gone', 'foreign'].map(fileOf) }));
  const { apps } = await must(team('POST', '/v1/apps?set=sites&prune=true', { apps: [fileOf('own-kept')] }));
  expect(apps).toMatchObject([{ change: 'unchanged' }, { name: 'own-gone', change: 'deleted' }]);
  expect(await statusOf(admin('GET', '/v1/apps/foreign'))).toBe(200);
  expect(await statusOf(admin('POST', '/v1/apps?prune=true', { apps: [] }))).toBe(400);
  await must(
    team('POST', '/v1/apps?set=sites&prune=true&sameAuthor=true', { apps: ['own-kept', 'own-new'].map(fileOf) }),
  );
  await must(admin('PUT', '/v1/apps/own-new', { ...fileOf('own-new'), routes: [{ respond: { status: 204 } }] }));
  const pruned = await must(
    admin('POST', '/v1/apps?set=sites&prune=true&sameAuthor=true', { apps: [fileOf('own-kept')] }),
  );
  expect(pruned.apps).toMatchObject([{ change: 'unchanged' }, { name: 'foreign', change: 'deleted' }]);
  expect(JSON.stringify(pruned.warnings)).toContain('app own-new of set sites is not pruned');
});

it("neither restores a previous owner's value nor sends a moved secret in a rollback that keeps the apps", async () => {
  await must(store(admin, 'moved?app=former'));
  const { revision } = await must(admin('PUT', '/v1/pools/cache', { backends: [], ...sending('moved') }));
  const { revision: withoutPool } = await must(admin('DELETE', '/v1/pools/cache'));
  await must(admin('PATCH', '/v1/owners/secret/moved', { app: null }));
  await must(store(admin, 'moved', 'bob'));
  const rollBack = (fields: object) => admin('POST', '/v1/config/rollback', { keep: ['apps'], ...fields });
  expect((await rollBack({ revision: withoutPool, exact: true })).text).toContain('the value of its previous owner');
  expect((await rollBack({ revision })).text).toContain('a server would get the secret moved');
  await must(rollBack({ revision: withoutPool }));
});

it('shows a team only the certificates that its hosts get, and lists the apps that keep one from being deleted', async () => {
  const [team, httpsPort] = [await teamOf('diary'), (await freePorts(1))[0]!];
  const secure = (host: string) => ({ hosts: [host], plainHttp: false, httpsPort });
  await must(admin('PUT', '/v1/certificates/offer', await certificateOf('offer', '*.wide.test')));
  await must(
    admin('PUT', '/v1/listeners/tls', { port: httpsPort, protocol: 'https', tls: { certificates: ['offer'] } }),
  );
  const certificates = [await certificateOf('foreign', '*.wide.test')];
  await must(apply(admin, 'lender', { ...secure('lender.wide.test'), certificates }));
  await must(apply(team, 'diary', secure('diary.wide.test')));
  expect((await must(team('GET', '/v1/certificate-status'))).items).toMatchObject([{ name: 'offer' }]);
  expect((await admin('DELETE', '/v1/certificates/offer')).body.error.details).toMatchObject([{ path: 'app diary' }]);
  await must(admin('PUT', '/v1/pools/private', { backends: [], upstream: { tls: { clientCertificate: 'offer' } } }));
  const [{ usedBy }] = (await must(team('GET', '/v1/certificate-status'))).items;
  expect(usedBy).toEqual([{ kind: 'listener', name: 'tls' }]);
});
