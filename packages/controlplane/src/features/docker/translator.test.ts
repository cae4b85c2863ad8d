/** The translation of containers: labels, addresses, the order of routes, and pools without containers. */
import { BRIDGE_TAG, machineId } from '../providers/index.ts';
import { describe, expect, it } from 'vitest';
import type { Resource } from '../providers/state/resources.ts';
import type { ContainerSummary } from './engine.ts';
import { container, endpointsIn } from './testing/containers.ts';
import { KEEP_EMPTY_MS, Translator } from './translator.ts';

type Labels = Record<string, string>;

const STOPPED = { State: 'exited', Ports: [], NetworkSettings: null };

function translate(
  summaries: readonly ContainerSummary[],
  { address = null as string | null, translator = new Translator(), nowMs = 0 } = {},
) {
  const containers = summaries.map((summary) => ({ summary, owner: summary, isStopping: false }));
  return translator.translate(containers, { address, isOnLink: (ip) => ip.startsWith('172.18.') }, nowMs);
}

/** Returns `LISTENER HOST PATH POOL` for each route, in the order in which they are tried. */
function routesIn(resources: readonly Resource[]): string[] {
  return resources
    .flatMap((resource) => (resource.kind === 'route' ? [resource.value] : []))
    .toSorted((a, b) => a.order.localeCompare(b.order))
    .map(
      ({ listener, route: { match, pool } }) => `${listener} ${match?.host ?? '*'} ${match?.pathPrefix ?? '/'} ${pool}`,
    );
}

const published = (...bindings: [string, number][]): Partial<ContainerSummary> => ({
  Ports: bindings.map(([IP, PublicPort]) => ({ IP, PublicPort, PrivatePort: 80, Type: 'tcp' })),
});
const networks = (addresses: Labels): Partial<ContainerSummary> => ({
  NetworkSettings: {
    Networks: Object.fromEntries(
      Object.entries(addresses).map(([name, ip]) => [
        name,
        ip.includes(':') ? { GlobalIPv6Address: ip } : { IPAddress: ip },
      ]),
    ),
  },
});

describe('addresses of containers', () => {
  const both = networks({ a_db: '172.19.0.2', a_front: '172.18.0.2' });
  const hostMode = { HostConfig: { NetworkMode: 'host' }, Ports: [] };

  it.each<[string, string | null, Labels, Partial<ContainerSummary>, string]>([
    ['the network that the node shares', null, {}, both, '172.18.0.2:80'],
    ['a network by its name', null, { network: 'a_db' }, both, '172.19.0.2:80'],
    [
      'a network by its name in Compose',
      null,
      { network: 'db', 'com.docker.compose.project': 'a' },
      both,
      '172.19.0.2:80',
    ],
    ['a network with only IPv6', null, {}, networks({ six: 'fd00::2' }), '[fd00::2]:80'],
    ['a port that is not exposed', null, { port: '81' }, {}, '172.18.0.2:81'],
    [
      'a named network instead of a published port',
      '10.0.0.1',
      { network: 'front' },
      published(['0.0.0.0', 9]),
      '172.18.0.2:80',
    ],
    ['the ephemeral port of IPv4', '10.0.0.1', {}, published(['::', 49153], ['0.0.0.0', 49154]), '10.0.0.1:49154'],
    ['the ephemeral port of IPv6', 'fd00::1', {}, published(['0.0.0.0', 49153], ['::', 49154]), '[fd00::1]:49154'],
    ['a port on another address', '10.0.0.1', {}, published(['127.0.0.1', 8], ['10.1.0.1', 9]), '10.1.0.1:9'],
    ['a loopback port if the host address is one', '127.0.0.1', {}, published(['127.0.0.1', 8]), '127.0.0.1:8'],
    ['the host address for host networking', '10.0.0.1', { port: '81' }, hostMode, '10.0.0.1:81'],
  ])('uses %s', (...[, address, labels, overrides, expected]) => {
    const { resources, problems } = translate([container(2, labels, overrides)], { address });
    expect([endpointsIn(resources), problems]).toEqual([[`${expected} ready`], []]);
  });

  it.each<[string, string | null, Labels, Partial<ContainerSummary>]>([
    ['published only on 127.0.0.1', '10.0.0.1', {}, published(['127.0.0.1', 8])],
    ['published only on ::', '10.0.0.1', {}, published(['::', 8])],
    ['port 80 is not published', '10.0.0.1', {}, {}],
    ['port 80 is not published', '10.0.0.1', { port: '80/udp' }, published(['0.0.0.0', 8])],
    ['--docker-address', null, { port: '80' }, hostMode],
    ['exposes 0 TCP ports', null, {}, { Ports: null }],
    ['exposes 2 TCP ports', null, {}, { Ports: [80, 443].map((PrivatePort) => ({ PrivatePort, Type: 'tcp' })) }],
    ['not in the network "back"', null, { network: 'back' }, {}],
    ['none of its networks', null, {}, networks({ a: '172.19.0.2', b: '172.20.0.2' })],
    ['no IP address', null, {}, networks({ none: '' })],
  ])('reports "%s" instead of guessing an address', (reason, address, labels, overrides) => {
    const { resources, problems } = translate([container(2, labels, overrides)], { address });
    expect(endpointsIn(resources)).toEqual([]);
    expect(problems).toEqual([{ object: 'container c2', reason: expect.stringContaining(reason) }]);
  });
});

