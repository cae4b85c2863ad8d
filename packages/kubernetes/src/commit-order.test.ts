/** Tests the states that a change passes through if each of its resources is committed separately. */
import type { Resource } from '@flotilla/controlplane/provider';
import { byCodeUnit } from '@flotilla/controlplane/testing';
import { expect, test } from 'vitest';
import { Cache } from './cache.ts';
import { DesiredState } from './desired-state.ts';
import { gatewayApi } from './testing/gateway.ts';
import { ingressManifest, translateIngressManifests } from './testing/ingress.ts';

const { gateway, route, to, translate } = gatewayApi;
const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;

function* statesOf(...translations: (readonly Resource[])[]): Generator<Resource[]> {
  const next = () => ({ resources: translations.shift() ?? [], endpointSources: [], updates: () => [] });
  const code = { translators: { next }, endpointsOf: () => [] };
  const desired = new DesiredState(code, new Cache(() => undefined), OPTIONS);
  const stored = new Map<string, Resource>();
  while (translations.length > 0) {
    const update = desired.translate();
    if (update === null || update.type === 'error') throw new Error('the translation changes nothing');
    for (const resource of update.resources) yield [...stored.set(resource.kind + resource.name, resource).values()];
    for (const { kind, name } of update.type === 'changed' ? update.removed : []) {
      stored.delete(kind + name);
      yield [...stored.values()];
    }
  }
}

/** Returns the Services that receive requests for /admin in any of the states. */
function receiversOf(states: Generator<Resource[]>): string[] {
  const pools = states.flatMap((resources) =>
    resources
      .flatMap((resource) => (resource.kind === 'route' ? [resource.value] : []))
      .filter((value) => '/admin'.startsWith(value.route.match?.pathPrefix ?? '/'))
      .sort((a, b) => byCodeUnit(a.order, b.order))
      .slice(0, 1)
      .flatMap((value) => value.route.pool?.split('-80')[0] ?? []),
  );
  return [...new Set(pools)];
}

test('sends no request to a less specific path while the routes of a host are added or removed', () => {
  const rules = ['x.test /', 'x.test /admin Prefix b', 'x.test /a Prefix'];
  const { resources } = translateIngressManifests([ingressManifest('app', rules)]);
  expect(receiversOf(statesOf(resources, [], resources))).toEqual(['shop-b']);
});

test('sends no request to a less specific rule while the rules of an HTTPRoute change their positions', () => {
  const rules = [to('b', { path: { value: '/admin' } }), to('a'), to('c', { path: { value: '/products' } })];
  const steps = [rules, rules.toReversed()].map((it) => translate(gateway(), route('shop/app', it)).resources);
  expect(receiversOf(statesOf(...steps))).toEqual(['shop-b']);
});

test('requests particular addresses before arbitrary ones', () => {
  const requests = Object.entries({
    any: {},
    preferred: { preferred: '10.0.0.1' },
    required: { required: '10.0.0.2' },
  });
  const resources = requests.map(
    ([name, value]): Resource => ({ kind: 'address', name, object: name, value: { family: 'ipv4', ...value } }),
  );
  expect([...statesOf(resources)].at(-1)?.map(({ name }) => name)).toEqual(['required', 'preferred', 'any']);
});
