/** Tests the statuses and resources of Gateway API objects. test/integration/gateway-api.test.ts sends requests. */
import { TestAuthority } from '@flotilla/controlplane/testing';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import type { Manifest } from '../testing/objects.ts';
import { gatewayApi, type TranslatedGateways } from '../testing/gateway.ts';
import { type Condition, GROUP, type ListenerSpec, type ParentStatus, type Route } from './types.ts';
import { splitOf } from './weights.ts';

const { gateway, route, backend, to, secret, translate } = gatewayApi;

interface Status {
  readonly conditions: Condition[];
  readonly addresses: { value: string }[];
  readonly listeners: { conditions: Condition[]; attachedRoutes: number; supportedKinds: { kind: string }[] }[];
  readonly parents: ParentStatus[];
}

const statusOf = (result: TranslatedGateways, key: string, ...rest: Parameters<TranslatedGateways['statuses']>) =>
  result.statuses(...rest)[key] as Status;

/** Lists the conditions that do not have their usual reason. */
const unusual = ({ conditions }: { readonly conditions: readonly Condition[] }): string =>
  conditions
    .filter(({ type, reason }) => reason !== type && reason !== 'NoConflicts')
    .map(({ type, status, reason }) => `${type}=${status}:${reason}`)
    .join(' ');

