/** Sends real requests through a proxy that is configured with translated Kubernetes Ingresses. */
import { createHash } from 'node:crypto';
import { routeSpec } from '@flotilla/shared/schema';
import type { OutgoingHttpHeaders } from 'node:http';
import {
  backendSpec,
  httpGet,
  InProcessProxy,
  poolSpec,
  routingSnapshot,
  startHttpBackend,
  type TestBackend,
} from '@flotilla/dataplane/testing';
import {
  classManifest,
  ingressManifest as ingress,
  type Manifest,
  secretManifest,
  translateIngressManifests,
} from '@flotilla/kubernetes/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';

const HASH = `{SHA}${createHash('sha1').update('secret').digest('base64')}`;
const ALICE = { authorization: `Basic ${btoa('alice:secret')}` };
const SNIPPET = { 'configuration-snippet': 'deny all;' };
const BLOG = { namespace: 'blog' };
const defaultBackend = (name: string) => ({ defaultBackend: { service: { name, port: { name: 'web' } } } });

const backends = new Map<string, TestBackend>();

beforeAll(async () => {
  for (const name of ['a', 'b']) {
    const backend = await startHttpBackend(name, ({ url, headers }, response) =>
      response.end([name, url, headers['x-user'] ?? []].flat().join(' ')),
    );
    backends.set(name, backend);
  }
  const auth = await startHttpBackend('auth', ({ headers }, response) => {
    const user = `alice@${String(headers['x-original-url'])}`;
    response.writeHead(headers.cookie === 'session' ? 200 : 401, { 'x-user': user }).end();
  });
  backends.set('auth', auth);
});
afterAll(() => Promise.all(backends.values().map((backend) => backend.close())));

/** Starts the listener on port 80. Returns a function that requests `HOST/PATH`. */
async function start(manifests: readonly Manifest[]) {
  const { config, endpointSources } = translateIngressManifests(manifests);
  const proxy = new InProcessProxy(
    routingSnapshot({
      listeners: config.listeners.map((listener) => ({ ...listener, routes: listener.routes.map(routeSpec) })),
      pools: endpointSources.map(({ pool, service }, slot) =>
        poolSpec(pool, { backends: [backendSpec('b1', { port: backends.get(service)!.port, slot })] }),
      ),
      secrets: Object.fromEntries(config.secrets.map(({ name, value }) => [name, value])),
    }),
  );
  await proxy.listen();
  onTestFinished(() => proxy.close());
  return (url: string, headers: OutgoingHttpHeaders = {}) => {
    const at = url.indexOf('/');
    return httpGet(proxy.port, { path: url.slice(at), headers: { host: url.slice(0, at), ...headers } });
  };
}

/** The expected result of a URL is the Service and the target that it received, or a status and its location. */
type Case = [title: string, manifests: Manifest[], results: Record<string, string>, headers?: OutgoingHttpHeaders];

const rewriting = (rule: string, target: string) =>
  ingress('app', [rule], { annotations: { 'rewrite-target': target } });

