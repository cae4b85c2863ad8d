/** Tests the translation of caches, and that no filter shares what the original keeps apart. */
import { describe, expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText, type TextResult } from './testing.ts';

const PLAIN = { type: 'cache', staleIfErrorMs: 0 };
const except = (...not: object[]): object => ({ ...PLAIN, when: { not } });

/** The cache filters of each route that forwards requests. */
const cachesOf = ({ document }: TextResult): object[][] =>
  (document.listeners?.[0]?.routes ?? [])
    .filter(({ pool }) => pool !== undefined)
    .map(({ filters = [] }) => filters.filter(({ type }) => type === 'cache'));

describe('nginx caches', () => {
  const importSite = (location: string, http = '', server = ''): Promise<TextResult> => {
    const text = `proxy_cache_path /c keys_zone=pages:1m inactive=2h; proxy_cache pages; ${http}
      server { ${server} location / { ${location} proxy_pass http://app; } }`;
    return importText({ 'nginx.conf': text }, { format: 'nginx' });
  };

  it.each<[string, object | null, string?]>([
    ['', PLAIN],
    ['proxy_cache off;', null],
    ['proxy_buffering off;', null],
    ['proxy_cache_valid 5m;', { ...PLAIN, lifetimeMs: 300_000 }],
    [
      'proxy_cache_valid 404 1m; proxy_cache_valid 200 2m; proxy_cache_valid any 3m;',
      { ...PLAIN, lifetimeMs: 120_000 },
    ],
    ['proxy_cache_valid 404 1m;', PLAIN, 'proxy_cache_valid 200 1h;'],
    ['proxy_cache_valid any 30d;', { ...PLAIN, lifetimeMs: 86_400_000 }],
    ['proxy_cache_use_stale error timeout http_503;', { ...PLAIN, staleIfErrorMs: 7_200_000 }],
    ['proxy_cache other; proxy_cache_use_stale error;', { ...PLAIN, staleIfErrorMs: 600_000 }],
    ['proxy_cache_use_stale updating http_404;', PLAIN],
    ['proxy_cache_key $scheme$host$uri$is_args$args;', PLAIN],
    ['proxy_cache_bypass $http_upgrade 0;', PLAIN],
    ['proxy_no_cache 1;', null],
    ['proxy_no_cache $http_x_key;', except({ headerRegex: { 'x-key': '' } })],
    [
      'proxy_cache_bypass $cookie_id$arg_fresh;',
      except({ headerRegex: { cookie: '(?i)(?:^|[;,])\\s*id\\s*=' } }, { queryStringRegex: ['(?i)(?:^|&)fresh='] }),
    ],
    ['proxy_no_cache $skip;', except({ pathRegex: '^/admin' }), 'map $uri $skip { ~^/admin 1; default 0; }'],
    ['proxy_no_cache $skip;', { ...PLAIN, when: { pathRegex: '^/img' } }, 'map $uri $skip { ~^/img 0; default 1; }'],
  ])('translates an inherited proxy_cache with "%s"', async (location, filter, http) => {
    const result = await importSite(location, http);
    expect(cachesOf(result)).toEqual([filter === null ? [] : [filter]]);
    expect(result.directives('unsupported', 'unsafe')).toEqual([]);
  });

  it('leaves the cache out of the routes in which set makes a bypass true', async () => {
    const script = 'set $skip 0; if ($http_cookie ~ logged_in) { set $skip 1; }';
    expect(cachesOf(await importSite('proxy_cache_bypass $skip;', '', script))).toEqual([[], [PLAIN]]);
  });

  it('leaves the cache out of the routes in which set overrides the map of a bypass', async () => {
    const map = 'map $uri $skip { ~^/admin 1; default 0; }';
    const result = await importSite('proxy_no_cache $skip;', map, 'if ($http_x_key) { set $skip 1; }');
    expect(cachesOf(result)[0]).toEqual([]);
    expect(cachesOf(result).flat()).not.toEqual([]);
  });

  it.each<[string, string?, string?]>([
    ['proxy_cache_key $host$request_uri$cookie_user'],
    ['proxy_cache_key $request_uri$http_accept_language'],
    ['proxy_cache_key $remote_addr$request_uri'],
    ['proxy_cache_key $kind$request_uri', '', 'set $kind a; if ($http_user_agent ~ Mobile) { set $kind b; }'],
    ['proxy_cache $zone', 'map $cookie_id $zone { "" pages; default off; }'],
    ['proxy_cache_bypass $ssl_client_s_dn'],
    ['proxy_no_cache $cookie_id', 'proxy_set_header Cookie "";'],
    ['proxy_ignore_headers Expires Cache-Control'],
    ['proxy_no_cache $upstream_http_x_private'],
    ['proxy_no_cache $skip$arg_a', 'map $upstream_status $skip { 200 1; default ""; } add_header X-Skip $skip;'],
    ['proxy_no_cache $skip', 'map $upstream_status $skip { 200 1; default 0; }'],
    ['proxy_no_cache $skip', '', 'set $skip 0; if ($ssl_cipher = a) { set $skip 1; }'],
  ])('emits no cache filter for %s, and reports it as unsupported', async (directive, http, server) => {
    const result = await importSite(`${directive};`, http, server);
    expect(cachesOf(result)).not.toEqual([]);
    expect(cachesOf(result).flat()).toEqual([]);
    expect(result.outcomeOf(directive)).toMatch(/^unsupported: .*no cache filter/);
  });

  it.each([
    ['proxy_ignore_headers Set-Cookie', 'different'],
    ['proxy_ignore_headers X-Accel-Expires', 'not-needed'],
    ['proxy_cache_lock on', 'translated'],
    ['proxy_cache_methods GET POST', 'different'],
    ['proxy_cache_purge $arg_purge', 'different: .*flotilla purge'],
  ])('reports %s as %s', async (directive, outcome) => {
    expect((await importSite(`${directive};`)).outcomeOf(directive)).toMatch(new RegExp(`^${outcome}`));
  });
});