describe('labels of containers', () => {
  it.each([
    ['enable', 'yes'],
    ['pool', 'My_Pool'],
    ['port', '0'],
    ['port', '65536'],
    ['port', '8080:80'],
    ['weight', '-1'],
    ['weight', '1001'],
    ['health', 'ready'],
    ['host', 'https://example.com'],
    ['host', ''],
    ['path', 'api'],
    ['path', '/a b'],
    ['listener', 'web,'],
    ['hots', 'example.com'],
  ])('reports flotilla.%s=%s and leaves other containers alone', (name, value) => {
    const good = container(2, { host: 'example.com' });
    const { resources, problems } = translate([good, container(3, { [name]: value })]);
    expect(resources).toEqual(translate([good]).resources);
    expect(problems).toEqual([{ object: 'container c3', reason: expect.stringContaining(`flotilla.${name}`) }]);
  });

  it.each([{ enable: 'false' }, { 'com.docker.compose.oneoff': 'True' }])('ignores a container with %j', (labels) => {
    expect(translate([container(2, labels)])).toEqual({ resources: [], problems: [] });
  });

  it('gives each Compose service its own pool, even if the joined names are equal', () => {
    const replicas = ['a-b/c', 'a-b/c', 'a/b-c'].map((service, at) => {
      const [project = '', name = ''] = service.split('/');
      const compose = { 'com.docker.compose.project': project, 'com.docker.compose.service': name };
      return container(
        at + 2,
        {},
        { Labels: { 'flotilla.enable': 'true', 'com.docker.compose.oneoff': 'False', ...compose } },
      );
    });
    const pools = translate(replicas).resources.filter(({ kind }) => kind === 'endpoints');
    expect(pools.map((pool) => endpointsIn([pool]).length)).toEqual([1, 2]);
    for (const { name } of pools) expect(name).toMatch(/^a-b-c-/);
  });

  it('keeps a container that has only inherited the labels of Compose out of the pool of the service', () => {
    const ofImage = { 'flotilla.enable': 'true', 'com.docker.compose.project': 'a', 'com.docker.compose.service': 'b' };
    const replica = container(2, {}, { Labels: { ...ofImage, 'com.docker.compose.oneoff': 'False' } });
    const { resources } = translate([replica, container(3, {}, { Labels: ofImage })]);
    expect(resources.filter(({ kind }) => kind === 'endpoints')).toMatchObject([
      { name: expect.stringMatching(/^c3-/), value: [{ address: '172.18.0.3:80' }] },
      { name: expect.stringMatching(/^a-b-/), value: [{ address: '172.18.0.2:80' }] },
    ]);
  });

  it.each<[Labels, string | undefined]>([
    [{ health: '/up', host: '*.a.test, Shop.test, b.test' }, 'shop.test'],
    [{ health: '/up', host: '*.a.test' }, undefined],
    [{ health: '/up', path: '/api' }, undefined],
    [{ host: 'shop.test' }, undefined],
  ])('gives the health check of the labels %j the host %s', (labels, host) => {
    const [pool] = translate([container(2, labels)]).resources;
    expect(pool?.kind === 'pool' && pool.value.health?.host).toBe(host);
  });

  it.each<[Labels, object]>([
    [{}, { protocol: 'tcp' }],
    [{ port: '53/udp' }, { protocol: 'none' }],
    [{ health: '/up' }, { protocol: 'http', path: '/up' }],
  ])('takes the health check from the newest container, which has %j', (labels, health) => {
    const { resources } = translate([container(2, { health: '/old' }), container(3, labels)]);
    expect(resources[0]).toMatchObject({ kind: 'pool', value: { health } });
  });

  it('reports only healthy containers, with their weight and current name', () => {
    const { resources } = translate([
      container(2, { weight: '5' }, { Status: 'Up 1 second (healthy)', Names: ['/other/link', '/renamed'] }),
      container(3, {}, { Status: 'Up 1 second (health: starting)' }),
    ]);
    expect(resources[1]?.value).toEqual([
      {
        address: '172.18.0.2:80',
        state: 'ready',
        weight: 5,
        tags: { container: 'renamed', [BRIDGE_TAG]: machineId() },
      },
    ]);
  });
});

