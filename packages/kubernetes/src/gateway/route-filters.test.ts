/** Tests what RouteFilters may refer to, and the statuses that report their errors. */
import { LEVEL_OF } from '@flotilla/shared';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { gatewayApi } from '../testing/gateway.ts';
import type { Manifest } from '../testing/objects.ts';

const { gateway, route, to, translate, translateWith } = gatewayApi;

const extensionRef = { group: 'flotilla.dev', kind: 'RouteFilter', name: 'f' };
const RULES = [{ ...to('a'), filters: [{ type: 'ExtensionRef', extensionRef }] }];
const OIDC = { type: 'oidc', issuer: 'https://id.test', clientId: 'app', clientSecret: 's', sessionSecret: 's' };
const KEYS = { 'client-secret': btoa('client'), 'session-secret': btoa('s'.repeat(32)), 'tls.key': btoa('key') };

const site = (spec: unknown, namespace = 'infra'): Manifest[] => [
  route(`${namespace}/r`, RULES, { hostnames: [`${namespace}.test`] }),
  { kind: 'RouteFilter', metadata: { name: 'f', namespace }, spec },
  { kind: 'Secret', metadata: { name: 's', namespace }, data: KEYS },
];
const one = (filter: unknown) => ({ filters: [filter] });
const OTHERS: Manifest[] = [
  { kind: 'Secret', metadata: { name: 'foreign', namespace: 'shop' }, data: { auth: btoa('ann:x') } },
  { kind: 'Secret', metadata: { name: 'short', namespace: 'infra' }, data: { 'session-secret': btoa('short') } },
];

test.each<[unknown, string]>([
  [undefined, 'spec.filters: must be a list'],
  [{ filters: [], filter: [] }, 'spec.filter: is not a known field'],
  [one(null), 'spec.filters[0].type: must be one of'],
  ...['plugin', 'error-page', 'mirror', 'constructor'].map((type): [unknown, string] => [
    one({ type }),
    'type: must be one of',
  ]),
  [one({ type: 'rate-limit', requests: 0 }), 'spec.filters[0].requests: '],
  [one({ type: 'deny', whenn: {} }), 'spec.filters[0].whenn: '],
  [one({ type: 'deny', when: { pathRegex: '(' } }), 'spec.filters[0].when.pathRegex: '],
  [one({ type: 'deny', body: CERTIFICATE_ONE.keyPem }), 'spec.filters[0].body: '],
  [one({ type: 'deny', forPool: 'pool' }), 'forPool: is set by Flotilla'],
  [one({ ...OIDC, tenant: 'shop' }), 'tenant: is set by Flotilla'],
  [one({ type: 'basic-auth', users: 'foreign' }), 'Secret infra/foreign does not exist'],
  [one({ type: 'basic-auth', users: 'shop/foreign' }), 'does not exist'],
  [one({ type: 'basic-auth', users: 's' }), 'has no key "auth"'],
  [one({ ...OIDC, sessionSecret: 'short' }), 'at least 32'],
  [one({ type: 'forward-auth', pool: 'shop/a:80', path: '/' }), 'must be SERVICE:PORT'],
  [one({ type: 'forward-auth', pool: 'x:80', path: '/' }), 'Service infra/x does not exist'],
  [one({ ...OIDC, issuer: 'https://localhost' }), 'must name another machine'],
  [one({ type: 'jwt', jwksUrl: 'https://0x7f.1/keys' }), 'must name another machine'],
])('refuses invalid RouteFilter %# and reports it in both statuses', (spec, text) => {
  const result = translate(gateway(), ...site(spec), ...OTHERS);
  const problem = { status: 'False', reason: 'InvalidFilter', message: expect.stringContaining(text) };
  expect(result.statuses()).toMatchObject({
    'RouteFilter f': { conditions: [{ type: 'Accepted', ...problem }] },
    'HTTPRoute r': { parents: [{ conditions: [{ status: 'True' }, { type: 'ResolvedRefs', ...problem }] }] },
  });
  const { listeners, secrets } = result.config();
  expect([listeners[0]?.routes[0]?.respond?.status, secrets]).toEqual([500, []]);
});

test.each([OIDC, { type: 'jwt', jwksUrl: 'https://id.test/keys' }])(
  'needs the setting for the URL of $type',
  (filter) => {
    const statusWith = (allowsExternalNames: boolean) =>
      translateWith({ allowsExternalNames }, gateway(), ...site(one(filter))).statuses()['RouteFilter f'];
    expect(statusWith(true)).toMatchObject({ conditions: [{ status: 'True' }] });
    expect(statusWith(false)).toMatchObject({
      conditions: [{ message: expect.stringContaining('kubernetesExternalNames') }],
    });
  },
);

const DENY = { type: 'deny', when: { path: '/a' } };
const LIMIT = { type: 'rate-limit', requests: 5, perMs: '1m' };

