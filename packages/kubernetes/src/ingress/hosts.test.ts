/** Tests the further names of a host, its `app-root`, and the certificate of a class that has none. */
import { X509Certificate } from 'node:crypto';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { hostResources } from '../host-owners.ts';
import { submittedOwners } from '../migrations/host-owners.ts';
import {
  classManifest,
  ingressManifest as ingress,
  secretManifest,
  translateIngressManifests as translate,
} from '../testing/ingress.ts';

type Manifests = Parameters<typeof translate>[0];

/** Lists the location, the status or the Service of each route of a host on port 80. */
const routesOf = (manifests: Manifests, host: string) =>
  translate(manifests)
    .config.listeners[0]?.routes.filter(({ match }) => match.host === host)
    .map(({ redirect, respond, pool }) => redirect?.location ?? respond?.status ?? pool?.split('-80')[0]);
const annotated = (rule: string, annotations: Record<string, string>, spec = {}) =>
  ingress('app', [rule], { annotations, spec });
const tlsSecret = (name: string, { certPem, keyPem } = CERTIFICATE_ONE) =>
  secretManifest(name, { 'tls.crt': certPem, 'tls.key': keyPem });

test('gives an alias the paths of all Ingresses of its host, including closed ones', () => {
  const manifests = [
    annotated('x.test', { 'server-alias': 'Y.test, z.test', 'configuration-snippet': 'deny all;' }),
    ingress('other', ['x.test /b Prefix b']),
  ];
  for (const host of ['x.test', 'y.test', 'z.test']) expect(routesOf(manifests, host)).toEqual(['shop-b', 503]);
});

test("gives an alias no name of a rule or of another namespace's wildcard", () => {
  const manifests = [
    annotated('x.test', { 'server-alias': 'own.test,blog.test,a.w.test,~^x', 'from-to-www-redirect': 'true' }),
    ingress('own', ['own.test / Prefix b', 'www.x.test / Prefix b']),
    ingress('blog', ['blog.test', '*.w.test'], { namespace: 'blog' }),
  ];
  const routes = ['own.test', 'www.x.test', 'blog.test', 'a.w.test'].map((host) => routesOf(manifests, host));
  expect(routes).toEqual([['shop-b'], ['shop-b'], ['blog-a'], []]);
  expect(translate(manifests).warnings.map((text) => text.split(' ', 3).join(' '))).toEqual([
    'app HostConflict: own.test',
    'app HostConflict: blog.test',
    'app HostConflict: a.w.test',
    'app InvalidHost: ~^x',
    'app HostConflict: www.x.test',
  ]);
});

test.each([
  ['x.test', 'www.x.test'],
  ['www.x.test', 'x.test'],
])('redirects to %s from %s', (host, from) => {
  const manifests = [annotated(host, { 'from-to-www-redirect': 'true' })];
  expect(routesOf(manifests, from)).toEqual([`%{scheme}://${host}%{target}`]);
});

test('keeps an alias and a redirect while cert-manager solves challenges for their names', () => {
  const manifests = [
    annotated('x.test', { 'server-alias': 'y.test', 'from-to-www-redirect': 'true' }),
    ...['y.test', 'www.x.test'].map((host) => ingress(host, [`${host} /.well-known/acme-challenge/abc Exact b`])),
  ];
  expect(routesOf(manifests, 'y.test')).toEqual(['shop-b', 'shop-a']);
  expect(routesOf(manifests, 'www.x.test')).toEqual(['shop-b', '%{scheme}://x.test%{target}']);
  expect(translate(manifests).warnings).toEqual([]);
});

test('gives an alias its own certificate, or else that of its host', () => {
  const tls = ['x', 'y'].map((name) => ({ secretName: name, hosts: [`${name}.test`] }));
  const site = annotated('x.test', { 'server-alias': 'y.test,z.test' }, { tls });
  const { config } = translate([tlsSecret('x'), tlsSecret('y', CERTIFICATE_TWO), site]);
  expect(config.listeners[1]?.tls?.certificateByName).toMatchObject({
    'y.test': expect.stringContaining('shop-y'),
    'z.test': expect.stringContaining('shop-x'),
  });
});

