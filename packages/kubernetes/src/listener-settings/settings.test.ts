/** Tests how ListenerSettings are validated, combined, and applied to Gateways and IngressClasses. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { translateGateways } from '../gateway/index.ts';
import { SUPPORTED_FEATURES } from '../gateway/supported-features.ts';
import type { ListenerSpec } from '../gateway/types.ts';
import { translateIngresses } from '../ingress/index.ts';
import { gatewayApi } from '../testing/gateway.ts';
import { classManifest, ingressManifest, secretManifest, translateIngressManifests } from '../testing/ingress.ts';
import { type Manifest, objectsOf } from '../testing/objects.ts';
import { translateListenerSettings } from './check.ts';

const { gateway, route, to, secret, translate } = gatewayApi;
const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;
const [group, kind] = ['flotilla.dev', 'ListenerSettings'] as const;
const SECRETS = [
  secretManifest('revoking', { 'ca.crt': CERTIFICATE_TWO.certPem, 'ca.crl': 'list' }, 'infra'),
  secretManifest('ca', { 'ca.crt': CERTIFICATE_TWO.certPem }, 'system'),
  secretManifest('own-ca', { 'ca.crt': CERTIFICATE_TWO.certPem }, 'infra'),
  secret('site', CERTIFICATE_ONE),
  secret('shop/site', CERTIFICATE_ONE),
];
const TLS = { certificateRefs: [{ name: 'site' }] };
const LISTENERS: Partial<ListenerSpec>[] = [
  {},
  { port: 443, protocol: 'HTTPS', tls: TLS },
  { port: 444, protocol: 'TLS', tls: { mode: 'Terminate', ...TLS } },
  { port: 445, protocol: 'TLS', tls: { mode: 'Passthrough' } },
];
const PROXIES = { trustedProxies: ['10.0.0.0/8'] };
const hsts = (value: string) => ({ type: 'headers', response: { set: { 'Strict-Transport-Security': value } } });
const settings = (namespace: string, spec: object): Manifest => ({ kind, metadata: { namespace, name: 's' }, spec });

/** Returns the Gateway `main`, its class, and the settings of each. Null stands for missing settings. */
function gatewayWith(ofClass: object | null, own: object | null = {}, listeners = LISTENERS): Manifest[] {
  const parametersRef = { group, kind, name: 's' };
  const spec = { controllerName: OPTIONS.controllerName, parametersRef: { ...parametersRef, namespace: 'system' } };
  return [
    { kind: 'GatewayClass', metadata: { name: 'edge' }, spec },
    gateway(listeners, { gatewayClassName: 'edge', infrastructure: { parametersRef } }),
    route('r', [to('a')]),
    ...(ofClass === null ? [] : [settings('system', ofClass)]),
    ...(own === null ? [] : [settings('infra', own)]),
    ...SECRETS,
  ];
}

const accepted = (status: string, message = '') => ({
  conditions: expect.arrayContaining([
    expect.objectContaining({ type: 'Accepted', status, message: expect.stringContaining(message) }),
  ]),
});

describe('ListenerSettings', () => {
  test.each<[object, string, string]>([
    [{ ...PROXIES, tls: { clientCa: 'own-ca' }, filters: [hsts('max-age=1')] }, 'True', ''],
    [{ trustedProxies: ['cdn'] }, 'False', 'spec.trustedProxies[0]: '],
    [{ maxHeaderBytes: 1 }, 'False', 'spec.maxHeaderBytes: '],
    [{ timeouts: 1, filters: 1, proxyProtocol: [] }, 'False', 'spec.timeouts: '],
    [{ addresses: ['10.0.0.1'] }, 'False', 'spec.addresses: is not supported'],
    [{ tls: { certificates: ['other'] } }, 'False', 'spec.tls.certificates: is not supported'],
    [{ tls: { clientCa: null } }, 'False', 'spec.tls.clientCa: must have a value'],
    [{ tls: { clientAuth: 'require' } }, 'False', 'spec.tls.clientCa: must be the name of a Secret'],
    [{ tls: { clientCa: 'ca' } }, 'False', 'Secret infra/ca does not exist'],
    [{ tls: { clientCa: 'revoking' } }, 'False', 'revocation lists are not supported'],
    [{ tls: { clientCa: 'system/ca' } }, 'False', 'does not exist'],
    [{ filters: [{ type: 'plugin', name: 'x' }] }, 'False', 'spec.filters[0]: must be a headers filter'],
    [{ filters: [{ type: 'headers', request: {} }] }, 'False', 'spec.filters[0]: must be a headers filter'],
    [{ filters: [{ type: 'headers', when: { pathRegex: '(' } }] }, 'False', 'spec.filters[0].when.pathRegex: '],
    [{ filters: Array(31).fill({ type: 'headers' }) }, 'False', 'spec.filters: must have at most 30 items'],
  ])('reports %j as accepted: %s', (spec, status, message) => {
    const translation = translateListenerSettings(objectsOf([settings('infra', spec), ...SECRETS]), OPTIONS);
    expect(translation.updates({ addresses: {}, rejected: [] }, '')[0]?.status).toMatchObject(
      accepted(status, message),
    );
  });
});

