/** Tests the translation of Services that kube-proxy serves. */
import { FEATURE_LEVEL } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { type Manifest, objectsOf } from '../testing/objects.ts';
import { servicePool } from './backend.ts';
import { translateServices } from './index.ts';

/** `a` is matched by its address and `b-lan` by its name. `beside` runs on no Node. */
const MEMBERS = [
  { id: 'a', hosts: ['10.0.0.1'] },
  { id: 'b-lan', hosts: ['10.1.0.2'] },
  { id: 'beside', hosts: ['10.0.0.9'] },
];
const NODES = ['first', 'b.lan', 'other'].map(
  (name, at): Manifest => ({
    kind: 'Node',
    metadata: { name },
    status: { addresses: [{ type: 'InternalIP', address: `10.0.0.${at + 1}` }] },
  }),
);
const membership = { level: FEATURE_LEVEL, nodes: MEMBERS };
const OPTIONS = {
  controllerName: 'flotilla.dev/controller',
  isDefault: true,
  targets: 'kube-proxy',
  membership,
} as const;
const LOCAL = { externalTrafficPolicy: 'Local' };
const SHARED = { 'flotilla.dev/shared-address': 'key' };
const TERMINATING = { ready: false, serving: true, terminating: true };

const service = (name: string, spec: object = {}, annotations = {}): Manifest => ({
  kind: 'Service',
  metadata: { name, namespace: 'shop', annotations },
  spec: { type: 'LoadBalancer', ports: [{ port: 80 }], ...spec },
});

const pods = (name: string, conditionsByNode: Record<string, object>): Manifest => ({
  kind: 'EndpointSlice',
  metadata: { name, namespace: 'shop', labels: { 'kubernetes.io/service-name': name } },
  addressType: 'IPv4',
  ports: [{ port: 8080 }],
  endpoints: Object.entries(conditionsByNode).map(([nodeName, conditions], at) => ({
    addresses: [`10.2.0.${at + 1}`],
    nodeName,
    conditions,
  })),
});

function translate(manifests: readonly Manifest[], options = {}) {
  const translation = translateServices(objectsOf([...NODES, ...manifests]), { ...OPTIONS, ...options });
  const requests = translation.resources.filter((resource) => resource.kind === 'address');
  const addresses = Object.fromEntries(requests.map(({ name }) => [name, '10.9.0.1']));
  const updates = translation.updates({ rejected: [], addresses }, '2026-01-01T00:00:00Z');
  return {
    forwardings: requests.map(({ value }) => value.forwarding),
    listenersCount: translation.resources.filter(({ kind }) => kind === 'listener').length,
    modes: updates.map(({ status }) => /"ipMode":"(\w+)"/.exec(JSON.stringify(status))?.[1]),
    reasons: updates.map(({ warnings = [] }) => warnings.map(({ reason }) => reason).join()),
  };
}

it('avoids a Node whose network is unavailable, unless no other is left', () => {
  const status = { conditions: [{ type: 'NetworkUnavailable', status: 'True' }] };
  const manifests: Manifest[] = [service('web'), { kind: 'Node', metadata: { name: 'booting' }, status }];
  const nodesWith = (others: typeof MEMBERS) =>
    translate(manifests, { membership: { level: FEATURE_LEVEL, nodes: [...others, { id: 'booting', hosts: [] }] } })
      .forwardings[0]?.nodes;
  expect([nodesWith(MEMBERS), nodesWith([])]).toEqual([['a', 'b-lan'], ['booting']]);
});

it('requests only addresses, on the nodes that run on a Node, with the source ranges of each family', () => {
  const ports = [{ port: 22 }, { port: 53, protocol: 'UDP' }];
  const spec = { ports, ipFamilies: ['IPv4', 'IPv6'], loadBalancerSourceRanges: [' 10.0.0.0/8'] };
  expect(translate([service('web', spec)])).toEqual({
    forwardings: [['10.0.0.0/8'], []].map((allow) => ({
      ports: [{ tcp: [22], udp: [53], allow, isIdle: true }],
      nodes: ['a', 'b-lan'],
    })),
    listenersCount: 0,
    modes: ['VIP'],
    reasons: [''],
  });
  const beside = translate([service('web')], { membership: { level: FEATURE_LEVEL, nodes: MEMBERS.slice(2) } });
  expect(beside).toMatchObject({ forwardings: [{ nodes: [] }], reasons: ['NoEligibleNode'] });
});