test.each<[object[], boolean]>([
  [[DENY, { ...LIMIT, perMs: 'soon' }], true],
  [[DENY, LIMIT, { type: 'Compress', typo: 1 }], true],
  [
    [
      { ...DENY, when: { path: '/b' } },
      { ...LIMIT, perMs: 'soon' },
    ],
    false,
  ],
  [[DENY, LIMIT, { type: 'basic-aut' }], false],
  [[DENY, LIMIT, { type: 'rate-limit' }], false],
  [[DENY, LIMIT, { type: 'headers', request: 1 }], false],
])('after the invalid edit %j, uses the last valid filters: %s', (filters, isServed) => {
  const valid = translate(gateway(), ...site({ filters: [DENY, LIMIT] }));
  const [user, edited] = site({ filters });
  const result = translate(gateway(), user!, { ...edited!, status: valid.statuses()['RouteFilter f'] });
  const expected = isServed ? valid.config().listeners[0]!.routes[0]! : { respond: { status: 500 } };
  expect(result.config().listeners[0]?.routes[0]).toMatchObject(expected);
  expect(result.statuses()['RouteFilter f']).toMatchObject({
    conditions: [{ status: 'False', message: expect.stringContaining(isServed ? 'stay in use' : 'is invalid') }],
    lastValidSpec: { filters: [DENY, { perMs: 60_000 }] },
  });
});

describe('a login that does not state whom it admits', () => {
  function apply(filters: object[], level: number, status?: unknown, generation = 1) {
    const [user, object, secret] = site({ filters });
    const written = { ...object!, metadata: { ...object!.metadata, generation }, status };
    const result = translateWith({ membership: { level, nodes: [] } }, gateway(), user!, written, secret!);
    const isServed = result.config().listeners[0]?.routes[0]?.respond?.status !== 500;
    return { isServed, status: result.statuses()['RouteFilter f'] as object };
  }
  const LEVEL = LEVEL_OF.loginDecisions;
  const reported = (status: string) => ({
    conditions: [{ status, message: expect.stringContaining('anyUser: true') }],
  });

  test('closes the rule of a new RouteFilter until it has the decision', () => {
    const refused = apply([OIDC], LEVEL);
    expect(refused).toMatchObject({ isServed: false, status: reported('False') });
    expect(apply([OIDC], LEVEL, refused.status).isServed).toBe(false);
    expect(apply([{ ...OIDC, anyUser: true }], LEVEL, refused.status, 2).isServed).toBe(true);
  });

  test('keeps serving after an upgrade and edits of other filters, but not after its own edit', () => {
    const { status } = apply([OIDC], LEVEL - 1);
    expect(apply([OIDC], LEVEL, { ...status, lastValidSpec: undefined }).isServed).toBe(true);
    expect(apply([LIMIT, OIDC], LEVEL, status, 2)).toMatchObject({ isServed: true, status: reported('True') });
    const edited = apply([{ ...OIDC, clientId: 'other' }], LEVEL, status, 2);
    expect([edited.isServed, apply([OIDC], LEVEL, edited.status, 3).isServed]).toEqual([false, true]);
  });
});

test('gives the logins of two namespaces their own secrets and tenants', () => {
  const { listeners, secrets } = translate(gateway(), ...site(one(OIDC), 'shop'), ...site(one(OIDC), 'blog')).config();
  const filters = listeners[0]?.routes.flatMap((it) => it.filters ?? []).filter((it) => it.type === 'oidc') ?? [];
  expect(new Set(filters.flatMap((it) => [it.tenant, it.clientSecret, it.sessionSecret])).size).toBe(6);
  expect(new Set(secrets.map(({ value }) => value))).toEqual(new Set(['client', 's'.repeat(32)]));
});

test('keeps the name of a route whose RouteFilter is deleted, so that it is replaced in one step', () => {
  const namesOf = (...manifests: Manifest[]) =>
    translate(gateway(), ...manifests).resources.flatMap(({ kind, name }) => (kind === 'route' ? name : []));
  const manifests = site(one({ type: 'deny' }));
  expect(namesOf(...manifests.slice(0, 1))).toEqual(namesOf(...manifests));
});

test('filters a GRPCRoute, and reaches its authentication server with HTTP/1.1', () => {
  const [, ...objects] = site(one({ type: 'forward-auth', pool: 'b:80', path: '/' }));
  const { pools } = translate(gateway(), route('r', RULES, {}, 'GRPCRoute'), ...objects).config();
  expect(pools.map(({ upstream }) => upstream.protocol)).toEqual(['h2c', 'http1']);
});

test('checks a RouteFilter that no route uses, without storing its secrets', () => {
  const result = translate(gateway(), ...site(one(OIDC)).slice(1));
  expect(result.statuses()['RouteFilter f']).toMatchObject({ conditions: [{ status: 'True' }] });
  expect(result.config().secrets).toEqual([]);
});