describe('a Gateway', () => {
  test('gets the settings of its class and its own, each on the listeners to which they apply', () => {
    const ofClass = { ...PROXIES, tls: { minVersion: '1.3' }, filters: [hsts('max-age=9')] };
    const own = { ...PROXIES, maxHeaderBytes: 65_536, tls: { clientCa: 'own-ca', clientAuth: 'optional' } };
    const { listeners } = translate(...gatewayWith(ofClass, { ...own, filters: [hsts('max-age=0')] })).config();
    const common = { ...PROXIES, maxHeaderBytes: 65_536 };
    const tls = { minVersion: '1.3', clientAuth: 'optional', clientCa: expect.stringContaining('client-ca') };
    expect(listeners).toMatchObject([null, tls, tls, null].map((expected) => ({ ...common, tls: expected })));
    expect(listeners[1]?.filters?.slice(1)).toMatchObject([hsts('max-age=9'), hsts('max-age=0')]);
  });

  test.each<[object | null, object | null, string]>([
    [null, {}, 'ListenerSettings system/s does not exist'],
    [{}, null, 'ListenerSettings infra/s does not exist'],
    [{}, { port: 1 }, 'spec.port: is not supported'],
    [{ tls: { clientCa: 'ca' } }, { tls: { clientCa: 'own-ca' } }, 'The GatewayClass sets tls.clientCa'],
    [{ trustedProxies: [] }, PROXIES, 'The GatewayClass sets trustedProxies'],
  ])('keeps only its address if its class has %j and it has %j', (ofClass, own, message) => {
    const result = translate(...gatewayWith(ofClass, own));
    expect(result.resources.map((it) => it.kind)).toEqual(['address']);
    expect(result.statuses()).toMatchObject({
      'Gateway main': accepted('False', message),
      'GatewayClass edge': accepted(ofClass === null ? 'False' : 'True'),
    });
  });

  test.each<[object, object, string]>([
    [{ maxHeaderBytes: 65_536 }, { maxHeaderBytes: 32_768 }, 'The GatewayClass sets maxHeaderBytes'],
    [{}, { accessLog: { format: 'combined' } }, 'Only a class can set accessLog.format'],
  ])('uses %j of its class instead of its own %j, and reports that', (ofClass, own, message) => {
    const result = translate(...gatewayWith(ofClass, own));
    expect(result.config().listeners[0]).toMatchObject(ofClass);
    expect(result.config().listeners[0]).not.toMatchObject(own);
    expect(result.statuses()['Gateway main']).toMatchObject(accepted('True', message));
  });

  test.each<[object, object | null]>([
    [{ ...PROXIES, maxConnectionAgeMs: '10m' }, { maxConnectionAgeMs: 600_000 }],
    [
      { ...PROXIES, maxConnectionAgeMs: 'soon' },
      { ...PROXIES, maxConnectionAgeMs: 60_000 },
    ],
    [{ ...PROXIES, maxConectionAgeMs: 1 }, { maxConnectionAgeMs: 60_000 }],
    [{ trustedProxies: '10.1.0.0/16', maxHeaderBytes: '10M' }, null],
    [{ trustedProxies: '10.0.0.0/8', maxHeaderBytes: '10M' }, PROXIES],
    [{ trustedProxies: ['cdn'] }, null],
    [{ clientCa: 'own-ca' }, null],
    [{ tls: { clientCa: 'missing' }, timeouts: 1 }, null],
    [{ filters: [{ type: 'deny' }] }, null],
  ])('after an edit of valid settings to %j, has the listener %j', (spec, expected) => {
    const status = { lastValidSpec: { ...PROXIES, maxConnectionAgeMs: 60_000 } };
    const { listeners } = translate(...gatewayWith({}, null, [{}]), { ...settings('infra', spec), status }).config();
    expect(listeners).toMatchObject(expected === null ? [] : [expected]);
  });

  test('closes its ports if wrong indentation hides that it requires client certificates', () => {
    const lastValidSpec = { tls: { clientCa: 'own-ca' } };
    const edited = { ...settings('infra', { timeouts: lastValidSpec }), status: { lastValidSpec } };
    expect(translate(...gatewayWith({}, null), edited).resources.map((it) => it.kind)).toEqual(['address']);
  });

  test('keeps only its address if its ListenerSettings could never be listed', () => {
    const objects = { ...objectsOf(gatewayWith(null, null)), isDenied: (denied: string) => denied === kind };
    expect(translateGateways(objects, OPTIONS).resources.map((it) => it.kind)).toEqual(['address']);
  });

  test('cannot avoid the client certificates of its class with plain HTTP or passthrough', () => {
    const result = translate(...gatewayWith({ tls: { clientCa: 'ca' } }, PROXIES));
    const { listeners } = result.config();
    expect(listeners.map(({ port, tls }) => `${port} ${tls?.clientAuth ?? 'plain'}`)).toEqual([
      '80 plain',
      '443 require',
      '444 require',
    ]);
    expect(new Set(listeners[0]?.routes.map(({ respond }) => respond?.status))).toEqual(new Set([403]));
    const unverified = accepted('False', 'Passthrough cannot verify');
    expect(result.statuses()['Gateway main']).toMatchObject({ listeners: [{}, {}, {}, unverified] });
  });

  test('serves what a proxy has decrypted from the routes of port 443, for the host names of that port', () => {
    const listeners = [{}, { ...LISTENERS[1], hostname: 'a.test' }];
    const [plain] = translate(...gatewayWith(PROXIES, {}, listeners)).config().listeners;
    const summaries = plain?.routes.map(({ match, filters }) => `${match.host} ${filters?.[0]?.type}`);
    expect(summaries).toEqual(['a.test deny', 'a.test deny', 'null undefined', 'null undefined']);
  });

  test('has room for the most filters of both its class and itself', () => {
    const filters = Array(30).fill(hsts('max-age=1'));
    expect(() => translate(...gatewayWith({ ...PROXIES, filters }, { filters })).config()).not.toThrow();
  });

  test('reports a route whose copy for a proxy is rejected', () => {
    const result = translate(...gatewayWith(PROXIES));
    const copy = result.resources.find((it) => it.object === 'HTTPRoute infra/r' && it.name.endsWith(' forwarded'))!;
    const status = result.statuses({ rejected: [{ ...copy, reason: 'too many routes' }] })['HTTPRoute r'];
    const partial = { type: 'PartiallyInvalid', message: expect.stringContaining('too many routes') };
    expect(status).toMatchObject({ parents: [{ conditions: [{}, {}, partial] }] });
  });

  test('reports no kinds for mixed TLS modes on a port, and sorted features for its class', () => {
    const mixed = LISTENERS.slice(2).map((listener) => ({ ...listener, port: 443 }));
    const names = SUPPORTED_FEATURES.map(({ name }) => name).toSorted();
    expect(translate(gateway(mixed), ...SECRETS).statuses()).toMatchObject({
      'Gateway main': { listeners: [{ supportedKinds: [] }, { supportedKinds: [] }] },
      'GatewayClass flotilla': { supportedFeatures: names.map((name) => ({ name })) },
    });
  });
});

