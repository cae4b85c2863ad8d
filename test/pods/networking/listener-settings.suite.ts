/** ListenerSettings on Gateways and an IngressClass. The test's client plays the CDN, from the address of the switch. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { curl } from '../harness/chart.ts';
import type { Json } from '../harness/cluster.ts';
import { LAN } from '../harness/layout.ts';
import { addressesOf, firstReply, service, sharedCluster, WAIT } from './fixture.ts';

const [GATEWAY_API, NETWORKING] = ['gateway.networking.k8s.io/v1', 'networking.k8s.io/v1'];
const [group, kind, namespace] = ['flotilla.dev', 'ListenerSettings', 'default'];
const CONTROLLER = 'flotilla.dev/controller';
const HOST = 'edge.pods.test';
const HSTS = { type: 'headers', response: { set: { 'Strict-Transport-Security': 'max-age=600' } } };

const object = (apiVersion: string, objectKind: string, name: string, fields: object) => ({
  apiVersion,
  kind: objectKind,
  metadata: { name },
  ...fields,
});
const settings = (name: string, spec: object) => object(`${group}/v1alpha1`, kind, name, { spec });
const viaCdn = (client: string): string[] =>
  [`host: ${HOST}`, 'x-forwarded-proto: https', `x-forwarded-for: ${client}`].flatMap((line) => ['--header', line]);

function gateway(name: string, spec: object = {}): object {
  const listeners = [
    { name: 'http', protocol: 'HTTP', port: 80 },
    { name: 'https', protocol: 'HTTPS', port: 443, tls: { certificateRefs: [{ name: 'edge' }] } },
  ];
  return object(GATEWAY_API, 'Gateway', name, { spec: { gatewayClassName: 'edge', listeners, ...spec } });
}

function route(sectionName: string, rule: object): object {
  const parentRefs = ['edge', 'mutual'].map((name) => ({ name, sectionName }));
  return object(GATEWAY_API, 'HTTPRoute', `edge-${sectionName}`, { spec: { parentRefs, rules: [rule] } });
}

const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'edge', port: { number: 80 } } } }];
const OBJECTS = [
  settings('edge', { trustedProxies: [`${LAN[0]}/32`], filters: [HSTS] }),
  settings('mutual', { tls: { clientCa: 'edge' } }),
  service('edge'),
  object(GATEWAY_API, 'GatewayClass', 'edge', {
    spec: { controllerName: CONTROLLER, parametersRef: { group, kind, namespace, name: 'edge' } },
  }),
  gateway('edge'),
  gateway('mutual', { infrastructure: { parametersRef: { group, kind, name: 'mutual' } } }),
  route('http', { filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }] }),
  route('https', { backendRefs: [{ name: 'edge', port: 80 }] }),
  object(NETWORKING, 'IngressClass', 'edge', {
    spec: {
      controller: CONTROLLER,
      parameters: { apiGroup: group, kind, scope: 'Namespace', namespace, name: 'edge' },
    },
  }),
  object(NETWORKING, 'Ingress', 'edge', {
    metadata: { name: 'edge', annotations: { 'nginx.ingress.kubernetes.io/allowlist-source-range': '10.7.0.0/16' } },
    spec: { ingressClassName: 'edge', tls: [{ secretName: 'edge' }], rules: [{ host: HOST, http: { paths } }] },
  }),
];

it('applies ListenerSettings behind a CDN without logging a warning, and closes the ports while they are invalid', async (context) => {
  const { cluster } = await sharedCluster(context);
  const logs = async (): Promise<string[]> => {
    const all = await Promise.all([0, 1, 2].map((at) => cluster.kubectl('-n', 'flotilla', 'logs', `flotilla-${at}`)));
    return all.flatMap((text) => text.split('\n'));
  };
  const earlier = new Set(await logs());
  const authority = await TestAuthority.create();
  const { certPem, keyPem } = await authority.issue(HOST);
  const stringData = { 'tls.crt': certPem, 'tls.key': keyPem, 'ca.crt': authority.certPem };
  const file = (name: keyof typeof stringData): string => {
    writeFileSync(join(cluster.directory, `edge-${name}`), stringData[name]);
    return join(cluster.directory, `edge-${name}`);
  };
  const secret = object('v1', 'Secret', 'edge', { type: 'kubernetes.io/tls', stringData });
  // The Secret follows the Gateways, as it does if cert-manager issues it.
  await cluster.apply(...OBJECTS, secret);
  const addressOf = async (name: string): Promise<string> => (await addressesOf(cluster, name))[0]!;
  const [edge, mutual, ingress] = await Promise.all([
    addressOf('gateway/edge'),
    addressOf('gateway/mutual'),
    addressOf('ingress/edge'),
  ]);
  await firstReply(cluster, `http://${await addressOf('service/edge')}`);

  for (const origin of [`http://${edge}`, `http://${ingress}`]) {
    const { headers } = await firstReply(cluster, origin, ...viaCdn('10.7.0.1'));
    expect(headers).toMatchObject({ 'x-real-ip': '10.7.0.1', 'x-forwarded-proto': 'https', 'x-forwarded-port': '443' });
    expect(await curl(cluster, origin, '--include', ...viaCdn('10.7.0.1'))).toMatch(/^strict-transport-security/im);
    const redirect = await curl(cluster, origin, '--include', '--header', `host: ${HOST}`);
    expect(redirect).toMatch(/^location: https:/im);
    expect(redirect).not.toMatch(/^strict-transport-security/im);
    const untrusted = ['curl', '--silent', '--max-time', '10', '--include', ...viaCdn('10.7.0.1'), origin];
    expect(await cluster.runOn('worker-1', untrusted)).toMatch(/^location: https:/im);
  }
  await expect(curl(cluster, `http://${ingress}`, ...viaCdn('10.8.0.1'))).rejects.toThrow('error: 403');

  const site = [`https://${HOST}`, '--resolve', `${HOST}:443:${mutual}`, '--cacert', file('ca.crt')] as const;
  const { headers } = await firstReply(cluster, ...site, '--cert', file('tls.crt'), '--key', file('tls.key'));
  expect(headers['x-forwarded-client-cert']).toContain(HOST);
  await expect(curl(cluster, ...site)).rejects.toThrow(/curl: \((16|35|55|56)\)/);
  await expect(curl(cluster, `http://${mutual}`, ...viaCdn('10.7.0.1'))).rejects.toThrow('error: 403');

  expect((await cluster.get('gatewayclass/edge')).status.supportedFeatures).toContainEqual({ name: 'HTTPRoute' });
  const warnings = (await logs()).filter((line) => !earlier.has(line) && /"level":"(warn|error)"/.test(line));
  // Stalls depend only on the load of the machine.
  expect(warnings.filter((line) => !line.includes('the event loop stalled'))).toEqual([]);

  await cluster.apply(settings('edge', { trustedProxies: ['cdn'] }));
  const names = ['listenersettings/edge', 'gatewayclass/edge', 'gateway/edge'];
  await cluster.kubectl('wait', '--for=condition=Accepted=False', ...names);
  for (const address of [edge, ingress]) {
    const request = (): Promise<string> => curl(cluster, `http://${address}`, '--connect-timeout', '1');
    await waitFor(
      `${address} to close`,
      () =>
        expect(request())
          .rejects.toThrow(/curl: \((7|28)\)/)
          .then(() => true),
      WAIT,
    );
  }
  await cluster.apply(OBJECTS[0]!);
  for (const address of [edge, ingress]) await firstReply(cluster, `http://${address}`, ...viaCdn('10.7.0.1'));
  const created = OBJECTS.toReversed().map((it: Json) => `${it.kind}/${it.metadata.name}`);
  await cluster.kubectl('delete', '--wait=false', ...created);
});
