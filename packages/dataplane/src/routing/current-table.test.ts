/** Updates of the routing table: they touch only what has changed, and large ones become visible all at once. */
import { routingUpdate } from '@flotilla/shared';
import type { RoutingUpdate } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { CurrentTable } from './current-table.ts';
import { LogClock } from './log-clock.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';

const HOSTS_COUNT = 1_000;
const NOTHING_REMOVED = { listeners: [], pools: [], certificates: [] };

const pool = (at: number, port = 80) => poolSpec(`p${at}`, { backends: [backendSpec('b1', { port, slot: at })] });

function hosts(index: number, port: number): RoutingUpdate {
  const pools = Array.from({ length: HOSTS_COUNT }, (_, at) => pool(at, port));
  const routes = pools.map(({ name }) => routeTo(name, { sni: `${name}.example.com` }));
  return routingUpdate(
    routingSnapshot({ index, pools, listeners: [listenerSpec('web', { protocol: 'tls', routes })] }),
  );
}

function start(): { current: CurrentTable; portOf: (at: number) => number | undefined } {
  const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
  const current = new CurrentTable(new RuntimeRegistry(privateCounts(HOSTS_COUNT)), inputs, new LogClock(() => 0));
  Array.from(current.update(hosts(1, 80)));
  const routeOf = (at: number) => current.table().listeners.get('web')?.matchSni(`p${at}.example.com`);
  return { current, portOf: (at) => routeOf(at)?.pool(() => 0)?.backends[0]?.port };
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

test('a changed listener keeps its unchanged routes, in their new order', () => {
  const { current, portOf } = start();
  const before = current.table().listeners.get('web')?.routes ?? [];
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
  expect(new Set(current.table().listeners.get('web')?.routes).difference(new Set(before)).size).toBe(1);
});

test('requests between the steps of a large update see either all of it or none', () => {
  const { current, portOf } = start();
  const seen = Array.from(current.update(hosts(2, 81)), () => `${portOf(0)} ${portOf(HOSTS_COUNT - 1)}`);
  expect(seen.length).toBeGreaterThan(20);
  expect([...new Set(seen)]).toEqual(['80 80', '81 81']);
});

test('removed items are gone, and a complete update removes everything that it does not contain', () => {
  const { current } = start();
  const removed = { ...NOTHING_REMOVED, listeners: ['web'], pools: ['p1'] };
  Array.from(current.update(routingUpdate(routingSnapshot({ index: 2 }), removed)));
  expect([current.table().listeners.size, current.table().pools.size]).toEqual([0, HOSTS_COUNT - 1]);
  Array.from(current.update(routingUpdate(routingSnapshot({ index: 3, pools: [pool(2)] }))));
  expect([...current.table().pools.keys()]).toEqual(['p2']);
});
