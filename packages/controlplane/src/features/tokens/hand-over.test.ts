/** Tests who owns a secret that no app uses, after its app has passed to another team. */
import { freePorts } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ADMIN, callAs, createToken, must, startSecured } from './testing/teams.ts';

it.for([
  { value: 'ann:{SHA}x', status: 200 },
  { value: '(kept)', status: 403 },
])('answers a rollback with $status if the next team has set the secret to $value', async ({ value, status }) => {
  const { cluster, nodes } = await startSecured(1);
  onTestFinished(() => cluster.close());
  const node = nodes[0]!;
  const scope = { hosts: ['wiki.test'], backends: ['127.0.1.0/24'] };
  const first = callAs(node, await createToken(node, { name: 'first', apps: ['wiki', 'docs'], ...scope }));
  const next = callAs(node, await createToken(node, { name: 'next', apps: ['wiki'], ...scope }));
  const [httpPort] = await freePorts(1);
  const app = {
    hosts: ['wiki.test'],
    backends: ['127.0.1.1:80'],
    health: { protocol: 'none' },
    httpPort,
    plainHttp: true,
  };
  const filters = [{ type: 'basic-auth', users: 'wiki' }];
  await must(first('PUT', '/v1/secrets/wiki', { value: 'ann:{SHA}x' }));
  await must(callAs(node, ADMIN)('PUT', '/v1/apps/wiki', { ...app, filters }));

  expect((await must(next('PUT', '/v1/secrets/wiki', { value }))).changed).toBe(false);
  await must(next('PUT', '/v1/apps/wiki', app));
  expect((await next('POST', '/v1/apps/wiki/rollback')).status).toBe(status);
});
