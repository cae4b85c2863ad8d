/** Tests the states that a change passes through if each of its resources is committed separately. */
import type { Resource } from '@flotilla/controlplane/provider';
import { byCodeUnit } from '@flotilla/controlplane/testing';
import { expect, test } from 'vitest';
import { gatewayApi } from './testing/gateway.ts';
import { ingressManifest, translateIngressManifests } from './testing/ingress.ts';

const { gateway, route, to, translate } = gatewayApi;

const routesOf = (resources: readonly Resource[]) =>
  resources.filter((resource) => resource.kind === 'route').sort((a, b) => byCodeUnit(a.value.order, b.value.order));

/** Like the reconciler, adds routes from first to last, and then removes the unwanted ones in reverse. */
function* statesOf(...translations: (readonly Resource[])[]): Generator<Resource[]> {
  const stored = new Map<string, Resource>();
  for (const wanted of translations.map(routesOf)) {
    for (const resource of wanted) yield [...stored.set(resource.name, resource).values()];
    for (const resource of routesOf([...stored.values()]).toReversed()) {
      if (!wanted.includes(resource)) stored.delete(resource.name);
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