it.for([
  [{ first: {}, 'b.lan': { ready: false } }, ['a'], ''],
  [{ first: TERMINATING, 'b.lan': {} }, ['b-lan'], ''],
  [{ first: TERMINATING, other: {} }, ['a'], ''],
  [{ other: {} }, [], 'NoEligibleNode'],
] as const)('places the address of a Local Service with the pods %j on %j', ([conditions, nodes, reason]) => {
  const result = translate([service('web', LOCAL), pods('web', conditions)]);
  expect(result).toMatchObject({ forwardings: [{ nodes }], reasons: [reason] });
});

it('places a shared address by its oldest Service that has pods', () => {
  const services = ['idle', 'old', 'new'].map((name, at) =>
    service(name, { ...LOCAL, ports: [{ port: at + 1 }] }, SHARED),
  );
  expect(translate([...services, pods('old', { 'b.lan': {} }), pods('new', { first: {} })])).toMatchObject({
    forwardings: [{ nodes: ['b-lan'] }],
    reasons: ['NoEligibleNode', '', 'NoEligibleNode'],
  });
});

it('marks the ports for which kube-proxy on the holder has no pod', () => {
  const portsOf = (...manifests: Manifest[]) => translate(manifests).forwardings[0]?.ports;
  const web = service('web', { ports: [{ port: 80 }, { name: 'unknown', port: 81 }] });
  expect(portsOf(web, pods('web', { other: TERMINATING }))).toEqual([
    { tcp: [80], udp: [], targets: ['10.2.0.1'] },
    { tcp: [81], udp: [], isIdle: true },
  ]);
  expect(portsOf(web, pods('web', { first: { ready: false } }))).toEqual([{ tcp: [80, 81], udp: [], isIdle: true }]);
  const shared = ['old', 'new'].map((name, at) => service(name, { ...LOCAL, ports: [{ port: at + 1 }] }, SHARED));
  expect(portsOf(...shared, pods('old', { 'b.lan': {} }), pods('new', { first: {} }))).toEqual([
    { tcp: [1], udp: [], targets: ['10.2.0.1'] },
    { tcp: [2], udp: [], isIdle: true },
  ]);
});

it('lists all pods as targets, wherever they run and before they are ready, unless there are too many', () => {
  const targetsOf = (conditions: Record<string, object>) =>
    translate([service('web', LOCAL), pods('web', { first: {}, ...conditions })]).forwardings[0]?.ports[0]?.targets;
  expect(targetsOf({ other: { ready: false }, 'b.lan': TERMINATING })).toEqual(['10.2.0.1', '10.2.0.2', '10.2.0.3']);
  expect(targetsOf(Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`node-${at}`, {}])))).toBeUndefined();
});

it('keeps a shared address for a proxied Service, and keeps its port from kube-proxy', () => {
  const proxied = service('old', {}, { ...SHARED, 'flotilla.dev/targets': 'pods' });
  const mixed = translate([proxied, service('new', { ...LOCAL, ports: [{ port: 81 }] }, SHARED)]);
  expect(mixed.forwardings).toEqual([{ ports: [{ tcp: [81], udp: [], isIdle: true }] }]);
  expect(mixed.modes).toEqual(['Proxy', 'VIP']);
  expect(translate([proxied, service('new', {}, SHARED)])).toMatchObject({
    modes: ['Proxy', 'Proxy'],
    reasons: ['', 'KubeProxyNotUsed,PortConflict'],
  });
});

it('proxies a Service if it needs the PROXY protocol, and as a backend', () => {
  const proxied = { forwardings: [undefined], listenersCount: 1, modes: ['Proxy'], reasons: ['KubeProxyNotUsed'] };
  expect(translate([service('web', {}, { 'flotilla.dev/proxy-protocol': 'v2' })])).toEqual(proxied);
  const pool = servicePool(objectsOf([service('web')]), OPTIONS, { namespace: 'shop', service: 'web', port: 80 });
  expect(pool).toMatchObject({ endpointSource: { targets: 'pods' } });
});

it.for([
  ['Rejected', { loadBalancerSourceRanges: ['10.0.0.0/8', 'office'] }],
  ['UnsupportedProtocol', { ports: [{ port: 80, protocol: 'SCTP' }] }],
  ['PortConflict', { ports: [{ port: 30_080 }] }],
] as const)('keeps a port closed and reports %s', ([reason, spec]) => {
  const other = service('other', { type: 'NodePort', ports: [{ port: 80, nodePort: 30_080 }] });
  expect(translate([service('web', spec), other])).toMatchObject({
    forwardings: [{ ports: [] }],
    reasons: [reason],
  });
});
