/** Tests what is preserved from one translation to the next. */
import type { Resource } from '@flotilla/controlplane/provider';
import { expect, it } from 'vitest';
import { Cache } from './cache.ts';
import { DesiredState } from './desired-state.ts';
import { translateIngresses } from './ingress/index.ts';
import { submittedOwners } from './migrations/host-owners.ts';
import { endpointsOf } from './services/endpoints.ts';
import type { Service } from './services/types.ts';
import { classManifest, ingressManifest, translateIngressManifests } from './testing/ingress.ts';
import { type Manifest, objectsOf } from './testing/objects.ts';
import type { Translator } from './translator.ts';

const translate: Translator = (objects) => {
  const portName = objects.get<Service>('Service', 'shop', 'web')?.spec?.ports?.[0]?.name ?? '';
  const endpointSources = [{ pool: 'web', namespace: 'shop', service: 'web', portName }];
  return { resources: [], endpointSources, updates: () => [] };
};

it('keeps the endpoints of a Service whose port is renamed', () => {
  const cache = new Cache(() => undefined);
  const namePort = (name: string): void => {
    const labels = { 'kubernetes.io/service-name': 'web' };
    const metadata = { name: 'web', namespace: 'shop', uid: '1', resourceVersion: name, creationTimestamp: '', labels };
    const ports = [{ name, port: 80 }];
    const service = { metadata, spec: { ports } };
    const slice = { metadata, ports, addressType: 'IPv4', endpoints: [{ addresses: ['10.244.0.1'] }] };
    cache.sink('Service').put(service);
    cache.sink('EndpointSlice').put(slice);
  };
  const options = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;
  const desired = new DesiredState({ translators: { Services: translate }, endpointsOf }, cache, options);
  namePort('old');
  expect(desired.translate()).toMatchObject({ resources: [{ value: [{ address: '10.244.0.1:80' }] }] });
  namePort('new');
  expect([desired.refreshEndpoints(), desired.translate()]).toEqual([null, null]);
});

it('keeps the owner of a host while its IngressClass is deleted and created again', () => {
  const owner = ingressManifest('new', ['x.test']);
  const rivals = [ingressManifest('old', ['x.test'], { namespace: 'blog' }), owner];
  const withoutClass = [{ ...classManifest(), metadata: { name: 'other' } }, ...rivals];
  const steps = [[owner], withoutClass, withoutClass, rivals];
  const next: Translator = (_objects, _options, owners) => translateIngressManifests(steps.shift() ?? [], owners);
  const options = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;
  const desired = new DesiredState({ translators: { next }, endpointsOf }, new Cache(() => undefined), options);
  while (steps.length > 1) desired.translate();
  expect(desired.translate()).toMatchObject({
    resources: expect.arrayContaining([expect.objectContaining({ kind: 'route', object: 'Ingress shop/new' })]),
  });
});

it('stores the owner of a host as a resource, also if only a stored route has shown it', () => {
  let stored: readonly Resource[] = [];
  const lead = (...manifests: Manifest[]): string[] => {
    const next: Translator = (_objects, ...rest) => translateIngresses(objectsOf(manifests), ...rest);
    const options = {
      controllerName: 'flotilla.dev/controller',
      isDefault: false,
      targets: 'pods',
    } as const;
    const owners = submittedOwners(stored.map((it) => ({ kind: it.kind, claims: [it] })));
    const update = new DesiredState(
      { translators: { next }, endpointsOf },
      new Cache(() => undefined),
      options,
      owners,
    ).translate();
    stored = update?.type === 'complete' ? update.resources : [];
    return stored.filter(({ object }) => object.startsWith('Ingress ')).map(({ kind, object }) => `${kind} ${object}`);
  };
  const [rival, owner] = [
    ingressManifest('old', ['x.test'], { namespace: 'blog' }),
    ingressManifest('new', ['x.test']),
  ];
  const [route, host] = ['route Ingress shop/new', 'host Ingress shop/new'];
  lead(classManifest(), owner);
  stored = stored.filter(({ kind }) => kind !== 'host');
  expect(lead(rival, owner)).toEqual([host]);
  expect(lead(classManifest({}, 'flotilla', 'mistyped'), rival, owner)).toEqual([host]);
  expect(new Set(lead(classManifest(), rival, owner))).toEqual(new Set([route, host]));
  expect(lead(rival)).toEqual([]);
});
