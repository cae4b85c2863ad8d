/** Tests the counts of clients across threads. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { allocateClientCounts, clearClientCounts, ClientCounts } from './client-counts.ts';

it('admits exactly up to the limit while limits change and threads crash', () => {
  const step = fc.record({
    action: fc.constantFrom(...(['enter', 'enter', 'enter', 'add', 'leave', 'leave', 'crash'] as const)),
    id: fc.nat(2),
    key: fc.constantFrom('a', 'b', 'c'),
    limit: fc.integer({ min: 1, max: 4 }),
  });
  let refusedForOthers = 0;
  fc.assert(
    fc.property(fc.array(step, { minLength: 100, maxLength: 200 }), (steps) => {
      const memory = allocateClientCounts(3, 1);
      const start = (id: number) => ({ counts: new ClientCounts(id, memory), held: [] as string[] });
      const threads = [0, 1, 2].map(start);
      for (const { action, id, key, limit } of steps) {
        const { counts, held } = threads[id]!;
        if (action === 'leave') counts.leave(held.shift() ?? 'unknown');
        else if (action === 'crash') {
          clearClientCounts(memory, id);
          threads[id] = start(id);
        } else if (action === 'add') {
          counts.add(key);
          held.push(key);
        } else {
          const counted = threads.flatMap((thread) => thread.held);
          const hasRoom = counted.filter((other) => other === key).length < limit;
          if (counts.enter(key, limit) !== hasRoom) return false;
          if (hasRoom) held.push(key);
          else if (!held.includes(key)) refusedForOthers++;
        }
      }
      return true;
    }),
  );
  expect(refusedForOthers).toBeGreaterThan(0);
});

it('limits a client per thread while the table is full, and per node once it has room', () => {
  const memory = allocateClientCounts(2, 1);
  const [full, other] = [new ClientCounts(0, memory), new ClientCounts(1, memory)];
  for (let at = 0; at < 16; at++) full.enter(`client ${at}`, 1);
  expect([full, full, other].map((counts) => counts.enter('late', 1))).toEqual([true, false, true]);
  expect(other.enter('client 15', 1)).toBe(false);
  full.leave('client 0');
  expect([full, other].map((counts) => counts.enter('late', 3))).toEqual([true, false]);
});

it('gives the only slot of each client to exactly one of two racing threads', async () => {
  const clientsCount = 20_000;
  const code = `
    const { url, id, memory, admitted, next } = require('node:worker_threads').workerData;
    import(url).then(({ ClientCounts }) => {
      const counts = new ClientCounts(id, memory);
      Atomics.add(next, 0, 1);
      for (let at; (at = Atomics.load(next, 0)) < admitted.length; ) {
        if (at < 0) continue;
        if (counts.enter('client ' + at, 1)) Atomics.add(admitted, at, 1);
        Atomics.compareExchange(next, 0, at, at + 1);
      }
    });`;
  const admitted = new Uint8Array(new SharedArrayBuffer(clientsCount));
  const next = new Int32Array(new SharedArrayBuffer(4)).fill(-2);
  const url = new URL('client-counts.ts', import.meta.url).href;
  const data = { url, memory: allocateClientCounts(2), admitted, next };
  await Promise.all([0, 1].map((id) => once(new Worker(code, { eval: true, workerData: { ...data, id } }), 'exit')));
  expect([...new Set(admitted)]).toEqual([1]);
});
