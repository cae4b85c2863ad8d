/** Tests who owns a secret after its app has passed to another team. */
import { freePorts } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ADMIN, callAs, createToken, must, startSecured } from './testing/teams.ts';

const [SECRET, APP, VALUE] = ['/v1/secrets/wiki', '/v1/apps/wiki', 'ann:{SHA}x'];

/** The first team has stored the secret of an app that the next one has too. */
async function start() {
  const { cluster, nodes } = await startSecured(1);
  onTestFinished(() => cluster.close());
  const node = nodes[0]!;
  const scope = { hosts: ['wiki.test'], backends: ['127.0.1.0/24'] };
  const first = callAs(node, await createToken(node, { name: 'first', apps: ['wiki', 'docs'], ...scope }));
  const next = callAs(node, await createToken(node, { name: 'next', apps: ['wiki'], ...scope }));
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
  const health = { protocol: 'redis', passwordSecret: 'wiki' };
  const maySend = async () => (await next('PUT', `${APP}?dryRun=true`, { ...app, health })).status === 200;
  return { next, open, maySend };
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

it('does not let the next team send a value that a guard has restored', async () => {
  const { next, maySend } = await start();
  const { revision } = await must(next('PUT', `${SECRET}?guardMs=600000`, { value: 'bob:{SHA}y' }));
  await must(next('PUT', SECRET, { value: 'bob:{SHA}y' }));
  await must(next('POST', `/v1/guards/${revision}/abort`));
  expect(await maySend()).toBe(false);
  await must(next('PUT', SECRET, { value: VALUE }));
  expect(await maySend()).toBe(true);
});

it('refuses an encrypted value from the next team, which need not know it', async () => {
  const { next } = await start();
  expect((await next('PUT', SECRET, { value: '-----BEGIN SEALED SECRET-----\nAA==' })).status).toBe(403);
});
