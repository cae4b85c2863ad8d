/** Tests the translation of Services into resources, statuses and warnings. */
import type { Resource, ResourceValues } from '@flotilla/controlplane/provider';
import { describe, expect, it } from 'vitest';
import { type Manifest, objectsOf } from '../testing/objects.ts';
import { servicePool } from './backend.ts';
import { translateServices } from './index.ts';

const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;
const DUAL_STACK = { ipFamilies: ['IPv4', 'IPv6'], ipFamilyPolicy: 'PreferDualStack' };
const NOW = '2026-01-01T00:00:00Z';

function service(spec: object = {}, metadata: object = {}, ips: string[] = []): Manifest {
  return {
    kind: 'Service',
    metadata: { name: 'web', namespace: 'shop', ...metadata },
    spec: { type: 'LoadBalancer', loadBalancerClass: OPTIONS.controllerName, ports: [{ port: 80 }], ...spec },
    status: { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } },
  };
}
const annotated = (annotations: object, spec: object = {}, ips: string[] = []) => service(spec, { annotations }, ips);

function valuesOf<K extends Resource['kind']>(kind: K, manifest: Manifest, options = {}): ResourceValues[K][] {
  const { resources } = translateServices(objectsOf([manifest]), { ...OPTIONS, ...options });
  return resources.filter((item) => item.kind === kind).map(({ value }) => value as ResourceValues[K]);
}

/** Allocates an address in the given families, and rejects everything that belongs to the others. */
function updateOf(manifest: Manifest, allocated: Record<string, string> = { ipv4: '10.9.0.1' }, options = {}) {
  const translation = translateServices(objectsOf([manifest]), { ...OPTIONS, ...options });
  const familyOf = (name: string): string => /ipv[46]/.exec(name)?.[0] ?? '';
  const rejected = translation.resources
    .filter(({ kind, name }) => kind !== 'pool' && !(familyOf(name) in allocated))
    .map((resource) => ({ ...resource, reason: `no ${resource.kind}` }));
  const addresses = translation.resources
    .filter(({ kind, name }) => kind === 'address' && familyOf(name) in allocated)
    .map(({ name }) => [name, allocated[familyOf(name)]]);
  return translation.updates({ rejected, addresses: Object.fromEntries(addresses) }, NOW)[0];
}
const reasonsOf = (...args: Parameters<typeof updateOf>) => updateOf(...args)?.warnings?.map(({ reason }) => reason);

describe('selection', () => {
  it.each([
    ['its class', {}, false, 1],
    ['another class', { loadBalancerClass: 'other' }, true, 0],
    ['no class', { loadBalancerClass: undefined }, false, 0],
    ['no class, as the default', { loadBalancerClass: undefined }, true, 1],
    ['the type NodePort', { type: 'NodePort', loadBalancerClass: undefined }, true, 0],
  ])('decides whether to serve a Service with %s', (_title, spec, isDefault, count) => {
    expect(valuesOf('listener', service(spec), { isDefault })).toHaveLength(count);
    expect(updateOf(service(spec), undefined, { isDefault }) === undefined).toBe(count === 0);
  });
});

