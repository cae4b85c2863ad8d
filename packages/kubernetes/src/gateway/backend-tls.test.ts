/** Tests the pools and statuses that BackendTLSPolicies lead to. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import type { Manifest } from '../testing/objects.ts';
import { gatewayApi } from '../testing/gateway.ts';
import type { AncestorStatus } from './types.ts';

const { gateway, route, backend, to, secret, translate } = gatewayApi;

const configMap = (name: string, text: string, namespace = 'infra'): Manifest => ({
  kind: 'ConfigMap',
  metadata: { name, namespace },
  data: { 'ca.crt': text },
});
const refs = (...names: string[]) => ({
  caCertificateRefs: names.map((id) => ({ group: '', kind: id.split('/')[0], name: id.split('/')[1] })),
});

function policy(name: string, validation: object = {}, target: object = {}, spec: object = {}): Manifest {
  const targetRefs = [{ group: '', kind: 'Service', name: 'app', ...target }];
  return {
    kind: 'BackendTLSPolicy',
    metadata: { name, namespace: 'infra' },
    spec: { targetRefs, validation: { hostname: `${name}.test`, ...refs('ConfigMap/ca'), ...validation }, ...spec },
  };
}

const PORTS = [
  { name: 'web', port: 80 },
  { name: 'rpc', port: 81, appProtocol: 'kubernetes.io/h2c' },
];
const BASE: Manifest[] = [
  { kind: 'Service', metadata: { name: 'app', namespace: 'infra' }, spec: { ports: PORTS } },
  configMap('ca', CERTIFICATE_ONE.certPem + CERTIFICATE_ONE.keyPem),
  configMap('junk', 'junk'),
  configMap('foreign', CERTIFICATE_ONE.certPem, 'shop'),
];
const WEB = [...BASE, gateway(), route('r', [to('app')])];

function ancestorsOf(manifests: readonly Manifest[], name = 'p'): AncestorStatus[] {
  return (translate(...manifests).statuses()[`BackendTLSPolicy ${name}`] as { ancestors: AncestorStatus[] }).ancestors;
}
const reasonsOf = (manifests: readonly Manifest[], name?: string): string =>
  ancestorsOf(manifests, name)
    .flatMap(({ conditions }) => conditions.map(({ reason }) => reason))
    .join(' ');
const upstreamsOf = (...manifests: Manifest[]) =>
  translate(...manifests)
    .config()
    .pools.map(({ upstream: { protocol, tls } }) => `${protocol} ${tls?.serverName ?? 'plain'}`);

test('verifies backends with the certificates of ConfigMaps and Secrets, and stores no key from them', () => {
  const holder = { ...secret('more', CERTIFICATE_TWO), data: { 'ca.crt': btoa(CERTIFICATE_TWO.certPem) } };
  const manifests = [...WEB, holder, policy('p', refs('ConfigMap/ca', 'Secret/more'))];
  const { pools, certificates } = translate(...manifests).config();
  expect(pools).toMatchObject([
    { upstream: { tls: { verify: true, serverName: 'p.test', ca: certificates[0]?.name } } },
  ]);
  expect(certificates[0]?.certPem.match(/BEGIN [A-Z ]+/g)).toEqual(['BEGIN CERTIFICATE', 'BEGIN CERTIFICATE']);
  expect(reasonsOf(manifests)).toBe('Accepted ResolvedRefs');
});

test('verifies backends with the CAs of the system', () => {
  const subjectAltNames = [{ type: 'Hostname', hostname: 'p.test' }];
  const system = policy('p', { ...refs(), wellKnownCACertificates: 'System', subjectAltNames });
  expect(translate(...WEB, system).config().pools).toMatchObject([{ upstream: { tls: { verify: true, ca: null } } }]);
});

test('verifies subjectAltNames in place of the hostname', () => {
  const uri = { type: 'URI', uri: 'spiffe://x.test/app' };
  const manifests = [...WEB, policy('p', { subjectAltNames: [uri, { type: 'Hostname', hostname: 'p.test' }] })];
  const [pool] = translate(...manifests).config().pools;
  expect(pool?.upstream.tls).toMatchObject({ serverName: 'p.test', subjectAltNames: [uri.uri, 'p.test'] });
  expect(reasonsOf(manifests)).toBe('Accepted ResolvedRefs');
  const onlyUri = translate(...WEB, policy('p', { subjectAltNames: [uri] }));
  expect(onlyUri.config().pools[0]?.upstream.tls?.subjectAltNames).toEqual([uri.uri]);
});

test.each([
  ['NoValidCACertificate InvalidCACertificateRef', policy('p', refs('ConfigMap/foreign'))],
  ['NoValidCACertificate InvalidCACertificateRef', policy('p', refs('ConfigMap/junk'))],
  ['NoValidCACertificate InvalidKind', policy('p', refs('Bundle/ca'))],
  ['Accepted InvalidCACertificateRef', policy('p', refs('ConfigMap/ca', 'Secret/missing'))],
  ['Invalid ResolvedRefs', policy('p', { ...refs(), wellKnownCACertificates: 'example.com/own' })],
  ['Invalid ResolvedRefs', policy('p', { subjectAltNames: [{ type: 'URI', uri: 'x.test/app' }] })],
  ['Invalid ResolvedRefs', policy('p', { hostname: '10.0.0.1' })],
  ['Invalid ResolvedRefs', policy('p', {}, {}, { options: { 'example.com/version': '1.3' } })],
  ['TargetNotFound ResolvedRefs', policy('p', {}, { sectionName: 'wbe' })],
])('responds with 500 and reports %s for invalid policy %#', (reasons, invalid) => {
  const { pools, listeners } = translate(...WEB, invalid).config();
  expect([pools, listeners[0]?.routes[0]?.respond?.status]).toEqual([[], 500]);
  expect(reasonsOf([...WEB, invalid])).toBe(reasons);
});

test('prefers the policy of a port, then the oldest, and uses HTTP/2 for gRPC and h2c ports', () => {
  const manifests = [
    ...WEB,
    route('h2', [{ backendRefs: [backend('app', { port: 81 })] }]),
    route('rpc', [to('app')], {}, 'GRPCRoute'),
    policy('old'),
    policy('new'),
    policy('port', {}, { sectionName: 'rpc' }),
  ];
  expect(upstreamsOf(...manifests).sort()).toEqual(['h2 old.test', 'h2 port.test', 'http1 old.test']);
  expect(['old', 'new', 'port'].map((name) => reasonsOf(manifests, name).split(' ')[0])).toEqual([
    'Accepted',
    'Conflicted',
    'Accepted',
  ]);
});

test('encrypts a TLSRoute again only on listeners that terminate TLS', () => {
  const listeners = [
    { port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' } },
    { port: 444, protocol: 'TLS', tls: { certificateRefs: [{ name: 'site' }] } },
  ];
  const database = route('r', [{ backendRefs: [backend('app')] }], {}, 'TLSRoute');
  const config = translate(
    ...BASE,
    secret('site', CERTIFICATE_ONE),
    gateway(listeners),
    database,
    policy('p'),
  ).config();
  const pools = config.listeners.map(({ routes }) => config.pools.find(({ name }) => name === routes[0]?.pool));
  expect(pools).toMatchObject([{ upstream: { tls: null } }, { upstream: { tls: { serverName: 'p.test' } } }]);
});

test('refuses an ExternalName that would bypass the policy of the Service that it names', () => {
  const spec = { type: 'ExternalName', externalName: 'app.infra.svc.cluster.local' };
  const alias: Manifest = { kind: 'Service', metadata: { name: 'alias', namespace: 'infra' }, spec };
  const manifests = [...BASE, alias, gateway(), route('r', [to('alias')])];
  expect(upstreamsOf(...manifests)).toEqual(['http1 plain']);
  expect(upstreamsOf(...manifests, policy('p'))).toEqual([]);
  expect(upstreamsOf(...manifests, policy('p', {}, { sectionName: 'missing' }))).toEqual([]);
  expect(upstreamsOf(...manifests, policy('p'), policy('own', {}, { name: 'alias' }))).toEqual(['http1 own.test']);
});

test('keeps the ancestors of other controllers, and removes its own stale ones', () => {
  const entry = (controllerName: string) => ({ ancestorRef: { namespace: 'infra', name: 'old' }, controllerName });
  const status = { ancestors: [entry('flotilla.dev/controller'), entry('example.com/other')] };
  expect(ancestorsOf([...WEB, { ...policy('p'), status }])).toMatchObject([
    entry('example.com/other'),
    { ancestorRef: { kind: 'Gateway', namespace: 'infra', name: 'main' } },
  ]);
});