describe('HAProxy caches', () => {
  const USE = 'http-request cache-use pages';
  const STORE = 'http-response cache-store pages';
  const AUTHORIZED = { headerRegex: { authorization: '' } };
  const ANONYMOUS = except(AUTHORIZED);
  const importRules = (backend: string, frontend = ''): Promise<TextResult> =>
    importHaproxy(`cache pages | total-max-size 4 | max-age 240 | cache off | max-age 0
      defaults | mode http | frontend web | bind :80
      ${frontend} | default_backend app | backend app | ${backend} | server a 127.0.0.1:81`);

  it.each<[string, string, object]>([
    [`filter cache pages | ${USE} | ${STORE}`, '', ANONYMOUS],
    ['', `${USE} | ${STORE}`, ANONYMOUS],
    [`${USE} if { path /a } | ${STORE} if { status 200 }`, '', { ...PLAIN, when: { path: '/a', not: [AUTHORIZED] } }],
    [`http-request allow if { path /a } | ${USE} | ${STORE}`, '', except({ path: '/a' }, AUTHORIZED)],
    [
      `http-request set-var(txn.path) path | ${USE} | ${STORE} unless { var(txn.path) -m str /a }`,
      '',
      except({ path: '/a' }, AUTHORIZED),
    ],
    [`${USE} | http-response set-header Cache-Control max-age=60 | ${STORE}`, '', ANONYMOUS],
    [`${USE} | ${STORE} | http-response set-header Cache-Control private`, '', ANONYMOUS],
  ])('translates the cache of the backend "%s" or the frontend "%s"', async (backend, frontend, filter) => {
    const result = await importRules(backend, frontend);
    expect(cachesOf(result)).toEqual([[filter]]);
    expect(result.directives('unsupported', 'unsafe')).toEqual([]);
    expect(result.outcomeOf('total-max-size')).toContain('cacheMaxBytes');
  });

  it.each([
    [USE, ''],
    [STORE, USE],
    [`${USE} if { ssl_fc_cipher a } | ${STORE}`, ''],
    [`${USE} | ${STORE} unless { res.hdr(x-private) -m found }`, ''],
    [`${USE} | http-response allow if { res.hdr(x-private) -m found } | ${STORE}`, ''],
    [`${USE} unless { req.hdr(x-key) -m found } | http-request del-header x-key | ${STORE}`, ''],
    [`http-request set-header Host %[req.cook(site)] | ${USE} | ${STORE}`, ''],
    [`${USE} | http-response set-header Cache-Control private | ${STORE}`, ''],
    ['http-request del-header X-Key', `${USE} unless { req.hdr(x-key) -m found } | ${STORE}`],
    [`${USE} | http-request del-header Authorization | ${STORE}`, ''],
    ['http-request del-header Authorization', `${USE} | ${STORE}`],
    [`${USE} | http-response del-header Cache-Control | ${STORE}`, ''],
    ['http-request cache-use off | http-response cache-store off', ''],
    ['http-response add-header Vary Cookie', `${USE} | ${STORE}`],
  ])('emits no cache filter for the backend "%s" and the frontend "%s"', async (backend, frontend) => {
    const result = await importRules(backend, frontend);
    expect(cachesOf(result)).toEqual([[]]);
    expect(result.outcomeOf('cache-use')).toMatch(/^unsupported: .*no cache filter/);
  });
});
