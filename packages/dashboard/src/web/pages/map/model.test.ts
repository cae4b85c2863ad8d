/** Tests the map without a browser: health, search, grouping, the choice of boxes, their edges and their layout. */
import type { BackendHealth, Topology, TopologyListener, TopologyRoute, Usage } from '@flotilla/shared/api';
import { describe, expect, it } from 'vitest';
import type { Column } from './boxes.ts';
import { buildGraph, type Graph, type Steering } from './graph.ts';
import { boxAfterKey, layOut, middleOf } from './layout.ts';
import { buildModel, type Model, type ModelOptions } from './model.ts';
import { search } from './narrowing.ts';
import { onePath } from './one-path.ts';
import { type PortError, portErrorsOf, readAll } from './readings.ts';
import { afterClick, parseOpened } from './selection.ts';

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

function route(key: string, host: string | null, pools: Record<string, number>, more = {}): TopologyRoute {
  const split = Object.entries(pools).map(([name, percent]) => ({ pool: name, percent }));
  return {
    key,
    host,
    path: `/${key}*`,
    conditions: [],
    filters: [],
    action: 'pool',
    response: '',
    pools: split,
    ...more,
  };
}

function listener(name: string, routes: TopologyRoute[], more = {}): TopologyListener {
  return { name, protocol: 'http', ports: '80', addresses: [], virtualAddresses: [], filters: [], routes, ...more };
}

const pool = (name: string, size: number) => ({
  name,
  algorithm: 'round-robin',
  affinity: null,
  backends: times(size, (at) => ({ id: `b${at}`, address: `${name}.lan:${at}`, weight: 1, state: 'enabled' as const })),
});

const KUBERNETES = { provider: 'kubernetes', object: 'HTTPRoute store/till' };
const SMALL: Topology = {
  revision: 1,
  listeners: [
    listener('web', [
      route('old', 'www.example.com', {}, { action: 'redirect', response: '308 %{scheme}://example.com%{target}' }),
      route('cart', 'shop.example.com', { shop: 100 }, { owner: KUBERNETES }),
      route('v2', 'api.example.com', { api: 90, canary: 10 }, { filters: ['cors'] }),
      route('login', 'api.example.com', { api: 100 }),
      route('docs', 'docs.example.co.uk', { api: 100, canary: 0 }),
    ]),
    listener('inner', [route('admin', null, { admin: 100 })], { addresses: ['::1'], ports: '81' }),
  ],
  pools: [pool('admin', 1), pool('api', 3), pool('canary', 1), pool('shop', 2), pool('spare', 1)],
};

/** 10,000 routes on 2,500 hosts, and 2,500 pools with two backends each. */
const large = (listenerCount: number): Topology => ({
  revision: 1,
  listeners: times(listenerCount, (number) =>
    listener(
      `l${number}`,
      times(10_000 / listenerCount, (at) => {
        const index = number * (10_000 / listenerCount) + at;
        return route(`r${index}`, `h${index >> 2}.example.org`, { [`p${index >> 2}`]: 100 });
      }),
    ),
  ),
  pools: times(2500, (at) => pool(`p${at}`, 2)),
});

interface Situation extends Partial<ModelOptions> {
  /** Requests and errors per second, by route key, pool name or `pool/backend`. */
  readonly rates?: Record<string, [number, number?]>;
  readonly down?: string[];
  readonly portErrors?: PortError[];
  readonly failingSite?: string;
  readonly query?: string;
  readonly deadNode?: string;
}

function modelOf(graph: Graph, { rates = {}, down = [], portErrors = [], query = '', ...options }: Situation = {}) {
  const usage = (key: string): Usage => {
    const [requests = 0, errors = 0] = rates[key] ?? [];
    return { requests, errors, p50Ms: null, p99Ms: null, queued: 0 };
  };
  const health = graph.byKind.backend.map(({ title, inputs }) => {
    const verdict = down.includes(`${inputs[0]!.title}/${title}`) ? 'down' : 'up';
    return { pool: inputs[0]!.title, backend: title, verdict, state: 'enabled', avoidedHere: false } as BackendHealth;
  });
  const traffic = {
    listener: usage,
    pool: usage,
    route: (_: string, key: string) => usage(key),
    backend: (name: string, id: string) => usage(`${name}/${id}`),
  };
  const nodes = ['n1', 'n2'].map((id) => ({ id, alive: id !== options.deadNode }));
  const problems = [{ code: 'site-failing', severity: 'critical', subject: options.failingSite ?? '' } as const];
  return buildModel(graph, {
    read: readAll(graph, { traffic, health, portErrors, nodes, hasQuorum: true, problems }),
    scopes: [search(graph, query)],
    grouping: 'auto',
    opened: [],
    previous: new Map(),
    hasOnlyProblems: false,
    selectedId: '',
    traced: null,
    ...options,
  });
}

