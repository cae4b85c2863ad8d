/** Tests which Services share an address, and what happens to their ports. */
import { expect, it } from 'vitest';
import { type Manifest, objectsOf } from '../testing/objects.ts';
import { translateServices } from './index.ts';

const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: true, targets: 'pods' } as const;
const KEY = { 'flotilla.dev/shared-address': 'mail' };
const METALLB = { 'metallb.io/allow-shared-ip': 'mail' };
const PRIVATE = { ...METALLB, 'flotilla.dev/address-range': 'private' };
const admitting = (list: string) => ({ ...KEY, 'flotilla.dev/shared-address-namespaces': list });

/** `id` is namespace/name:port. */
function service(id: string, annotations: Record<string, string>, ip?: string): Manifest {
  const [namespace, name, port] = id.split(/[/:]/) as [string, string, string];
  const spec = { type: 'LoadBalancer', ports: [{ port: Number(port) }] };
  const status = { loadBalancer: { ingress: ip === undefined ? [] : [{ ip }] } };
  return { kind: 'Service', metadata: { namespace, name, annotations }, spec, status };
}

/** Describes each address by its owner, the IP that it asks for, and its ports. */
function addressesOf(...manifests: Manifest[]): string[] {
  const { resources } = translateServices(objectsOf(manifests), OPTIONS);
  const portsOn = (name: string) =>
    resources.flatMap(({ kind, value }) => (kind === 'listener' && value.addresses?.includes(name) ? value.port : []));
  return resources.flatMap(({ kind, name, object, value }) =>
    kind === 'address'
      ? `${object.slice(8)} ${value.required ?? value.preferred ?? 'any'} ${portsOn(name).join()}`
      : [],
  );
}

it.each<[string, Manifest[], string[]]>([
  [
    'moves a Service with the same key to the address of the oldest',
    [service('a/z:25', KEY, '10.9.0.1'), service('a/y:993', KEY, '10.9.0.2'), service('a/x:80', {})],
    ['a/z 10.9.0.1 25,993', 'a/x any 80'],
  ],
  [
    'takes the address of a newer Service if the oldest has none',
    [service('a/x:25', KEY), service('a/y:993', KEY, '10.9.0.2')],
    ['a/x 10.9.0.2 25,993'],
  ],
  [
    "shares by MetalLB's annotation, but does not move a Service that has an address",
    [service('a/x:25', METALLB, '10.9.0.1'), service('a/y:993', METALLB, '10.9.0.2'), service('a/z:143', METALLB)],
    ['a/x 10.9.0.1 25,143', 'a/y 10.9.0.2 993'],
  ],
  [
    'separates Services that require another address or range',
    [
      service('a/x:25', KEY, '10.9.0.1'),
      service('a/y:993', { ...KEY, 'flotilla.dev/addresses': '10.9.0.2' }),
      service('a/z:143', { ...KEY, 'flotilla.dev/address-range': 'private' }),
    ],
    ['a/x 10.9.0.1 25', 'a/y 10.9.0.2 993', 'a/z any 143'],
  ],
  [
    'does not draw a Service that has an address into the range of an older one that has none',
    [service('a/x:25', PRIVATE), service('a/y:993', METALLB, '10.9.0.2')],
    ['a/x any 25', 'a/y 10.9.0.2 993'],
  ],
  [
    'does not add a Service with a range to an address that may be outside it',
    [service('a/x:25', PRIVATE, '10.9.0.1'), service('a/y:993', METALLB, '10.9.0.1'), service('a/z:143', PRIVATE)],
    ['a/x 10.9.0.1 25,993', 'a/z any 143'],
  ],
  [
    'shares between namespaces only if both consent',
    [
      service('a/x:25', admitting('b, c')),
      service('b/x:993', admitting('a,c')),
      service('c/x:143', KEY),
      service('d/x:110', admitting('a,b,c')),
    ],
    ['a/x any 25,993', 'c/x any 143', 'd/x any 110'],
  ],
])('%s', (_title, manifests, expected) => {
  expect(addressesOf(...manifests)).toEqual(expected);
});

it('gives a contested port to the older Service, and reports that on the newer one', () => {
  const { resources, updates } = translateServices(
    objectsOf([service('a/y:25', KEY), service('a/x:25', KEY)]),
    OPTIONS,
  );
  expect(resources.filter(({ kind }) => kind === 'listener')).toMatchObject([{ object: 'Service a/y' }]);
  expect(updates({ rejected: [], addresses: { [resources[0]!.name]: '10.9.0.1' } }, '')).toMatchObject([
    { warnings: [] },
    {
      warnings: [{ reason: 'PortConflict' }],
      status: { loadBalancer: { ingress: [{ ip: '10.9.0.1', ports: [{ error: 'flotilla.dev/PortConflict' }] }] } },
    },
  ]);
});

it.each<[string, Record<string, string>, boolean]>([
  ["keeps a shared address if the other Service has MetalLB's annotation", METALLB, true],
  ['keeps a shared address that the other Service requires', { ...KEY, 'flotilla.dev/addresses': '10.9.0.1' }, true],
  ['moves a shared address if the other Service names the range too', PRIVATE, false],
  ['moves a shared address if the other Service accepts any', KEY, false],
])('after the oldest Service gets a range, %s', (_title, annotations, stays) => {
  const manifests = [service('a/x:25', PRIVATE, '10.9.0.1'), service('a/y:993', annotations, '10.9.0.1')];
  const { resources, updates } = translateServices(objectsOf(manifests), OPTIONS);
  expect(resources.filter(({ kind }) => kind === 'address').map(({ value }) => value)).toEqual([
    { family: 'ipv4', ...(stays ? { required: '10.9.0.1' } : { preferred: '10.9.0.1', range: 'private' }) },
  ]);
  expect(updates({ rejected: [], addresses: {} }, '')).toMatchObject([
    { warnings: stays ? [{ reason: 'RangeIgnored' }] : [] },
    { warnings: [] },
  ]);
});

it('gives a Service no other address while the status of an older one is not written yet', () => {
  const manifests = [service('a/x:25', PRIVATE), service('a/y:993', METALLB, '10.9.0.1')];
  const { resources } = translateServices(objectsOf(manifests), OPTIONS);
  expect(resources.findLast(({ kind }) => kind === 'address')?.value).toEqual({ family: 'ipv4', required: '10.9.0.1' });
});

it("keeps all ports on a shared address that only the newer Service's status shows", () => {
  const translate = (oldestIp?: string, allocatedIps = new Map<string, string>()) => {
    const objects = objectsOf([service('a/x:25', PRIVATE, oldestIp), service('a/y:993', METALLB, '10.9.0.1')]);
    return translateServices(objects, { ...OPTIONS, allocatedIps }).resources;
  };
  const settled = translate('10.9.0.1');
  expect(translate(undefined, new Map([[settled[0]!.name, '10.9.0.1']]))).toEqual(settled);
});