const parentsOf = (result: TranslatedGateways, key = 'HTTPRoute r') => statusOf(result, key).parents.map(unusual);
const listenersOf = (result: TranslatedGateways) => statusOf(result, 'Gateway main').listeners.map(unusual);
const parent = (fields: object) => ({ parentRefs: [{ namespace: 'infra', name: 'main', ...fields }] });
const https = (name: string, fields: object = {}, listener: Partial<ListenerSpec> = {}): Partial<ListenerSpec> => ({
  port: 443,
  protocol: 'HTTPS',
  tls: { certificateRefs: [{ name, ...fields }] },
  ...listener,
});
const PASSTHROUGH = { port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' } };

function grant(namespace: string, from: object, target: object): Manifest {
  const spec = { from: [{ group: GROUP, namespace: 'infra', ...from }], to: [{ group: '', ...target }] };
  return { kind: 'ReferenceGrant', metadata: { namespace, name: 'grant' }, spec };
}

describe('Gateways', () => {
  test('accepts its own class and Gateways, and ignores those of other controllers', () => {
    const other: Manifest = { kind: 'GatewayClass', metadata: { name: 'other' }, spec: { controllerName: 'x/y' } };
    const result = translate(other, gateway(), gateway([{}], { gatewayClassName: 'other' }, 'foreign'));
    expect(Object.keys(result.statuses())).toEqual(['GatewayClass flotilla', 'Gateway main']);
    const status = statusOf(result, 'Gateway main');
    expect([unusual(statusOf(result, 'GatewayClass flotilla')), unusual(status)]).toEqual(['', '']);
    expect(status.addresses).toEqual([{ type: 'IPAddress', value: '127.0.0.1' }]);
  });

  test('gives Gateways on one port an address each, and merges the listeners of a port', () => {
    const result = translate(gateway([{}, { hostname: 'a.test' }, { port: 8080 }]), gateway([{}], {}, 'second'));
    const bound = result.config().listeners.map(({ addresses, port }) => `${addresses.join()}:${port}`);
    expect(bound).toEqual(['127.0.0.1:80', '127.0.0.1:8080', '127.0.0.2:80']);
  });

  test('requests the given addresses, and prefers the one in the status for an entry without a value', () => {
    const addresses = [{ value: 'FD00::1' }, { value: '10.0.0.1' }, { type: 'IPAddress' }];
    const status = { addresses: [{ value: '10.0.0.1' }, { value: '10.0.0.7' }] };
    const { resources } = translate({ ...gateway([{}], { addresses }), status });
    expect(resources.filter(({ kind }) => kind === 'address').map(({ value }) => value)).toEqual([
      { family: 'ipv6', required: 'fd00::1' },
      { family: 'ipv4', required: '10.0.0.1' },
      { family: 'ipv4', preferred: '10.0.0.7' },
    ]);
  });

  test.each([
    [{}, 'Programmed=False:AddressNotAssigned'],
    [{ addresses: [{ value: '10.0.0.1' }] }, 'Programmed=False:AddressNotUsable'],
    [{ addresses: [{ type: 'Hostname', value: 'a' }] }, 'Accepted=False:UnsupportedAddress Programmed=False:Invalid'],
    [{ infrastructure: { parametersRef: { name: 'p' } } }, 'Accepted=False:InvalidParameters Programmed=False:Invalid'],
  ])('reports a Gateway with %j that has no address as %s', (spec, expected) => {
    expect(unusual(statusOf(translate(gateway([{}], spec)), 'Gateway main', { addresses: {} }))).toBe(expected);
  });

  const conflict = (reason: string) => `Accepted=False:${reason} Programmed=False:Invalid Conflicted=True:${reason}`;
  const unresolved = (reason: string) => `Programmed=False:Invalid ResolvedRefs=False:${reason}`;
  test.each<[string, Partial<ListenerSpec>[], string]>([
    ['an unknown protocol', [{ protocol: 'UDP' }], 'Accepted=False:UnsupportedProtocol Programmed=False:Invalid'],
    ['mixed protocols', [https('one'), PASSTHROUGH], conflict('ProtocolConflict')],
    ['mixed TLS modes', [https('one', {}, { protocol: 'TLS' }), PASSTHROUGH], conflict('ProtocolConflict')],
    ['equal host names', [{ hostname: 'a.test' }, { hostname: 'a.test' }], conflict('HostnameConflict')],
    ['a missing Secret', [https('missing')], unresolved('InvalidCertificateRef')],
    ['the key of another certificate', [https('mixed')], unresolved('InvalidCertificateRef')],
    ['a Secret without a key', [https('keyless')], unresolved('InvalidCertificateRef')],
    ['another kind of certificate', [https('one', { kind: 'ConfigMap' })], unresolved('InvalidCertificateRef')],
    ['a Secret of another namespace', [https('one', { namespace: 'shop' })], unresolved('RefNotPermitted')],
    [
      'TLS options',
      [https('one', {}, { tls: { certificateRefs: [{ name: 'one' }], options: { 'x/mode': 'MUTUAL' } } })],
      'Accepted=False:UnsupportedValue Programmed=False:Invalid',
    ],
  ])('does not serve listeners with %s, but serves the others', (_, listeners, expected) => {
    const result = translate(
      gateway([{ port: 81 }, ...listeners]),
      secret('one', CERTIFICATE_ONE),
      secret('shop/one', CERTIFICATE_ONE),
      secret('mixed', { ...CERTIFICATE_ONE, keyPem: CERTIFICATE_TWO.keyPem }),
      secret('keyless', { ...CERTIFICATE_ONE, keyPem: '' }),
      route('r', [to('a')]),
    );
    expect(listenersOf(result)).toEqual(['', ...listeners.map(() => expected)]);
    expect(result.config()).toMatchObject({ listeners: [{ port: 81 }], certificates: [] });
  });

  test('does not serve a listener that should validate client certificates', () => {
    const frontend = { default: { validation: {} }, perPort: [{ port: 444, tls: {} }] };
    const listeners = [https('one'), https('one', {}, { port: 444 })];
    const result = translate(gateway(listeners, { tls: { frontend } }), secret('one', CERTIFICATE_ONE));
    expect(unusual(statusOf(result, 'Gateway main'))).toBe('Accepted=True:ListenersNotValid');
    expect(result.config().listeners.map(({ port }) => port)).toEqual([444]);
  });

  test.each([
    [{ kind: 'Gateway' }, { kind: 'Secret' }, true],
    [{ kind: 'Gateway' }, { kind: 'Secret', name: 'one' }, true],
    [{ kind: 'Gateway' }, { kind: 'Secret', name: 'two' }, false],
    [{ kind: 'Gateway' }, { kind: 'Service' }, false],
    [{ kind: 'Gateway' }, { kind: 'Secret', group: 'x' }, false],
    [{ kind: 'HTTPRoute' }, { kind: 'Secret' }, false],
    [{ kind: 'Gateway', group: 'x' }, { kind: 'Secret' }, false],
    [{ kind: 'Gateway', namespace: 'blog' }, { kind: 'Secret' }, false],
  ])('uses a Secret with a grant from %j to %j: %s', (from, target, isUsed) => {
    const listeners = [https('one', { namespace: 'shop' })];
    const result = translate(gateway(listeners), secret('shop/one', CERTIFICATE_ONE), grant('shop', from, target));
    expect(result.config().certificates).toHaveLength(isUsed ? 1 : 0);
  });

  test('selects a certificate only for the host names of its own listener', async () => {
    const name = 'owner.test';
    const { cert, key } = await (await TestAuthority.create()).issue(name);
    const result = translate(
      gateway([https('thief', {}, { hostname: 'thief.test' }), https('owner', {}, { hostname: name })]),
      secret('thief', { certPem: String(cert), keyPem: String(key) }),
      secret('owner', CERTIFICATE_TWO),
    );
    expect(result.config().listeners[0]?.tls?.certificateByName).toEqual({
      'thief.test': expect.stringContaining('thief'),
      [name]: expect.stringContaining('owner'),
    });
  });

  test('lists the supported kinds of a listener, and reports unknown ones', () => {
    const allowedRoutes = { kinds: [{ kind: 'TLSRoute' }, { kind: 'HTTPRoute' }] };
    const result = translate(gateway([{ allowedRoutes }, { port: 81 }, PASSTHROUGH]));
    const kinds = statusOf(result, 'Gateway main').listeners.map((it) => it.supportedKinds.map(({ kind }) => kind));
    expect(kinds).toEqual([['HTTPRoute'], ['HTTPRoute', 'GRPCRoute'], ['TLSRoute']]);
    expect(listenersOf(result)).toEqual(['ResolvedRefs=False:InvalidRouteKinds', '', '']);
  });

  test('counts each accepted route once per listener, even if the listener is not served', () => {
    const twice = { parentRefs: [{ name: 'main' }, { name: 'main', port: 80 }], hostnames: ['a.x.test', 'b.x.test'] };
    const result = translate(
      gateway([{ hostname: '*.x.test' }, https('missing'), PASSTHROUGH].map((it, at) => ({ ...it, port: 80 + at }))),
      route('r', [to('missing')], twice),
      route('elsewhere', [to('a')], { hostnames: ['x.test'] }),
    );
    expect(statusOf(result, 'Gateway main').listeners.map((it) => it.attachedRoutes)).toEqual([1, 2, 0]);
    expect(new Set(result.resources.map(({ kind, name }) => kind + name)).size).toBe(result.resources.length);
  });
});

describe('route statuses', () => {
  const selector = (value: object) => ({ allowedRoutes: { namespaces: { from: 'Selector', selector: value } } });
  const expression = (operator: string, key = 'team') =>
    selector({ matchExpressions: [{ key, operator, values: ['blog'] }] });
  const NOT_ALLOWED = 'Accepted=False:NotAllowedByListeners';
  test.each<[Partial<ListenerSpec>, Route['spec'], string]>([
    [{}, {}, ''],
    [{ allowedRoutes: {} }, {}, NOT_ALLOWED],
    [selector({ matchLabels: { team: 'shop' } }), {}, ''],
    [selector({ matchLabels: { team: 'blog' } }), {}, NOT_ALLOWED],
    [expression('In'), {}, NOT_ALLOWED],
    [expression('NotIn'), {}, ''],
    [expression('Exists', 'constructor'), {}, NOT_ALLOWED],
    [expression('DoesNotExist', 'other'), {}, ''],
    [PASSTHROUGH, {}, NOT_ALLOWED],
    [{}, parent({ sectionName: 'other' }), 'Accepted=False:NoMatchingParent'],
    [{}, parent({ sectionName: 'l0', port: 81 }), 'Accepted=False:NoMatchingParent'],
    [{ hostname: '*.x.test' }, { hostnames: ['x.test', 'ax.test'] }, 'Accepted=False:NoMatchingListenerHostname'],
  ])('attaches to a listener with %j a route with %j: "%s"', (listener, spec, expected) => {
    const result = translate(gateway([listener]), route('shop/r', [to('a')], spec));
    expect(parentsOf(result)).toEqual([expected]);
    expect(result.endpointSources).toHaveLength(expected === '' ? 1 : 0);
  });

  test.each([
    [backend('missing'), 'ResolvedRefs=False:BackendNotFound'],
    [backend('a', { port: 81 }), 'ResolvedRefs=False:BackendNotFound'],
    [backend('a', { kind: 'Bucket' }), 'ResolvedRefs=False:InvalidKind'],
    [backend('b', { namespace: 'shop' }), 'ResolvedRefs=False:RefNotPermitted'],
    [backend('missing', { namespace: 'shop' }), 'ResolvedRefs=False:RefNotPermitted'],
    [backend('a', { namespace: 'shop' }), ''],
  ])('resolves the backend %j: "%s"', (reference, expected) => {
    const permission = grant('shop', { kind: 'HTTPRoute' }, { kind: 'Service', name: 'a' });
    const result = translate(gateway(), permission, route('r', [{ backendRefs: [reference] }]));
    expect(parentsOf(result)).toEqual([expected]);
    expect(result.endpointSources).toHaveLength(expected === '' ? 1 : 0);
  });

  test('reports rules that are not served, and routes that have no other rules', () => {
    const closed = { ...to('a'), filters: [{ type: 'ExtensionRef' }] };
    const result = translate(gateway(), route('r', [to('a'), closed]), route('all', [closed]));
    expect(statusOf(result, 'HTTPRoute r').parents[0]?.conditions[2]).toMatchObject({
      type: 'PartiallyInvalid',
      message: 'Dropped Rule(s): rules[1]: the filter ExtensionRef is not supported.',
    });
    expect(parentsOf(result, 'HTTPRoute all')).toEqual(['Accepted=False:UnsupportedValue']);
  });

  test('reports what the cluster has rejected on the object that caused it', () => {
    const result = translate(gateway(), route('r', [to('a')]));
    const rejecting = (...kinds: string[]) => ({
      rejected: result.resources.filter(({ kind }) => kinds.includes(kind)).map((it) => ({ ...it, reason: 'full' })),
    });
    expect(statusOf(result, 'HTTPRoute r', rejecting('route')).parents[0]?.conditions[0]).toMatchObject({
      status: 'False',
      message: expect.stringContaining('full'),
    });
    const outcome = rejecting('listener', 'route');
    expect(statusOf(result, 'HTTPRoute r', outcome).parents.map(unusual)).toEqual(['']);
    expect(unusual(statusOf(result, 'Gateway main', outcome))).toBe('Programmed=False:Invalid');
  });

  test('writes one entry for each parentRef, also if they differ only by port', () => {
    const parentRefs = [{ name: 'main', port: 80 }, { name: 'main', port: 81 }, { name: 'second' }, { name: 'absent' }];
    const result = translate(
      gateway([{}, { port: 81, hostname: 'other.test' }]),
      gateway([{}], {}, 'second'),
      route('r', [to('a')], { parentRefs, hostnames: ['a.test'] }),
    );
    expect(parentsOf(result)).toEqual(['', 'Accepted=False:NoMatchingListenerHostname', '']);
  });

  test('keeps the entries of other controllers in place, and removes its own stale ones', () => {
    const manifest = route('r', [to('a')]);
    const foreign = { parentRef: { name: 'theirs' }, controllerName: 'x/y', conditions: [] };
    const parents = [...statusOf(translate(gateway(), manifest), 'HTTPRoute r').parents, foreign];
    const written = { ...manifest, status: { parents } };
    expect(statusOf(translate(gateway(), written), 'HTTPRoute r', {}, 'later')).toEqual({ parents });
    expect(statusOf(translate({ ...written, spec: { parentRefs: [] } }), 'HTTPRoute r')).toEqual({
      parents: [foreign],
    });
    expect(statusOf(translate({ ...manifest, status: { parents: [foreign] } }), 'HTTPRoute r')).toBeUndefined();
  });

  test('follows the generation, and changes the time of a condition only with its status', () => {
    const status = statusOf(translate(gateway(), route('r', [to('a')])), 'HTTPRoute r', {}, 'first');
    const edited = route('r', [to('missing')]);
    const result = translate(gateway(), { ...edited, metadata: { ...edited.metadata, generation: 2 }, status });
    expect(statusOf(result, 'HTTPRoute r', {}, 'second').parents[0]?.conditions).toMatchObject([
      { type: 'Accepted', observedGeneration: 2, lastTransitionTime: 'first' },
      { type: 'ResolvedRefs', observedGeneration: 2, lastTransitionTime: 'second' },
    ]);
    const written = statusOf(result, 'Gateway main', {}, 'first');
    const again = translate({ ...gateway(), status: written }, edited);
    expect(statusOf(again, 'Gateway main', {}, 'second')).toEqual(written);
  });
});

describe('host names of namespaces', () => {
  const hosts = (id: string, ...hostnames: string[]) => route(id, [to('a')], { hostnames });
  const CONFLICT = 'Accepted=False:HostnameConflict';

  test.each([
    ['a.test', 'a.test', CONFLICT],
    ['*.x.test', 'a.b.x.test', CONFLICT],
    ['*.x.test', '*.b.x.test', CONFLICT],
    ['*.x.test', 'x.test', ''],
    ['a.x.test', '*.x.test', ''],
    ['', 'a.test', ''],
    ['', '', CONFLICT],
    ['a.test', 'a.test b.test', 'PartiallyInvalid=True:UnsupportedValue'],
  ])('after one namespace has claimed "%s", another claims "%s": "%s"', (first, second, expected) => {
    const names = (text: string) => text.split(' ').filter((name) => name !== '');
    const result = translate(gateway(), hosts('shop/old', ...names(first)), hosts('blog/r', ...names(second)));
    expect([...parentsOf(result, 'HTTPRoute old'), ...parentsOf(result)]).toEqual(['', expected]);
  });

  test('applies a claim to all ports, except to the redirects of the owner of the Gateway', () => {
    const on = (port: number) => ({ ...parent({ port }), hostnames: ['a.test'] });
    const redirect = { filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }] };
    const result = translate(
      gateway([{}, { port: 81 }]),
      route('redirect', [redirect], on(80)),
      route('shop/site', [to('a')], on(81)),
      route('blog/r', [redirect], on(80)),
    );
    expect(['redirect', 'site', 'r'].flatMap((name) => parentsOf(result, `HTTPRoute ${name}`))).toEqual([
      '',
      '',
      CONFLICT,
    ]);
  });

  test('lets namespaces have a route without host names on a port each, unless one has claimed the wildcard', () => {
    const listeners = gateway([80, 81].map((port) => ({ port, hostname: '*.x.test' })));
    const on = (id: string, port: number, ...hostnames: string[]) =>
      route(id, [to('a')], { ...parent({ port }), hostnames });
    expect(parentsOf(translate(listeners, on('shop/old', 80), on('blog/r', 81)))).toEqual(['']);
    expect(parentsOf(translate(listeners, on('shop/old', 80, '*.x.test'), on('blog/r', 81)))).toEqual([CONFLICT]);
    expect(parentsOf(translate(listeners, on('shop/old', 80), on('blog/r', 81, '*.x.test')))).toEqual([CONFLICT]);
  });

  test('does not let an older route take a name by being edited', () => {
    const owner = hosts('shop/site', 'a.x.test');
    const before = translate(gateway(), hosts('blog/r', 'blog.test'), owner);
    const editedTo = (host: string) =>
      translate(
        gateway(),
        { ...hosts('blog/r', host), status: statusOf(before, 'HTTPRoute r') },
        { ...owner, status: statusOf(before, 'HTTPRoute site') },
      );
    expect(parentsOf(editedTo('a.x.test'))).toEqual([CONFLICT]);
    for (const host of ['a.x.test', '*.x.test']) expect(parentsOf(editedTo(host), 'HTTPRoute site')).toEqual(['']);
  });

  test('merges the routes of namespaces if the Gateway shares its host names', () => {
    const sharing = gateway();
    const metadata = { ...sharing.metadata, annotations: { 'flotilla.dev/share-hostnames': 'true' } };
    const result = translate({ ...sharing, metadata }, hosts('shop/old', 'a.test'), hosts('blog/r', 'a.test'));
    expect(parentsOf(result)).toEqual(['']);
  });
});

