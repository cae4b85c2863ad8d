/** Previews migrations from the objects that the chart of ingress-nginx and cert-manager create. */
import { TestAuthority } from '@flotilla/controlplane/testing';
import { expect, test } from 'vitest';
import { classManifest, ingressManifest, secretManifest } from '../testing/ingress.ts';
import { checkIngresses } from './check.ts';

interface Item {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly [field: string]: unknown;
}

const HOST = 'shop.x.test';
const authority = await TestAuthority.create();
async function secret(name: string, host: string, namespace = 'shop') {
  const { cert, key } = await authority.issue(host);
  return secretManifest(name, { 'tls.crt': String(cert), 'tls.key': String(key) }, namespace);
}
const [OWN, WRONG] = [await secret('tls', HOST), await secret('tls', 'other.test')];
const WILDCARD = await secret('wildcard', '*.x.test', 'edge');

const item = (kind: string, namespace: string, name: string, rest: object) => ({
  kind,
  metadata: { namespace, name },
  ...rest,
});
const nginxClass = (annotations = {}) => classManifest(annotations, 'nginx', 'k8s.io/ingress-nginx');
const site = (annotations = {}, tls: object[] = [{ hosts: [HOST], secretName: 'tls' }]) =>
  ingressManifest('web', [HOST], { annotations, spec: { ingressClassName: 'nginx', tls } });
const config = (data: object) => item('ConfigMap', 'edge', 'nginx', { data });
function nginx(...flags: string[]): Item {
  const args = ['/nginx-ingress-controller', '--configmap=$(POD_NAMESPACE)/nginx', ...flags];
  return item('Deployment', 'edge', 'nginx', { spec: { template: { spec: { containers: [{ args }] } } } });
}
const http01 = (ingress: object, selector = {}) => ({ selector, http01: { ingress } });
const issuer = (...solvers: object[]) => item('ClusterIssuer', '', 'acme', { spec: { acme: { solvers } } });
const certificate = (annotations = {}, dnsNames = [HOST]) => ({
  kind: 'Certificate',
  metadata: { name: 'tls', namespace: 'shop', annotations },
  spec: { secretName: 'tls', dnsNames, issuerRef: { kind: 'ClusterIssuer', name: 'acme' } },
});

const CLUSTER: Item[] = [
  site({ 'cert-manager.io/cluster-issuer': 'acme' }),
  item('Service', 'shop', 'a', { spec: { ports: [{ port: 80 }] } }),
  nginxClass(),
  nginx(),
  config({ 'allow-snippet-annotations': 'false' }),
  OWN,
  WILDCARD,
  certificate(),
  issuer(http01({ ingressClassName: 'nginx' })),
];
const NGINX_DEFAULT = nginx('--default-ssl-certificate', 'edge/wildcard');
const OUR_DEFAULT = nginxClass({ 'flotilla.dev/default-certificate': 'edge/wildcard' });
const ALLOWLIST = { 'whitelist-source-range': '10.0.0.0/8' };
const OLD = http01({ class: 'old' });
const BLOG = ingressManifest('blog', ['blog.test'], { namespace: 'blog', spec: { ingressClassName: 'nginx' } });

/** A later item replaces an earlier one of the same kind and name. */
function check(items: readonly Item[]) {
  const latest = new Map(items.map((it) => [`${it.kind} ${it.metadata.name}`, it]));
  return checkIngresses([...latest.values()], { allowsSnippets: false }).ingresses[0];
}

