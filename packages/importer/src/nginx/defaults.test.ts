/** Tests that the import carries over what nginx does without being configured to. */
import { expect, it } from 'vitest';
import { importText } from '../testing.ts';

const PASS = 'location / { proxy_pass http://app; }';
const TYPES = 'types { text/javascript js; } default_type a/b;';

async function importNginx(text: string) {
  const result = await importText({ 'nginx.conf': text }, { format: 'nginx' });
  return { ...result, listener: result.document.listeners![0]! };
}

it.each([
  [PASS, { request: true, response: true }],
  ['root /srv; try_files $uri @a; location @a { proxy_pass http://app; }', { request: true, response: true }],
  [`proxy_buffering off; ${PASS}`, { request: true }],
  [`proxy_max_temp_file_size 0; ${PASS}`, { request: true }],
  [`proxy_request_buffering off; ${PASS}`, { response: true }],
  [`proxy_buffering off; proxy_request_buffering off; ${PASS}`, undefined],
  ['location / { grpc_pass app:9000; }', undefined],
])('imports the buffering of %s', async (server, buffering) => {
  expect((await importNginx(`server { ${server} }`)).listener.routes![0]!.buffering).toEqual(buffering);
});

it.each([
  [`server { ${PASS} }`, true, 0],
  [`underscores_in_headers on; server { ${PASS} }`, false, 0],
  [`underscores_in_headers on; server { underscores_in_headers off; ${PASS} }`, true, 0],
  [`server { ignore_invalid_headers off; ${PASS} }`, false, 0],
  [`server { return 404; } server { server_name a; underscores_in_headers on; ${PASS} }`, false, 0],
  [`server { underscores_in_headers on; ${PASS} } server { server_name a; ${PASS} }`, true, 1],
])('sets dropUnderscoreHeaders for %s to %s', async (text, drops, unsupported) => {
  const { listener, directives } = await importNginx(text);
  expect(listener.dropUnderscoreHeaders).toBe(drops);
  expect(directives('unsupported')).toHaveLength(unsupported);
});

it.each([
  [TYPES, '= /a.JS {', 'text/javascript'],
  [TYPES, '/a.js {', 'text/javascript'],
  [TYPES, '~ \\.js$ {', 'text/javascript'],
  [TYPES, '= /a { rewrite ^ /b.js;', 'text/javascript'],
  [TYPES, '= /a.js { types { }', 'a/b'],
  [TYPES, '= /a.css {', 'a/b'],
  [TYPES, '= /a.js/b {', 'a/b'],
  [TYPES, '~ /a|\\.js$ {', 'a/b'],
  [`include /missing/mime.types; ${TYPES}`, '= /a.css {', 'text/css'],
  ['', '= /a.json {', 'application/json'],
])('with "%s", gives the returned text of location %s the type %s', async (http, location, type) => {
  const { listener } = await importNginx(`${http} server { location ${location} return 200 text; } }`);
  expect(listener.routes![0]!.respond?.headers).toEqual({ 'Content-Type': type });
});

it.each([
  ['location / { try_files $uri /app.html =404; } location = /app.html { deny all; }', true],
  ['location / { } if ($request_uri ~ html$) { return 404; }', true],
  ['location / { try_files $uri /app.html; } location = /app.html { internal; }', false],
  ['location / { } location ~ php$ { deny all; }', false],
])('reports whether a rule also refuses the main page of %s', async (server, isRefused) => {
  const { findings } = await importNginx(`server { root /srv; ${server} }`);
  expect(JSON.stringify(findings).includes('as an index or fallback too')).toBe(isRefused);
});
