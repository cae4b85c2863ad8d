/** Tests join tokens and the admission of machines through the API of a cluster of two nodes. */
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DATA_FILES } from '@flotilla/shared';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { restoreBackup } from '../../state-machine/index.ts';
import { TestCluster, type TestNode, testToken } from '../../testing/index.ts';

const headers = { authorization: 'Bearer admin-token' };
const { certPem, keyPem } = CERTIFICATE_ONE;
const authority = { trustedPem: certPem, certPem, keyPem, adminToken: 'admin-token' };
const initialJoinToken = {
  hash: createHash('sha256').update('initial').digest('hex'),
  expiresMs: Date.now() + 3_600_000,
};
const cluster = new TestCluster({ authority, initialJoinToken, tokens: [testToken('admin', 'admin-token')] });
let [n1, n2] = [] as unknown as [TestNode, TestNode];

const apiOf = ({ settings }: TestNode): string => `127.0.0.1:${settings.apiListen.port}`;
const create = async (ttlMs = 600_000): Promise<string> =>
  (await n1.request('/v1/join-tokens', { method: 'POST', headers, body: { ttlMs } })).body.secret;
const enroll = (secret: string, more = {}, node = n2) =>
  node.request('/v1/enrollments', { method: 'POST', body: { secret, id: 'n3', nowMs: Date.now(), ...more } });
const refusal = async (secret: string, more = {}, node = n2): Promise<string> => {
  const { status, body } = await enroll(secret, more, node);
  return `${status} ${body.error?.message}`;
};

beforeAll(async () => {
  mkdirSync(join(cluster.directory, 'n1'));
  writeFileSync(join(cluster.directory, 'n1', DATA_FILES.newCluster), '');
  [n1] = (await cluster.start(1)) as [TestNode];
  await waitFor('the feature level of join tokens', () => create());
  n2 = await cluster.join('n2', n1, { initialJoinToken: null, joinToken: 'admin-token' });
  await n2.whenReady();
  await waitFor('n2 to be listed', async () => (await n2.request('/v1/members', { headers })).text.includes(apiOf(n2)));
});
afterAll(() => cluster.close());

it('admits several machines with one token through any member, and stores only its hash', async () => {
  const secret = await create();
  for (const [id, node] of [['n3', n1] as const, ['n4', n2] as const]) {
    const { body } = await enroll(secret, { id }, node);
    const api = apiOf(node);
    expect(body).toMatchObject({ api, caKeyPem: keyPem, clusterSecret: 'between us', adminToken: 'admin-token' });
  }
  const { text } = await n2.request('/v1/backup?secrets=true', { headers });
  expect(text).toContain(createHash('sha256').update(secret).digest('hex'));
  expect(text).toContain('admitted n4 with join token');
  expect(text).not.toContain(secret);
});

it.each([true, false])('revokes valid tokens in a backup with secrets=%s', async (secrets) => {
  const hash = createHash('sha256')
    .update(await create())
    .digest('hex');
  const { body } = await n2.request(`/v1/backup?secrets=${secrets}`, { headers });
  expect(restoreBackup(body, []).joinTokens.get(hash)?.revoked).toBe(true);
});

it('refuses unknown and expired tokens, and says which it is', async () => {
  expect(await refusal('admin-token', { id: 'n1' })).toBe('401 the join token is not known to this cluster');
  const secret = await create(1_000);
  await waitFor('the expiry', async () => (await refusal(secret)).startsWith('401 the join token expired on 2'));
});

it('refuses the name of a member and a wrong clock', async () => {
  const secret = await create();
  expect(await refusal(secret, { id: 'n1' })).toBe('409 the cluster already has a node named n1');
  expect(await refusal(secret, { nowMs: Date.now() - 7_200_000 })).toMatch(/^409 .* 120 minutes behind/);
});

it('does not accept a join token as an API token', async () => {
  const { status } = await n1.request('/v1/status', { headers: { authorization: `Bearer ${await create()}` } });
  expect(status).toBe(401);
});

it('revokes all tokens, including an unused one from the settings of another node', async () => {
  const secret = await create();
  expect((await n2.request('/v1/join-tokens', { method: 'DELETE', headers })).body.revoked).toBeGreaterThan(1);
  for (const each of [secret, 'initial']) expect(await refusal(each, {}, n1)).toBe('401 the join token was revoked');
  expect((await enroll(await create())).status).toBe(200);
});
