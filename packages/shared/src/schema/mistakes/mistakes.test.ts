/** Tests that likely mistakes get a warning or a remedy, and that similar correct values get none. */
import { expect, it } from 'vitest';
import { errorText } from '../../errors.ts';
import { FIELDS, FILTERS } from '../../remedies/other-names.ts';
import { rewordMessage } from '../../stored-texts.ts';
import { nodeAt, type SchemaNode, tagsOf } from '../../traversal.ts';
import { canonicalize, parseYaml } from '../../yaml/index.ts';
import { ConfigSchema, findMistakes, validateConfig } from '../index.ts';

function messagesOf(yaml: string): string[] {
  try {
    const result = validateConfig(canonicalize(ConfigSchema, parseYaml(yaml)).value);
    // An error can be reworded twice on its way to the client.
    const found = result.ok
      ? findMistakes(result.config, { readSecret: ({ value }) => value })
      : result.errors.map(rewordMessage).map(rewordMessage);
    return found.map(({ message }) => message);
  } catch (error) {
    return [errorText(error)];
  }
}

const site = (routeFields: string, poolFields = ''): string =>
  `listeners: [{ name: web, port: 80, protocol: http, routes: [{ ${routeFields} }] }]\npools: [{ name: a, ${poolFields} }]\n`;
const route = (fields: string): string => site(`pool: a, ${fields}`);
const pool = (fields: string): string => site('pool: a', fields);
const header = (value: string): string => route(`filters: [{ type: headers, request: { set: { A: "${value}" } } }]`);
const users = (value: string): string =>
  `${route('filters: [{ type: basic-auth, users: u }]')}secrets: [{ name: u, value: "${value}" }]`;

it.each([
  ['use a filter of type headers', route('headers: { set: { A: "%{clientIp}" } }')],
  ['use %{clientIp} in a filter of type headers', route('headers: { set: { A: $remote_addr } }')],
  ['use %{target} in redirect.location', site('redirect: { host: b, path: /$request_uri }')],
  ['use %{header.user-agent}', header('$http_user_agent')],
  ['of HAProxy', header('%[src]')],
  ['of Caddy', header('{remote_host}')],
  ['of Envoy', header('%REQ(x-a)%')],
  ['ignores line 1', users('alice:plain')],
  ['put a URL in redirect.location', site('redirect: { host: "https://b" }')],
  ['redirected forever', site('redirect: { scheme: http }')],
  ['redirected forever', site('match: { host: b }, redirect: { location: "http://b%{target}" }')],
  ['redirected forever', site('match: { pathPrefix: /a }, redirect: { path: /a/b }')],
  ['30s or 30ms', route('timeouts: { requestMs: 30 }')],
  ['10MB or 10B', route('maxRequestBodyBytes: 10')],
  ['write GET', route('match: { method: get }')],
  ['use pathRegex', route('match: { path: "/users/:id" }')],
  ['the condition query', route('match: { path: "/a?b=c" }')],
  ['requests end after 60s', pool('upstream: { responseTimeoutMs: 5m }')],
  ['back to listener "web"', pool('backends: ["localhost:80"]')],
  ['plain HTTP on port 443', pool('backends: ["b:443"]')],
  ['set upstream.responseTimeoutMs', pool('retry: { on: [timeout] }')],
  ['rendezvous or maglev', pool('hash: { on: path }')],
  ['needs quotes', 'host: *.example.com'],
  ['needs quotes', 'a: %{host}'],
  ['space after the colon', 'listeners:\n  - name: a\n    port:8080\n    protocol: http'],
  ['space after the colon', pool('health: { port:8080 }')],
  ['must begin with "/"', pool('health: { path: ready }')],
  ['one route for each', route('match: { host: [a, b] }')],
  ['{ location: URL }', site('redirect: "https://b"')],
  ['the name of a secret', route('filters: [{ type: basic-auth, users: ["a:b"] }]')],
  ['write 5s', pool('health: { intervalMs: 5 }')],
  ['use pools[].health', pool('healthCheck: {}')],
  ['use pools[].backends', pool('servers: []')],
  ['use pools[].affinity', pool('sticky: true')],
  ['use "least-connections"', pool('algorithm: least_conn')],
  ['use a filter of type compress', route('filters: [{ type: gzip }]')],
  ['need no setting', route('websocket: true')],
  ['certFile', 'listeners: [{ name: a, port: 1, protocol: https, tls: { cert: a.pem } }]'],
  ['setting of each node', 'fileRoots: []'],
  ['use listeners[].routes', 'routes: []'],
  ['did you mean "backends"', pool('backend: []')],
])('reports "%s" once for %j', (expected, yaml) => {
  const text = messagesOf(yaml).join('\n');
  expect(text.split(expected), text).toHaveLength(2);
});

it.each([
  header('%{host} $5 $metadata {id} %C3%A4'),
  users(`alice:{SHA}${'a'.repeat(27)}=`),
  site('redirect: { scheme: https }'),
  site('redirect: { host: b/prefix }'),
  site('match: { host: b }, redirect: { host: b }').replace('80', '8080'),
  site('redirect: { location: "//b/" }'),
  site('match: { path: /a }, redirect: { path: /a/ }'),
  site('match: { pathPrefix: /a }, redirect: { path: /ab }'),
  site('match: { pathPrefix: /a }, pool: a }, { redirect: { path: /a }'),
  site('match: { method: POST }, redirect: { path: /, status: 303 }'),
  site('pool: a, timeouts: { requestMs: 5m }', 'upstream: { responseTimeoutMs: 5m }'),
  pool('backends: ["localhost:8080", "b:80"], upstream: { connectTimeoutMs: 300 }'),
])('has no warning for %j', (yaml) => {
  expect(messagesOf(yaml)).toEqual([]);
});

it('suggests only fields and filters that exist', () => {
  const at = (path: string): SchemaNode => nodeAt(ConfigSchema as object, path.replaceAll('[]', '[0]'));
  expect(Object.keys(FIELDS).filter((path) => Object.keys(at(path)).length === 0)).toEqual([]);
  expect(tagsOf(at('listeners[].filters[]'))).toEqual(expect.arrayContaining(Object.keys(FILTERS)));
});