test.each<[string, Item[]]>([
  ['the defaults of the charts', []],
  ['a certificate in an Opaque Secret', [{ ...OWN, type: 'Opaque' }]],
  ['the same default certificate', [site({}, [{ hosts: [HOST] }]), NGINX_DEFAULT, OUR_DEFAULT]],
  ['a default certificate that replaces a wrong one', [WRONG, NGINX_DEFAULT, OUR_DEFAULT]],
  ['a global setting that the Ingress repeats', [config(ALLOWLIST), site(ALLOWLIST)]],
  ['a more specific solver for DNS', [issuer(OLD, { selector: { dnsZones: ['x.test'] }, dns01: {} })]],
  ['a solver for other labels', [issuer(http01({}, { matchLabels: { a: 'b' } }), http01({ class: 'nginx' }))]],
  ['challenges in place', [issuer(OLD), certificate({ 'acme.cert-manager.io/http01-override-ingress-name': 'web' })]],
])('reports a site with %s as ok', (_, changes) => {
  expect(check([...CLUSTER, ...changes])).toMatchObject({ verdict: 'ok', warnings: [], unknowns: [] });
});

test.each<[string, Item[]]>([
  ['a certificate for other names', [WRONG]],
  ['Secret shop/gone does not exist', [site({}, [{ hosts: [HOST], secretName: 'gone' }])]],
  ['default-certificate: edge/wildcard', [site({}, []), NGINX_DEFAULT]],
  ['Port 443 stays closed', [site({}, [])]],
  ['no longer redirected', [site({}, [{ hosts: ['other.test'] }]), NGINX_DEFAULT, OUR_DEFAULT]],
  ['sets whitelist-source-range;', [config(ALLOWLIST)]],
  ['upstream-hash-by is not supported', [site({ 'upstream-hash-by': '$uri' })]],
  ['limit-rps counts', [site({ 'limit-rps': '5' })]],
  ['ignores ssl-passthrough', [site({ 'ssl-passthrough': 'true' })]],
  ['external-dns keeps', [site({ 'external-dns.alpha.kubernetes.io/target': 'old.test' })]],
  ['has the class old', [issuer(http01({ class: 'nginx' }), { ...OLD, selector: { dnsNames: [HOST] } })]],
  ['has the class (none)', [issuer(http01({}))]],
  ['has no solver', [issuer({ http01: { gatewayHTTPRoute: {} } })]],
  ['cannot renew the certificate for blog.test', [BLOG, certificate({}, [HOST, 'blog.test'])]],
])('reports the difference "%s"', (text, changes) => {
  const result = check([...CLUSTER, ...changes]);
  expect([result?.verdict, result?.warnings.join()]).toEqual(['differs', expect.stringContaining(text)]);
});

test.each(['Service', 'Secret', 'Deployment', 'ConfigMap', 'Certificate', 'ClusterIssuer'])(
  'reports a site as unknown if the input has no %s',
  (missing) => {
    const result = check(CLUSTER.filter(({ kind }) => kind !== missing));
    expect(result).toMatchObject({ verdict: 'unknown', unknowns: [expect.stringContaining(missing)] });
  },
);

test.each<[object, object, string]>([
  [{ 'ssl-protocols': 'TLSv1.3' }, { tls: { minVersion: '1.3' } }, 'ok'],
  [{ 'ssl-protocols': 'TLSv1.3' }, {}, 'differs'],
  [{ 'use-proxy-protocol': 'true' }, { proxyProtocol: { accept: true, trusted: ['10.0.0.0/8'] } }, 'ok'],
  [{ 'use-proxy-protocol': 'true' }, {}, 'differs'],
  [{ 'use-forwarded-headers': 'true', 'proxy-real-ip-cidr': '10.0.0.0/8' }, { trustedProxies: ['10.0.0.0/8'] }, 'ok'],
  [{ 'proxy-real-ip-cidr': '10.1.0.0/16' }, { trustedProxies: ['10.0.0.0/8'] }, 'differs'],
])('compares the ConfigMap %j with the ListenerSettings %j', (data, spec, verdict) => {
  const kind = 'ListenerSettings';
  const parameters = { apiGroup: 'flotilla.dev', kind, scope: 'Namespace', namespace: 'edge', name: 's' };
  const ofClass = { ...nginxClass(), spec: { controller: 'k8s.io/ingress-nginx', parameters } };
  expect(check([...CLUSTER, ofClass, config(data), item(kind, 'edge', 's', { spec })])).toMatchObject({ verdict });
});