describe('resources', () => {
  test.each([
    [[70, 30], [30]],
    [
      [1, 1, 1],
      [33, 33],
    ],
    [
      [1_000_000, 1, 1],
      [1, 1],
    ],
    [[1, 1_000_000], [99]],
    [
      [3, 5, 9],
      [29, 53],
    ],
  ])('turns the weights %j into the split %j', (weights, expected) => {
    const { split } = splitOf(new Map(weights.map((weight, at) => [`p${at}`, weight])));
    expect(split?.map(({ weight }) => weight)).toEqual(expected);
  });

  test.each([
    [{ request: '1m30s500ms' }, 90_500],
    [{ request: '0s' }, 86_400_000],
    [{ request: '0s', backendRequest: '2s' }, 2_000],
    [{ request: '1ms' }, 10],
    [{ request: '999h' }, 86_400_000],
  ])('turns the timeouts %j into %d ms', (timeouts, requestMs) => {
    const { listeners } = translate(gateway(), route('r', [{ ...to('a'), timeouts }])).config();
    expect(listeners[0]?.routes[0]?.timeouts).toEqual({ requestMs });
  });

  test('routes TLS by server name, with weights, and closes what no valid backend serves', () => {
    const backendRefs = [backend('a', { weight: 7 }), backend('b', { weight: 2 }), backend('missing')];
    const { listeners } = translate(
      gateway([{ ...PASSTHROUGH, hostname: '*.x.test' }, https('one', {}, { protocol: 'TLS', port: 444 })]),
      secret('one', CERTIFICATE_ONE),
      route('r', [{ backendRefs }], { hostnames: ['db.x.test'] }, 'TLSRoute'),
    ).config();
    const closed = expect.stringContaining('no-backends');
    const split = { match: { sni: 'db.x.test' }, split: [{ weight: 20 }, { pool: closed, weight: 10 }] };
    expect(listeners).toMatchObject([
      { protocol: 'tls', routes: [split, { match: { sni: '*.x.test' }, pool: closed }] },
      { protocol: 'tcp', tls: { certificates: [expect.any(String)] }, routes: [split, { pool: closed }] },
    ]);
  });

  test('changes only the resources of the route that is added to 5,000 others', () => {
    const create = (name: string, creationTimestamp: string) => {
      const manifest = route(`shop/${name}`, [to('a', { path: { value: `/${name}` } })], { hostnames: ['a.test'] });
      return { ...manifest, metadata: { ...manifest.metadata, creationTimestamp } };
    };
    const many = Array.from({ length: 5_000 }, (_, at) => create(`r${at}`, '2026-02-01T00:00:00Z'));
    const texts = ({ resources }: TranslatedGateways) => new Set(resources.map((it) => JSON.stringify(it)));
    const before = texts(translate(gateway(), ...many));
    const after = texts(translate(gateway(), create('first', '2026-01-01T00:00:00Z'), ...many.toReversed()));
    expect([before.difference(after).size, after.difference(before).size]).toEqual([0, 1]);
  });
});