describe('addresses', () => {
  it.each<[string, Manifest, object[]]>([
    ['one per family', service(DUAL_STACK), [{ family: 'ipv4' }, { family: 'ipv6' }]],
    ['the one in the status', service({}, {}, ['10.9.0.7']), [{ family: 'ipv4', preferred: '10.9.0.7' }]],
    [
      'loadBalancerIP for its own family only',
      service({ ...DUAL_STACK, loadBalancerIP: '10.9.0.5' }, {}, ['10.9.0.7']),
      [{ family: 'ipv4', required: '10.9.0.5' }, { family: 'ipv6' }],
    ],
    [
      'those of the annotation',
      annotated({ 'flotilla.dev/addresses': 'FD00::0:5, 10.9.0.5' }, { ...DUAL_STACK, loadBalancerIP: '10.9.0.6' }),
      [
        { family: 'ipv4', required: '10.9.0.5' },
        { family: 'ipv6', required: 'fd00::5' },
      ],
    ],
    ["MetalLB's", annotated({ 'metallb.io/loadBalancerIPs': '10.9.0.5' }), [{ family: 'ipv4', required: '10.9.0.5' }]],
    ['one of a range', annotated({ 'flotilla.dev/address-range': 'dmz' }), [{ family: 'ipv4', range: 'dmz' }]],
  ])('requests addresses: %s', (_title, manifest, expected) => {
    expect(valuesOf('address', manifest)).toEqual(expected);
  });

  it.each(['10.9.0', 'fd00::5', '10.9.0.5,10.9.0.6'])('keeps the address, and takes no new one, given %s', (text) => {
    const annotations = { 'flotilla.dev/addresses': text };
    expect(valuesOf('address', annotated(annotations))).toEqual([]);
    expect(valuesOf('listener', annotated(annotations))).toEqual([]);
    expect(valuesOf('address', annotated(annotations, {}, ['10.9.0.7']))).toEqual([
      { family: 'ipv4', preferred: '10.9.0.7' },
    ]);
    expect(reasonsOf(annotated(annotations))).toEqual(['InvalidAddress']);
  });
});

describe('ports', () => {
  const ports = [
    { name: 'tcp', port: 53 },
    { name: 'udp', port: 53, protocol: 'UDP' },
    { name: 'sctp', port: 53, protocol: 'SCTP' },
  ];

  it('serves TCP and UDP on one port, and warns about SCTP', () => {
    expect(valuesOf('listener', service({ ports })).map(({ protocol }) => protocol)).toEqual(['tcp', 'udp']);
    const { endpointSources } = translateServices(objectsOf([service({ ports })]), OPTIONS);
    expect(endpointSources.map(({ portName }) => portName)).toEqual(['tcp', 'udp']);
    expect(reasonsOf(service({ ports }))).toEqual(['UnsupportedProtocol']);
  });

  it('admits only the source ranges of the field, or else of the annotation', () => {
    const annotations = { 'service.beta.kubernetes.io/load-balancer-source-ranges': '10.1.0.0/16, fd00::/8' };
    const allowed = (manifest: Manifest) => valuesOf('listener', manifest)[0]?.allow;
    expect(allowed(service({ loadBalancerSourceRanges: [] }))).toBeUndefined();
    expect(allowed(annotated(annotations))).toEqual(['10.1.0.0/16', 'fd00::/8']);
    expect(allowed(annotated(annotations, { loadBalancerSourceRanges: [' 10.2.0.0/16'] }))).toEqual(['10.2.0.0/16']);
  });

  it('pins clients if the session affinity is ClientIP', () => {
    const spec = { sessionAffinity: 'ClientIP', sessionAffinityConfig: { clientIP: { timeoutSeconds: 60 } } };
    expect(valuesOf('pool', service(spec))[0]?.affinity).toEqual({ type: 'source-ip', ttlMs: 60_000 });
  });

  it('sends the PROXY protocol over TCP only, and closes the ports if its version is invalid', () => {
    const pools = valuesOf('pool', annotated({ 'flotilla.dev/proxy-protocol': 'v2' }, { ports }));
    expect(pools.map(({ upstream }) => upstream?.proxyProtocol)).toEqual(['v2', 'none']);
    const invalid = annotated({ 'flotilla.dev/proxy-protocol': 'true' });
    expect(valuesOf('listener', invalid)).toEqual([]);
    expect(valuesOf('address', invalid)).toHaveLength(1);
    expect(reasonsOf(invalid)).toEqual(['InvalidAnnotation']);
  });
});

