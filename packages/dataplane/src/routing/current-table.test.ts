/** Tests that routing table updates rebuild only what changed, and that large updates take effect atomically. */
import { routingUpdate, spliceBetween } from '@flotilla/shared';
import type { RouteSpec, RoutingUpdate } from '@flotilla/shared';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { seeds } from '@flotilla/shared/testing';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { CurrentTable } from './current-table.ts';
import { LogClock } from './log-clock.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';
import type { BackendRuntime } from './table.ts';

const HOSTS_COUNT = 1_000;
const NOTHING_REMOVED = { listeners: [], pools: [], certificates: [] };

const pool = (position: number, port = 80) =>
  poolSpec(`p${position}`, { backends: [backendSpec('b1', { port, slot: position })] });

function hosts(index: number, port: number): RoutingUpdate {
  const pools = Array.from({ length: HOSTS_COUNT }, (_, position) => pool(position, port));
  const routes = pools.map(({ name }) => routeTo(name, { sni: `${name}.example.com` }));
  return routingUpdate(
    routingSnapshot({ index, pools, listeners: [listenerSpec('web', { protocol: 'tls', routes })] }),
  );
}

function start(retire?: (runtime: BackendRuntime) => void): {
  current: CurrentTable;
  portOf: (position: number) => number | undefined;
} {
  const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
  const current = new CurrentTable(
    new RuntimeRegistry(privateCounts(HOSTS_COUNT), retire),
    inputs,
    new LogClock(() => 0),
  );
  Array.from(current.update(hosts(1, 80)));
  const routeOf = (position: number) => current.table().listeners.get('web')?.matchSni(`p${position}.example.com`);
  return { current, portOf: (position) => routeOf(position)?.pool(() => 0)?.backends[0]?.port };
}

test('a changed pool is replaced without rebuilding listeners or other pools', () => {
  const { current, portOf } = start();
  const before = { listener: current.table().listeners.get('web'), pool: current.table().pools.get('p8') };
  const steps = current.update(routingUpdate(routingSnapshot({ index: 2, pools: [pool(7, 81)] }), NOTHING_REMOVED));
  expect(Array.from(steps)).toHaveLength(0);
  expect([portOf(7), portOf(8)]).toEqual([81, 80]);
  expect(current.table().listeners.get('web')).toBe(before.listener);
  expect(current.table().pools.get('p8')).toBe(before.pool);
});

test('a changed listener matches its routes in their new order', () => {
  const { current, portOf } = start();
  const before = [...(current.table().listeners.get('web')?.routes() ?? [])];
  const routes = before
    .map(({ spec }) => spec)
    .toSpliced(500, 2)
    .toSpliced(3, 0, routeTo('p9', { sni: 'p4.example.com' }));
  const snapshot = routingSnapshot({
    index: 2,
    listeners: [listenerSpec('web', { protocol: 'tls', routes })],
    pools: [pool(9, 81)],
  });
  Array.from(current.update(routingUpdate(snapshot, NOTHING_REMOVED)));
  expect([3, 4, 9, 500, 502].map(portOf)).toEqual([80, 81, 81, undefined, 80]);
});

test('a large update builds pools on first use and applies their pending deltas', () => {
  const { current, portOf } = start();
  const builtCount = () => [...current.table().pools.entries.values()].filter(({ built }) => built !== null).length;
  const delta = { pool: 'p5', id: 'b1', weight: 1, state: 'enabled', verdict: 'up', upSinceMs: 0 } as const;
  current.change({ index: 2, revision: 1, logTimeMs: 0 }, [delta]);
  current.change({ index: 3, revision: 1, logTimeMs: 0 }, [{ ...delta, weight: 7, verdict: 'down' }]);
  expect(builtCount()).toBe(0);
  expect(portOf(5)).toBe(80);
  expect(builtCount()).toBe(1);
  expect(current.table().pools.get('p5')?.backend('b1')?.spec).toMatchObject({ weight: 7, verdict: 'down' });
});

test('retires the backends of an old pool that was first used during a large update', () => {
  const retired: string[] = [];
  const { current, portOf } = start(({ key }) => retired.push(key));
  const steps = current.update(hosts(2, 81));
  for (let count = 0; count < 5; count++) steps.next();
  expect(portOf(0)).toBe(80);
  Array.from(steps);
  expect(retired).toEqual(['p0/b1/127.0.0.1:80#0']);
});

