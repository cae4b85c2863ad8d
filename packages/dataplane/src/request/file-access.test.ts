/** Tests how routes and filters treat the index files and fallbacks that another route chooses. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FilterInput, ListenerInput } from '@flotilla/shared';
import { SignJWT } from 'jose';
import { afterAll, expect, test } from 'vitest';
import { send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';

type Route = NonNullable<ListenerInput['routes']>[number];

const KEY = 'an HMAC key with at least 32 bytes';
const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'flotilla-file-access-')));
const path = '/index.html';
const files = { root, fallback: path };
fs.writeFileSync(root + path, 'page');
afterAll(() => fs.rmSync(root, { recursive: true }));

/** Returns a function that requests targets in turn, and joins their statuses. */
async function serve(routes: Route[], pools = {}) {
  const options = { pools, secrets: { key: KEY }, context: { fileRoots: [root] } };
  const { port } = await startConfiguredProxy({ routes }, options);
  return async (targets: string[], headers = {}) => {
    const statuses = [];
    for (const target of targets)
      statuses.push((await send(port, target, { headers: { host: 'a.test', ...headers } })).status);
    return statuses.join(' ');
  };
}

test.each<[NonNullable<Route['match']>, number, Route, string]>([
  [{ path }, 404, { files }, '200 200 404'],
  [{ host: 'a.test', pathRegex: 'html$' }, 404, { match: { host: 'a.test' }, files }, '200 200 404'],
  [{ host: 'a.test', path }, 404, { files }, '404 404 404'],
  [{ path, not: [{ header: { staff: '1' } }] }, 404, { files }, '404 404 404'],
  [{ pathSuffix: ['.html'] }, 404, { files }, '200 200 404'],
  [{ path }, 403, { files }, '403 403 403'],
  [{ path }, 404, { files: { root } }, '404 404 404'],
])('serves a fallback only despite an unconditional 404: %j %i', async (match, status, route, expected) => {
  const get = await serve([{ match, respond: { status } }, route]);
  expect(await get(['/', '/page', path])).toBe(expected);
});

test('sends a redirect that adds a query, without a loop', async () => {
  const redirect = { match: { path }, respond: { status: 302, headers: { Location: '/?login=1' } } };
  const login = { match: { path: '/', query: { login: '1' } }, respond: { status: 401 } };
  expect(await (await serve([redirect, { files }]))(['/', '/?login=1'])).toBe('302 200');
  expect(await (await serve([redirect, login, { files }]))(['/', '/?login=1', '/x?login=1'])).toBe('302 401 302');
});

test('keeps the verdict and identity of an authentication server when the fallback has its own rule', async () => {
  const auth = await startApp(({ headers }, response) => {
    const user = String(headers['x-forwarded-uri']).slice(1);
    response.writeHead(['ada', 'eve'].includes(user) ? 200 : 302, { location: '/ada', 'x-user': user }).end();
  });
  const filters: FilterInput[] = [
    { type: 'forward-auth', pool: 'auth', path: '/check', copyHeaders: ['X-User'], when: { pathPrefix: '/' } },
    { type: 'deny', when: { path, not: [{ header: { 'x-user': 'ada' } }] } },
  ];
  const get = await serve([{ files, filters }], { auth: auth.port });
  expect(await get(['/ada', '/eve', '/other'], { 'x-user': 'ada' })).toBe('200 403 302');
});

test('counts a request once, whether the limit is for all paths or for the fallback', async () => {
  const limit: FilterInput = { type: 'rate-limit', requests: 2, perMs: 3_600_000 };
  const own = { ...limit, when: { path } };
  for (const filters of [[own], [limit, { ...own, requests: 9 }]])
    expect(await (await serve([{ files, filters }]))(['/', '/page', '/'])).toBe('200 200 429');
});

test('asks for the token of a fallback', async () => {
  const jwt: FilterInput = { type: 'jwt', keySecret: 'key', issuer: 'i', audiences: ['a'], algorithms: ['HS256'] };
  const get = await serve([{ match: { path }, files, filters: [jwt] }, { files }]);
  const token = new SignJWT({ iss: 'i', aud: 'a' }).setExpirationTime('1h').setProtectedHeader({ alg: 'HS256' });
  expect(await get(['/', '/page'])).toBe('401 401');
  expect(await get(['/', '/page'], { authorization: `Bearer ${await token.sign(Buffer.from(KEY))}` })).toBe('200 200');
});

test.each<[NonNullable<Route['match']>, string]>([
  [{ path }, '404 404 404'],
  [{ host: 'a.test' }, '404 404 404'],
  [{ path, host: 'b.test' }, '200 200 404'],
  [{ pathPrefix: '/assets' }, '200 200 404'],
])('applies a 404 to the fallback if an earlier route exempts some clients from it: %j', async (match, expected) => {
  const header = { staff: '1' };
  const hidden = { match: { path }, respond: { status: 404 } };
  const get = await serve([{ match: { ...match, header }, files }, hidden, { files }]);
  expect(await get(['/', '/page', path])).toBe(expected);
  expect(await get(['/', '/page'], header)).toBe('200 200');
});

test('does not ask an authentication server about a path that is exempt from it', async () => {
  fs.writeFileSync(`${root}${path}.gz`, 'copy');
  const asked = new Set<unknown>();
  const auth = await startApp(({ headers }, response) => {
    asked.add(headers['x-forwarded-uri']);
    response.end();
  });
  const filters = ['html', 'gz$'].map(
    (pathRegex): FilterInput => ({ type: 'forward-auth', pool: 'auth', path: '/check', when: { pathRegex } }),
  );
  const get = await serve([{ files: { root, precompressed: true }, filters }], { auth: auth.port });
  expect(await get(['/'], { 'accept-encoding': 'gzip' })).toBe('200');
  expect([...asked]).toEqual([path, `${path}.gz`]);
});
