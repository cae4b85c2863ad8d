/** Imports HAProxy backends: servers, balancing, affinity, health checks and TLS. */
import { expect, it } from 'vitest';
import { importHaproxy } from './testing.ts';

const A = 'server a 10.0.0.1:80';
const B = 'server b 10.0.0.2:80';
const R = String.raw;

async function importPool(lines: string) {
  const result = await importHaproxy(`listen app | bind :8080 | mode http | ${lines}`);
  return { ...result, pool: result.document.pools?.[0] };
}

it.each<[string, object]>([
  [`option httpchk | ${A}`, { health: { protocol: 'none' } }],
  [`${A} check`, { health: { protocol: 'tcp', intervalMs: 2000, unhealthyAfter: 3 } }],
  [
    `option httpchk | ${A} check`,
    { health: { method: 'OPTIONS', path: '/', expectStatus: expect.arrayContaining([204, 302]) } },
  ],
  [
    R`option httpchk HEAD /up HTTP/1.1\r\nHost:\ a.test | ${A} check`,
    { health: { method: 'HEAD', path: '/up', host: 'a.test' } },
  ],
  [
    `http-check send meth HEAD uri /up hdr host a.test | option httpchk | http-check expect status 200,301-302 | ${A} check`,
    { health: { method: 'HEAD', path: '/up', host: 'a.test', expectStatus: [200, 301, 302] } },
  ],
  [
    `option httpchk /up | http-check expect ! rstatus ^[3-5] | ${A} check`,
    { health: { expectStatus: [200, 201, 202, 203, 204, 205, 206, 207, 208] } },
  ],
  [`option httpchk GET / | http-check expect ! string down | ${A} check`, { health: { rejectBody: 'down' } }],
  [
    `option httpchk | http-check send meth GET hdr X-Role primary hdr Host a.test | ${A} check`,
    { health: { host: 'a.test', headers: { 'X-Role': 'primary' } } },
  ],
  [
    `option httpchk | http-check send meth GET hdr X-Role a hdr X-Role b | http-check expect status 200 | ${A} check`,
    {
      health: {
        steps: [{ send: R`GET / HTTP/1.0\r\nX-Role: a\r\nX-Role: b\r\n\r\n`, expectRegex: R`^HTTP/1\.[01] (?:200)` }],
      },
    },
  ],
  [
    `mode tcp | option httpchk /primary | default-server inter 3s fall 4 on-marked-down shutdown-sessions | ${A} check port 8008`,
    {
      closeWhenDown: true,
      health: { path: '/primary', port: 8008, intervalMs: 3000, timeoutMs: 3000, unhealthyAfter: 4 },
    },
  ],
  [
    `option httpchk | ${A} check port 81 ssl verify none send-proxy`,
    { health: { port: 81, tls: false, proxyProtocol: false } },
  ],
  [
    `option httpchk | http-check connect ssl port 444 | ${A} check verify none`,
    { health: { port: 444, tlsOptions: { verify: false } } },
  ],
  [
    R`option tcp-check | tcp-check send AUTH\ pw\r\n | tcp-check expect string +OK | tcp-check send info\ replication\r\n | tcp-check expect string role:master | ${A} check`,
    { health: { protocol: 'redis', role: 'master', passwordSecret: 'app-password' } },
  ],
  [
    R`option tcp-check | tcp-check send ruok\n | tcp-check expect rstring ^imok | ${A} check`,
    { health: { steps: [{ send: R`ruok\n` }, { expectRegex: R`\Aimok` }] } },
  ],
  [
    `option tcp-check | tcp-check expect binary ff2b | tcp-check send a | tcp-check expect string b | ${A} check`,
    { health: { steps: [{ expectRegex: R`(?:\xff\+).*` }, { send: 'a' }, { expect: 'b' }] } },
  ],
  [`http-check send uri /a | option httpchk GET /b | ${A} check`, { health: { path: '/b' } }],
  [`option httpchk GET / | http-check expect rstring a.b | ${A} check`, { health: { expectBodyRegex: '(?-s)a.b' } }],
  [R`option tcp-check | tcp-check send \xff | ${A} check`, { health: { steps: [{ send: R`\xff` }] } }],
  [
    R`option tcp-check | tcp-check send info\r\n | tcp-check expect string role:slave | ${A} check`,
    { health: { steps: [{}, { expect: 'role:slave' }] } },
  ],
  [
    `default_backend b | defaults | mode http | option httpchk | http-check send uri /primary | backend b | http-check expect status 200 | ${A} check`,
    { health: { path: '/primary' } },
  ],
  [
    `default_backend b | defaults | mode http | option tcp-check | tcp-check expect string primary | backend b | option tcp-check | ${A} check`,
    { health: { steps: [{ expect: 'primary' }] } },
  ],
  [`option mysql-check user probe post-41 | ${A} check`, { health: { protocol: 'mysql', user: 'probe' } }],
  [`option pgsql-check user probe | ${A} check`, { health: { protocol: 'postgresql', user: 'probe' } }],
  [`option smtpchk EHLO lb.test | ${A} check`, { health: { protocol: 'smtp', host: 'lb.test' } }],
  [
    `${A} track db/x | backend db | option httpchk /primary | server x 10.0.0.1:8008 check`,
    { health: { path: '/primary', port: 8008 } },
  ],
  [`${A} track db/x | backend db | server x 10.0.0.1:80 check disabled`, { backends: [{ state: 'maintenance' }] }],
  [`${A} weight 3 | ${B} disabled`, { backends: [{ weight: 3 }, { weight: 1, state: 'maintenance' }] }],
  [`${A} backup | ${B} backup`, { backends: [{ priority: 1 }, { priority: 2 }] }],
  [`option allbackups | ${A} backup | ${B} backup`, { backends: [{ priority: 1 }, { priority: 1 }] }],
  [`stick-table type ip size 1 | stick on dst | ${A} | ${B}`, { backends: [{ id: 'a' }, { priority: 1 }] }],
  [
    'server Web.1 fd00::1:80 | server web_1 app.test:+1',
    {
      backends: [
        { id: 'web-1', address: '[fd00::1]:80' },
        { id: 'web-1-2', address: 'app.test:8081' },
      ],
    },
  ],
  [`balance hdr(X-User) | ${A}`, { algorithm: 'rendezvous', hash: { on: 'header:X-User' } }],
  [
    `cookie SRV insert indirect secure maxidle 1800 | ${A} cookie a`,
    { affinity: { type: 'cookie', name: 'SRV', ttlMs: 1_800_000, cookie: { secure: 'always' } } },
  ],
  [`cookie JSESSIONID prefix | ${A} cookie a`, { affinity: { type: 'cookie-learn', name: 'JSESSIONID' } }],
  [
    `stick-table type ip size 1m expire 30m | stick on src | ${A}`,
    { affinity: { type: 'source-ip', ttlMs: 1_800_000 } },
  ],
  [
    `stick-table type string size 1m expire 30m | stick on req.hdr(Sid) | stick store-response res.hdr(sid) | ${A}`,
    { affinity: { type: 'header-learn', name: 'Sid', ttlMs: 1_800_000 } },
  ],
  [`stick-table type string size 1m | stick on req.hdr(Sid) | ${A}`, { affinity: { type: 'header', name: 'Sid' } }],
  [`retries 5 | retry-on conn-failure 503 | ${A}`, { retry: { attempts: 5, on: ['connect-failure', 503] } }],
  [
    `contimeout 4000 | ${A} maxconn 9`,
    { upstream: { connectTimeoutMs: 4000, queueTimeoutMs: 4000, maxConnections: 9, maxConnectionsScope: 'cluster' } },
  ],
  [
    `${A} ssl ca-file /ca.pem verifyhost a.test alpn h2`,
    { upstream: { protocol: 'h2', tls: { ca: 'ca', serverName: 'a.test' } } },
  ],
  [
    'server-template s 1-5 _http._tcp.app.test resolvers r | resolvers r | nameserver n 10.0.0.53:53',
    { discover: { name: '_http._tcp.app.test', type: 'srv', maxBackends: 5, servers: ['10.0.0.53:53'] } },
  ],
  [`${A} check port 8008 | ${B} check port 8009`, { backends: [{ healthPort: 8008 }, { healthPort: 8009 }] }],
  [
    `${A} track db/x | ${B} track db/y | backend db | server x 10.0.0.1:81 check | server y 10.0.0.2:1 check port 82`,
    { backends: [{ healthPort: 81 }, { healthPort: 82 }] },
  ],
  [
    'server a /run/a.sock check | server b unix@/b.sock check | global | chroot /jail',
    { backends: [{ address: 'unix:/jail/run/a.sock' }, { address: 'unix:/jail/b.sock' }] },
  ],
  [`${A} | ${B} backup`, { backends: [{ id: 'a' }, { state: 'maintenance' }] }],
  [
    `option http-server-close | ${A}`,
    { retry: { attempts: 3, on: ['connect-failure'] }, upstream: { keepAliveMs: 0 } },
  ],
  [
    `cookie SRV insert | ${A} cookie a`,
    { affinity: { ttlMs: 0, cookie: { sameSite: 'unset', secure: 'never', httpOnly: false } } },
  ],
  [`cookie SRV insert attr SameSite=Lax | ${A} cookie a`, { affinity: { cookie: { sameSite: 'lax' } } }],
])('imports the backend %s', async (lines, expected) => {
  const { pool, directives } = await importPool(lines);
  expect(pool).toMatchObject(expected);
  expect(directives('unsupported', 'unsafe')).toEqual([]);
});

