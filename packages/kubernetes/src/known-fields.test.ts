/** Adds unknown fields and values to valid objects, and tests that the requests that they could concern reach no backend. */
import { rootCertificates } from 'node:tls';
import { type Config, isObject } from '@flotilla/shared';
import { CERTIFICATE_ONE, seeds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { GROUP, type Rule } from './gateway/types.ts';
import { gatewayApi } from './testing/gateway.ts';
import { classManifest, ingressManifest, translateIngressManifests } from './testing/ingress.ts';
import type { Manifest } from './testing/objects.ts';

const { gateway, route, backend, to, secret, translate } = gatewayApi;

const UNKNOWN = 'novelty';
/** The fields whose values the APIs enumerate. */
const ENUMERATED = new Set(['type', 'mode', 'operator', 'protocol', 'scheme', 'pathType', 'routability', 'from']);

const TLS = { port: 443, tls: { mode: 'Terminate', certificateRefs: [{ name: 'cert' }] } };
const SELECTOR = { matchExpressions: [{ key: 'team', operator: 'Exists' }] };
const HEADERS = [{ type: 'Exact', name: 'a', value: 'b' }];
const FILTERS = [
  { type: 'RequestHeaderModifier', requestHeaderModifier: { set: [{ name: 'a', value: 'b' }] } },
  { type: 'URLRewrite', urlRewrite: { path: { type: 'ReplaceFullPath', replaceFullPath: '/b' } } },
  { type: 'CORS', cors: { allowOrigins: ['https://a.test'] } },
];
const HTTP_RULE: Rule = {
  matches: [{ path: { type: 'PathPrefix', value: '/a' }, headers: HEADERS, queryParams: HEADERS }],
  filters: FILTERS,
  backendRefs: [backend('a', { namespace: 'shop', filters: FILTERS.slice(0, 1) })],
  timeouts: { request: '1s' },
  retry: { attempts: 1 },
};
const GRPC_RULE = to('a', { method: { type: 'Exact', service: 's' }, headers: HEADERS });
const GRANT: Manifest = {
  kind: 'ReferenceGrant',
  metadata: { namespace: 'shop', name: 'grant' },
  spec: { from: [{ group: GROUP, kind: 'HTTPRoute', namespace: 'infra' }], to: [{ group: '', kind: 'Service' }] },
};
const POLICY: Manifest = {
  kind: 'BackendTLSPolicy',
  metadata: { namespace: 'shop', name: 'policy' },
  spec: {
    targetRefs: [{ group: '', kind: 'Service', name: 'a' }],
    validation: {
      hostname: 'a.test',
      caCertificateRefs: [{ kind: 'ConfigMap', name: 'ca' }],
      subjectAltNames: [{ type: 'Hostname', hostname: 'a.test' }],
    },
  },
};
const SURROUNDINGS: Manifest[] = [
  secret('cert', CERTIFICATE_ONE),
  { kind: 'ConfigMap', metadata: { namespace: 'shop', name: 'ca' }, data: { 'ca.crt': rootCertificates[0] } },
];

function fromGateways(manifests: readonly Manifest[]): { config: Config; report: string } {
  const result = translate(...SURROUNDINGS, ...manifests);
  return { config: result.config(), report: JSON.stringify(result.statuses()) };
}

function fromIngresses(manifests: readonly Manifest[]): { config: Config; report: string } {
  const { config, warnings } = translateIngressManifests(manifests);
  return { config, report: warnings.join('\n') };
}

const CASES: readonly (readonly [string, typeof fromGateways, readonly Manifest[]])[] = [
  [
    'an HTTPRoute',
    fromGateways,
    [
      gateway(
        [{ ...TLS, protocol: 'HTTPS', allowedRoutes: { namespaces: { from: 'Selector', selector: SELECTOR } } }],
        { addresses: [{ type: 'IPAddress', routability: '' } as object], infrastructure: {}, tls: { frontend: {} } },
        'main',
      ),
      route('r', [HTTP_RULE]),
      GRANT,
      POLICY,
    ],
  ],
  ['a GRPCRoute', fromGateways, [gateway(), route('r', [GRPC_RULE], {}, 'GRPCRoute')]],
  ['a TLSRoute', fromGateways, [gateway([{ ...TLS, protocol: 'TLS' }]), route('r', [to('a')], {}, 'TLSRoute')]],
  ['an Ingress', fromIngresses, [classManifest(), ingressManifest('web', ['a.test /a'])]],
];

/** Returns one function for each position at which a field can be added, or an enumerated value replaced. */
function injectionsOf(value: unknown, added: unknown): (() => void)[] {
  if (Array.isArray(value)) return value.flatMap((item) => injectionsOf(item, added));
  if (!isObject(value)) return [];
  const replaced = Object.keys(value).filter((name) => ENUMERATED.has(name) && typeof value[name] === 'string');
  return [
    () => void Object.assign(value, { [UNKNOWN]: added }),
    ...replaced.map((name) => () => void Object.assign(value, { [name]: UNKNOWN })),
    ...Object.values(value).flatMap((item) => injectionsOf(item, added)),
  ];
}

const reachesBackend = ({ listeners }: Config): boolean =>
  listeners.some(({ routes }) => routes.some(({ pool }) => typeof pool === 'string' && !pool.includes('no-backends')));

const SEEDED_CASES = seeds({ few: 1, many: 10 }).flatMap((seed) =>
  CASES.map(([name, ...rest]) => [name, seed, ...rest] as const),
);

test.each(SEEDED_CASES)('refuses %s with an unknown field or value anywhere (seed %i)', (_, seed, run, manifests) => {
  expect(reachesBackend(run(manifests).config)).toBe(true);
  const specsOf = (list: readonly Manifest[]): unknown[] => list.map(({ spec }) => spec);
  for (const at of injectionsOf(specsOf(manifests), null).keys()) {
    const changed = JSON.parse(JSON.stringify(manifests)) as Manifest[];
    const added = [false, 0, '', 'text', {}, [{ type: 'Deny' }]][(seed + at) % 6];
    injectionsOf(specsOf(changed), added)[at]!();
    const { config, report } = run(changed);
    expect(reachesBackend(config), JSON.stringify(specsOf(changed))).toBe(false);
    expect(report, JSON.stringify(specsOf(changed))).toMatch(/not supported|Only IP addresses/);
  }
});

test('keeps the host of a listener with filters from the other listeners of its port', () => {
  const filters = { requests: [{ type: 'ExternalAuth', externalAuth: { backendRef: backend('b') } }] };
  const listeners = [{ hostname: 'staff.test', filters }, {}];
  const { config, report } = fromGateways([gateway(listeners), route('r', [to('a')])]);
  expect(config.listeners[0]!.routes[0]).toMatchObject({ match: { host: 'staff.test' }, respond: { status: 404 } });
  expect([reachesBackend(config), report]).toEqual([true, expect.stringContaining('the field filters is not')]);
});

test('gives no address to a Gateway whose routability is Cluster', () => {
  const result = translate(gateway([{}], { addresses: [{ routability: 'Cluster' } as object] }));
  expect(result.resources).toEqual([]);
  expect(result.statuses()['Gateway main']).toMatchObject({
    addresses: [],
    conditions: [{ status: 'False', reason: 'UnsupportedAddress' }, { status: 'False' }],
  });
});

test.each([
  [{ path: { value: '/a' }, [UNKNOWN]: true }, ['/a/b', 500, '/a']],
  [{ path: { type: UNKNOWN, value: '/a' } }, [500, '/a/b', '/a']],
])('puts the match %j before the rules that it could precede', (match, order) => {
  const rules = [to('a', { path: { value: '/a' }, method: 'GET' }, { path: { value: '/a/b' } }), to('b', match)];
  const { routes } = translate(gateway(), route('r', rules)).config().listeners[0]!;
  expect(routes.slice(0, 3).map((it) => it.respond?.status ?? it.match.pathPrefix)).toEqual(order);
});

test.each([
  [{ [UNKNOWN]: 'true' }, false],
  [{ [`enable-${UNKNOWN}`]: 'false' }, false],
  [{ 'proxy-http-version': '1.1', 'enable-modsecurity': 'false', 'konghq.com/strip-path': 'true' }, true],
])('decides whether an Ingress with the annotations %j is served: %s', (annotations, isServed) => {
  const { config } = fromIngresses([classManifest(), ingressManifest('web', ['a.test'], { annotations })]);
  expect(reachesBackend(config)).toBe(isServed);
});