describe('routes of containers', () => {
  it.each<[Labels, object[]]>([
    [{ host: 'a.test', health: 'ready' }, [{ host: 'a.test' }]],
    [{ host: 'a.test', prot: '80', listener: 'Web' }, [{ host: 'a.test' }]],
    [{ host: 'a.test,http://b.test', path: 'api' }, [{ host: 'a.test' }]],
    [{ path: '/api', enable: 'yes' }, [{ pathPrefix: '/api' }]],
    [{ path: '/api', hots: 'a.test' }, []],
  ])('responds with 503 for the invalid labels %j to requests that match %j', (labels, matches) => {
    expect(translate([container(2, labels)]).resources).toMatchObject(
      matches.map((match) => ({ value: { listener: 'web', route: { match, respond: { status: 503 } } } })),
    );
  });

  it('prefers a valid container to a newer one with an invalid label', () => {
    const { resources } = translate([container(2, { host: 'a.test' }), container(3, { host: 'a.test', port: 'x' })]);
    expect(routesIn(resources)).toEqual(['web a.test / app', 'web a.test / undefined']);
  });

  it.each<[string, Labels, number]>([
    ['staging_front', {}, 0],
    ['staging_front', { network: 'front' }, 0],
    ['dev_front', {}, 1],
    ['routed', { network: 'routed' }, 1],
  ])('gives a container of another Compose project in the network %s with %j %i routes', (network, labels, count) => {
    const project = 'com.docker.compose.project';
    const self = container(1, { [project]: 'dev' }, networks({ dev_front: '172.18.0.9' }));
    const summary = container(
      2,
      { ...labels, host: 'a.test', [project]: 'staging' },
      networks({ [network]: '172.19.0.2' }),
    );
    const host = { address: null, isOnLink: () => false, self };
    const { resources, problems } = new Translator().translate(
      [{ summary, owner: summary, isStopping: false }],
      host,
      0,
    );
    expect([routesIn(resources).length, problems.length]).toEqual([count, 1 - count]);
  });

  it('orders routes from specific to general, regardless of the order of the containers', () => {
    const containers = [
      container(2, { listener: 'web' }),
      container(3, { host: '*.example.com, *.eu.example.com' }),
      container(4, { host: 'Shop.example.com', path: '/,/api' }),
      container(5, { path: '/api', listener: 'secure' }),
      container(6, { path: '/api', listener: 'secure' }),
    ];
    expect(translate(containers.toReversed())).toEqual(translate(containers));
    expect(routesIn(translate(containers).resources)).toEqual([
      'web shop.example.com /api app',
      'web shop.example.com / app',
      'web *.eu.example.com / app',
      'web *.example.com / app',
      'secure * /api app',
      'web * / app',
    ]);
  });

  it('keeps the route of a stopped container, unless a running one of its pool has replaced it', () => {
    const stopped = container(2, { path: '/old' }, STOPPED);
    expect(routesIn(translate([stopped]).resources)).toEqual(['web * /old app']);
    expect(routesIn(translate([stopped, container(1, { path: '/new' })]).resources)).toEqual(['web * /new app']);
  });

  it('keeps an empty pool and its route for a while, behind an equal route that has containers', () => {
    const translator = new Translator();
    translate([container(2, { path: '/api' })], { translator });
    const successor = [container(3, { path: '/api', pool: 'next' })];
    const { resources } = translate(successor, { translator, nowMs: KEEP_EMPTY_MS - 1 });
    expect(endpointsIn(resources)).toEqual(['172.18.0.3:80 ready']);
    const orders = resources.flatMap((resource) => (resource.kind === 'route' ? [resource.value.order] : []));
    expect(new Set(orders).size).toBe(2);
    expect(routesIn(resources)).toEqual(['web * /api next', 'web * /api app']);
    expect(translate(successor, { translator, nowMs: KEEP_EMPTY_MS })).toEqual(translate(successor));
  });
});

it.each<[string, boolean, Labels, { Driver: string; Options?: Labels } | null]>([
  ['a bridge', true, {}, { Driver: 'bridge' }],
  ['a bridge that the label names', true, { network: 'front' }, { Driver: 'bridge' }],
  [
    'a routed bridge',
    false,
    {},
    { Driver: 'bridge', Options: { 'com.docker.network.bridge.enable_ip_masquerade': 'false' } },
  ],
  ['an overlay', false, {}, { Driver: 'overlay' }],
  ['an unknown network', true, {}, null],
  ['an unknown network that the label names', false, { network: 'front' }, null],
])('limits an address on %s to its machine: %s', (_, expected, labels, network) => {
  const summary = container(2, labels);
  const known = new Map(network === null ? [] : [['front', { Name: 'front', ...network }]]);
  const host = { address: null, isOnLink: () => false, networks: known };
  const { resources } = new Translator().translate([{ summary, owner: summary, isStopping: false }], host, 0);
  expect(JSON.stringify(resources).includes(BRIDGE_TAG)).toBe(expected);
});
