/** Tests that the statuses of routes preserve the owner of a host name from one translation to the next. */
import { expect, test } from 'vitest';
import { gatewayApi } from '../testing/gateway.ts';
import type { Manifest } from '../testing/objects.ts';

const { gateway, route, to, translate } = gatewayApi;

const site = (id: string, host = 'a.test', sectionName = 'l0') =>
  route(id, [to('a')], { hostnames: [host], parentRefs: [{ namespace: 'infra', name: 'main', sectionName }] });
const RIVALS = [site('blog/old'), site('shop/new')];

/** Translates each step with the statuses of the previous one, and returns the routes that are served in the end. */
function servedAfter(...steps: Manifest[][]): string[] {
  let result = translate();
  for (const manifests of steps) {
    const statuses = result.statuses();
    result = translate(...manifests.map((it) => ({ ...it, status: statuses[`${it.kind} ${it.metadata.name}`] })));
  }
  return result.resources.map(({ object }) => object).filter((object) => object.startsWith('HTTPRoute'));
}

test.each([
  ['is not accepted', gateway([{}], { infrastructure: { parametersRef: { name: 'p' } } })],
  ['lacks the listener', gateway([{ name: 'renamed' }])],
  ['allows no routes', gateway([{ allowedRoutes: {} }])],
  ['has another host name', gateway([{ hostname: 'b.test' }])],
])('keeps the owner of a host name while the Gateway %s', (_, broken) => {
  const steps = [gateway(), broken, broken, gateway()].map((it) => [it, ...RIVALS]);
  expect(servedAfter([gateway(), site('blog/old', 'old.test'), site('shop/new')], ...steps)).toEqual([
    'HTTPRoute shop/new',
  ]);
});

test('does not return a host name to a detached route once another namespace uses it', () => {
  const detached = [gateway(), site('blog/old', 'a.test', 'missing'), site('shop/new')];
  expect(servedAfter([gateway(), ...RIVALS], detached, [gateway(), ...RIVALS])).toEqual(['HTTPRoute shop/new']);
});

test('does not return a host name to a detached route once a wildcard of another namespace serves it', () => {
  const [own, wildcard] = [site('blog/old'), site('shop/new', '*.test')];
  const detached = [gateway(), site('blog/old', 'a.test', 'missing'), wildcard];
  expect(servedAfter([gateway(), own], detached, [gateway(), own, wildcard])).toEqual(['HTTPRoute shop/new']);
});

test('keeps the owner of a host name whose route loses only one of its listeners', () => {
  const withListener = (hostname: string) => gateway([{ hostname }, { hostname: 'b.test' }]);
  const owner = route('shop/new', [to('a')], { hostnames: ['a.test', 'b.test'] });
  const steps = ['typo.test', 'typo.test', 'a.test'].map((host) => [withListener(host), site('blog/old'), owner]);
  expect(servedAfter([withListener('a.test'), owner], ...steps)).toEqual(['HTTPRoute shop/new', 'HTTPRoute shop/new']);
});

test.each<[string, Manifest[]]>([
  ['keeps the owner of a host name while the Gateway is deleted', []],
  ['keeps the owner of a host name while the class is missing', [gateway([{}], { gatewayClassName: 'gone' })]],
])('%s', (_, gateways) => {
  const steps = [gateways, gateways, [gateway()]].map((it) => [...it, ...RIVALS]);
  expect(servedAfter([gateway(), site('shop/new')], ...steps)).toEqual(['HTTPRoute shop/new']);
});