it.each([
  ['maxlife', `cookie S insert maxlife 1h | ${A} cookie a`, 'Only idle'],
  ['first', `balance first | ${A} id 2 | ${B} id 1`, '`id`'],
  ['random', `balance random(3) | ${A}`, 'two random'],
  [A, `${A} check check-send-proxy`, 'PROXY'],
  [A, `${A} ssl verify none ssl-min-ver TLSv1.0`, 'TLS 1.2'],
  ['wait-for-body', `http-request wait-for-body time 1s | ${A}`, 'not wait'],
  ['deny', `http-request deny errorfiles site if { path /a } | ${A}`, '`errorfiles`'],
  ['http-error', `http-error status 502 content-type text/plain string a hdr Retry-After 1 | ${A}`, 'Content-Type'],
])('reports the difference of %s in %s', async (cause, lines, remark) => {
  const { outcomeOf } = await importPool(lines);
  expect(outcomeOf(cause)).toMatch(new RegExp(`^different.*${remark}`));
});

it('takes abortonclose from the backends of a frontend', async () => {
  const text = `frontend f | bind :80 | default_backend b | backend b | mode http | option abortonclose | ${A}`;
  expect((await importHaproxy(text)).document.listeners).toMatchObject([{ abortOnClose: true }]);
});

it('applies default-server only to the servers that follow it', async () => {
  const { pool } = await importPool(`${A} | default-server backup | ${B}`);
  expect(pool?.backends?.map(({ priority = 0 }) => priority)).toEqual([0, 1]);
});

