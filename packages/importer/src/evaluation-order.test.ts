/** Tests rules whose result depends on when the original evaluates them. The expectations follow HAProxy and nginx. */
import { describe, expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText } from './testing.ts';

const haproxy = (...rules: string[]) =>
  importHaproxy(
    `listen f | mode http | bind :80 | server s 127.0.0.1:9001 | http-request ${rules.join(' | http-request ')}`,
  );
const nginx = (server: string, http = '') =>
  importText({ 'nginx.conf': `${http} server { ${server} }` }, { format: 'nginx' });

const SAVE = ['set-var(txn.a) req.fhdr(x-a)', 'del-header x-a'];
const PASS = 'proxy_pass http://app;';
const AUTH = `location = /auth { internal; ${PASS} } location / { auth_request /auth; auth_request_set $user $upstream_http_user;`;
const REFUSE = `if ($m) { return 403; } location / { ${PASS} }`;

describe('the order of HAProxy rules', () => {
  it.each([
    ['set-header X-B %[var(txn.a)]', SAVE, 'unsupported'],
    ['set-header X-Role admin unless { var(txn.a) -m found }', SAVE, 'unsupported'],
    ['set-header X-B 1 if { req.fhdr(x-a) -m sub b }', ['set-header X-A b if { path /b }'], 'translated'],
    ['del-header X-T', ['set-path /%[req.fhdr(x-t)]%[path]'], 'unsafe'],
    ['replace-path ^/(.*) /public/\\1', ['replace-path ^/api/(.*) /\\1'], 'unsafe'],
    ['replace-path (.*) /public\\1', ['set-query a=1'], 'unsafe'],
    ['replace-path ^/c/(.*) /d/\\1', ['replace-path ^/a/(.*) /b/\\1'], 'translated'],
    ['set-path /public%[path] unless { req.hdr_val(x-n) gt 5 }', [], 'unsafe'],
    ['set-path /public%[path] if { path_beg /b }', ['replace-path ^/a/?(.*) /\\1'], 'unsafe'],
    ['replace-path (.*)htm$ \\1html', ['set-path /index if { path / }'], 'translated'],
    ['set-header X-B %[base]', ['set-path /a'], 'unsupported'],
    ['set-header X-B %[query]', ['set-query a'], 'unsupported'],
    ['set-uri %[path,regsub(^/a,/b)]', [], 'different'],
    ['deny unless { var(txn.a) -m bool }', ['set-var(txn.a) str(false)'], 'translated'],
  ])('reports `%s` after %j as %s', async (rule, earlier, outcome) => {
    expect((await haproxy(...earlier, rule)).outcomeOf(rule).split(':')[0]).toBe(outcome);
  });

  it.each(['replace-path /N(/)?(.*) /\\2 if { path_beg /N }', 'replace-path /N/(.*) /\\1'])(
    'closes only the paths that two rules like `%s` rewrite',
    async (rule) => {
      const { document } = await haproxy(...['a', 'b', 'c'].map((name) => rule.replaceAll('N', name)));
      const closed = (document.listeners?.[0]?.filters ?? []).map(({ when }) => new RegExp(when?.pathRegex ?? ''));
      const paths = ['/x', '/a/x', '/b/x', '/c/x', '/a/b/x', '/b/c/x'];
      expect(paths.filter((path) => closed.some((regex) => regex.test(path)))).toEqual(['/a/b/x', '/b/c/x']);
    },
  );

  it('keeps a header for the backend out of an earlier redirect', async () => {
    const { document } = await haproxy('redirect location /%[hdr(x-k)] if { path /k }', 'set-header X-K secret');
    expect(document.listeners?.[0]?.filters).toBeUndefined();
  });

  it("keeps a backend's header out of the frontend's responses", async () => {
    const frontend = `frontend f | bind :80 | http-request ${SAVE[0]} | http-response set-header X-B %[var(txn.a)]`;
    const backend = 'backend b | http-request set-header X-A secret | server s 127.0.0.1:9001';
    expect((await importHaproxy(`${frontend} | default_backend b | ${backend}`)).outcomeOf('X-B')).toMatch(
      /^unsupported/,
    );
  });

  it('denies by a header before another spelling of it is removed', async () => {
    const { document } = await haproxy('del-header X_A', 'deny if { hdr(x-a) -m found }');
    expect(document.listeners?.[0]?.routes?.[0]?.respond?.status).toBe(403);
  });
});

describe('the order of nginx directives', () => {
  it('keeps the variables that the location of auth_request sets', async () => {
    const { yaml } = await nginx(
      `set $r admin; ${AUTH.replace('internal', 'set $r guest')} proxy_set_header X-B $r; ${PASS} }`,
    );
    expect(yaml).toContain('X-B: guest');
  });

  it.each([
    [`${AUTH} proxy_set_header X-B $m; ${PASS} }`, 'map $user $m { ann guest; default admin; }', 'unsupported'],
    [`${AUTH} try_files /nonexistent @a; } location @a { proxy_set_header X-B $user; ${PASS} }`, '', 'unsupported'],
    [`location / { proxy_set_header Origin ""; add_header X-B $http_origin; ${PASS} }`, '', 'different'],
  ])('reports the header that it cannot compute in %s', async (server, http, outcome) => {
    expect((await nginx(server, http)).outcomeOf('X-B').split(':')[0]).toBe(outcome);
  });

  it.each([
    [
      `if ($uri = /a) { return 403; } location = /a { ${PASS} } location / { try_files /nonexistent /a; }`,
      '',
      '403 app 403',
    ],
    [`location / { if ($cookie_s != ok) { return 302 /login; } ${PASS} }`, '', '400 /login app'],
    [`location / { set $ARGS a; ${PASS} }`, '', '403'],
    [REFUSE, 'geo $m { default 0; default 1; }', '403'],
    [REFUSE, 'geo $m { 10.0.0.1 0; 10.0.0.1/32 1; }', '403 app'],
    [`set $a $m; set $v 1; ${REFUSE}`, 'map $v $m { volatile; 1 1; }', '403'],
    [`set $m ""; set $a $n; ${REFUSE}`, 'map $http_a $n { ~(?<m>bad) 1; }', '403 403'],
    [`if ($uri = /auth) { return 401; } ${AUTH} ${PASS} }`, '', '401 404 403'],
    ['return 403;', `server { server_name a.test; location / { ${PASS} } }`, '403 app'],
    ['rewrite ^ /a/b break; location /a/ { proxy_pass http://app/x/; }', '', '/a/b'],
  ])('routes %s with "%s" to %s', async (server, http, expected) => {
    const routes = (await nginx(server, http)).document.listeners?.[0]?.routes ?? [];
    const actions = routes.map((it) => it.rewrite?.path ?? it.pool ?? it.redirect?.location ?? it.respond?.status);
    expect(actions.join(' ')).toBe(expected);
  });
});