test.each<Case>([
  [
    'prefers exact paths, then longer ones',
    [
      ingress('app', [
        'x.test /foo Prefix a',
        'x.test /foo Exact b',
        'x.test /foo/bar/ Prefix b',
        'x.test /img Other b',
      ]),
    ],
    {
      'x.test/foo': 'b /foo',
      'x.test/foo/': 'a /foo/',
      'x.test/foo/bar': 'b /foo/bar',
      'x.test/foo/barn': 'a /foo/barn',
      'x.test/imgs': 'b /imgs',
      'x.test/food': '404',
      'x.test/FOO': '404',
      'y.test/foo': '404',
    },
  ],
  [
    'redirects to a path with a final slash, before shorter paths and restrictions',
    [
      ingress('app', ['x.test / Prefix a', 'x.test /gra Other a', 'x.test /grafana/ Other b', 'x.test /one/ Exact b']),
      ingress('closed', ['x.test /admin/ Other b'], { annotations: SNIPPET }),
    ],
    {
      'x.test/grafana': '301 http://x.test/grafana/',
      'x.test:8080/grafana?a=1&b': '301 http://x.test:8080/grafana/?a=1&b',
      'x.test/grafana/': 'b /grafana/',
      'x.test/grafanas': 'a /grafanas',
      'x.test/one': '301 http://x.test/one/',
      'x.test/admin': '301 http://x.test/admin/',
      'x.test/admin/': '503',
    },
  ],
  [
    'adds no final slash if a rule has the path without it, or if the host uses expressions',
    [
      ingress('slash', ['x.test /a/ Other b', 'x.test /b/ Other b', 'x.test /c/ Other b', 'x.test /d/ Exact b']),
      ingress('bare', ['x.test /a Exact a', 'x.test /b Prefix a', 'x.test /c Other a', 'x.test /d/ Prefix a']),
      ingress('regex', ['y.test /a/ Other b'], { annotations: { 'use-regex': 'true' } }),
    ],
    { 'x.test/a': 'a /a', 'x.test/b': 'a /b', 'x.test/c': 'a /c', 'x.test/d': 'a /d', 'y.test/a': '404' },
  ],
  [
    'matches one label with a wildcard, and never passes a request on to a less specific host',
    [ingress('app', ['www.x.test /only', '*.x.test /w Prefix b', '- / Prefix a'])],
    {
      'one.x.test/w': 'b /w',
      'one.two.x.test/w': 'a /w',
      'x.test/w': 'a /w',
      'www.x.test/w': '404',
      'one.x.test/': '404',
    },
  ],
  [
    'uses default backends for the hosts of their Ingress, or else for unknown hosts',
    [ingress('all', [], { spec: defaultBackend('a') }), ingress('x', ['x.test /a'], { spec: defaultBackend('b') })],
    { 'x.test/other': 'b /other', 'x.test/a': 'a /a', 'y.test/': 'a /' },
  ],
  [
    "keeps namespaces out of each other's hosts",
    [
      ingress('shop', ['x.test /a', '*.w.test /a', 'old.v.test /a']),
      ingress('blog', ['x.test /b Prefix b', 'new.w.test / Prefix b', '*.v.test / Prefix b', '- / Prefix b'], BLOG),
    ],
    {
      'x.test/b': '404',
      'X.test./b': '404',
      'new.w.test/a': 'a /a',
      'old.v.test/': '404',
      'new.v.test/': 'b /',
      'z.test/': 'b /',
    },
  ],
  [
    'assigns and shares hosts as the class specifies',
    [
      classManifest({ 'flotilla.dev/host-owners': '*.x.test=blog, y.test=shop, y.test=blog, unused.test=blog' }),
      ingress('shop', ['www.x.test', 'y.test', '-']),
      ingress('blog', ['www.x.test / Prefix b', 'y.test /b Prefix b'], BLOG),
    ],
    { 'www.x.test/': 'b /', 'y.test/': 'a /', 'y.test/b': 'b /b', 'unused.test/': '404', 'z.test/': 'a /' },
  ],
  [
    'closes only the paths of a refused Ingress or a missing Service',
    [
      ingress('site', ['x.test', 'x.test /gone Prefix missing']),
      ingress('admin', ['x.test /admin'], { annotations: SNIPPET }),
      ingress('lookahead', ['y.test /api/(?!x).* Other'], { annotations: { 'use-regex': 'true' } }),
      ingress('other', ['y.test']),
    ],
    {
      'x.test/': 'a /',
      'x.test/admin/x': '503',
      'x.test//admin': '503',
      'x.test/gone': '503',
      'y.test/api/y': '503',
      'y.test/b': 'a /b',
    },
  ],
  [
    'closes a whole host that needs client certificates',
    [
      ingress('site', ['x.test', 'y.test']),
      ingress('admin', ['x.test /admin'], { annotations: { 'auth-tls-secret': 'ca' } }),
    ],
    { 'x.test/': '503', 'y.test/': 'a /' },
  ],
  [
    'lets the main Ingress serve the paths of an older canary',
    [
      ingress('canary', ['x.test /app Other b', 'x.test /new Prefix b'], { annotations: { canary: 'true' } }),
      ingress('main', ['x.test /app', 'x.test']),
    ],
    { 'x.test/app': 'a /app', 'x.test/new': '503' },
  ],
  [
    'rewrites with groups, and treats all paths of that host as expressions',
    [
      rewriting('x.test /my-app(/|$)(.*) Prefix', '/$2'),
      ingress('other', [
        'x.test /exact Exact b',
        'y.test /exact Exact b',
        'x.test /a/(.) Other',
        'x.test /a/b/c Other b',
      ]),
    ],
    {
      'x.test/my-app': 'a /',
      'x.test/MY-APP/a%20b?c=d': 'a /a%20b?c=d',
      'x.test/my-apps': '404',
      'x.test/EXACTLY': 'b /EXACTLY',
      'x.test/a/b/c': 'b /a/b/c',
      'y.test/exactly': '404',
    },
  ],
  ['keeps the path if it equals rewrite-target', [rewriting('x.test', '/')], { 'x.test/a/b': 'a /a/b' }],
  ['replaces the whole path', [rewriting('x.test /a', '/b?c=1')], { 'x.test/a/x?d=2': 'a /b?c=1&d=2' }],
  [
    'does not expand variables of Flotilla in annotations',
    [rewriting('x.test /(a) Other', '/%{clientIp}%$1')],
    { 'x.test/a': 'a /%25{clientIp}%25a' },
  ],
  [
    'redirects if rewrite-target is a URL',
    [
      rewriting('x.test /original', 'https://y.test/$1'),
      ingress('bare', [], {
        annotations: { 'rewrite-target': 'https://y.test/' },
        spec: { rules: [{ host: 'z.test' }] },
      }),
    ],
    { 'x.test/original/other': '302 https://y.test/', 'z.test/?a': '302 https://y.test/?a' },
  ],
  [
    'redirects to HTTPS before the certificate exists, except for ACME challenges',
    [
      ingress('site', ['x.test'], { spec: { tls: [{ hosts: ['x.test'], secretName: 'pending' }] } }),
      ingress('solver', ['x.test /.well-known/acme-challenge/t-1 Exact b']),
      ingress('plain', ['x.test /plain'], { annotations: { 'ssl-redirect': 'false' } }),
      ingress('forced', ['y.test'], { annotations: { 'force-ssl-redirect': 'true' } }),
    ],
    {
      'x.test/a/?b': '308 https://x.test/a/?b',
      'x.test/.well-known/acme-challenge/t-1': 'b /.well-known/acme-challenge/t-1',
      'x.test/plain': 'a /plain',
      'y.test/': '308 https://y.test/',
    },
  ],
  [
    'checks the address of the client, not X-Forwarded-For',
    [
      ingress('x', ['x.test'], { annotations: { 'whitelist-source-range': '10.0.0.0/8' } }),
      ingress('y', ['y.test'], { annotations: { 'allowlist-source-range': '10.0.0.0/8, 127.0.0.1,' } }),
      ingress('z', ['z.test'], { annotations: { 'denylist-source-range': '127.0.0.0/8' } }),
    ],
    { 'x.test/': '403', 'y.test/': 'a /', 'z.test/': '403' },
    { 'x-forwarded-for': '10.0.0.1' },
  ],
  [
    'checks passwords from both kinds of Secrets',
    [
      secretManifest('file', { auth: `alice:${HASH}\n` }),
      secretManifest('map', { alice: `${HASH}\n` }),
      secretManifest('file', { auth: `bob:${HASH}\n` }, 'blog'),
      ingress('x', ['x.test'], { annotations: { 'auth-type': 'basic', 'auth-secret': 'shop/file' } }),
      ingress('y', ['y.test'], {
        annotations: { 'auth-type': 'basic', 'auth-secret': 'map', 'auth-secret-type': 'auth-map' },
      }),
      ingress('z', ['z.test'], { ...BLOG, annotations: { 'auth-type': 'basic', 'auth-secret': 'file' } }),
    ],
    { 'x.test/': 'a /', 'y.test/': 'a /', 'z.test/': '401' },
    ALICE,
  ],
  [
    'asks a Service, or the backend of a path on the same host, for authentication',
    [
      ingress('x', ['x.test'], {
        annotations: { 'auth-url': 'http://auth.blog.svc.cluster.local/', 'auth-response-headers': 'X-User' },
      }),
      ingress('y', ['y.test'], {
        annotations: { 'auth-url': 'https://$host/oauth2/auth', 'auth-response-headers': 'X-User' },
      }),
      ingress('proxy', ['y.test /oauth2 Prefix auth']),
    ],
    { 'x.test/p?q': 'a /p?q alice@http://x.test/p?q', 'y.test/': 'a / alice@http://y.test/' },
    { cookie: 'session', 'x-user': 'forged' },
  ],
])('%s', async (_, manifests, expected, headers) => {
  const get = await start(manifests);
  const results: Record<string, string> = {};
  for (const url of Object.keys(expected)) {
    const { status, body, headers: received } = await get(url, headers);
    results[url] = status === 200 ? body : `${status} ${received.location ?? ''}`.trim();
  }
  expect(results).toEqual(expected);
});

test('redirects to auth-signin with the original URL and with CORS headers', async () => {
  const annotations = {
    'auth-url': 'http://auth/',
    'auth-signin': 'https://$host/start',
    'enable-cors': 'true',
    'cors-allow-origin': 'https://app.test',
  };
  const get = await start([ingress('app', ['x.test'], { annotations })]);
  expect((await get('x.test/a?b=1&c', { accept: 'text/html', origin: 'https://app.test' })).headers).toMatchObject({
    location: 'https://x.test/start?rd=http://x.test/a%3Fb%3D1%26c',
    'access-control-allow-origin': 'https://app.test',
  });
});

test('rejects bodies above 1 MiB by default', async () => {
  const get = await start([ingress('app', ['x.test'])]);
  expect((await get('x.test/', { 'content-length': 1_048_577 })).status).toBe(413);
});