test('redirects / to app-root before any path, and ignores a value that is not a path', () => {
  const routes = (root: string) => routesOf([annotated('x.test / Exact', { 'app-root': root })], 'x.test');
  expect(routes('/ui?a=%{b}')).toEqual(['%{scheme}://%{authority}/ui?a=%25{b}', 'shop-a', 404]);
  for (const root of ['/', 'https://y.test/', '/$host']) expect(routes(root)).toEqual(['shop-a', 404]);
});

test.each([
  [{}, { tls: [{ hosts: ['x.test'] }] }],
  [{}, { tls: [{ hosts: ['x.test'], secretName: 'missing' }] }],
  [{ 'force-ssl-redirect': 'true' }, {}],
])('opens port 443 with a self-signed certificate for %j and %j, and warns', (annotations, spec) => {
  const { config, warnings } = translate([annotated('x.test', annotations, spec)]);
  const certificate = new X509Certificate(config.certificates[0]?.certPem ?? '');
  expect(certificate.verify(certificate.publicKey)).toBe(true);
  expect(config.listeners[1]).toMatchObject({ port: 443, protocol: 'https' });
  expect(warnings.at(-1)).toMatch(/^app SelfSignedCertificate/);
});

test.each([
  ['is closed', annotated('x.test', { 'server-snippet': 'deny all;' })],
  ['has no paths', annotated('x.test', {}, { rules: [{ host: 'x.test' }] })],
  ['is a closed alias', annotated('y.test', { 'auth-tls-secret': 'ca', 'server-alias': 'x.test' })],
])('keeps a host that %s from an older Ingress of another namespace', (_, owner) => {
  const invalid = { object: 'Ingress blog/old', value: { listener: 'http', route: null } };
  const owners = submittedOwners(translate([owner]).resources.map((it) => ({ kind: it.kind, claims: [it, invalid] })));
  const { warnings } = translate([ingress('old', ['x.test'], { namespace: 'blog' }), owner], owners);
  expect(warnings[0]).toMatch(/^old HostConflict/);
});

const OTHER_CLASS = classManifest({}, 'other');
/** What a new leader reads from the replicated state. */
const storedHosts = ({ resources, owners = [] }: ReturnType<typeof translate>) =>
  submittedOwners([...resources, ...hostResources(owners)].map((it) => ({ kind: it.kind, claims: [it] })));

test.each([
  ['a host', 'x.test', ingress('app', ['x.test'])],
  ['the rules without a host', '-', ingress('app', ['-'])],
  ['an alias', 'x.test', annotated('y.test', { 'server-alias': 'x.test' })],
  ['a host of the default class', 'x.test', annotated('x.test', {}, { ingressClassName: undefined })],
])('keeps the owner of %s if leaders change while the IngressClass is deleted', (_, host, owner) => {
  const own = classManifest({ 'ingressclass.kubernetes.io/is-default-class': 'true' });
  const rival = ingress('old', [host], { namespace: 'blog' });
  let owners = storedHosts(translate([own, owner]));
  for (let leader = 0; leader < 2; leader++) owners = storedHosts(translate([OTHER_CLASS, rival, owner], owners));
  expect(translate([own, rival, owner], owners).warnings[0]).toMatch(/^old HostConflict/);
  expect(storedHosts(translate([OTHER_CLASS, rival], owners))).toEqual([]);
});

test.each([
  ['removes the released address of a deleted class', OTHER_CLASS, '10.0.0.1', [{ loadBalancer: {} }]],
  ["keeps another controller's address", OTHER_CLASS, '10.0.0.2', []],
  ['keeps a released address that another controller took over', classManifest({}, 'flotilla', 'x'), '10.0.0.1', []],
])('%s in the status of an Ingress', (_, ingressClass, ip, expected) => {
  const site = { ...ingress('app', ['x.test']), status: { loadBalancer: { ingress: [{ ip }] } } };
  const translation = translate([ingressClass, site], storedHosts(translate([site])));
  const updates = translation.updates({ addresses: {}, rejected: [], releasedIps: ['10.0.0.1'] }, '');
  expect(updates.flatMap(({ status }) => status ?? [])).toEqual(expected);
});
