/** Tests the backends that result from EndpointSlices and Nodes. */
import { describe, expect, it } from 'vitest';
import { type Manifest, objectsOf } from '../testing/objects.ts';
import { endpointsOf } from './endpoints.ts';
import type { EndpointSlice, SliceEndpoint } from './types.ts';

const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;
const SERVING = { ready: false, serving: true, terminating: true };
const STOPPING = { ready: false, serving: false, terminating: true };
const POD = { targetRef: { kind: 'Pod', name: 'p' } };

const pod = (ip: string, more: Partial<SliceEndpoint> = {}): SliceEndpoint => ({ addresses: [ip], ...more });
const slice = (endpoints: SliceEndpoint[] | null, more: object = {}): Manifest => ({
  kind: 'EndpointSlice',
  metadata: { name: 'slice' },
  addressType: 'IPv4',
  ports: [{ name: 'http', port: 80 }],
  endpoints,
  ...more,
});
const node = (name: string, addresses: string[], labels: Record<string, string> = {}, spec = {}): Manifest => ({
  kind: 'Node',
  metadata: { name, labels },
  spec,
  status: { addresses: addresses.map((address) => ({ type: 'InternalIP', address })) },
});

function compute(manifests: Manifest[], spec: object = {}, targets: 'pods' | 'node-ports' = 'pods') {
  const ports = [{ name: 'http', port: 80, nodePort: 30_080 }];
  const service: Manifest = { kind: 'Service', metadata: { name: 'web', namespace: 'shop' }, spec: { ports, ...spec } };
  const objects = objectsOf([service, ...manifests]);
  const source = { pool: 'p', namespace: 'shop', service: 'web', portName: 'http', targets };
  return endpointsOf(source, { ...objects, slicesOf: () => objects.list<EndpointSlice>('EndpointSlice') }, OPTIONS);
}
const summary = (...args: Parameters<typeof compute>): string[] =>
  compute(...args).map(({ address, state }) => (state === 'ready' ? address : `${address} drains`));

describe('pods as targets', () => {
  const ipv6 = { addressType: 'IPv6' };
  it.each<[string, Manifest[], string[]]>([
    ['accepts a slice without endpoints and ports', [slice(null, { ports: null })], []],
    [
      'merges all slices, and lists an address once',
      [slice([pod('10.0.0.2'), pod('10.0.0.1')]), slice([pod('10.0.0.2'), pod('10.0.0.3')])],
      ['10.0.0.1:80', '10.0.0.2:80', '10.0.0.3:80'],
    ],
    [
      'takes the port number from each slice by name',
      [
        slice([pod('10.0.0.1')], {
          ports: [
            { name: 'admin', port: 9 },
            { name: 'http', port: 81 },
          ],
        }),
        slice([pod('10.0.0.2')]),
        slice([pod('10.0.0.3')], { ports: [{ name: 'admin', port: 9 }] }),
      ],
      ['10.0.0.1:81', '10.0.0.2:80'],
    ],
    ['omits pods that are not ready', [slice([pod('10.0.0.1', { conditions: { ready: false } })])], []],
    [
      'drains terminating pods while another is ready',
      [slice([pod('10.0.0.1'), pod('10.0.0.2', { conditions: SERVING }), pod('10.0.0.3', { conditions: STOPPING })])],
      ['10.0.0.1:80', '10.0.0.2:80 drains', '10.0.0.3:80 drains'],
    ],
    [
      'counts a terminating pod as serving if that condition is absent',
      [slice([pod('10.0.0.1', { conditions: { ready: false, terminating: true } })])],
      ['10.0.0.1:80'],
    ],
    [
      'uses terminating pods that still serve if no other is ready',
      [slice([pod('10.0.0.2', { conditions: SERVING }), pod('10.0.0.3', { conditions: STOPPING })])],
      ['10.0.0.2:80', '10.0.0.3:80 drains'],
    ],
    [
      'prefers a ready pod to a terminating one with the same address, in either order',
      [
        slice([pod('10.0.0.1'), pod('10.0.0.2', { conditions: SERVING })]),
        slice([pod('10.0.0.1', { conditions: SERVING }), pod('10.0.0.2')]),
      ],
      ['10.0.0.1:80', '10.0.0.2:80'],
    ],
    [
      'counts a dual-stack pod once',
      [slice([pod('fd00::1', POD)], ipv6), slice([pod('10.0.0.1', POD)])],
      ['10.0.0.1:80'],
    ],
    [
      'uses the other family if the primary one is empty',
      [slice([]), slice([pod('fd00::1', POD)], ipv6)],
      ['[fd00::1]:80'],
    ],
    [
      'uses both families of slices that were written by hand',
      [slice([pod('10.0.0.1')]), slice([pod('fd00::2')], ipv6)],
      ['10.0.0.1:80', '[fd00::2]:80'],
    ],
    ['ignores host names', [slice([pod('db.example.com')], { addressType: 'FQDN' })], []],
  ])('%s', (_title, slices, expected) => {
    expect(summary(slices)).toEqual(expected);
  });

  it('tags a pod with its zone', () => {
    expect(compute([slice([pod('10.0.0.1', { zone: 'a' })])])[0]?.tags).toEqual({ zone: 'a' });
  });
});

it.each([
  [{}, 'a at 10.1.0.1:9'],
  [{ 'flotilla.dev/probe-port': '10256' }, 'a at 10.1.0.1:10256'],
  [{ 'flotilla.dev/probe-port': 'none' }, undefined],
])('tags a pod with the machine to probe, given the annotations %j of its Node', (annotations, machine) => {
  const machineNode = { ...node('a', ['10.1.0.1']), metadata: { name: 'a', annotations } };
  const [endpoint] = compute([machineNode, slice([pod('10.0.0.1', { nodeName: 'a' })])]);
  expect(endpoint?.tags?.['flotilla.dev/machine']).toBe(machine);
});

describe('node ports as targets', () => {
  const nodes = [
    node('a', ['fd00::a', '10.1.0.1']),
    node('b', ['10.1.0.2'], {}, { unschedulable: true }),
    node('c', ['10.1.0.3'], {}, { taints: [{ key: 'ToBeDeletedByClusterAutoscaler' }] }),
    node('d', ['10.1.0.4'], { 'node.kubernetes.io/exclude-from-external-load-balancers': '' }),
  ];

  it('uses all nodes that are not excluded, and drains those that will be removed', () => {
    expect(summary(nodes, {}, 'node-ports')).toEqual(['10.1.0.1:30080', '10.1.0.2:30080', '10.1.0.3:30080 drains']);
  });

  it('uses the node addresses of the family of the Service', () => {
    expect(summary(nodes, { ipFamilies: ['IPv6'] }, 'node-ports')).toEqual(['[fd00::a]:30080']);
  });

  it('weights nodes by their ready pods if the traffic policy is Local', () => {
    const pods = slice([
      pod('10.0.0.1', { nodeName: 'a' }),
      pod('10.0.0.2', { nodeName: 'a' }),
      pod('10.0.0.3', { nodeName: 'b', conditions: SERVING }),
    ]);
    expect(compute([...nodes, pods], { externalTrafficPolicy: 'Local' }, 'node-ports')).toMatchObject([
      { address: '10.1.0.1:30080', state: 'ready', weight: 20 },
      { address: '10.1.0.2:30080', state: 'terminating', weight: 10 },
    ]);
  });
});