test('requests between the steps of a large update see either all of it or none', () => {
  const { current, portOf } = start();
  const seen = Array.from(current.update(hosts(2, 81)), () => `${portOf(0)} ${portOf(HOSTS_COUNT - 1)}`);
  expect(seen.length).toBeGreaterThan(10);
  expect([...new Set(seen)]).toEqual(['80 80', '81 81']);
});

test('deletes removed items, and a full update deletes everything that it does not contain', () => {
  const { current } = start();
  const removed = { ...NOTHING_REMOVED, listeners: ['web'], pools: ['p1'] };
  Array.from(current.update(routingUpdate(routingSnapshot({ index: 2 }), removed)));
  expect([current.table().listeners.size, current.table().pools.entries.size]).toEqual([0, HOSTS_COUNT - 1]);
  Array.from(current.update(routingUpdate(routingSnapshot({ index: 3, pools: [pool(2)] }))));
  expect([...current.table().pools.entries.keys()]).toEqual(['p2']);
});

test('a listener with spliced routes matches like one that was built from all of them', () => {
  const name = fc.constantFrom(null, 'a.test', 'b.a.test', '*.test', '*.a.test');
  const http = fc.record({ host: name, pathPrefix: fc.constantFrom(null, '/x', '/x/y') });
  const step = fc.tuple(
    fc.nat(5),
    fc.nat(2),
    fc.array(fc.oneof(http, http, fc.record({ sni: name })), { maxLength: 3 }),
  );
  const request = { query: '', method: 'GET', clientIp: '', header: () => undefined, headerLines: () => [] };
  const outcomes = (current: CurrentTable, update: RoutingUpdate) => {
    Array.from(current.update(update));
    const listener = current.table().listeners.get('web')!;
    const routes = ['a.test', 'b.a.test', 'c.a.test', 'c.test', 'other'].flatMap((host) => [
      listener.matchSni(host)?.spec,
      ...['/', '/x', '/x/y', '/z/../x'].map((path) => {
        const found = listener.locate({ ...request, host, path });
        return typeof found === 'string' ? found : [found.path, found.route?.spec.action];
      }),
    ]);
    return { routes, passesThrough: listener.passesThrough };
  };
  const whole = (routes: RouteSpec[]) =>
    routingUpdate(routingSnapshot({ listeners: [listenerSpec('web', { protocol: 'https', routes })] }));
  const [changed, rebuilt] = [start().current, start().current];
  const seen = new Set<string>();
  let routesCount = 0;
  const property = fc.property(fc.array(step, { minLength: 6 }), (steps) => {
    let routes: RouteSpec[] = [];
    let before = outcomes(changed, whole(routes));
    for (const [at, removedCount, matches] of steps) {
      const next = routes.toSpliced(at, removedCount, ...matches.map((match) => routeTo(`p${routesCount++}`, match)));
      const routeSplices = new Map([['web', spliceBetween(routes, next)]]);
      const after = outcomes(changed, { snapshot: routingSnapshot(), removed: NOTHING_REMOVED, routeSplices });
      expect(after).toEqual(outcomes(rebuilt, whole(next)));
      seen.add(`${before.passesThrough} ${after.passesThrough}`);
      [routes, before] = [next, after];
    }
  });
  // The kept seed reaches every case that is required below.
  for (const seed of seeds({ few: 1, many: 10, kept: [1] })) fc.assert(property, { seed, numRuns: 50 });
  expect(seen.size).toBe(4);
});

test.each(['p7.example.com', 'p8.example.com'])(
  'requests in progress keep their routes when %s is spliced in',
  (sni) => {
    const { current } = start();
    const before = current.table().listeners.get('web')!;
    const matched = () => [7, 8].map((at) => before.matchSni(`p${at}.example.com`)?.spec);
    const expected = matched();
    const routeSplices = new Map([['web', { at: 7, removedCount: 1, added: [routeTo('p9', { sni })] }]]);
    Array.from(current.update({ snapshot: routingSnapshot(), removed: NOTHING_REMOVED, routeSplices }));
    expect(matched()).toEqual(expected);
    expect(
      current
        .table()
        .listeners.get('web')
        ?.matchSni(sni)
        ?.pool(() => 0)?.spec.name,
    ).toBe('p9');
  },
);