const titles = ({ boxes }: Model, name: Column) =>
  boxes.filter(({ column }) => column === name).map((box) => box.title);
const boxOf = ({ boxes }: Model, id: string) => boxes.find((box) => box.id === id)!;
const placesOf = ({ boxes, edges }: Model) =>
  new Map(Array.from(layOut(boxes, edges, 1200).places, ([box, place]) => [box.id, place]));

const small = buildGraph(SMALL);

describe('a small map', () => {
  it.each<[string, Situation, string, string]>([
    ['pool:api', {}, 'good', '3 up'],
    ['pool:api', { down: ['api/b1'] }, 'warn', '2 of 3 up'],
    ['route:web/login', { down: ['api/b1'] }, 'warn', 'api: 2 of 3 up'],
    ['route:web/v2', { down: ['canary/b0'] }, 'warn', 'canary: 0 of 1 up'],
    ['route:web/docs', { down: ['canary/b0'] }, 'good', ''],
    ['route:inner/admin', { down: ['admin/b0'] }, 'bad', 'admin: 0 of 1 up'],
    ['listener:inner', { down: ['admin/b0'] }, 'bad', '1 failing'],
    ['listener:web', { down: ['shop/b0', 'shop/b1'] }, 'warn', '1 failing'],
    ['route:web/login', { rates: { api: [100, 5] } }, 'warn', 'api has errors'],
    ['route:web/cart', { rates: { cart: [1000, 1] } }, 'good', ''],
    ['route:web/cart', { rates: { cart: [100, 5] } }, 'warn', ''],
    ['route:web/cart', { rates: { cart: [0, 5] } }, 'warn', ''],
    ['route:web/cart', { failingSite: 'shop.example.com' }, 'bad', 'clients fail'],
    ['listener:web', { portErrors: [{ listener: 'web', node: 'n2', message: '' }] }, 'bad', 'port not open'],
    ['port:web', { portErrors: [{ listener: 'web', node: 'n2', message: '' }] }, 'bad', 'not on n2'],
  ])('reports %s with %j as %s', (id, situation, tone, status) => {
    expect(boxOf(modelOf(small, situation), id).reading).toMatchObject({ tone, status });
  });

  it('finds port errors in the reasons of running members and in the warnings of this node', () => {
    const text = (name: string) => `listener ${name} cannot open port 80: in use`;
    const members = [true, false].map((alive) => ({ id: 'n2', alive, reasons: ['draining', text(`${alive}`)] }));
    expect(portErrorsOf({ node: { id: 'n1' }, warnings: [text('provided')] }, members)).toEqual([
      { listener: 'true', node: 'n2', message: 'cannot open port 80: in use' },
      { listener: 'provided', node: 'n1', message: 'cannot open port 80: in use' },
    ]);
  });

  it('shows virtual addresses with holders and DNS names in place of the port', () => {
    const steering = {
      addresses: [
        { name: 'one', address: '10.0.0.1/24', holders: ['n2'] },
        { name: 'two', address: '10.0.0.2/24', holders: [] },
      ],
      dns: [{ name: 'www.example.com', answers: ['one'], standby: [], missing: [] }],
      nodes: [],
    } as unknown as Steering;
    const listeners = [listener('web', [], { virtualAddresses: ['one', 'two'] }), SMALL.listeners[1]!];
    const { boxes, edges } = modelOf(buildGraph({ ...SMALL, listeners }, steering), { rates: { web: [8] } });
    expect(edges.filter(({ to }) => to.id === 'listener:web').map(({ requests }) => requests)).toEqual([8, 0]);
    const addresses = boxes.filter(({ column }) => column === 'address');
    expect(addresses.map(({ title, note, reading }) => [title, note, reading.status])).toEqual([
      ['10.0.0.1', 'www.example.com', 'on n2'],
      ['10.0.0.2', 'two', 'no holder'],
      ['[::1]:81', 'bind address', 'all nodes'],
    ]);
    const degraded = modelOf(buildGraph({ ...SMALL, listeners }, steering), { deadNode: 'n2' }).boxes;
    const statuses = degraded.filter(({ column }) => column === 'address').map(({ reading }) => reading.status);
    expect(statuses.sort()).toEqual(['1 of 2 nodes', 'last on n2', 'no holder']);
  });

  it('divides the traffic of a split by its shares, and gives its errors to the pool that has them', () => {
    const { edges } = modelOf(small, { rates: { v2: [100, 10], api: [90], canary: [10, 10] } });
    const split = edges.filter(({ from }) => from.id === 'filters:route:web/v2');
    expect(split.map(({ to, share, requests, errors }) => [to.title, share, requests, errors])).toEqual([
      ['api', 0.9, 90, 0],
      ['canary', 0.1, 10, 10],
    ]);
    expect(edges.filter(({ from, to }) => from.id === 'route:web/old' || to.id === 'pool:spare')).toEqual([]);
  });

  it.each([
    ['SHOP.example', ['shop.example.com/cart*'], ['shop'], 2],
    ['store/till', ['shop.example.com/cart*'], ['shop'], 2],
    ['api.lan:2 /login', ['api.example.com/login*'], ['api'], 1],
    ['[::1]', ['/admin*'], ['admin'], 1],
    ['cors', ['api.example.com/v2*'], ['api', 'canary'], 4],
    ['spare', [], ['spare'], 1],
    ['/login /v2', [], [], 0],
    ['(', [], [], 0],
  ])('searches for %s along whole paths', (query, routes, pools, backendCount) => {
    const model = modelOf(small, { query });
    expect([titles(model, 'route'), titles(model, 'pool')]).toEqual([routes, pools]);
    expect(titles(model, 'backend')).toHaveLength(backendCount);
    expect(titles(model, 'listener')).toHaveLength(routes.length);
  });

  it('shows only the paths to problems', () => {
    expect(modelOf(small, { hasOnlyProblems: true }).boxes).toEqual([]);
    const { boxes } = modelOf(small, { hasOnlyProblems: true, down: ['shop/b1'] });
    const ids = ['listener:web', 'port:web', 'route:web/cart', 'pool:shop', 'backend:shop/b1'];
    expect(boxes.map(({ id }) => id)).toEqual(ids);
  });

  it.each([
    ['host', ['www.example.com/old*', 'shop.example.com/cart*', 'api.example.com', 'docs.example.co.uk/docs*']],
    ['domain', ['example.com', 'docs.example.co.uk/docs*']],
    ['owner', ['Cluster', 'shop.example.com/cart*']],
  ] as const)('groups routes by %s', (grouping, expected) => {
    expect(titles(modelOf(small, { grouping }), 'route')).toEqual([...expected, '/admin*']);
  });

  it('gives a group the sums and the worst health of its routes', () => {
    const model = modelOf(small, {
      grouping: 'domain',
      failingSite: 'shop.example.com',
      rates: { cart: [4, 4], v2: [6], docs: [50] },
    });
    const { reading } = boxOf(model, 'listener:web>example.com');
    expect(reading).toMatchObject({ tone: 'bad', status: '1 failing', usage: { requests: 10, errors: 4 } });
  });

  it('highlights what is upstream and downstream of the selection, but not the other pools of its routes', () => {
    const { lit } = modelOf(small, { selectedId: 'pool:canary' });
    expect([...lit!].map(({ id }) => id).sort()).toEqual([
      'backend:canary/b0',
      'filters:route:web/v2',
      'listener:web',
      'pool:canary',
      'port:web',
      'route:web/docs',
      'route:web/v2',
    ]);
  });

  it('orders pools like their routes, and moves nothing when figures or health change', () => {
    const places = placesOf(modelOf(small));
    const order = ['shop', 'api', 'canary', 'admin', 'spare'].map((name) => middleOf(places.get(`pool:${name}`)));
    expect(order).toEqual(order.toSorted((a, b) => a - b));
    expect(placesOf(modelOf(small, { rates: { docs: [90, 50], admin: [5] }, down: ['api/b2'] }))).toEqual(places);
  });

  it.each([
    ['route:web/v2', 'ArrowRight', 'filters:route:web/v2'],
    ['route:web/cart', 'ArrowRight', 'pool:shop'],
    ['route:web/old', 'ArrowRight', 'route:web/old'],
    ['route:inner/admin', 'ArrowLeft', 'listener:inner'],
    ['pool:shop', 'ArrowDown', 'pool:api'],
    ['pool:shop', 'End', 'pool:spare'],
    ['pool:shop', 'Tab', undefined],
  ])('moves from %s with %s to %s', (from, key, to) => {
    const model = modelOf(small);
    const { places } = layOut(model.boxes, model.edges, 1200);
    expect(boxAfterKey(key, boxOf(model, from), { ...model, places })?.id).toBe(to);
  });

  it.each<[Situation, string]>([
    [{ rates: { cart: [5] } }, '*:80 web shop.example.com/cart* shop b0 b1'],
    [{ rates: { cart: [5] }, down: ['admin/b0'] }, '[::1]:81 inner /admin* admin b0'],
    [{ selectedId: 'backend:canary/b0' }, '*:80 web api.example.com/v2* cors canary b0'],
    [{ selectedId: 'route:web/old' }, '*:80 web www.example.com/old*'],
    [{ selectedId: 'pool:spare' }, 'spare b0'],
  ])('chooses one path for a narrow screen with %j', (situation, expected) => {
    const steps = onePath(modelOf(small, situation), new Set());
    expect(steps.flatMap(({ current }) => current.map(({ title }) => title)).join(' ')).toBe(expected);
  });
});

