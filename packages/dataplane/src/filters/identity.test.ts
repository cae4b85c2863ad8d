/** Tests the contract for identity headers and credentials, which all authentication filters must meet. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { fileURLToPath } from 'node:url';
import type { FilterInput, ListenerInput } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { SignJWT } from 'jose';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { explain } from '../explain/explain.ts';
import { Browser } from '../testing/browser.ts';
import { configuredSnapshot, filterEvents, send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { IdentityProvider } from '../testing/identity-provider.ts';
import { oidcFilter, SECRETS } from '../testing/oidc-site.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import { scripted } from '../testing/scripted-filters.ts';

type Fields = Readonly<Record<string, string>>;

interface Subject {
  readonly name: string;
  /** Returns a filter that reports the user in `header`, and hides the credentials from the backend. */
  filter(header: string): FilterInput;
  /** Returns the headers with which the user `ada` logs in. */
  credentials(): Fields | Promise<Fields>;
  /** Secrets with which the credentials are no longer valid. */
  readonly revoked: Fields;
}

const HMAC = 'an HMAC key with at least 32 bytes';
const htpasswd = (user: string): string => `${user}:{SHA}${hash('sha1', 'password', 'base64')}`;
const ALL_SECRETS = { ...SECRETS, users: htpasswd('ada'), key: HMAC };
const BASIC = `Basic ${btoa('ada:password')}`;
const JWT = { type: 'jwt', keySecret: 'key', algorithms: ['HS256'], forwardToken: false } as const;
const TOKEN = await new SignJWT({ sub: 'ada' })
  .setProtectedHeader({ alg: 'HS256' })
  .setExpirationTime('1h')
  .sign(Buffer.from(HMAC));

const provider = new IdentityProvider();
beforeAll(() => provider.listen());
beforeEach(() => provider.reset());
afterAll(() => provider.close());

const basicAuth: Subject = {
  name: 'basic-auth',
  filter: (userHeader) => ({ type: 'basic-auth', users: 'users', userHeader }),
  credentials: () => ({ authorization: BASIC }),
  revoked: { users: htpasswd('bob') },
};
const bearerJwt: Subject = {
  name: 'jwt',
  filter: (header) => ({ ...JWT, claimHeaders: { [header]: 'sub' } }),
  credentials: () => ({ authorization: `Bearer ${TOKEN}` }),
  revoked: { key: `${HMAC}, replaced` },
};
const cookieJwt: Subject = {
  ...bearerJwt,
  name: 'jwt with a cookie',
  filter: (header) => ({ ...JWT, cookie: 'token', claimHeaders: { [header]: 'sub' } }),
  credentials: () => ({ cookie: `token=${TOKEN}` }),
};
const forwardAuth: Subject = {
  name: 'forward-auth',
  filter: (header) => ({ type: 'forward-auth', pool: 'auth', path: '/', copyHeaders: [header, 'Authorization'] }),
  credentials: () => ({ authorization: BASIC }),
  revoked: { users: htpasswd('bob') },
};
const oidc: Subject = {
  name: 'oidc',
  filter: (header) => oidcFilter(provider, { claimHeaders: { [header]: 'sub' } }),
  async credentials() {
    const { port } = await start({ filters: [this.filter('X-User')] });
    const browser = new Browser({ 'app.test': port, [`127.0.0.1:${provider.port}`]: provider.port });
    await browser.visit('http://app.test/');
    return { cookie: [...browser.cookies()].map((pair) => pair.join('=')).join('; ') };
  },
  revoked: { session: `${SECRETS.session}, replaced` },
};
const SUBJECTS = [basicAuth, bearerJwt, cookieJwt, forwardAuth, oidc];

const FORGED = ['X-User: forged', 'x-user: forged', 'X_USER: forged', 'X.User: forged'].join('\r\n');
const FORGED_FIELDS = { 'x-user': ['forged', 'forged'], x_user: 'forged', 'x.user': 'forged' };
const SKIPPED = { when: { path: '/private' } };

