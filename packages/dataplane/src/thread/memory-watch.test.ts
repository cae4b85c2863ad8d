/** Tests when a thread takes the steps against low memory, and what they do to traffic. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { MemoryBudget } from '../base/memory-budget.ts';
import type { BlockedConnection } from '../listeners/tcp/eviction.ts';
import { PROTOCOLS, send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { listenOnLoopback } from '../testing/wire-server.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { countRead, onBulkRead } from '../wire/read-meter.ts';
import { isThrottled, setThrottled } from '../wire/throttle.ts';
import { countedAsTls } from '../wire/tls-count.ts';
import { MemoryWatch } from './memory-watch.ts';

const MIB = 1_048_576;
const TEXT = Buffer.from(randomBytes(500_000).toString('hex'));

afterEach(() => {
  setThrottled(false);
  onBulkRead(() => {});
});

/** Returns a function that lets time pass in a node with 500 MiB, whose other thread holds `heldMib` for traffic. */
function watching(heldMib: number, blocked: BlockedConnection[] = [], idleCount = 0) {
  const reading = { limitBytes: 500 * MIB, availableBytes: 400 * MIB, socketBytes: 0 };
  const memory = { connections: new SharedArrayBuffer(8), inFlight: new SharedArrayBuffer(4) };
  const watch = new MemoryWatch(memory, 0, { read: () => reading });
  watch.reports.heldBytes[1] = heldMib * MIB;
  watch.blockedConnections = () => blocked;
  new Int32Array(memory.connections)[1] = idleCount;
  let nowMs = performance.now();
  // A watch under pressure keeps checking, and would throttle the later tests of this process.
  onTestFinished(() => {
    reading.availableBytes = reading.limitBytes;
    watch.check(nowMs + 2_000);
  });
  return (availableMib: number, afterMs = 2_000) => {
    reading.availableBytes = availableMib * MIB;
    watch.check((nowMs += afterMs));
    return [watch.budget.pressure, watch.reports.steps[0], isThrottled()];
  };
}

test('takes three steps as traffic fills the memory, and ends each only after a clear and lasting recovery', () => {
  const at = watching(300);
  expect(at(210)).toEqual(['none', 0, false]);
  expect(at(190)).toEqual(['uncompressed', 1, false]);
  expect(at(140)).toEqual(['slowed', 2, true]);
  expect(at(60)).toEqual(['refusing', 3, true]);
  expect(at(70)).toEqual(['refusing', 3, true]);
  expect(at(400, 100)).toEqual(['refusing', 3, true]);
  expect(at(100)).toEqual(['slowed', 2, true]);
  expect(at(400)).toEqual(['none', 0, false]);
});

test('takes no step if something other than traffic fills the memory', () => {
  expect(watching(20)(25)).toEqual(['none', 0, false]);
  expect(watching(0, [], 4_000)(28)).toEqual(['none', 0, false]);
  expect(watching(2)(0)).toEqual(['none', 0, false]);
});

test('refuses new work if idle connections fill the memory because they use TLS', async () => {
  const sockets = Array.from({ length: 4_000 }, () => countedAsTls(new Socket()));
  const closeAll = () => Promise.all(sockets.splice(0).map((socket) => once(socket.destroy(), 'close')));
  onTestFinished(async () => void (await closeAll()));
  const at = watching(0, [], 4_000);
  expect(at(28)).toEqual(['refusing', 3, true]);
  await closeAll();
  expect(at(28)).toEqual(['none', 0, false]);
});

test('gives the gauge the number of open connections and requests', () => {
  const memory = { connections: new SharedArrayBuffer(8), inFlight: new SharedArrayBuffer(8) };
  new Int32Array(memory.connections).set([1, 2]);
  new Int32Array(memory.inFlight).set([4, 8]);
  const counts: unknown[] = [];
  const read = (countSockets?: () => number) => {
    counts.push(countSockets?.());
    return { limitBytes: 500 * MIB, availableBytes: 500 * MIB, socketBytes: 0 };
  };
  expect([new MemoryWatch(memory, 0, { read }).budget.pressure, counts]).toEqual(['none', [15]]);
});

