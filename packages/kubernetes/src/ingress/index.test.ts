/** Tests the resources, statuses and warnings for Ingresses. `packages/node/src/ingress.test.ts` sends requests. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO, rounds } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import {
  classManifest,
  ingressManifest as ingress,
  type Manifest,
  secretManifest,
  translateIngressManifests as translate,
} from '../testing/ingress.ts';

const IS_DEFAULT = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
const NO_CLASS = { ingressClassName: undefined };

const tlsSecret = (name: string, { certPem, keyPem } = CERTIFICATE_ONE, namespace = 'shop') =>
  secretManifest(name, { 'tls.crt': certPem, 'tls.key': keyPem }, namespace);
const tls = (secretName: string, ...hosts: string[]) => ({ tls: [{ secretName, hosts }] });
const annotated = (annotations: Record<string, string>, rule = 'x.test') =>
  translate([ingress('app', [rule], { annotations })]);

function statuses(manifests: readonly Manifest[]) {
  const translation = translate(manifests);
  const names = translation.resources.filter(({ kind }) => kind === 'address').map(({ name }) => name);
  const updates = translation.updates(
    { addresses: Object.fromEntries(names.map((name) => [name, '10.0.0.1'])), rejected: [] },
    '',
  );
  return Object.fromEntries(updates.flatMap(({ object, status }) => (status ? [[object.metadata.name, status]] : [])));
}

describe('classes', () => {
  const served = { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } };
  const ingresses = [
    ingress('field', ['a.test']),
    ingress('annotation', ['b.test'], { spec: NO_CLASS, annotations: { 'kubernetes.io/ingress.class': 'flotilla' } }),
    ingress('none', ['c.test'], { spec: NO_CLASS }),
    ingress('foreign', ['d.test'], { spec: { ingressClassName: 'nginx' } }),
  ];

  test.each([
    ['no default class', [classManifest(), classManifest({}, 'nginx', 'other')], ['field', 'annotation']],
    ['our default class', [classManifest(IS_DEFAULT)], ['field', 'annotation', 'none']],
    [
      'a newer default class',
      [classManifest(IS_DEFAULT), classManifest(IS_DEFAULT, 'nginx', 'other')],
      ['field', 'annotation'],
    ],
    ["another controller's class", [classManifest(IS_DEFAULT, 'flotilla', 'other')], []],
  ])('selects Ingresses with %s', (_, classes, names) => {
    expect(statuses([...classes, ...ingresses])).toEqual(Object.fromEntries(names.map((name) => [name, served])));
  });

  test('gives no address to Ingresses that were always refused or have moved to another controller', () => {
    const moved = { ...ingresses[3]!, status: served };
    const refused = ingress('refused', ['a.test'], { annotations: { 'configuration-snippet': 'deny all;' } });
    expect(statuses([moved, refused])).toEqual({ foreign: { loadBalancer: {} }, refused: { loadBalancer: {} } });
  });

  test.each([
    [{ 'flotilla.dev/address-range': 'dmz' }, { family: 'ipv4', range: 'dmz' }],
    [{ 'flotilla.dev/addresses': 'FD00::0:5' }, { family: 'ipv6', required: 'fd00::5' }],
    [{ 'flotilla.dev/ip-family': 'IPv6' }, { family: 'ipv6' }],
  ])('requests the address for %j', (annotations, value) => {
    expect(translate([classManifest(annotations)]).resources[0]?.value).toEqual(value);
  });
});

describe('certificates', () => {
  const chosen = (manifests: readonly Manifest[]) => {
    const { config, resources } = translate(manifests);
    const ownerOf = (name = '') => resources.find((resource) => resource.name === name)?.object;
    const { certificates = [], certificateByName = {} } = config.listeners[1]?.tls ?? {};
    const byName = Object.entries(certificateByName).map(([host, name]) => [host, ownerOf(name)]);
    return { default: ownerOf(certificates[0]), ...Object.fromEntries(byName) };
  };

  test("binds a certificate only to its namespace's hosts, whatever the TLS hosts and its own names are", () => {
    expect(
      chosen([
        tlsSecret('one'),
        tlsSecret('two', CERTIFICATE_TWO, 'blog'),
        tlsSecret('fallback', CERTIFICATE_TWO, 'system'),
        classManifest({ 'flotilla.dev/default-certificate': 'system/fallback' }),
        ingress('shop', ['shop.x.test', 'plain.x.test'], { spec: tls('one', 'shop.x.test') }),
        ingress('blog', ['*.x.test', 'shop.x.test'], {
          namespace: 'blog',
          spec: tls('two', '*.x.test', 'shop.x.test'),
        }),
        ingress('borrower', ['b.test'], { namespace: 'blog', spec: tls('one', 'b.test') }),
      ]),
    ).toEqual({
      default: 'Secret system/fallback',
      'shop.x.test': 'Secret shop/one',
      'plain.x.test': 'Secret system/fallback',
      '*.x.test': 'Secret blog/two',
    });
  });

  test('keeps the other certificates if one does not match its key', () => {
    const manifests = [
      tlsSecret('broken', { ...CERTIFICATE_ONE, keyPem: CERTIFICATE_TWO.keyPem }),
      tlsSecret('one'),
      ingress('broken', ['a.test'], { spec: tls('broken', 'a.test') }),
      ingress('valid', ['b.test'], { spec: tls('one') }),
    ];
    expect(chosen(manifests)).toEqual({ default: 'Secret shop/one', 'b.test': 'Secret shop/one' });
    expect(translate(manifests).warnings).toEqual([expect.stringMatching(/^broken InvalidCertificate: .*tls.key/)]);
  });

  test.each([
    ['tls', []],
    ['https', [tlsSecret('one'), ingress('site', ['a.test'], { spec: tls('one', 'a.test') })]],
  ])('passes a host through on a %s listener', (protocol, others) => {
    const passed = ingress('db', ['db.test'], { annotations: { 'ssl-passthrough': 'true' } });
    const [, listener] = translate([passed, ...others]).config.listeners;
    expect(listener).toMatchObject({ port: 443, protocol });
    expect(listener?.routes.filter(({ match }) => match.sni !== null)).toMatchObject([
      { match: { sni: 'db.test' }, pool: expect.stringMatching(/^shop-a-80/) },
    ]);
  });
});

describe('annotations', () => {
  test.each<[Record<string, string>, string]>([
    [{ 'configuration-snippet': 'deny all;' }, 'configuration-snippet is not supported'],
    [{ 'auth-tls-verify-client': 'on' }, 'auth-tls-verify-client is not supported'],
    [{ 'auth-type': 'digest', 'auth-secret': 'users' }, 'auth-type must be basic'],
    [{ 'auth-secret': 'users' }, 'auth-type must be basic'],
    [{ 'auth-type': 'basic', 'auth-secret': 'missing' }, 'Secret shop/missing does not exist'],
    [{ 'auth-type': 'basic', 'auth-secret': 'blog/users' }, 'a Secret in the namespace shop'],
    [{ 'enable-modsecurity': 'true' }, 'enable-modsecurity is not supported'],
    [{ satisfy: 'any' }, 'satisfy is not supported'],
    [{ 'whitelist-source-range': '10.0.0.0/8, 10.0.0.0/33' }, '"10.0.0.0/33"'],
    [{ 'whitelist-source-range': '' }, 'is empty'],
    [{ 'whitelist-source-ranges': '10.0.0.0/8' }, 'may restrict access'],
    [{ 'ingress.kubernetes.io/auth-type': 'basic' }, 'may restrict access'],
    [{ 'traefik.ingress.kubernetes.io/router.middlewares': 'auth' }, 'may restrict access'],
    [{ 'proxy-ssl-verify': 'on' }, 'may restrict access'],
    [{ 'ssl-passthrough': 'true', 'whitelist-source-range': '10.0.0.0/8' }, 'cannot apply to connections'],
    [{ 'auth-url': 'http://missing.shop.svc.cluster.local/' }, 'Service shop/missing does not exist'],
    [{ 'auth-url': 'http://missing/' }, 'Service shop/missing does not exist'],
    [{ 'auth-url': 'http://localhost/' }, 'not a loopback'],
    [{ 'auth-url': 'http://2130706433/' }, 'not a loopback'],
    [{ 'auth-url': 'http://auth/$request_uri' }, 'The only variable'],
    [{ 'auth-url': 'https://$host/oauth2/auth' }, 'needs another Ingress'],
    [{ 'auth-url': 'http://auth/', 'auth-response-headers': 'a b' }, 'copyHeaders[0]'],
    [{ 'auth-url': 'http://auth/', 'auth-signin': '/a\nb' }, 'control character'],
    [{ 'rewrite-target': '/$cookie_a' }, 'unsupported variable $cookie_a'],
    [{ 'backend-protocol': 'FCGI' }, 'backend-protocol must be'],
    [{ canary: 'true' }, 'canaries are not supported'],
  ])('refuses an Ingress with %j', (annotations, message) => {
    const { warnings, config } = annotated(annotations);
    expect(warnings).toEqual([expect.stringContaining(message)]);
    expect(config.listeners).toHaveLength(1);
    expect(config.listeners[0]?.routes.map(({ respond }) => respond?.status)).toEqual([503, 404]);
  });

  test('serves an Ingress whose unsupported annotations restrict nothing, and warns about them', () => {
    const { warnings, config } = annotated({
      'enable-modsecurity': 'false',
      'proxy-body-size': '8 MB',
      'cert-manager.io/cluster-issuer': 'ca',
    });
    expect(config.listeners[0]?.routes[0]?.pool).not.toBeNull();
    expect(warnings).toEqual([
      'app IgnoredAnnotation: proxy-body-size is ignored: it must be a size such as 8m.',
      'app IgnoredAnnotation: enable-modsecurity is not supported, and is ignored.',
    ]);
  });

  test.each<[Record<string, string>, object]>([
    [{ 'proxy-body-size': '8M' }, { maxRequestBodyBytes: 8_388_608 }],
    [{ 'proxy-body-size': '0' }, { maxRequestBodyBytes: 0 }],
    [{ 'proxy-read-timeout': '3600' }, { timeouts: { requestMs: 3_600_000, idleMs: 3_600_000, tunnelMs: 3_600_000 } }],
    [{ 'proxy-send-timeout': '604800' }, { timeouts: { requestMs: 60_000, idleMs: 86_400_000 } }],
    [{ 'enable-cors': 'true' }, { filters: [{ origins: ['*'], credentials: false }] }],
    [
      { 'enable-cors': 'true', 'cors-allow-origin': 'https://A.test:443/, ' },
      { filters: [{ origins: ['https://a.test'], credentials: true }] },
    ],
    [{ 'x-forwarded-prefix': '/app' }, { headers: { set: { 'X-Forwarded-Prefix': '/app' } } }],
    [{ 'auth-url': 'http://auth.blog' }, { filters: [{ pool: expect.stringMatching(/^blog-auth-80/) }] }],
    [{ 'auth-url': 'http://auth.blog./' }, { filters: [{ pool: expect.stringMatching(/^ingress-auth/) }] }],
    [{ 'limit-rpm': '10' }, { filters: [{ requests: 10, perMs: 60_000, burst: 50 }] }],
  ])('translates %j to a route', (annotations, route) => {
    expect(annotated(annotations).config.listeners[0]?.routes[0]).toMatchObject(route);
  });

  test.each([
    ['$host', '%{host}'],
    ['$http_host', '%{authority}'],
    ['$best_http_host', '%{authority}'],
  ])('sends %s in auth-url as %s to the backend that serves the path', (variable, host) => {
    const { config } = translate([
      ingress('app', ['x.test'], { annotations: { 'auth-url': `https://${variable}/oauth2/auth` } }),
      ingress('proxy', ['x.test /oauth2 Prefix auth']),
    ]);
    expect(config.listeners[0]?.routes.flatMap(({ filters }) => filters ?? [])).toMatchObject([
      { type: 'forward-auth', host, path: '/oauth2/auth', pool: expect.stringMatching(/^shop-auth-80/) },
    ]);
  });

  test('authenticates with the backend of a path that begins with a dot', () => {
    const app = ingress('app', ['x.test'], { annotations: { 'auth-url': 'https://$host/.auth/check' } });
    expect(translate([app, ingress('proxy', ['x.test /.auth Prefix auth'])]).warnings).toEqual([]);
  });

  test.each<[string, Record<string, string>, string | undefined]>([
    ['/o Prefix', {}, undefined],
    ['/oauth2 Exact', {}, undefined],
    ['/oauth2/(css|js) Other', { 'use-regex': 'true' }, undefined],
    ['/oauth2 Prefix', { 'permanent-redirect': 'https://y.test/' }, undefined],
    ['/oauth2/auth Exact', {}, 'forward-auth'],
    ['/oauth2/ Other', {}, 'forward-auth'],
    ['/oauth2/(auth|start)$ Other', { 'use-regex': 'true' }, 'forward-auth'],
  ])(
    'authenticates with the backend of %s and %j only if it serves the path of auth-url',
    (path, annotations, type) => {
      const { config } = translate([
        ingress('app', ['x.test'], { annotations: { 'auth-url': 'https://$host/oauth2/auth?group=a' } }),
        ingress('other', [`x.test ${path} b`], { annotations }),
      ]);
      const route = config.listeners[0]?.routes.find(
        ({ match }) => match.pathPrefix === '/' || match.pathRegex === '(?i)^/',
      );
      expect(route?.filters?.[0]?.type ?? route?.respond?.status).toBe(type ?? 503);
    },
  );

  test.each<[Record<string, string>, object]>([
    [{}, { upstream: { protocol: 'http1', tls: null, connectTimeoutMs: 5_000 }, affinity: null }],
    [
      { 'backend-protocol': 'grpc', 'proxy-connect-timeout': '1' },
      { upstream: { protocol: 'h2c', connectTimeoutMs: 1_000 } },
    ],
    [{ 'backend-protocol': 'HTTPS' }, { upstream: { tls: { verify: false } } }],
    [{ affinity: 'cookie' }, { affinity: { name: 'INGRESSCOOKIE', cookie: { path: '/v1.0' } } }],
    [
      { affinity: 'cookie', 'session-cookie-path': '/', 'session-cookie-max-age': '60' },
      { affinity: { ttlMs: 60_000, cookie: { path: '/' } } },
    ],
    [{ 'auth-url': 'https://login.test/check' }, { upstream: { tls: { verify: true, serverName: 'login.test' } } }],
  ])('translates %j to a pool', (annotations, pool) => {
    expect(annotated(annotations, 'x.test /v1.0/').config.pools[0]).toMatchObject(pool);
  });
});

test('changes only the routes of an Ingress that is added to many others', () => {
  const many = Array.from({ length: rounds(200, 5_000) }, (_, at) => ingress(`app-${at}`, [`h${at}.test /app`]));
  const texts = (manifests: readonly Manifest[]) =>
    new Set(translate(manifests).resources.map((resource) => JSON.stringify(resource)));
  const [before, after] = [texts(many), texts([...many, ingress('new', ['h7.test /app/new'])])];
  expect([before.difference(after).size, after.difference(before).size]).toEqual([0, 1]);
});