describe('an IngressClass', () => {
  const ours = { apiGroup: group, kind, scope: 'Namespace', namespace: 'system', name: 's' };
  const classWith = (parameters: object): Manifest => ({
    ...classManifest(),
    spec: { controller: OPTIONS.controllerName, parameters },
  });
  const site = ingressManifest('site', ['a.test'], { spec: { tls: [{ secretName: 'site' }] } });

  test('ignores the parameters of another controller', () => {
    const foreign = classWith({ apiGroup: 'elbv2.k8s.aws', kind: 'IngressClassParams', name: 'p' });
    const { config, warnings } = translateIngressManifests([foreign, site, ...SECRETS]);
    expect([config, warnings]).toEqual([translateIngressManifests([site, ...SECRETS]).config, []]);
  });

  test('requires client certificates for all hosts, and passes none through', () => {
    const passed = ingressManifest('passed', ['b.test'], { annotations: { 'ssl-passthrough': 'true' } });
    const others = [site, passed, ingressManifest('plain', ['c.test']), ...SECRETS];
    const strict = settings('system', { ...PROXIES, tls: { clientCa: 'ca' } });
    const { config, warnings } = translateIngressManifests([classWith(ours), strict, ...others]);
    const [http, https] = config.listeners;
    expect(http?.routes.filter(({ pool }) => pool !== null)).toEqual([]);
    expect(https?.tls).toMatchObject({ clientAuth: 'require', clientCa: expect.any(String) });
    expect(https?.routes.filter(({ passthrough }) => passthrough)).toEqual([]);
    expect(warnings).toEqual([expect.stringMatching(/^passed NotServed: .* client certificates/)]);
  });

  test.each([ours, { ...ours, apiGroup: undefined }, { ...ours, kind: 'Settings' }, { ...ours, namespace: undefined }])(
    'closes its ports, but keeps its address and hosts, if %j cannot be used',
    (parameters) => {
      const served = translateIngressManifests([site, ...SECRETS]).owners;
      const published = { ...site, status: { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } } };
      const translation = translateIngresses(objectsOf([classWith(parameters), published]), OPTIONS, served);
      const address = translation.resources.find((it) => it.kind === 'address')!.name;
      expect(translation.resources.map((it) => `${it.kind} of ${it.object}`).toSorted()).toEqual([
        'address of IngressClass flotilla',
      ]);
      expect(served).not.toEqual([]);
      expect(translation.owners).toEqual(served);
      expect(translation.updates({ addresses: { [address]: '10.0.0.1' }, rejected: [] }, '')).toMatchObject([
        { warnings: [{ reason: 'InvalidParameters' }] },
        { status: published.status, warnings: [{ reason: 'NotServed' }] },
      ]);
    },
  );
});
