/** Tests that a host name keeps its owner from one leader to the next, and who may solve its ACME challenges. */
import { expect, test } from 'vitest';
import { hostResources, storedOwners } from '../host-owners.ts';
import { gatewayApi, type TranslatedGateways } from '../testing/gateway.ts';
import type { Manifest } from '../testing/objects.ts';

const { gateway, route, to, translate, translateWith } = gatewayApi;

const site = (id: string, host = 'a.test', sectionName = 'l0') =>
  route(id, [to('a')], { hostnames: [host], parentRefs: [{ namespace: 'infra', name: 'main', sectionName }] });
const RIVALS = [site('blog/old'), site('shop/new')];

const servedBy = ({ resources }: TranslatedGateways) =>
  resources.map(({ object }) => object).filter((object) => object.startsWith('HTTPRoute'));

/**
 * Returns the routes that are served in the end. Before the upgrade, a step has only the statuses of the previous one,
 * and afterwards only the stored owners. The time of the upgrade must not matter.
 */
function servedAfter(...steps: Manifest[][]): string[] {
  const [first = [], ...others] = steps.map((_, upgrade) => {
    let result = translate();
    for (const [at, manifests] of steps.entries()) {
      const statuses = at > upgrade ? {} : result.statuses();
      const stored = at > upgrade ? hostResources(result.owners ?? []) : [];
      const owners = storedOwners(stored.map((it) => ({ kind: it.kind, claims: [it] })));
      result = translateWith(
        { owners },
        ...manifests.map((it) => ({ ...it, status: statuses[`${it.kind} ${it.metadata.name}`] })),
      );
    }
    return servedBy(result);
  });
  for (const other of others) expect(other).toEqual(first);
  return first;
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

test('prefers the stored owner of a host name to the status of a route', () => {
  const status = translate(gateway(), site('blog/old')).statuses()['HTTPRoute old'];
  const { owners = [] } = translate(gateway(), site('shop/new'));
  const result = translateWith({ owners }, gateway(), { ...site('blog/old'), status }, site('shop/renamed'));
  expect(servedBy(result)).toEqual(['HTTPRoute shop/renamed']);
});

test('releases a host name with its last route, although the namespace has a route for all names', () => {
  const rest = [gateway(), route('shop/rest', [to('a')])];
  const { owners = [] } = translate(...rest, site('shop/new'));
  expect(translateWith({ owners }, ...rest).owners).toMatchObject([{ host: '*' }]);
});

const TOKEN = { path: { type: 'Exact', value: '/.well-known/acme-challenge/a-B_1' } };
const solver = (namespace: string, rules = [to('b', TOKEN)]) =>
  route(`${namespace}/solver`, rules, { hostnames: ['a.test'] });
const certifiedByBlog = (hostname: string) =>
  gateway([
    {},
    { port: 443, protocol: 'HTTPS', hostname, tls: { certificateRefs: [{ namespace: 'blog', name: 'new' }] } },
  ]);

test.each([
  ['serves a challenge from the namespace of the Gateway', gateway(), solver('infra'), true],
  ['serves a challenge from the namespace of the certificate', certifiedByBlog('a.test'), solver('blog'), true],
  ['refuses a challenge from the namespace of another certificate', certifiedByBlog('b.test'), solver('blog'), false],
  [
    "refuses a challenge from the namespace of a wildcard's certificate",
    certifiedByBlog('*.test'),
    solver('blog'),
    false,
  ],
  ['refuses a challenge with a rule for all paths', gateway(), solver('infra', [to('b', TOKEN), to('b')]), false],
  ['refuses a challenge with a second match', gateway(), solver('infra', [to('b', TOKEN, {})]), false],
])('%s on the host name of a site', (_, shared, challenge, isServed) => {
  const served = servedAfter([shared, site('shop/new')], [shared, challenge, site('shop/new')]);
  const solvers = isServed ? [`HTTPRoute ${challenge.metadata.namespace}/solver`] : [];
  expect(served).toEqual([...solvers, 'HTTPRoute shop/new']);
});

test('gives the namespace of a challenge no claim to its host name', () => {
  const first = [gateway(), solver('infra')];
  expect(servedAfter(first, [...first, site('shop/new'), site('infra/late')])).toEqual([
    'HTTPRoute infra/solver',
    'HTTPRoute shop/new',
  ]);
});
