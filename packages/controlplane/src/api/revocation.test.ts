/** Tests requests that are still arriving when their token is removed. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { Authenticator } from './auth.ts';
import { createServer } from './server.ts';

const only = (token: string) => [
  { role: 'admin' as const, hash: createHash('sha256').update(token).digest('hex'), label: '', isPlain: true },
];

it.each([
  ['old', 200],
  ['new', 401],
])('responds to an upload with the old token, during which the %s token is loaded, with %i', async (token, status) => {
  const authenticator = new Authenticator(only('old'));
  const app = createServer(
    { authenticator, tls: null, version: '0', onCallRecord: () => undefined, onInternalError: () => undefined },
    (routes) => void routes.put('/write', { config: { role: 'admin' }, schema: { hide: true } }, () => ({})),
  );
  onTestFinished(() => app.close());
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const headers = { authorization: 'Bearer old', 'content-type': 'application/json', expect: '100-continue' };
  const upload = request(`${url}/write`, { method: 'PUT', headers, agent: false });
  await once(upload, 'continue');
  authenticator.replace(only(token));
  const [response] = await once(upload.end('{}'), 'response');
  expect(response.resume().statusCode).toBe(status);
});