/** Starts a server that records the header and trailer lines of each request, with names in lower case. */
async function startRecorder(respond: Parameters<typeof startApp>[0] = (_, response) => void response.end()) {
  const requests: string[][] = [];
  const record = ({ rawHeaders, rawTrailers }: IncomingMessage): void => {
    const raw = [...rawHeaders, ...rawTrailers];
    requests.push(raw.flatMap((name, at) => (at % 2 === 0 ? `${name.toLowerCase()}: ${raw[at + 1]}` : [])));
  };
  const { port, server } = await startApp((request, response) => {
    record(request);
    respond(request, response);
  });
  server.on('upgrade', (request, socket) => {
    record(request);
    socket.end('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  });
  /** Returns the matching lines of each request. */
  const lines = (pattern = /^x.user:/) => requests.map((all) => all.filter((line) => pattern.test(line)));
  return { port, lines };
}

async function start(fields: Partial<ListenerInput>) {
  let secrets = ALL_SECRETS;
  const [app, copies] = [await startRecorder(), await startRecorder()];
  const auth = await startRecorder(({ url, headers: { authorization } }, response) => {
    const isKnown = secrets.users === ALL_SECRETS.users && [BASIC, `Bearer ${TOKEN}`].includes(authorization ?? '');
    response.writeHead(isKnown || url === '/open' ? 200 : 401, { 'X-User': 'ada', 'X-Second': 'ada' }).end();
  });
  const listener = { routes: [{ pool: 'app' }], dropUnderscoreHeaders: false, ...fields };
  const pools = { app: app.port, auth: auth.port, copies: copies.port };
  const context = { pluginDir: fileURLToPath(new URL('../testing/plugins', import.meta.url)) };
  const proxy = await startConfiguredProxy(listener, { pools, secrets, context });
  return {
    app,
    auth,
    copies,
    proxy,
    port: proxy.port,
    snapshot: () => configuredSnapshot(listener, { pools, secrets }),
    get: (headers: Readonly<Record<string, string | string[]>>) =>
      send(proxy.port, '/', { headers: { host: 'app.test', ...headers } }),
    setSecrets(changed: Fields): void {
      secrets = { ...ALL_SECRETS, ...changed };
      proxy.replace(configuredSnapshot(listener, { pools, secrets }));
    },
  };
}

const headOf = (method: string, fields: Fields): string =>
  `${method} / HTTP/1.1\r\nHost: app.test\r\n${FORGED}\r\n${Object.entries(fields)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('')}`;

/** Sends X-User in all spellings: in the head and trailers of both protocols, named in Connection, and in an upgrade. */
async function sendForged(port: number, credentials: Fields): Promise<void> {
  const body = `Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n${FORGED}\r\n\r\n`;
  for (const connection of ['close', 'close, X-User, x_user'])
    await rawRequest(port, headOf('POST', { ...credentials, connection }) + body);

  const session = connect(`http://127.0.0.1:${port}`);
  onTestFinished(() => session.destroy());
  const fields = { ':method': 'POST', ':authority': 'app.test', ...FORGED_FIELDS, ...credentials };
  const stream = session.request(fields, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers(FORGED_FIELDS));
  await once(stream.end('a').resume(), 'end');

  const client = await rawClient(port);
  onTestFinished(() => void client.socket.destroy());
  client.send(`${headOf('GET', { ...credentials, connection: 'Upgrade, X-User', upgrade: 'websocket' })}\r\n`);
  await client.contains('\r\n\r\n');
}

/** The lines that a server records for the four requests of `sendForged`. */
const inEachRequest = (...lines: string[]): string[][] => [lines, lines, lines, lines];

describe.each(SUBJECTS)('$name', (subject) => {
  const filter = (fields: object = {}): FilterInput => ({ ...subject.filter('X-User'), ...fields });

  test("replaces every form of the client's identity header, and hides the credentials from the backend", async () => {
    const { port, app, auth } = await start({ filters: [filter()] });
    await sendForged(port, await subject.credentials());
    expect(app.lines(/^(x.user|authorization|cookie):/)).toEqual(inEachRequest('x-user: ada'));
    expect(auth.lines().flat()).toEqual([]);
  });

  test("removes every form of the client's identity header if the filter is skipped", async () => {
    const { port, app } = await start({ filters: [filter(SKIPPED)] });
    await sendForged(port, {});
    expect(app.lines()).toEqual(inEachRequest());
  });

  test('keeps the identity header of another filter or of the route if the filter is skipped', async () => {
    const guest = await start({
      filters: [filter(SKIPPED)],
      routes: [{ pool: 'app', headers: { set: { 'X-User': 'guest' } } }],
    });
    await sendForged(guest.port, {});
    expect(guest.app.lines()).toEqual(inEachRequest('x-user: guest'));
    const { port, app } = await start({ filters: [filter(SKIPPED), basicAuth.filter('X-User'), filter(SKIPPED)] });
    await sendForged(port, { authorization: BASIC });
    expect(app.lines()).toEqual(inEachRequest('x-user: ada'));
  });

  test("hides the client's identity header from earlier filters, conditions and servers", async () => {
    const seen: string[] = [];
    const filters: FilterInput[] = [
      scripted({ onRequest: ({ headers }) => void seen.push(...headers.entries().flat()) }),
      { type: 'deny', when: { headerRegex: { 'X-User': '' } } },
      { type: 'headers', request: { set: { 'X-Copy': '%{header.x-user}%{header.x_user}' } } },
      { type: 'forward-auth', pool: 'auth', path: '/open', copyHeaders: [] },
      { type: 'mirror', pool: 'copies' },
    ];
    const { port, app, auth, copies } = await start({ filters, routes: [{ pool: 'app', filters: [filter(SKIPPED)] }] });
    await sendForged(port, {});
    expect([app.lines(/forged/), auth.lines(/forged/)]).toEqual([inEachRequest(), inEachRequest()]);
    await waitFor('the copies of all requests but the upgrade', () => copies.lines().length === 3);
    expect(copies.lines(/forged/).flat()).toEqual([]);
    expect(seen).not.toContain('forged');
  });

  test("does not let the client's identity header choose a route, a rate limit key or skip the filter", async () => {
    const isClaimed = { header: { 'X-User': 'one' } };
    const { get, snapshot } = await start({
      filters: [
        { type: 'rate-limit', requests: 1, perMs: 3_600_000, key: 'header:X-User' },
        filter({ when: { not: [isClaimed] } }),
      ],
      routes: [
        { match: isClaimed, pool: 'app', filters: [{ type: 'headers', response: { set: { 'X-Route': 'claimed' } } }] },
        { pool: 'app' },
      ],
    });
    const { status, headers } = await get({ 'x-user': 'one' });
    expect([status, headers['x-route'], (await get({ 'x-user': 'two' })).status]).toEqual([401, undefined, 429]);
    const request = { listener: 'web', host: 'app.test', path: '/', method: 'GET', clientIp: '127.0.0.1' };
    expect(explain(snapshot(), { ...request, headers: [{ name: 'X-User', value: 'one' }] })).toMatchObject({
      route: 1,
      filters: [{ applies: true }, { applies: true }],
    });
  });

  test('gives the verified identity, and no credentials, to later filters and servers', async () => {
    const copy = '%{header.x-user}%{header.authorization}%{header.cookie}';
    const filters: FilterInput[] = [
      { type: 'mirror', pool: 'copies' },
      filter(),
      { type: 'deny', when: { not: [{ header: { 'X-User': 'ada' } }] } },
      { type: 'headers', request: { set: { 'X-Copy': copy }, setIfAbsent: { Authorization: 'for the backend' } } },
      { type: 'forward-auth', pool: 'auth', path: '/open', copyHeaders: [] },
    ];
    const { port, app, auth, copies } = await start({ filters });
    await sendForged(port, await subject.credentials());
    const expected = inEachRequest('x-user: ada', 'x-copy: ada', 'authorization: for the backend');
    const pattern = /^(x.user|x-copy|authorization|cookie):/;
    expect(app.lines(pattern)).toEqual(expected);
    await waitFor('the copies of all requests but the upgrade', () => copies.lines().length === 3);
    expect(copies.lines(pattern)).toEqual(expected.slice(1));
    expect(auth.lines(/^x.user:|flotilla-oidc/).filter((lines) => lines.length > 0)).toEqual(
      inEachRequest('x-user: ada'),
    );
  });

  test.each([
    ['refuses the request', 401, {}],
    ['cannot reach its secrets or server', 500, { secrets: {}, pools: [] }],
  ])("forwards nothing, and hides the client's identity from response filters, if it %s", async (_, least, broken) => {
    const echo: FilterInput = { type: 'headers', response: { set: { 'X-Echo': 'user=%{header.x-user}' } } };
    const { get, app, copies, proxy, snapshot } = await start({
      filters: [{ type: 'mirror', pool: 'copies' }, echo, filter()],
    });
    const credentials = least === 401 ? {} : await subject.credentials();
    proxy.replace({ ...snapshot(), ...broken });
    const { status, headers } = await get({ ...FORGED_FIELDS, ...credentials });
    expect(status).toBeGreaterThanOrEqual(least);
    expect(headers['x-echo']).toBe('user=');
    await waitFor('the mirror to skip the request', () => filterEvents(proxy, 'mirror')['skipped'] === 1);
    expect([app.lines(), copies.lines()]).toEqual([[], []]);
  });

  test("hides the client's identity header if an earlier filter times out", async () => {
    const echo: FilterInput = { type: 'headers', response: { set: { 'X-Echo': 'user=%{header.x-user}' } } };
    const stuck = scripted({ onRequest: () => new Promise(() => {}) });
    const { get } = await start({
      routes: [{ pool: 'app', timeouts: { requestMs: 20 }, filters: [echo, stuck, filter()] }],
    });
    expect(await get(FORGED_FIELDS)).toMatchObject({ status: 504, headers: { 'x-echo': 'user=' } });
  });

  test('rejects credentials that it has accepted before as soon as they are revoked', async () => {
    const { get, setSecrets } = await start({ filters: [filter()] });
    const credentials = await subject.credentials();
    expect([(await get(credentials)).status, (await get(credentials)).status]).toEqual([200, 200]);
    setSecrets(subject.revoked);
    expect((await get(credentials)).status).toBe(401);
  });

  // A request has one Authorization header, so it cannot carry a password and a bearer token.
  const conflicts = (other: Subject) => [basicAuth, bearerJwt].every((one) => one === subject || one === other);
  test.each(SUBJECTS.filter((other) => !conflicts(other)))('admits a user when $name follows it', async (second) => {
    const routes = [{ pool: 'app', filters: [second.filter('X-Second')] }];
    const { get, app } = await start({ filters: [filter()], routes });
    // The authentication server accepts either kind of Authorization, so that of the other filter is used.
    const ordered = second === forwardAuth ? [second, subject] : [subject, second];
    const sets = await Promise.all([...new Set(ordered)].map(async (one) => one.credentials()));
    const cookie = ['theme=dark', ...sets.flatMap((set) => set['cookie'] ?? [])].join('; ');
    expect((await get({ ...Object.assign({}, ...sets), cookie })).status).toBe(200);
    expect(
      app
        .lines(/^(x-user|x-second|authorization|cookie):/)
        .flat()
        .toSorted(),
    ).toEqual(['cookie: theme=dark', 'x-second: ada', 'x-user: ada']);
  });

  test('does not let consumed credentials skip a later filter whose conditions read them', async () => {
    const credentials = await subject.credentials();
    const when = { headerRegex: { [Object.keys(credentials)[0]!]: '' } };
    const { get } = await start({ filters: [filter(), { type: 'deny', when }] });
    expect((await get(credentials)).status).toBe(403);
  });
});

test('hides the session cookies of a skipped oidc filter from all servers', async () => {
  const check: FilterInput = { type: 'forward-auth', pool: 'auth', path: '/open' };
  const { get, app, auth } = await start({ filters: [check, { ...oidc.filter('X-User'), ...SKIPPED }] });
  await get({ cookie: `theme=dark; ${(await oidc.credentials())['cookie']}` });
  expect([app.lines(/^cookie/), auth.lines(/^cookie/)]).toEqual([[['cookie: theme=dark']], [['cookie: theme=dark']]]);
});

test("leaves the client's credentials to the backend if their filter is skipped", async () => {
  const filters = [basicAuth, cookieJwt, forwardAuth].map((subject) => ({ ...subject.filter('X-User'), ...SKIPPED }));
  const { get, app } = await start({ filters });
  await get({ authorization: 'own', cookie: 'token=own' });
  expect(app.lines(/^(authorization|cookie)/)).toEqual([['authorization: own', 'cookie: token=own']]);
});

test('withholds consumed credentials from an authentication server if a filter in between removes them', async () => {
  const remove: FilterInput = { type: 'headers', request: { remove: ['Authorization'] } };
  const { get, auth } = await start({ filters: [basicAuth.filter('X-User'), remove, forwardAuth.filter('X-Second')] });
  await get({ authorization: BASIC });
  expect(auth.lines(/^authorization/)).toEqual([[]]);
});

test('removes the value of an earlier filter if a later one that owns the header has none', async () => {
  const { get, app } = await start({
    filters: [bearerJwt.filter('X-User'), { ...JWT, claimHeaders: { 'X-User': 'absent' } }],
  });
  await get(await bearerJwt.credentials());
  expect(app.lines()).toEqual([[]]);
});

test('treats Authorization as an identity header if a claim is sent in it', async () => {
  const filters = [{ ...bearerJwt.filter('Authorization'), when: { not: [{ header: { 'X-Skip': '1' } }] } }];
  const { get, app } = await start({ filters });
  await get(await bearerJwt.credentials());
  await get({ authorization: 'forged', 'x-skip': '1' });
  expect(app.lines(/^authorization/)).toEqual([['authorization: ada'], []]);
});
