/** Tests the life of tokens in the log, on three nodes. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';
import { ADMIN, callAs, createToken, must, startSecured } from './testing/teams.ts';

const DAY_MS = 86_400_000;

let cluster: TestCluster;
let [n1, n2, n3]: [TestNode, TestNode, TestNode] = [] as never;
beforeAll(async () => {
  const started = await startSecured(3);
  cluster = started.cluster;
  [n1, n2, n3] = started.nodes as [TestNode, TestNode, TestNode];
});
afterAll(() => cluster.close());

async function openStream(node: TestNode, token: string): Promise<{ readonly ended: Promise<unknown> }> {
  const request = get(`${node.handle?.apiUrl}/v1/watch`, {
    headers: { authorization: `Bearer ${token}` },
    agent: false,
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  expect(response.statusCode).toBe(200);
  response.on('error', () => undefined).resume();
  return { ended: new Promise((resolve) => response.once('close', resolve)) };
}

it('works on every node with its role, and is named in the audit trail', async () => {
  const token = await createToken(n1, { name: 'on-call', role: 'operator' });
  const operator = callAs(n3, token);
  expect(await must(operator('GET', '/v1/caller'))).toEqual({ role: 'operator', name: 'operator@on-call' });
  expect((await operator('POST', '/v1/tokens', { name: 'more', role: 'admin' })).status).toBe(403);
  await must(operator('POST', '/v1/blocks', { addresses: ['127.9.9.9'], ttlMs: 1_000, reason: '' }));
  const { items } = await must(operator('GET', '/v1/audit'));
  expect(items.map(({ author, action }: Record<string, string>) => `${action} ${author}`)).toEqual(
    expect.arrayContaining(['block.add operator@on-call', expect.stringMatching(/^token.create admin:/)]),
  );
  expect((await callAs(n2, ADMIN)('POST', '/v1/tokens', { name: 'on-call', role: 'admin' })).status).toBe(409);
});

it('keeps only the hash, and lists the last use on any node without writing it', async () => {
  const token = await createToken(n1, { name: 'reader', role: 'viewer' });
  const admin = callAs(n1, ADMIN);
  const listed = async () =>
    (await must(admin('GET', '/v1/tokens'))).items.find(({ name }: { name: string }) => name === 'reader');
  const stored = async () => (await must(admin('GET', '/v1/backup'))).tables.apiTokens;
  expect(await listed()).toMatchObject({ role: 'viewer', expiresAt: null, lastUsedAt: null });
  const before = await stored();
  await must(callAs(n2, token)('GET', '/v1/status'));
  expect(await listed()).toMatchObject({ lastUsedAt: expect.any(String) });
  expect(await stored()).toEqual(before);
  expect(JSON.stringify([before, await listed(), n1.logLines])).not.toContain(token.slice(4));
});

it('ends on all nodes, and on open streams, once its revocation returns', async () => {
  const token = await createToken(n1, { name: 'leaked', role: 'viewer' });
  const { ended } = await openStream(n3, token);
  expect(await must(callAs(n2, ADMIN)('DELETE', '/v1/tokens/leaked'))).toMatchObject({
    revoked: true,
    unconfirmed: [],
  });
  for (const node of [n1, n2, n3]) expect((await callAs(node, token)('GET', '/v1/status')).status).toBe(401);
  await ended;
});

it('is a problem within two weeks of its expiry, which also ends its streams', async () => {
  await createToken(n1, { name: 'later', role: 'viewer', ttlMs: 15 * DAY_MS });
  await createToken(n1, { name: 'soon', role: 'viewer', ttlMs: 13 * DAY_MS });
  const expiring = async () =>
    (await must(callAs(n2, ADMIN)('GET', '/v1/problems'))).items.flatMap(({ code, subject }: Record<string, string>) =>
      code === 'token-expiring' ? subject : [],
    );
  await waitFor('the problem', async () => (await expiring()).length > 0);
  expect(await expiring()).toEqual(['soon']);
  const token = await createToken(n1, { name: 'brief', role: 'viewer', ttlMs: 5_000 });
  await (await openStream(n2, token)).ended;
  expect((await callAs(n2, token)('GET', '/v1/status')).status).toBe(401);
});

it.each([
  [{}, 'either a role'],
  [{ role: 'admin', apps: ['shop'] }, 'either a role'],
  [{ apps: ['shop'] }, 'either a role'],
  [{ apps: ['Shop'], hosts: ['shop.test'] }, 'at most one *'],
  [{ apps: ['shop'], hosts: ['https://shop.test'] }, 'a name such as'],
  [{ apps: ['shop'], hosts: ['shop.test'], backends: ['10.0.1.0/33'] }, 'a network'],
  [{ apps: ['shop'], hosts: ['shop.test'], backends: ['*'] }, 'a network'],
])('refuses to create %j', async (fields, message) => {
  const { status, text } = await callAs(n1, ADMIN)('POST', '/v1/tokens', { name: 'wrong', ...fields });
  expect([status, text]).toEqual([400, expect.stringContaining(message)]);
});

it('does not turn into an admin after its revocation on a node that needs no token', async () => {
  const open = new TestCluster();
  onTestFinished(() => open.close());
  const [node] = (await open.start(1)) as [TestNode];
  await node.whenReady();
  const { token, warnings } = await must(
    node.request('/v1/tokens', { method: 'POST', body: { name: 'ci', role: 'viewer' } }),
  );
  expect(warnings).toEqual([expect.stringContaining('without any token')]);
  expect((await callAs(node, token)('GET', '/v1/backup')).status).toBe(403);
  await must(node.request('/v1/tokens/ci', { method: 'DELETE' }));
  expect((await callAs(node, token)('GET', '/v1/status')).status).toBe(401);
});

it('names a node that has missed a revocation, and works without a quorum', async () => {
  const token = await createToken(n1, { name: 'night', role: 'viewer' });
  await createToken(n1, { name: 'gone', role: 'viewer' });
  await n3.stop();
  const revoked = await waitFor('a leader', () => must(callAs(n1, ADMIN)('DELETE', '/v1/tokens/gone')));
  expect(revoked.unconfirmed).toEqual(['n3']);
  await n2.stop();
  await waitFor('the loss of the quorum', async () => !(await must(callAs(n1, token)('GET', '/v1/status'))).quorum);
  await must(callAs(n1, token)('GET', '/v1/pools?consistency=local'));
});
