/** Tests the expiry, the reuse of slots and the budgets of load sharing. `test/model/load` tests its effect. */
import { allocateLoad, BACKEND_SLOTS_MAX, LoadTable, type PoolSpec } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { type LoadMessage, sharedKeys, slotOf } from './backend-keys.ts';
import { LoadExchange } from './exchange.ts';

function createNode(pools: Record<string, number[]> = { app: [0, 1] }) {
  const table = new LoadTable(allocateLoad());
  const inFlight = new Int32Array(BACKEND_SLOTS_MAX);
  const sent: LoadMessage[] = [];
  const exchange = new LoadExchange('own', table, inFlight, {
    send: (_, message) => sent.push(message) > 0,
    delayMs: () => 0,
  });
  exchange.configure(new Map(Object.entries(pools)));
  exchange.addPeer('a');
  let nowMs = 0;
  return {
    exchange,
    sent,
    begin: (slot: number, count = 1): void => {
      inFlight[slot]! += count;
      table.changed(slot);
    },
    run: (forMs: number): void => {
      for (const endMs = nowMs + forMs; nowMs < endMs; nowMs++) if (nowMs >= exchange.dueMs) exchange.tick(nowMs);
    },
    receive: (peer: string, message: LoadMessage) => exchange.receive(peer, message, nowMs),
    remote: (laterMs = 0) => [...(table.current(() => nowMs + laterMs)?.subarray(0, 2) ?? [0, 0])],
  };
}

test('sends changes and heartbeats, all counts to a new peer, and nothing when idle', () => {
  const { exchange, sent, begin, run } = createNode();
  run(1_000);
  expect(exchange.dueMs).toBe(Infinity);
  begin(0);
  run(150);
  begin(1, 2);
  run(500);
  exchange.addPeer('b');
  expect(sent.splice(0)).toEqual([[0, 1], [1, 2], [], [0, 1, 1, 2]]);
  begin(0, -1);
  begin(1, -2);
  run(5_000);
  expect(sent).toEqual(Array(2).fill([0, 0, 1, 0]));
  expect(exchange.dueMs).toBe(Infinity);
});

test('reports only the long-lived connections of a pool that gets too busy, until they close', () => {
  const { sent, begin, run } = createNode();
  const runBusy = (): void => {
    for (let ms = 0; ms < 3_000; ms++) {
      begin(1);
      begin(1, -1);
      run(1);
    }
  };
  begin(0, 5);
  run(2_000);
  runBusy();
  expect(sent.splice(0).flat()).toEqual([0, 5]);
  begin(0, -3);
  runBusy();
  expect(sent.splice(0).flat()).toEqual([0, 2]);
  begin(0, -2);
  run(5_000);
  expect(sent.at(-1)).toEqual([0, 0]);
});

test('ignores the counts of unresponsive and disconnected peers, and all counts if the control thread stalls', () => {
  const { exchange, run, receive, remote } = createNode();
  run(1_000);
  receive('a', [0, 2]);
  receive('b', [0, 1, 1, 4]);
  run(800);
  expect(remote()).toEqual([3, 4]);
  expect(remote(600)).toEqual([0, 0]);
  receive('a', []);
  run(800);
  expect(remote()).toEqual([2, 0]);
  receive('b', [1, 5]);
  expect(remote()).toEqual([3, 5]);
  exchange.removePeer('a');
  expect(remote()).toEqual([1, 5]);
});

test('separates the counts of backends that use the same slot in different revisions', () => {
  const { exchange, sent, begin, run, receive, remote } = createNode();
  begin(0);
  run(150);
  receive('behind', [0, 7, 1, 1]);
  receive('ahead', [BACKEND_SLOTS_MAX, 2]);
  expect(remote()).toEqual([7, 1]);
  exchange.configure(new Map(Object.entries({ other: [BACKEND_SLOTS_MAX], app: [1] })));
  receive('behind', [0, 6]);
  expect(remote()).toEqual([2, 1]);
  run(20);
  expect(sent.at(-1)).toEqual([0, 0]);
});

test('keeps to the budgets with fifty nodes and 10,000 busy backends', () => {
  const keys = Array.from({ length: 10_000 }, (_, slot) => slot);
  const { exchange, sent, begin, run } = createNode(Object.fromEntries(Map.groupBy(keys, (key) => key % 100)));
  for (let peer = 1; peer < 49; peer++) exchange.addPeer(`n${peer}`);
  // The first seconds do not count, because the rates have yet to be measured.
  for (let request = 0; request < 5_000; request++) {
    if (request === 1_000) sent.length = 0;
    begin((request * 7) % keys.length);
    run(5);
  }
  const countsPerSecond = sent.reduce((sum, { length }) => sum + length / 2, 0) / 20;
  expect(sent.length / 20).toBeLessThan(215);
  expect(countsPerSecond).toBeGreaterThan(2_500);
  // Changes have one budget, and the counts of pools that start or stop being shared have another.
  expect(countsPerSecond).toBeLessThan(10_000);
});

test('shares the load of sockets and loopback addresses only between nodes on one machine', () => {
  const backends = ['10.0.0.1', '127.0.0.2', '/run/app.sock'].map((host, slot) => ({ id: `b${slot}`, host, slot }));
  const pool = { name: 'app', algorithm: 'p2c', backends } as unknown as PoolSpec;
  expect(sharedKeys(pool, '10.0.0.9').map(slotOf)).toEqual([0]);
  expect(sharedKeys(pool, '127.0.0.1').map(slotOf)).toEqual([0, 1, 2]);
});