describe.each([1, 500])('10,000 routes in %i listeners', (listenerCount) => {
  const graph = buildGraph(large(listenerCount));

  it('shows failing and busy parts before idle ones, and accounts for all others', () => {
    const model = modelOf(graph, { down: ['p2400/b1'], rates: { r8000: [7], p2000: [7], l400: [7] } });
    expect(model.boxes.length).toBeLessThan(160);
    expect(titles(model, 'route')[0]).toBe('h2000.example.org');
    expect(titles(model, 'route')).toContain('h2400.example.org');
    expect(titles(model, 'pool')).toEqual(expect.arrayContaining(['p2400', 'p2000']));
    expect(boxOf(model, 'backend:p2400/b1').reading.tone).toBe('bad');
    const parts = model.boxes.flatMap((box) => box.parts);
    expect([parts.length, new Set(parts).size]).toEqual([graph.parts.length, graph.parts.length]);
  });

  it('reveals a selected route that is beyond the shown ones and in a closed group', () => {
    const model = modelOf(graph, { selectedId: `route:l${listenerCount - 1}/r9998` });
    expect(model.selected).toMatchObject({ title: 'h2499.example.org/r9998*', depth: 1 });
    expect([...model.lit!].map(({ id }) => id)).toContain('pool:p2499');
  });

  it('stays bounded and free of overlaps however often it is expanded', () => {
    let opened: string[] = [];
    let model = modelOf(graph);
    const first = model.boxes.length;
    for (let click = 0; click < 10; click++) {
      const box = model.boxes.findLast(
        ({ opens, column }) => opens !== null && column === (click % 4 ? 'route' : 'pool'),
      );
      opened = parseOpened(afterClick(box!, '', opened)['open'] ?? opened.join('\n'));
      model = modelOf(graph, { opened });
    }
    expect(model.boxes.length).toBeGreaterThan(first);
    expect(model.boxes.length).toBeLessThan(1000);
    const places = [...placesOf(model).values()].sort((a, b) => a.left + a.width - b.left - b.width || a.top - b.top);
    const overlaps = places.filter(({ top, left, width }, at) => {
      const above = places[at - 1];
      return (
        top < 0 || (above !== undefined && above.left + above.width === left + width && above.top + above.height > top)
      );
    });
    expect(overlaps).toEqual([]);
  });
});

it('keeps the shown routes while similar ones take turns, but makes room for a much busier one', () => {
  const routes = times(100, (at) => route(`r${at}`, null, {}));
  const graph = buildGraph({ revision: 1, listeners: [listener('web', routes)], pools: [] });
  const rates = (odd: number) => Object.fromEntries(times(100, (at) => [`r${at}`, [at % 2 ? odd : 10] as [number]]));
  const first = modelOf(graph, { rates: rates(5) });
  const previous = first.weights;
  expect(titles(modelOf(graph, { rates: rates(20), previous }), 'route')).toEqual(titles(first, 'route'));
  expect(titles(modelOf(graph, { rates: { ...rates(5), r99: [40] }, previous }), 'route')).toContain('/r99*');
});
