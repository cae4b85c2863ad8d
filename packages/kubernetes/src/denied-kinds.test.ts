/** Tests that a missing permission ends no traffic, under the same leader or a new one. */
import { resourceName } from '@flotilla/controlplane/provider';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { DesiredState } from './desired-state.ts';
import type { EndpointSlice } from './services/types.ts';
import { gatewayApi } from './testing/gateway.ts';
import { ingressManifest } from './testing/ingress.ts';
import { type Manifest, objectsOf } from './testing/objects.ts';
import type { Kind } from './translator.ts';
import { TRANSLATORS } from './translators.ts';

const { gateway, route, to } = gatewayApi;
const [controllerName, group] = ['flotilla.dev/controller', 'flotilla.dev'];
const metadata = { namespace: 'infra', name: 'a' };
const reference = { kind: 'ListenerSettings', ...metadata };
const validation = { hostname: 'a.test', caCertificateRefs: [{ kind: 'ConfigMap', name: 'a' }] };
const SETTINGS: Manifest = { kind: 'ListenerSettings', metadata, spec: {} };
const GATEWAY: Manifest[] = [
  SETTINGS,
  {
    kind: 'GatewayClass',
    metadata: { name: 'flotilla' },
    spec: { controllerName, parametersRef: { group, ...reference } },
  },
  { kind: 'Service', metadata, spec: { ports: [{ port: 80 }] } },
  { kind: 'RouteFilter', metadata, spec: { filters: [] } },
  { kind: 'ConfigMap', metadata, data: { 'ca.crt': CERTIFICATE_ONE.certPem } },
  { kind: 'BackendTLSPolicy', metadata, spec: { targetRefs: [{ kind: 'Service', name: 'a' }], validation } },
  gateway(),
  route('r', [
    { ...to('a'), filters: [{ type: 'ExtensionRef', extensionRef: { group, kind: 'RouteFilter', name: 'a' } }] },
  ]),
];
const INGRESS: Manifest[] = [
  SETTINGS,
  {
    kind: 'IngressClass',
    metadata: { name: 'flotilla' },
    spec: { controller: controllerName, parameters: { apiGroup: group, ...reference } },
  },
  ingressManifest('site', ['a.test']),
];

/** Runs the first translation of a leader. `next` runs that of its successor, which cannot see the denied kind. */
function lead(manifests: readonly Manifest[], denied?: Kind, inherited = new Set<string>()) {
  const stored = objectsOf(manifests.map((it) => ({ ...it, metadata: { ...it.metadata, generation: 1 } })));
  const objects = { ...stored, slicesOf: () => [], isDenied: (kind: Kind) => kind === denied };
  const state = new DesiredState(TRANSLATORS, objects, {
    controllerName,
    isDefault: false,
    targets: 'pods',
    inherited,
  });
  const update = state.translate();
  const names = update?.type === 'complete' ? update.resources.map(({ name }) => name) : null;
  const next = (kind: Kind): { readonly names: string[] | null; readonly error: string | null } => {
    const updates = state.updates({ addresses: {}, rejected: [] }, '');
    const written = manifests.map((it) => ({ ...it, status: updates.find((one) => one.kind === it.kind)?.status }));
    return lead(without(kind, written), kind, new Set(names));
  };
  return { names, error: state.error, next };
}

const without = (kind: Kind, manifests: readonly Manifest[]) => manifests.filter((it) => it.kind !== kind);

test.each<[Kind, string, Manifest[]]>([
  ['RouteFilter', 'Gateway', GATEWAY],
  ['ListenerSettings', 'Gateway', GATEWAY],
  ['BackendTLSPolicy', 'Gateway', GATEWAY],
  ['ConfigMap', 'Gateway', GATEWAY],
  ['ListenerSettings', 'class', INGRESS],
])('waits for the denied kind %s only if a %s uses it and nothing is cached', (kind, _user, manifests) => {
  expect(lead(manifests, kind).names).toEqual(lead(manifests).names);
  expect(lead(manifests).next(kind)).toMatchObject({ names: null, error: expect.stringContaining('may not list') });
  expect(lead(without(kind, manifests), kind).next(kind)).toMatchObject({ names: expect.any(Array), error: null });
});

const ADMIN_POOL = resourceName('infra', 'a', 81, 'TCP', 'variant');

test.each([
  ['a port whose number another port has now', ADMIN_POOL, [8_080], ['10.1.0.2:9090']],
  ['a port that had no pods', ADMIN_POOL, [], ['10.1.0.2:9090']],
  ['the second port', 'pool', [9_090], ['10.1.0.2:9090']],
  ['a node port', 'pool', [30_080], ['10.0.0.1:30080']],
  ['a port that no pod has any more', 'pool', [7_070], []],
])('updates the endpoints of an inherited pool for %s while it waits', (title, name, ports, addresses) => {
  const spec = {
    ports: [
      { name: 'web', port: 80, nodePort: 30_080 },
      { name: 'admin', port: 81 },
    ],
  };
  const slice = {
    kind: 'EndpointSlice',
    metadata,
    addressType: 'IPv4',
    ports: [
      { name: 'web', port: 8_080 },
      { name: 'admin', port: 9_090 },
    ],
    endpoints: [{ addresses: ['10.1.0.2'] }],
  } as const;
  const stored = objectsOf([
    ...without('ListenerSettings', INGRESS),
    { kind: 'Service', metadata, spec },
    {
      kind: 'Node',
      metadata: { name: 'worker' },
      status: { addresses: [{ type: 'InternalIP', address: '10.0.0.1' }] },
    },
    slice,
  ]);
  const objects = { ...stored, slicesOf: () => stored.list<EndpointSlice>('EndpointSlice'), isDenied: () => true };
  const state = new DesiredState(TRANSLATORS, objects, {
    controllerName,
    isDefault: false,
    targets: title === 'a node port' ? 'node-ports' : 'pods',
    inherited: new Set(lead(INGRESS).names),
    inheritedPools: [{ name, namespace: 'infra', service: 'a', ports: new Set<number>(ports) }],
  });
  const resources = [{ kind: 'endpoints', name, value: addresses.map((address) => ({ address })) }];
  expect(state.translate()).toMatchObject({ type: 'changed', resources, removed: [] });
  expect(state.isOutdatedBy({ type: 'slice', service: 'infra/a' })).toBe(true);
});
