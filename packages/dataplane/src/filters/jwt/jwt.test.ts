/** Tests the `jwt` filter with keys from secrets and from a JWKS server. */
import { execFile } from 'node:child_process';
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { FilterInput } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { CompactSign, type JWTPayload, SignJWT, UnsecuredJWT } from 'jose';
import { expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { configuredSnapshot, filterEvents, PROTOCOLS, send } from '../../testing/configured-proxy.ts';
import { type SendOptions, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { skipTime } from '../../testing/skip-time.ts';

type Fields = Partial<Extract<FilterInput, { readonly type: 'jwt' }>>;

interface Signer {
  readonly alg: string;
  readonly kid?: string | undefined;
  readonly privateKey: KeyObject | Uint8Array;
}

const ecKey = (kid: string) => ({ alg: 'ES256', kid, ...generateKeyPairSync('ec', { namedCurve: 'P-256' }) });
const ONE = ecKey('one');
const TWO = ecKey('two');
const HMAC = 'an HMAC key with at least 32 bytes';
const hmacKey = (text: string): Signer => ({ alg: 'HS256', privateKey: Buffer.from(text) });
const jwk = ({ kid, publicKey }: typeof ONE) => ({ ...publicKey.export({ format: 'jwk' }), kid });
const jwks = (...keys: (typeof ONE)[]): string => JSON.stringify({ keys: keys.map(jwk) });
const pem = ({ publicKey }: { publicKey: KeyObject }) => publicKey.export({ type: 'spki', format: 'pem' }) as string;
const inSeconds = (seconds: number): number => Math.floor(Date.now() / 1_000) + seconds;

const sign = (claims: Record<string, unknown> = {}, { alg, kid, privateKey }: Signer = ONE): Promise<string> =>
  new SignJWT({ iss: 'issuer', aud: 'api', sub: 'ada', exp: inSeconds(600), ...claims } as JWTPayload)
    .setProtectedHeader({ alg, ...(kid !== undefined && { kid }) })
    .sign(privateKey);

async function start(fields: Fields = {}, keys = jwks(ONE)) {
  const app = await startApp();
  const keySecret = fields.jwksUrl === undefined ? 'keys' : null;
  const filters = [{ type: 'jwt', keySecret, issuer: 'issuer', audiences: ['api'], ...fields } as const];
  const listener = {
    routes: [
      { match: { path: '/other' }, pool: 'app', filters },
      { pool: 'app', filters },
    ],
  };
  const logLines: string[] = [];
  const log = createLineLogger({ node: 'test', thread: 'proxy-0' }, (line) => logLines.push(line));
  const options = { pools: { app: app.port }, secrets: { keys }, context: { log } };
  const proxy = await startConfiguredProxy(listener, options);
  const get = (token: string, path = '/') => send(proxy.port, path, { headers: { authorization: `Bearer ${token}` } });
  return {
    app,
    proxy,
    logLines,
    get,
    request: (sendOptions: SendOptions) => send(proxy.port, '/', sendOptions),
    status: async (token: string | Promise<string>, path?: string) => (await get(await token, path)).status,
    setKeys: (text: string) => proxy.replace(configuredSnapshot(listener, { ...options, secrets: { keys: text } })),
  };
}

async function startWithServer() {
  const reply = { status: 200, body: jwks(ONE) };
  const server = await startApp((_, response) => {
    if (reply.status === 0) response.destroy();
    else response.writeHead(reply.status, { location: '/moved' }).end(reply.body);
  });
  return { reply, downloads: server.seen, ...(await start({ jwksUrl: `http://127.0.0.1:${server.port}/keys` })) };
}

test.each(PROTOCOLS)('replaces identity headers with claims, also from the cache, over %s', async (protocol) => {
  const { request, app, proxy } = await start({ claimHeaders: { 'X-User': 'sub', 'X-Role': 'role' } });
  const authorization = `bEARER  ${await sign()}`;
  const headers = { authorization, 'x-user': 'root', x_user: 'root', 'x-role': 'admin', 'x.role': 'admin' };
  for (let count = 0; count < 2; count++) await request({ protocol, headers });
  expect(app.seen.map((seen) => Object.entries(seen.headers).filter(([name]) => /user|role/.test(name)))).toEqual([
    [['x-user', 'ada']],
    [['x-user', 'ada']],
  ]);
  expect(app.seen[0]?.headers.authorization).toBe(authorization);
  expect(filterEvents(proxy, 'jwt')).toEqual({ applied: 2, verified: 1, cached: 1 });
});

test('writes claims of every type and name as unambiguous header values', async () => {
  const cases: [claim: string, text: string | undefined][] = [
    ['name', '山田 Zoë'],
    ['lines', String.raw`"admin\r\nX-Role: admin"`],
    ['padded', '"admin "'],
    ['groups', 'a,"cn=b,admin",3'],
    ['custom:flag', 'false'],
    ['realm.roles', 'x'],
    ['https://example.com/meta', '{"team":"blue"}'],
    ['https://example.com/meta.team', 'blue'],
    ['nothing', undefined],
    ['constructor', undefined],
  ];
  const { status, app } = await start({
    claimHeaders: Object.fromEntries(cases.map(([claim], at) => [`c${at}`, claim])),
  });
  await status(
    sign({
      name: '山田 Zoë',
      lines: 'admin\r\nX-Role: admin',
      padded: 'admin ',
      groups: ['a', 'cn=b,admin', 3],
      'custom:flag': false,
      realm: { roles: ['x'] },
      'https://example.com/meta': { team: 'blue' },
      nothing: null,
    }),
  );
  const values = cases.map((_, at) => app.seen[0]?.headers[`c${at}`] as string | undefined);
  expect(values.map((value) => value && Buffer.from(value, 'latin1').toString())).toEqual(
    cases.map(([, text]) => text),
  );
});

test('challenges requests without a valid token as RFC 6750 describes, and logs nothing', async () => {
  const { request, get, app, logLines } = await start();
  for (const headers of [{}, { authorization: 'Basic YTpi' }, { authorization: 'Bearer' }]) {
    const response = await request({ headers });
    expect([response.status, response.headers['www-authenticate']]).toEqual([401, 'Bearer realm="api"']);
  }
  const valid = await sign();
  for (const [token, description] of [
    ['garbage', 'the token is malformed'],
    [`${valid}.a.b`, 'the token is malformed'],
    [new UnsecuredJWT({ sub: 'ada' }).encode(), 'the algorithm is not allowed'],
    [await sign({}, hmacKey(jwks(ONE))), 'the algorithm is not allowed'],
    [await sign({}, TWO), 'the token is not signed by a known key'],
    [await sign({}, { ...TWO, kid: 'one' }), 'the signature is invalid'],
    [await sign({ exp: inSeconds(-60) }), 'the token has expired'],
    [await sign({ exp: undefined }), 'the exp claim is missing'],
    [await sign({ nbf: inSeconds(300) }), 'the nbf claim is not accepted'],
    [await sign({ iss: 'other' }), 'the iss claim is not accepted'],
    [await sign({ aud: ['other'] }), 'the aud claim is not accepted'],
  ] as const) {
    const { status, headers } = await get(token);
    const challenge = `Bearer realm="api", error="invalid_token", error_description="${description}"`;
    expect([status, headers['www-authenticate']]).toEqual([401, challenge]);
  }
  expect((await request({ headers: { authorization: [`Bearer ${valid}`, 'Bearer forged'] } })).status).toBe(400);
  expect([app.seen, logLines]).toEqual([[], []]);
});

test('applies the clock tolerance, and accepts tokens without expiry on request', async () => {
  const { status } = await start({ clockToleranceMs: 300_000, requireExpiry: false });
  for (const claims of [{ exp: inSeconds(-60) }, { nbf: inSeconds(60) }, { exp: undefined }])
    expect(await status(sign(claims))).toBe(200);
});

test('rejects a cached token once it expires', async () => {
  const { status, proxy } = await start({ clockToleranceMs: 0 });
  await status(sign());
  const exp = inSeconds(2);
  const token = await sign({ exp });
  await status(token);
  expect(filterEvents(proxy, 'jwt')['verified']).toBe(2);
  await waitFor('the token to expire', () => inSeconds(0) >= exp);
  expect(await status(token)).toBe(401);
});

test('returns 403 unless every required claim has one of its values', async () => {
  const requiredClaims = [
    { claim: 'groups', values: ['ops', 'admins'] },
    { claim: 'scope', values: ['write'] },
    { claim: 'verified', values: ['true'] },
  ];
  const { status, get } = await start({ requiredClaims });
  const good = { groups: ['staff', 'ops'], scope: 'read write', verified: true };
  expect(await status(sign(good))).toBe(200);
  for (const change of [{ groups: 'not ops' }, { groups: [['ops']] }, { scope: 'writer' }, { verified: undefined }]) {
    const token = await sign({ ...good, ...change });
    expect((await get(token)).headers['www-authenticate']).toContain('error="insufficient_scope"');
    expect(await status(token)).toBe(403);
  }
});

test.each([
  [{ _claim_names: { groups: 'src1' } }, 'claims-omitted'],
  [{ hasgroups: true }, 'claims-omitted'],
  [{ hasgroups: true, tid: 'other' }, 'claims-denied'],
  [{ hasgroups: true, groups: ['staff'] }, 'claims-denied'],
  [{ _claim_names: { roles: 'src1' } }, 'claims-denied'],
])('refuses a token with %j as %s', async (claims, reason) => {
  const requiredClaims = [
    { claim: 'groups', values: ['ops'] },
    { claim: 'tid', values: ['ours'] },
  ];
  const { get, logLines } = await start({ requiredClaims });
  const { status, headers } = await get(await sign({ tid: 'ours', ...claims }));
  expect([status, headers['x-flotilla-error']]).toEqual([403, reason]);
  expect(logLines.join().includes('left out the claim groups')).toBe(reason === 'claims-omitted');
});

test('reads the token from a cookie, and forwards no token that it has not verified', async () => {
  const { request, app } = await start({ cookie: 'jwt' });
  const token = await sign();
  await request({ headers: { cookie: `a=1; jwt=${token}; jwt=forged`, authorization: 'Bearer\tforged' } });
  await request({ headers: { cookie: 'jwt=forged', authorization: `Bearer ${token}` } });
  expect(app.seen.map(({ headers }) => [headers.cookie, headers.authorization])).toEqual([
    [`a=1; jwt=${token}`, undefined],
    [undefined, `Bearer ${token}`],
  ]);
  expect((await request({ headers: { cookie: `jwt=${token}`, authorization: 'Bearer forged' } })).status).toBe(401);
});

test('hides the token from the backend on request', async () => {
  const { request, app } = await start({ cookie: 'jwt', forwardToken: false });
  const token = await sign();
  await request({ headers: { cookie: `jwt=${token}; a=1`, authorization: `Bearer ${token}` } });
  expect([app.seen[0]?.headers.cookie, app.seen[0]?.headers.authorization]).toEqual(['a=1', undefined]);
});

test('verifies with several PEM keys and certificates, and drops cached tokens when the secret changes', async () => {
  const { certPem, keyPem } = await (await TestAuthority.create()).issue('signer', [], undefined, 'rsa');
  const privateKey = createPrivateKey(keyPem);
  const edwards = { alg: 'EdDSA', ...generateKeyPairSync('ed25519') };
  const { status, setKeys } = await start({}, pem(TWO) + pem(ONE) + pem(edwards) + certPem);
  const token = await sign();
  for (const other of [edwards, { alg: 'RS256', privateKey }, { alg: 'PS384', privateKey }])
    expect(await status(sign({}, other))).toBe(200);
  expect(await status(token)).toBe(200);
  setKeys(pem(TWO));
  expect(await status(token)).toBe(401);
});

test('verifies with an HMAC key as text or in a key set', async () => {
  const { status, setKeys } = await start({ algorithms: ['HS256'] }, HMAC);
  const token = await sign({}, hmacKey(HMAC));
  expect([await status(token), await status(sign({}, hmacKey(`${HMAC}!`)))]).toEqual([200, 401]);
  setKeys(JSON.stringify({ keys: [{ kty: 'oct', k: Buffer.from(HMAC).toString('base64url') }] }));
  expect(await status(token)).toBe(200);
});

test.each([
  ['a public key for HMAC', 'HS256', pem(ONE), 'PEM key cannot be used'],
  ['a public key set for HMAC', 'HS256', jwks(ONE), 'no HMAC key'],
  ['a short HMAC key', 'HS256', 'hunter2', 'at least 32 bytes'],
  ['an HMAC key for ES256', 'ES256', `hunter2 ${HMAC}`, 'set algorithms'],
  ['broken JSON', 'HS256', '{"k":hunter2}', 'not valid JSON'],
] as const)('returns 500 for %s, and logs the cause without the secret', async (_, algorithm, keys, message) => {
  const { status, logLines } = await start({ algorithms: [algorithm] }, keys);
  expect(await status(sign({}, hmacKey(keys)))).toBe(500);
  expect(logLines).toEqual([expect.stringContaining(message)]);
  expect(logLines[0]).not.toContain('hunter2');
});

test('downloads a rotated key on demand, once for all routes and unknown key IDs', async () => {
  const { status, reply, downloads, proxy } = await startWithServer();
  const old = await sign();
  expect(await Promise.all([status(old), status(old), status(old, '/other')])).toEqual([200, 200, 200]);
  expect(downloads).toHaveLength(1);
  reply.body = jwks(TWO);
  await skipTime(proxy, 5_000);
  const tokens = await Promise.all(Array.from({ length: 10 }, (_, at) => sign({}, { ...ONE, kid: `unknown-${at}` })));
  expect(new Set(await Promise.all(tokens.map((token) => status(token))))).toEqual(new Set([401]));
  expect([await status(sign({}, TWO)), await status(old), await status(old, '/other')]).toEqual([200, 401, 401]);
  expect(downloads).toHaveLength(2);
  reply.body = jwks({ ...ONE, kid: 'two' });
  await skipTime(proxy, 5_000);
  expect(await status(sign({}, { ...ONE, kid: 'two' }))).toBe(200);
});

test('rejects a cached token after its key is withdrawn, and at once after a long idle time', async () => {
  const { status, reply, proxy } = await startWithServer();
  const token = await sign();
  await status(token);
  reply.body = jwks(TWO);
  await skipTime(proxy, 300_000);
  expect(await status(token)).toBe(200);
  await waitFor('the key to be withdrawn', async () => (await status(token)) === 401);
  const second = await sign({}, TWO);
  expect(await status(second)).toBe(200);
  reply.body = jwks(ONE);
  await skipTime(proxy, 600_000);
  expect(await status(second)).toBe(401);
});

test.each([
  ['is empty', []],
  ['is null', null],
  ['has only unusable keys', [{ kty: 'new' }, { ...jwk(ONE), use: 'enc' }]],
  ['has too many other keys', Array.from({ length: 257 }, () => jwk(TWO))],
])('rejects cached and new tokens of a withdrawn key if the list of keys %s', async (_, keys) => {
  const { status, reply, proxy } = await startWithServer();
  const cached = await sign();
  expect(await status(cached)).toBe(200);
  reply.body = JSON.stringify({ keys });
  await skipTime(proxy, 600_000);
  expect([await status(cached), await status(cached), await status(sign({ jti: 'new' }))]).toEqual([401, 401, 401]);
  reply.status = 500;
  await skipTime(proxy, 5_000);
  expect(await status(cached)).toBe(503);
  Object.assign(reply, { status: 200, body: jwks(ONE) });
  await skipTime(proxy, 5_000);
  expect(await status(cached)).toBe(200);
});

test('skips unusable keys of a set, and tries all keys for a token without a key ID', async () => {
  const { status, reply } = await startWithServer();
  const unusable = [null, { kty: 'new' }, { kty: 'RSA', n: '', e: '' }, { ...jwk(TWO), use: 'enc' }];
  reply.body = JSON.stringify({ keys: [...unusable, jwk(ecKey('three')), jwk(ONE)] });
  expect([await status(sign({}, { ...ONE, kid: undefined })), await status(sign({}, TWO))]).toEqual([200, 401]);
});

test.each([
  ['a reset', 0, ''],
  ['status 500', 500, ''],
  ['a redirect', 302, jwks(TWO)],
  ['an HTML page', 200, '<html>'],
  ['an error in JSON', 200, '{"error":"busy"}'],
  ['a huge response', 200, jwks(TWO) + ' '.repeat(600_000)],
])('keeps known keys and returns 503 for others if the JWKS server sends %s', async (_, code, body) => {
  const { status, reply, proxy, downloads, logLines } = await startWithServer();
  await status(sign());
  Object.assign(reply, { status: code, body });
  await skipTime(proxy, 3_600_000);
  const signers = [ONE, TWO, TWO, { ...TWO, kid: 'one' }];
  expect(await Promise.all(signers.map((signer) => status(sign({}, signer))))).toEqual([200, 503, 503, 401]);
  expect([downloads.length, logLines.length]).toEqual([2, 1]);
});

test('returns 503 until a JWKS server that is down at startup recovers', async () => {
  const { status, reply, proxy } = await startWithServer();
  reply.status = 0;
  expect([await status(sign()), await status('garbage')]).toEqual([503, 401]);
  reply.status = 200;
  await skipTime(proxy, 5_000);
  expect(await status(sign())).toBe(200);
});

test('trusts a JWKS server with a private CA only if the system does', async () => {
  const authority = await TestAuthority.create();
  const { certPem: cert, keyPem: key } = await authority.issue('localhost');
  const server = createServer({ cert, key }, (_, response) => response.end(jwks(ONE)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-jwks-'));
  onTestFinished(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });
  const jwksUrl = `https://localhost:${(server.address() as AddressInfo).port}/`;
  const { status, logLines } = await start({ jwksUrl });
  expect(await status(sign())).toBe(503);
  expect(logLines).toEqual([expect.stringContaining('certificate')]);

  // A process reads the system's CAs only once.
  const env = { ...process.env, SSL_CERT_FILE: join(directory, 'ca.pem') };
  writeFileSync(env.SSL_CERT_FILE, authority.certPem);
  const script = `const { requestProvider } = await import('${new URL('remote.ts', import.meta.url).href}');
    process.stdout.write((await requestProvider('${jwksUrl}', { method: 'GET' })).text);`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { env });
  expect(stdout).toBe(jwks(ONE));
});

test('compares and forwards all digits of a 64-bit number in a claim', async () => {
  const requiredClaims = [{ claim: 'id', values: ['1234567890123456800', '1234567890123456789'] }];
  const { status, app } = await start({ requiredClaims, claimHeaders: { 'X-User': 'id' }, requireExpiry: false });
  const tokenOf = (id: string) =>
    new CompactSign(Buffer.from(`{"iss":"issuer","aud":"api","id":${id}}`))
      .setProtectedHeader({ alg: ONE.alg })
      .sign(ONE.privateKey);
  expect(await status(tokenOf('1234567890123456790'))).toBe(403);
  expect(await status(tokenOf('1234567890123456789'))).toBe(200);
  expect(app.seen[0]!.headers['x-user']).toBe('1234567890123456789');
});