describe('status', () => {
  const finalizers = updateOf(service())?.finalizers ?? [];

  it('reports the address in proxy mode, and adds the finalizer once', () => {
    const update = updateOf(service({}, { finalizers: ['other', ...finalizers] }));
    expect(finalizers).toHaveLength(1);
    expect(update?.finalizers).toEqual(['other', ...finalizers]);
    expect(update?.status).toEqual({ loadBalancer: { ingress: [{ ip: '10.9.0.1', ipMode: 'Proxy' }] } });
  });

  it('clears the status and warns once if no address is free', () => {
    const update = updateOf(service({}, {}, ['10.9.0.7']), {});
    expect(update?.status).toEqual({ loadBalancer: {} });
    expect(update?.warnings).toEqual([{ reason: 'AllocationFailed', message: 'no address' }]);
  });

  it('serves one family if the other has no range, and warns only if both are required', () => {
    expect(updateOf(service(DUAL_STACK))?.status).toMatchObject({ loadBalancer: { ingress: [{ ip: '10.9.0.1' }] } });
    expect(reasonsOf(service(DUAL_STACK))).toEqual([]);
    expect(reasonsOf(service({ ...DUAL_STACK, ipFamilyPolicy: 'RequireDualStack' }))).toEqual(['AllocationFailed']);
  });

  it.each([
    ['is deleted', {}, { deletionTimestamp: NOW }],
    ['changes its type', { type: 'NodePort', loadBalancerClass: undefined }, {}],
  ])('releases a Service that %s', (_title, spec, metadata) => {
    const manifest = service(spec, { ...metadata, finalizers: ['other', ...finalizers] }, ['10.9.0.1']);
    expect(valuesOf('address', manifest)).toEqual([]);
    expect(updateOf(manifest)?.finalizers).toEqual(['other']);
    expect(updateOf(manifest)?.status).toEqual({ loadBalancer: {} });
  });

  it('does not touch the Services of a Flotilla cluster with another class', () => {
    expect(updateOf(service({}, { finalizers }), undefined, { controllerName: 'example.com/b' })).toBeUndefined();
  });
});

describe('pools', () => {
  const poolOf = (manifest: Manifest, request: object = {}) =>
    servicePool(objectsOf([manifest]), OPTIONS, { namespace: 'shop', service: 'web', port: 80, ...request });
  const nodePorts = { 'flotilla.dev/targets': 'node-ports' };
  const port = { name: 'http', port: 80, nodePort: 30_080 };
  const h2c = { ...port, appProtocol: 'kubernetes.io/h2c' };
  const local = { externalTrafficPolicy: 'Local', healthCheckNodePort: 31_000 };

  it.each([
    ['does not exist', service({}, { name: 'other' })],
    ['has the type ExternalName', service({ type: 'ExternalName' })],
    ['has no TCP port 80', service({ ports: [{ port: 80, protocol: 'UDP' }] })],
    ['has no node port', annotated(nodePorts)],
    ['must be pods, node-ports or kube-proxy', annotated({ 'flotilla.dev/targets': 'nodes' })],
  ])('refuses a backend with the message "%s"', (text, manifest) => {
    expect(poolOf(manifest)).toMatchObject({ ok: false, message: expect.stringContaining(text) });
  });

  it('returns the same pool for the name and the number of a port', () => {
    expect(poolOf(service({ ports: [port] }), { port: 'http' })).toEqual(poolOf(service({ ports: [port] })));
  });

  it.each([
    ['pods', service({ ports: [h2c] }), { health: { protocol: 'none' }, upstream: { protocol: 'h2c' } }],
    ['node ports', annotated(nodePorts, { ports: [port] }), { health: { protocol: 'tcp' } }],
    [
      'local node ports',
      annotated(nodePorts, { ...local, ports: [port] }),
      { health: { path: '/healthz', port: 31_000 } },
    ],
    ['local node ports with HTTP/2', annotated(nodePorts, { ...local, ports: [h2c] }), { health: { protocol: 'tcp' } }],
  ])('selects the health check for %s', (_title, manifest, value) => {
    expect(poolOf(manifest)).toMatchObject({ pool: { value } });
  });
});

it('serves the annotated ports as HTTP, and warns about unknown ones', () => {
  const ports = [{ port: 80 }, { port: 80, protocol: 'UDP' }, { name: 'admin', port: 81 }, { port: 443 }];
  const manifest = annotated({ 'flotilla.dev/http-ports': '80, admin,8080' }, { ports });
  expect(valuesOf('listener', manifest).map(({ protocol }) => protocol)).toEqual(['http', 'udp', 'http', 'tcp']);
  expect(updateOf(manifest)?.warnings).toEqual([
    { reason: 'InvalidAnnotation', message: expect.stringContaining('"8080"') },
  ]);
});
