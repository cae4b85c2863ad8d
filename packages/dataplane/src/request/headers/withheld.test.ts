/** Tests that rules see a client's underscore and identity headers, and that servers do not get them. */
import type { FilterInput, ListenerInput } from '@flotilla/shared';
import { describe, expect, test } from 'vitest';
import { configuredSnapshot, PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { get, startFixture } from '../../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient, rawRequest } from '../../testing/raw-tcp.ts';

const SERVERS: FilterInput[] = [
  { type: 'mirror', pool: 'copies' },
  { type: 'forward-auth', pool: 'auth', path: '/' },
];
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';

/** The pools in `withLogin` get identities in X-User from some other route. */
async function start(listener: Partial<ListenerInput>, withLogin: readonly string[] = []) {
  const servers = { app: await startApp(), other: await startApp(), copies: await startApp(), auth: await startApp() };
  const pools = Object.fromEntries(Object.entries(servers).map(([name, { port }]) => [name, port]));
  const reported: string[] = [];
  const context = { reportUnderscoreHeader: (_: string, header: string) => void reported.push(header) };
  const proxy = await startConfiguredProxy(listener, { pools, context });
  const snapshot = configuredSnapshot(listener, { pools });
  const marked = snapshot.pools.map((pool) =>
    withLogin.includes(pool.name) ? { ...pool, identityHeaders: ['x-user'] } : pool,
  );
  proxy.replace({ ...snapshot, pools: marked });
  /** Waits for the mirror, and returns the names of the headers with a value, for the backend and the other servers. */
  async function namesWith(value: string): Promise<string[][]> {
    await expect.poll(() => servers.copies.seen).toHaveLength(1);
    const requests = [[...servers.app.seen, ...servers.other.seen], servers.copies.seen, servers.auth.seen];
    return requests.map(([request]) =>
      Object.keys(request!.headers).filter((name) => request!.headers[name] === value),
    );
  }
  return { ...servers, proxy, port: proxy.port, reported, namesWith };
}

describe.each(PROTOCOLS)('over %s', (protocol) => {
  const headers = { script_name: 'theirs', 'a.b': 'theirs', 'a-b': 'theirs' };
  const identities = { 'x-user': 'theirs', x_user: 'theirs', 'x-other': 'theirs' };

  test.each([
    [{}, ['a-b']],
    [{ dropUnderscoreHeaders: true }, ['a-b']],
    [{ dropUnderscoreHeaders: false }, ['script_name', 'a.b', 'a-b']],
  ])('gives the servers of the listener %j the headers %j', async (fields, names) => {
    const { port, namesWith } = await start({ ...fields, routes: [{ pool: 'app', filters: SERVERS }] });
    await send(port, '/', { protocol, headers });
    expect(await namesWith('theirs')).toEqual([names, names, names]);
  });

  test('lets a route match a header with an underscore, and a filter pass it on', async () => {
    const copy: FilterInput = { type: 'headers', request: { set: { Api_Key: '%{header.Api_Key}' } } };
    const route = { match: { header: { api_key: 'k' } }, pool: 'app', filters: [copy, ...SERVERS] };
    const { port, namesWith, reported } = await start({ routes: [route] });
    await send(port, '/', { protocol, headers: { api_key: 'k' } });
    expect(await namesWith('k')).toEqual([['api_key'], ['api_key'], ['api_key']]);
    expect(reported).toEqual([]);
  });

  test('counts each dropped header, and reports its name once', async () => {
    const { port, proxy, reported } = await start({ routes: [{ pool: 'app' }] });
    for (let count = 0; count < 2; count++) await send(port, '/', { protocol, headers });
    expect(proxy.stats.snapshot().underscoreHeaders).toEqual([['web', 4]]);
    expect(reported).toEqual(['script_name', 'a.b']);
  });

  test.each([
    ['app', [false, false, false]],
    ['other', [false, false, false]],
    ['copies', [true, false, true]],
    ['auth', [true, true, false]],
  ])('withholds the identity headers of the pool %s, even from a trusted proxy', async (pool, getsThem) => {
    const routes = [{ pool: 'app', split: [{ pool: 'other', weight: 50 }], filters: SERVERS }];
    const listener = { routes, trustedProxies: ['127.0.0.0/8'], dropUnderscoreHeaders: false };
    const { port, namesWith } = await start(listener, [pool]);
    await send(port, '/', { protocol, headers: identities });
    expect(await namesWith('theirs')).toEqual(getsThem.map((gets) => (gets ? Object.keys(identities) : ['x-other'])));
  });

  test('lets a filter pass on the identity that a login proxy has sent', async () => {
    const filters: FilterInput[] = [{ type: 'headers', request: { set: { 'X-User': '%{header.X-User}' } } }];
    const { port, app } = await start({ routes: [{ pool: 'app', filters }] }, ['app']);
    await send(port, '/', { protocol, headers: identities });
    expect(app.seen[0]?.headers['x-user']).toBe('theirs');
  });

  test('does not let a withheld header suppress a default', async () => {
    const setIfAbsent = { 'x-user': 'ours', script_name: 'ours', 'a-b': 'ours' };
    const filters: FilterInput[] = [{ type: 'headers', request: { setIfAbsent } }];
    const { port, app } = await start({ routes: [{ pool: 'app', filters }] }, ['app']);
    await send(port, '/', { protocol, headers: { ...headers, ...identities } });
    expect(app.seen[0]?.headers).toMatchObject({ ...setIfAbsent, 'a-b': 'theirs' });
  });
});

test('withholds headers from trailers and upgrades, and keeps the body and the next request intact', async () => {
  const { port, backend } = await startFixture(() => OK_RESPONSE, { pool: { identityHeaders: ['x-user'] } });
  const fields = 'SCRIPT_NAME: forged\r\nA-B: c_d\r\nA.B:forged\r\n_: forged\r\nX-USER: forged\r\n';
  const post = `POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n${fields}\r\n3\r\na_b\r\n0\r\n${fields}\r\n`;
  await rawRequest(port, post + get(fields));
  const client = await rawClient(port);
  client.send(`GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}${fields}\r\n`);
  await expect.poll(() => backend.received.match(/A-B: c_d/g)).toHaveLength(4);
  client.socket.destroy();
  expect(backend.received).toContain('3\r\na_b\r\n0\r\n');
  expect(backend.received).not.toContain('forged');
});

test('forwards a header with any token character only if that is a letter, a digit or a hyphen', async () => {
  const { port, backend } = await startFixture();
  const names = ["!#$%&'*+.^_`|~", '-09AZaz'].map((all) =>
    all.split('').flatMap((it) => [`${it}a`, `a${it}a`, `a${it}`]),
  );
  await rawRequest(port, get(names.flatMap((list) => list.map((name) => `${name}: sent\r\n`)).join('')));
  expect(backend.received.match(/^.+(?=: sent)/gm)).toEqual(names[1]);
});
