/** Tests the `basic-auth` filter through a proxy. The hashes were made by `htpasswd`. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import {
  configuredSnapshot,
  filterEvents,
  PROTOCOLS,
  send,
  startApp,
  startConfiguredProxy,
} from '../../testing/configured-proxy.ts';
import { rawClient } from '../../testing/raw-tcp.ts';
import { parseHtpasswd } from '@flotilla/shared';
import { UserList } from './user-list.ts';
import { QUEUE_MAX_COUNT } from './verifier.ts';

const SESAME = '$2y$04$E4SB1ZqiI1EyLEbdqKzLeODHrsyPOPBdfLpvHzxPDmITLiyOPSitq';
const OTHER = '$2y$04$Wy1cN9tL9g3FaZqyfzgKT.kpZKePR/LuMLCL3MxQbRIZzjeD41lnO';
const USERS = [
  `alice:${SESAME}`,
  'jörg:$2y$04$ckE/JuUngLVNCBW6jwkKFuyz7fxat08D51Mf5uTlw7oFtEHziGvlS',
  'rené:$2y$04$bz2mCeNu4yWFoUk5NEO6I.2Hv9q1bTdbIuHGaIfGyQ/gumWqNO3h.',
].join('\n');

const basic = (text: string, encoding: BufferEncoding = 'utf8') =>
  `Basic ${Buffer.from(text, encoding).toString('base64')}`;
const ALICE = basic('alice:open sesame');

const listenerWith = (settings: object) => ({
  routes: [
    { match: { path: '/public' }, pool: 'app' },
    { pool: 'app', filters: [{ type: 'basic-auth' as const, users: 'users', ...settings }] },
  ],
});

async function start(users: string, settings: object = {}) {
  const app = await startApp();
  const options = (text: string) => ({ pools: { app: app.port }, secrets: { users: text } });
  const proxy = await startConfiguredProxy(listenerWith(settings), options(users));
  return {
    app,
    proxy,
    events: () => filterEvents(proxy, 'basic-auth'),
    status: async (authorization: string | string[]) =>
      (await send(proxy.port, '/', { headers: { authorization } })).status,
    setUsers: (text: string) => proxy.replace(configuredSnapshot(listenerWith(settings), options(text))),
  };
}

test.each(PROTOCOLS)(
  'challenges, then forwards an upload with the user and without the password (%s)',
  async (protocol) => {
    const { app, proxy, events } = await start(USERS, { realm: 'The "A" \\ tëam' });
    const refused = await send(proxy.port, '/', { protocol, headers: { 'x-forwarded-user': 'alice' } });
    expect(refused.status).toBe(401);
    expect(Buffer.from(refused.headers['www-authenticate'] ?? '', 'latin1').toString()).toBe(
      'Basic realm="The \\"A\\" \\\\ tëam", charset="UTF-8"',
    );
    const headers = { authorization: ALICE, 'x-forwarded-user': 'root' };
    const body = Buffer.alloc(300_000, 'abc');
    for (const _ of ['hashed', 'cached'])
      expect((await send(proxy.port, '/', { protocol, method: 'PUT', headers, body })).text).toBe('ok');
    expect(
      app.seen.map((seen) => [seen.headers['x-forwarded-user'], seen.headers.authorization, seen.body.equals(body)]),
    ).toEqual([
      ['alice', undefined, true],
      ['alice', undefined, true],
    ]);
    expect(events()).toMatchObject({ challenged: 1, hashed: 1, allowed: 2 });
  },
);

test('accepts colons, UTF-8, Latin-1 and any case of the scheme, and rejects everything else', async () => {
  const { app, status } = await start(USERS, { userHeader: 'X-User', keepAuthorization: true });
  const valid = [
    basic('jörg:pä:ß€🔑'),
    basic('rené:pässword', 'latin1'),
    ALICE.replace('Basic', 'bASIC '),
    ALICE.replace(/=+$/, ''),
  ];
  for (const authorization of valid) expect(await status(authorization), authorization).toBe(200);
  const users = app.seen.map(({ headers }) => Buffer.from(String(headers['x-user']), 'latin1').toString());
  expect(users).toEqual(['jörg', 'rené', 'alice', 'alice']);
  expect(app.seen[0]?.headers.authorization).toBe(valid[0]);
  const wrong = ['jörg:pä', 'alice:', 'alice', ':', 'Alice:open sesame', 'alice:open sesame:', `alice:${SESAME}`];
  const tricky = ['alice:open sesame\0open sesame', 'aliceopen: sesame', '__proto__:x', `alice:${'x'.repeat(2_000)}`];
  const malformed = ['Basic', 'Basic !!!', `${ALICE} x`, ALICE.replace('Basic', 'Bearer'), [ALICE, basic('root:x')]];
  for (const authorization of [...[...wrong, ...tricky].map((text) => basic(text)), ...malformed])
    expect(await status(authorization), String(authorization)).toBe(401);
  expect(app.seen).toHaveLength(valid.length);
});

test("hashes the password of an unknown user, and rejects it even if it is another user's", async () => {
  const { status, events, setUsers } = await start(`alice:${SESAME}`);
  const outcomes = await Promise.all([status(ALICE), status(basic('mallory:open sesame'))]);
  expect([...outcomes, await status(basic('mallory:open sesame'))]).toEqual([200, 401, 401]);
  expect(events()).toMatchObject({ hashed: 3, denied: 2 });
  setUsers('# no users');
  expect(await status(ALICE)).toBe(401);
});

test('gives an unknown user the same decoy on every node, and uses all hashes as decoys', () => {
  const [one, two] = [new UserList(), new UserList()].map((list) => {
    list.update(USERS);
    return Array.from({ length: 50 }, (_, at) => list.decoyFor(`unknown ${at}`));
  });
  expect(one).toEqual(two);
  expect(new Set(one).size).toBe(3);
});

test('forgets a verified password as soon as its line changes, and reports unusable lines once', async () => {
  const { status, events, setUsers } = await start(`alice:${SESAME}\nbob:${OTHER}`);
  expect([await status(ALICE), await status(basic('bob:other'))]).toEqual([200, 200]);
  setUsers(`alice:${OTHER}\nbob:${OTHER}\ncarol:plain`);
  expect(await status(basic('bob:other'))).toBe(200);
  expect(events()['hashed']).toBe(2);
  expect([await status(ALICE), await status(basic('alice:other')), await status(basic('carol:plain'))]).toEqual([
    401, 200, 401,
  ]);
  setUsers(`bob:${OTHER}`);
  expect(await status(basic('alice:other'))).toBe(401);
  expect(events()['invalid-users']).toBe(1);
});

test('rejects a user who is removed while the password is being verified', async () => {
  const { proxy, status, setUsers } = await start(`alice:${SESAME}\nbob:${OTHER}`);
  // The counter of the filter is the only point at which a check is known to have started and not to have ended.
  class Events extends Map<string, number> {
    override set(event: string, count: number): this {
      if (event === 'hashed') setUsers(`bob:${OTHER}`);
      return super.set(event, count);
    }
  }
  proxy.stats.listener('web').filters.set('basic-auth', new Events());
  expect(await status(ALICE)).toBe(401);
});

test('serves verified users and other routes during a flood of wrong passwords, and refuses the excess', async () => {
  // A check at this cost outlasts the test.
  const { proxy, status, events } = await start(`alice:${SESAME}\nslow:${SESAME.replace('$04$', '$17$')}`);
  expect(await status(ALICE)).toBe(200);
  const clients = await Promise.all(Array.from({ length: QUEUE_MAX_COUNT }, () => rawClient(proxy.port)));
  onTestFinished(() => {
    for (const { socket } of clients) socket.destroy();
  });
  for (const [at, client] of clients.entries())
    client.send(`GET / HTTP/1.1\r\nHost: a\r\nAuthorization: ${basic(`slow:${at}`)}\r\n\r\n`);
  await waitFor('a full queue', () => events()['applied'] === QUEUE_MAX_COUNT + 1);
  const refused = await send(proxy.port, '/', { headers: { authorization: basic('slow:more') } });
  expect(refused).toMatchObject({
    status: 503,
    headers: { 'x-flotilla-error': 'auth-overloaded', 'retry-after': '1' },
  });
  expect([await status(ALICE), (await send(proxy.port, '/public')).status]).toEqual([200, 200]);
});

test('parses comments, CRLF and a byte order mark, and lists the lines that cannot be used', () => {
  const usable = [`\ufeffalice:${SESAME}`, '', `  # old:${SESAME}`, `bob:${OTHER}:Bob from sales`, `carol:${OTHER}  `];
  const unusable = ['des:Pl9QRSeMEvemc', 'plain:secret', 'empty:', 'no colon', `:${SESAME}`, `alice:${OTHER}`];
  const subtle = [
    `plain:${SESAME}`,
    `bob :${SESAME}`,
    `cut:${SESAME.slice(0, -1)}`,
    `x:${SESAME.replace('$04', '$31')}`,
  ];
  const { hashes, ignoredLines } = parseHtpasswd([...usable, ...unusable, ...subtle].join('\r\n'));
  expect(Object.fromEntries(hashes)).toEqual({ alice: SESAME, bob: OTHER, carol: OTHER });
  expect(ignoredLines).toEqual([6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);
});

test.each(['Host', 'Authorization', 'Content_Length'])('refuses %s as the user header', (userHeader) => {
  const options = { pools: { app: 1 }, secrets: { users: USERS } };
  expect(() => configuredSnapshot(listenerWith({ userHeader }), options)).toThrow(/userHeader: .*cannot be/);
});

test('checks the requests of a removed listener against the last value of its deleted secret', async () => {
  const options = { pools: { app: (await startApp()).port }, secrets: { users: USERS } };
  const proxy = await startConfiguredProxy(listenerWith({}), options);
  const snapshot = configuredSnapshot(listenerWith({}), options);
  const statusOf = async (user: string) =>
    (await send(proxy.port, '/', { headers: { authorization: basic(`${user}:open sesame`) } })).status;
  proxy.replace({ ...snapshot, listeners: [] });
  proxy.replace({ ...snapshot, listeners: [], secrets: { users: `bob:${SESAME}` } });
  proxy.replace({ ...snapshot, listeners: [], secrets: {} });
  expect([await statusOf('bob'), await statusOf('alice')]).toEqual([200, 401]);
  proxy.replace({ ...snapshot, secrets: {} });
  expect(await statusOf('bob')).toBe(500);
});