test.each([
  { threadsCount: 1, availableMib: 400, budgetMib: 100 },
  { threadsCount: 4, availableMib: 400, budgetMib: 25 },
  { threadsCount: 1, availableMib: 80, budgetMib: 40 },
  { threadsCount: 4, availableMib: 80, budgetMib: 10 },
])(
  'gives each of $threadsCount threads a budget of $budgetMib MiB if $availableMib of 500 MiB are available',
  ({ threadsCount, availableMib, budgetMib }) => {
    const reading = { limitBytes: 500 * MIB, availableBytes: availableMib * MIB, socketBytes: 0 };
    const memory = { connections: new SharedArrayBuffer(4 * threadsCount), inFlight: new SharedArrayBuffer(4) };
    const watch = new MemoryWatch(memory, 0, { read: () => reading });
    onTestFinished(() => {
      reading.availableBytes = reading.limitBytes;
      watch.check(performance.now() + 2_000);
    });
    expect(watch.budget.maxBytes / MIB).toBeCloseTo(budgetMib);
  },
);

test('evicts the fullest connections of a client that holds too much before it refuses other clients', () => {
  const evicted: string[] = [];
  const connections = (client: string, sizesMib: number[]): BlockedConnection[] =>
    sizesMib.map((mib) => ({ client, bytes: mib * MIB, evict: () => void evicted.push(`${client} ${mib}`) }));
  const at = watching(300, [...connections('modest', [20]), ...connections('greedy', [1, 13, 16, 14, 15])]);
  at(110);
  expect(evicted).toEqual([]);
  expect(at(90)).toEqual(['slowed', 2, true]);
  expect(evicted).toEqual(['greedy 16', 'greedy 15']);
});

test('checks the memory after a burst of reads, without waiting for a timer', async () => {
  const reading = { limitBytes: 500 * MIB, availableBytes: 0, socketBytes: 0 };
  const memory = { connections: new SharedArrayBuffer(4), inFlight: new SharedArrayBuffer(4) };
  const watch = new MemoryWatch(memory, 0, { read: () => reading });
  expect(watch.budget.pressure).toBe('none');
  reading.socketBytes = 300 * MIB;
  countRead(MIB);
  await setImmediate();
  expect(watch.budget.pressure).toBe('refusing');
  reading.availableBytes = 400 * MIB;
  watch.check(performance.now() + 2_000);
});

test.each(PROTOCOLS)(
  'delivers whole bodies uncompressed under pressure, and compresses afterwards: %s',
  async (protocol) => {
    const memory = new MemoryBudget(MIB);
    const app = await startApp((_, response) => void response.setHeader('content-type', 'text/plain').end(TEXT));
    const routes = [{ match: {}, pool: 'app', filters: [{ type: 'compress' as const }] }];
    const { port } = await startConfiguredProxy({ routes }, { pools: { app: app.port }, context: { memory } });
    const accepting = (encoding: string) => ({ protocol, headers: { 'accept-encoding': encoding } });
    memory.pressure = 'slowed';
    setThrottled(true);
    const { body } = await send(port, '/', { ...accepting('gzip'), method: 'POST', body: TEXT });
    expect([body.equals(TEXT), app.seen[0]!.body.equals(TEXT), memory.hasSkippedCompression]).toEqual([
      true,
      true,
      true,
    ]);
    memory.pressure = 'none';
    setThrottled(false);
    // The budget has room for gzip, but not for Brotli.
    expect((await send(port, '/', accepting('br'))).headers['content-encoding']).toBeUndefined();
    expect((await send(port, '/', accepting('gzip'))).headers['content-encoding']).toBe('gzip');
    await waitFor('the reservation to be released', () => memory.reservedBytes === 0);
  },
);

test('reads at most 16 KiB at once while throttled', async () => {
  const server = await listenOnLoopback({}, (wire) => {
    wire.write(TEXT);
    wire.destroySoon();
  });
  setThrottled(true);
  const lengths: number[] = [];
  const wire = dialPlain(
    { host: '127.0.0.1', port: server.port },
    { received: (_, length) => void lengths.push(length) },
  );
  await new Promise<void>((resolve) => void wire.once('end', resolve));
  wire.destroy();
  server.close();
  expect([Math.max(...lengths), lengths.reduce((sum, length) => sum + length)]).toEqual([16_384, TEXT.length]);
});