it('prefers the request of a backend to that of its defaults, and keeps their expectation', async () => {
  const defaults = 'defaults | option httpchk | http-check send uri /all | http-check expect status 204';
  const { document, outcomeOf } = await importHaproxy(`${defaults} | listen a :80 | option httpchk /own | ${A} check`);
  expect(document.pools).toMatchObject([{ health: { path: '/own', expectStatus: [204] } }]);
  expect(outcomeOf('expect')).toMatch(/^different/);
});

it('verifies the certificates of backends unless the server or the global section turns it off', async () => {
  const verifies = async (lines: string) => (await importPool(lines)).pool?.upstream?.tls?.verify !== false;
  expect(await verifies(`${A} ssl`)).toBe(true);
  expect(await verifies(`${A} ssl | global | ssl-server-verify none`)).toBe(false);
  expect(await verifies(`default-server verify none | ${A} ssl verify required`)).toBe(true);
});

it.each([
  ['external-check', `option external-check | ${A} check`],
  ['agent-check', `${A} check agent-check agent-port 99`],
  ['crl-file', `${A} ssl ca-file /ca.pem crl-file /crl.pem`],
  [B, `${A} ssl verify none | ${B} ssl ca-file /ca.pem`],
  [B, `${A} | ${B} ssl`],
  ['a.sock', 'server a /run/a.sock check port 8008'],
  ['addr', `option httpchk /primary | ${A} check addr 10.0.0.9`],
  ['expect !', `option tcp-check | tcp-check expect ! string readonly | ${A} check`],
  ['port 26379', `option tcp-check | tcp-check connect | tcp-check connect port 26379 | ${A} check`],
  ['expect hdr', `option httpchk | http-check expect hdr name role value primary | ${A} check`],
  ['Authorization', `option httpchk | http-check send hdr Authorization "Basic YTpi" | ${A} check`],
  ['ROLE', `option httpchk GET "/$ROLE" | ${A} check`],
  ['track', `${A} track db/x | backend db | server x 10.0.0.9:80 check`],
  ['var(', `option tcp-check | tcp-check connect port var(proc.port) | ${A} check`],
  ['L7OKC', `option httpchk | http-check expect ok-status L7OKC status 200 | ${A} check`],
  ['pin-key', `${A} pin-key abc`],
  ['spoe', `filter spoe config waf.conf | ${A}`],
  ['external-check', 'option external-check | server-template s 3 app.test:80 check'],
])('closes the pool because of %s in %s', async (cause, lines) => {
  const { pool, outcomeOf } = await importPool(lines);
  expect(outcomeOf(cause)).toMatch(/^unsafe/);
  expect(pool?.discover).toBeUndefined();
  for (const backend of pool?.backends ?? []) expect(backend).toMatchObject({ state: 'maintenance' });
});

it.each(['HEAD /replica', '/master'])("uses GET for `httpchk %s`, to learn a standby's role", async (request) => {
  const { pool } = await importPool(`mode tcp | option httpchk ${request} | ${A} check port 8008`);
  expect(pool?.health).toMatchObject({ port: 8008 });
  expect(pool?.health).not.toHaveProperty('method');
});

it('writes a path and a delay that equal the defaults of the schema', async () => {
  const backend = 'option httpchk GET /ready | server-template s 2 a.test:80 check resolvers r';
  const { document } = await importHaproxy(`resolvers r | hold obsolete 30s | listen a | bind :81 | ${backend}`);
  expect(document.pools).toMatchObject([{ health: { path: '/ready' }, discover: { removeAfterMs: 30_000 } }]);
});
