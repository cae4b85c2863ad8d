/** Tests the forwarding headers sent to a backend for trusted and untrusted clients. */
import { describe, expect, test } from 'vitest';
import { explain } from '../../explain/explain.ts';
import { configuredSnapshot, PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { startFixture, get, proxyRequest } from '../../testing/http-fixture.ts';
import { OK_RESPONSE, rawRequest } from '../../testing/raw-tcp.ts';
import { affinitySpec } from '../../testing/snapshots.ts';

const PASSING = { listener: { dropUnderscoreHeaders: false } };

describe('forwarding fields', () => {
  const claims =
    'X-Forwarded-For: 6.6.6.6\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: evil\r\nForwarded: for=6.6.6.6\r\nX-Real-IP: 6.6.6.6\r\nX_Forwarded_For: 6.6.6.6\r\nX-Forwarded-Port: 1\r\nX-Request-Id: mine\r\n';

  test('replaces the forwarding headers of an untrusted client', async () => {
    const { sent } = await proxyRequest(get(claims));
    expect(sent).not.toMatch(/6\.6\.6\.6|evil|mine|https/);
    expect(sent).toContain('X-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: a\r\n');
    expect(sent).toMatch(/X-Request-Id: [0-9a-f]{24}\r\n/);
  });

  test('drops forwarding headers that are spelled with underscores', async () => {
    const { sent } = await proxyRequest(
      get('X_Real_IP: 6.6.6.6\r\nx-real_ip: 6.6.6.6\r\nX_Request_Id: mine\r\nX_Other: 1\r\n'),
      OK_RESPONSE,
      PASSING,
    );
    expect(sent).not.toMatch(/6\.6\.6\.6|mine/);
    expect(sent).toContain('X_Other: 1\r\n');
  });

  test('keeps X-Forwarded-User but drops its lookalikes and the Proxy header', async () => {
    const names = ['X_Forwarded_User', 'X.Forwarded.User', 'Proxy'];
    const fields = names.map((name) => `${name}: forged\r\n`).join('');
    const { sent } = await proxyRequest(get(`${fields}X-Forwarded-User: alice\r\n`), OK_RESPONSE, PASSING);
    expect(sent).not.toContain('forged');
    expect(sent).toContain('X-Forwarded-User: alice\r\n');
  });

  test.each([
    ['192.0.2.1, 10.0.0.1', '192.0.2.1'],
    ['192.0.2.1:4711, 10.0.0.1:80', '192.0.2.1'],
    ['[2001:DB8::1]:4711,10.0.0.1', '2001:db8::1'],
    ['2001:db8:0::1, ::ffff:10.0.0.1', '2001:db8::1'],
    ['198.51.100.1, ::ffff:192.0.2.1', '192.0.2.1'],
    ['198.51.100.1, [192.0.2.1', '0.0.0.0'],
    ['unknown, 10.0.0.1', '0.0.0.0'],
    ['10.9.9.9 - carol "POST /login"', '0.0.0.0'],
    ['fe80::1%eth0', 'fe80::1'],
  ])('resolves X-Forwarded-For %j from a trusted proxy to the client %s', async (forwardedFor, client) => {
    const listener = { trustedProxies: ['127.0.0.0/8', '10.0.0.0/8'], accessLog: { sampleRatio: 1 } };
    const { proxy, port, backend } = await startFixture(() => OK_RESPONSE, { listener });
    await rawRequest(port, get(`X-Forwarded-For: ${forwardedFor}\r\n`));
    expect(proxy.accessLines[0]?.['client']).toBe(client);
    expect(backend.received).toContain(`X-Forwarded-For: ${forwardedFor}, 127.0.0.1\r\n`);
  });

  test('overwrites a forged X-Real-IP with the client address', async () => {
    expect((await proxyRequest(get('X-Real-IP: 6.6.6.6\r\n'))).sent.match(/X-Real-IP.*/g)).toEqual([
      'X-Real-IP: 127.0.0.1',
    ]);
    const { backend, port } = await startFixture(() => OK_RESPONSE, { listener: { trustedProxies: ['127.0.0.0/8'] } });
    // A proxy that writes only X-Forwarded-For passes on its client's forged X-Real-IP.
    await rawRequest(port, get('X-Real-IP: 6.6.6.6\r\nX-Forwarded-For: 6.6.6.6, 192.0.2.1\r\n'));
    await rawRequest(port, get());
    expect(backend.received.match(/X-Real-IP.*/g)).toEqual(['X-Real-IP: 192.0.2.1', 'X-Real-IP: 127.0.0.1']);
  });

  test('marks an affinity cookie Secure if a trusted proxy reports that the client uses TLS', async () => {
    const affinity = affinitySpec();
    const snapshot = { settings: { viaName: 'flotilla', affinityKey: 'k'.repeat(32) } };
    const cookie = async (trustedProxies: string[]) => {
      const { port } = await startFixture(() => OK_RESPONSE, {
        listener: { trustedProxies },
        pool: { affinity },
        snapshot,
      });
      return /Set-Cookie: .*/.exec(await rawRequest(port, get('X-Forwarded-Proto: https\r\n')))?.[0];
    };
    expect(await cookie(['127.0.0.0/8'])).toMatch(/; SameSite=Lax; Secure$/);
    expect(await cookie([])).toMatch(/; SameSite=Lax$/);
  });

  test('prevents clients from removing or spoofing the headers of a trusted proxy', async () => {
    const { backend, port } = await startFixture(() => OK_RESPONSE, {
      listener: { trustedProxies: ['127.0.0.0/8'], dropUnderscoreHeaders: false },
    });
    const imitated = 'X_Real_IP: 6.6.6.6\r\nX_Forwarded_Proto: 6.6.6.6\r\n';
    await rawRequest(port, get(`X-Real-IP: 192.0.2.1\r\n${imitated}Connection: x-real-ip, x_forwarded_proto\r\n`));
    expect(backend.received).toContain('X-Real-IP: 192.0.2.1\r\n');
    expect(backend.received).not.toContain('6.6.6.6');
  });

  test('keeps the forwarding headers of a trusted proxy and appends to X-Forwarded-For', async () => {
    const { backend, port } = await startFixture(() => OK_RESPONSE, { listener: { trustedProxies: ['127.0.0.0/8'] } });
    await rawRequest(port, get(claims));
    expect(backend.received).toContain('X-Forwarded-For: 6.6.6.6, 127.0.0.1\r\n');
    expect(backend.received).toContain(
      'X-Forwarded-Proto: https\r\nX-Forwarded-Host: evil\r\nForwarded: for=6.6.6.6\r\n',
    );
    expect(backend.received).toContain('X-Request-Id: mine\r\n');
    expect(backend.received.match(/X-Request-Id/g)).toHaveLength(1);
  });
});

test.each([
  [false, 'Forwarded: for=6.6.6.6\r\nX-Forwarded-For: 6.6.6.6\r\n', ''],
  [true, '', ''],
  [true, 'Forwarded: for=_a\r\nForwarded: for="[::2]"\r\nConnection: forwarded\r\n', 'for=_a, for="[::2]", '],
  [true, 'Forwarded: for="6.6.6.6\r\n', ''],
  [
    true,
    'Forwarded: for=6.6.6.6\r\nX-Forwarded-For: ::2, a;b\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: b";for=c\r\n',
    'for="[::2]";proto=https;host="b\\";for=c", for=unknown, ',
  ],
])('generates Forwarded if trust is %s and the request has %j', async (isTrusted, fields, earlier) => {
  const listener = { forwardedHeader: true, trustedProxies: isTrusted ? ['127.0.0.0/8'] : [] };
  const { port, backend } = await startFixture(() => OK_RESPONSE, { listener });
  await rawRequest(port, get(fields));
  expect(backend.received.match(/^Forwarded: .*/gm)).toEqual([`Forwarded: ${earlier}for=127.0.0.1;proto=http;host=a`]);
});

describe.each(PROTOCOLS)('what rules see of forwarding headers over %s', (protocol) => {
  const GENERATED = {
    'x-forwarded-for': '127.0.0.1',
    'x-forwarded-proto': 'http',
    'x-forwarded-host': 'a.test',
    'x-real-ip': '127.0.0.1',
  };
  const OF_PROXY = [...Object.keys(GENERATED), 'forwarded', 'x-forwarded-port', 'x-forwarded-prefix'];
  const NAMES = [...OF_PROXY, 'x-forwarded-client-cert', 'x_forwarded_client_cert', 'x_real_ip'];
  const headers = { host: 'a.test', ...Object.fromEntries(NAMES.map((name) => [name, 'claimed'])) };

  test.each([false, true])('shows variables the values of the client only if its trust is %s', async (isTrusted) => {
    const app = await startApp();
    const set = Object.fromEntries(NAMES.map((name, at) => [`copy-${at}`, `%{header.${name}}`]));
    const { port } = await startConfiguredProxy(
      {
        trustedProxies: isTrusted ? ['127.0.0.0/8'] : [],
        dropUnderscoreHeaders: false,
        routes: [{ pool: 'app', filters: [{ type: 'headers', request: { set } }] }],
      },
      { pools: { app: app.port } },
    );
    await send(port, '/', { protocol, headers });
    const seen = app.seen[0]!.headers;
    const copied = Object.fromEntries(NAMES.map((name, at) => [name, seen[`copy-${at}`]]));
    expect(copied).toEqual(isTrusted ? Object.fromEntries(OF_PROXY.map((name) => [name, 'claimed'])) : GENERATED);
    expect(Object.keys(seen).filter((name) => name.endsWith('cert'))).toEqual([]);
  });

  test('matches routes against the generated values, and explains that', async () => {
    const listener = {
      routes: [
        ...NAMES.map((name) => ({ match: { header: { [name]: 'claimed' } }, respond: { status: 403 } })),
        { match: { header: GENERATED }, respond: { status: 204 } },
      ],
    };
    const { port } = await startConfiguredProxy(listener);
    expect((await send(port, '/', { protocol, headers })).status).toBe(204);
    const request = { listener: 'web', host: 'a.test', method: 'GET', path: '/', clientIp: '127.0.0.1' };
    const lines = NAMES.map((name) => ({ name, value: 'claimed' }));
    expect(explain(configuredSnapshot(listener), { ...request, headers: lines })?.route).toBe(NAMES.length);
  });

  test('does not let a client escape a rate limit by changing X-Real-IP', async () => {
    const filters = [{ type: 'rate-limit', requests: 1, perMs: 3_600_000, key: 'header:X-Real-IP' } as const];
    const { port } = await startConfiguredProxy({ routes: [{ filters, respond: { status: 204 } }] });
    const statusAs = async (ip: string) => (await send(port, '/', { protocol, headers: { 'x-real-ip': ip } })).status;
    expect([await statusAs('10.0.0.1'), await statusAs('10.0.0.2')]).toEqual([204, 429]);
  });
});
