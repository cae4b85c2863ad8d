/** Tests who owns a secret after its app has passed to another team. */
import { freePorts } from '@flotilla/shared/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ADMIN, callAs, createToken, must, startSecured } from './testing/teams.ts';

const [SECRET, APP, VALUE] = ['/v1/secrets/wiki', '/v1/apps/wiki', 'ann:{SHA}x'];
const [GUARDED, NEW_VALUE] = [`${SECRET}?guardMs=600000`, 'bob:{SHA}y'];

/** The first team has stored the secret of an app that the next one has too. */
async function start() {
  const { cluster, nodes } = await startSecured(1);
  onTestFinished(() => cluster.close());
  const node = nodes[0]!;
  const scope = { hosts: ['wiki.test'], backends: ['127.0.1.0/24', 'https://127.0.1.9'] };
  const first = callAs(node, await createToken(node, { name: 'first', apps: ['wiki', 'docs'], ...scope }));
  const next = callAs(node, await createToken(node, { name: 'next', apps: ['wiki', 'blog'], ...scope }));
  const [httpPort] = await freePorts(1);
  const open = {
    hosts: ['wiki.test'],
    backends: ['127.0.1.1:80'],
    health: { protocol: 'none' },
    httpPort,
    plainHttp: true,
  };
  const app = { ...open, filters: [{ type: 'basic-auth', users: 'wiki' }] };
  await must(first('PUT', SECRET, { value: VALUE }));
  await must(callAs(node, ADMIN)('PUT', APP, app));
  const maySend = async (team = next, passwordSecret = 'wiki') => {
    const health = { protocol: 'redis', passwordSecret };
    return (await team('PUT', `${APP}?dryRun=true`, { ...app, health })).status === 200;
  };
  return { admin: callAs(node, ADMIN), first, next, open, maySend };
}

it.for([
  { value: VALUE, status: 200 },
  { value: '(kept)', status: 403 },
])('answers a rollback with $status if the next team has set the secret to $value', async ({ value, status }) => {
  const { next, open } = await start();
  expect((await must(next('PUT', SECRET, { value }))).changed).toBe(false);
  await must(next('PUT', APP, open));
  expect((await next('POST', `${APP}/rollback`)).status).toBe(status);
});

it('does not let the next team send a value that a guard can restore or has restored', async () => {
  const { first, next, maySend } = await start();
  const { revision } = await must(next('PUT', GUARDED, { value: NEW_VALUE }));
  await must(next('PUT', SECRET, { value: NEW_VALUE }));
  expect([await maySend(first), await maySend(next)]).toEqual([false, false]);
  await must(next('POST', `/v1/guards/${revision}/abort`));
  expect([await maySend(first), await maySend(next)]).toEqual([true, false]);
  await must(next('PUT', SECRET, { value: VALUE }));
  expect(await maySend()).toBe(true);
});

it('hands a secret over if the guard accepts the new value', async () => {
  const { first, next, maySend } = await start();
  const { revision } = await must(next('PUT', GUARDED, { value: NEW_VALUE }));
  await must(next('POST', `/v1/guards/${revision}/confirm`));
  expect([await maySend(first), await maySend(next)]).toEqual([false, true]);
});

it('lets a team send its own secret while a guard watches a new value', async () => {
  const { first, maySend } = await start();
  await must(first('PUT', GUARDED, { value: NEW_VALUE }));
  expect(await maySend(first)).toBe(true);
});

it('returns a secret to the first team if a rollback restores its value', async () => {
  const { admin, first, next, maySend } = await start();
  const { revision } = await must(admin('PUT', '/v1/secrets/other', { value: VALUE }));
  await must(next('PUT', SECRET, { value: NEW_VALUE }));
  await must(admin('POST', '/v1/config/rollback', { revision, exact: true }));
  expect([await maySend(first), await maySend(next)]).toEqual([true, false]);
});

it.for([
  { owner: 'admin', isKnown: false },
  { owner: 'next', isKnown: true },
] as const)('returns a deleted secret to $owner if a guard restores it', async ({ owner, isKnown }) => {
  const { maySend, ...teams } = await start();
  const path = '/v1/secrets/database';
  await must(teams[owner]('PUT', path, { value: VALUE }));
  await must(teams[owner]('DELETE', `${path}?guardMs=600000`));
  const { revision } = await must(teams.next('PUT', `${path}?guardMs=600000`, { value: NEW_VALUE }));
  expect(await maySend(teams.next, 'database')).toBe(isKnown);
  await must(teams.next('POST', `/v1/guards/${revision}/abort`));
  expect(await maySend(teams.next, 'database')).toBe(isKnown);
});

const SENDERS = {
  'health check': { health: { protocol: 'redis', passwordSecret: 'wiki' } },
  login: {
    filters: [
      {
        type: 'oidc',
        issuer: 'https://127.0.1.9',
        clientId: 'a',
        clientSecret: 'wiki',
        sessionSecret: 'cookie',
        anyUser: true,
      },
    ],
  },
};

describe.for(Object.entries(SENDERS))('after a team has removed a %s that sends its secret', ([, sender]) => {
  async function remove() {
    const { admin, first, ...app } = await start();
    // A guard does not restore a check that would take the last backend out of service, so none is in service.
    const open = { ...app.open, backends: [{ address: '127.0.1.1:80', state: 'maintenance' }] };
    await must(first('PUT', '/v1/secrets/cookie', { value: 'c'.repeat(40) }));
    const { revision } = await must(first('PUT', APP, { ...open, ...sender }));
    const { revision: guard } = await must(first('PUT', `${APP}?guardMs=600000`, open));
    const isSent = async () =>
      /"(password|client)Secret":"wiki"/.test(JSON.stringify(await admin('GET', '/v1/config')));
    const replaceByAdmin = async () => {
      await must(first('DELETE', SECRET));
      await must(admin('PUT', SECRET, { value: NEW_VALUE }));
    };
    return { admin, first, revision, guard, isSent, replaceByAdmin };
  }

  it.for([true, false])('an abort restores it only if the value is still its own: %s', async (isOwn) => {
    const { first, guard, isSent, replaceByAdmin } = await remove();
    await (isOwn ? must(first('PUT', SECRET, { value: NEW_VALUE })) : replaceByAdmin());
    const { evidence } = await must(first('POST', `/v1/guards/${guard}/abort`));
    expect(String(evidence).includes('which somebody else has set')).toBe(!isOwn);
    expect(await isSent()).toBe(isOwn);
  });

  it("a rollback restores it only together with the team's value", async () => {
    const { admin, revision, isSent, replaceByAdmin } = await remove();
    await replaceByAdmin();
    expect((await admin('POST', '/v1/config/rollback', { revision })).status).toBe(409);
    await must(admin('POST', '/v1/config/rollback', { revision, exact: true }));
    expect(await isSent()).toBe(true);
  });
});

it.for([SECRET, '/v1/secrets/new'])('refuses an encrypted value for %s, which a team need not know', async (path) => {
  const { first } = await start();
  const response = await first('PUT', path, { value: '-----BEGIN SEALED SECRET-----\nAA==' });
  expect(response.status).toBe(403);
});
