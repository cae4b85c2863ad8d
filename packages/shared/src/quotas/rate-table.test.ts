/** Tests the token buckets of a single node: refill, eviction and concurrent threads. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import { combine32 } from '../balancing/hash.ts';
import { allocateQuotas, openQuotas } from './quotas.ts';
import { RateCells, rateCellsBytes } from './rate-cells.ts';
import { RateTable } from './rate-table.ts';

const START_MS = 1e10;
const keyOf = (id: number, intervalMs: number) => ({ high: id, low: combine32(id, 1) | 0, intervalMs });

it('admits the burst at once, then one request per interval, and charges nothing for refusals', () => {
  const { rates } = openQuotas(allocateQuotas(64));
  const take = (atMs: number) => rates.take(keyOf(1, 1_000 / 3), 3, START_MS + atMs);
  expect([take(0), take(0), take(0)].map(({ remaining }) => remaining)).toEqual([2, 1, 0]);
  for (let atMs = 0; atMs < 330; atMs += 10) expect(take(atMs).isAdmitted).toBe(false);
  expect(take(300).resetMs).toBeCloseTo(33.33, 1);
  expect([take(334), take(334)].map(({ isAdmitted }) => isAdmitted)).toEqual([true, false]);
  expect(take(1e9).remaining).toBe(2);
});

it('keeps limiting abusive keys during a flood of a million new ones, and tracks a newcomer', () => {
  const { rates } = openQuotas(allocateQuotas(1_024));
  const take = (id: number, atMs: number) => rates.take(keyOf(id, 3_600_000), 1, START_MS + atMs).isAdmitted;
  const abusive = Array.from({ length: 100 }, (_, at) => -1 - at);
  for (const id of abusive) expect([take(id, 0), take(id, 0)]).toEqual([true, false]);
  let admitted = 0;
  for (let id = 1; id <= 1_000_000; id++) if (take(id, id / 100)) admitted++;
  expect(admitted).toBe(1_000_000);
  expect(abusive.filter((id) => take(id, 10_000))).toEqual([]);
  expect([take(-1_000, 10_000), take(-1_000, 10_000)]).toEqual([true, false]);
});

it('admits only the burst when several threads take from one bucket', async () => {
  const memory = allocateQuotas(64);
  const code = `
    const { parentPort, workerData: { memory, url, started } } = require('node:worker_threads');
    import(url).then(({ openQuotas }) => {
      const { rates } = openQuotas(memory);
      Atomics.add(started, 0, 1);
      Atomics.notify(started, 0);
      Atomics.wait(started, 0, 1);
      let admitted = 0;
      while (rates.take({ high: 1, low: 1, intervalMs: 1 }, 300000, 1).isAdmitted) admitted++;
      parentPort.postMessage(admitted);
    });`;
  const started = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { memory, started, url: new URL('quotas.ts', import.meta.url).href };
  const results = await Promise.all([0, 1].map(() => once(new Worker(code, { eval: true, workerData }), 'message')));
  // A thread that is preempted for long loses its lock, so both threads may take the last token.
  expect(results[0]![0] + results[1]![0]).toBeGreaterThanOrEqual(300_000);
  expect(results[0]![0] + results[1]![0]).toBeLessThanOrEqual(300_001);
});

it.each([1, 2])('counts every request if a thread loses its lock after read %i of a bucket', (readsCount) => {
  const memory = new SharedArrayBuffer(rateCellsBytes(64));
  const { shares } = openQuotas(allocateQuotas(64));
  const take = (cells: RateCells) => new RateTable(cells, shares).take(keyOf(1, 1_000), 100, START_MS).remaining;
  const other = new RateCells(memory, 0, 64);
  let reads = 0;
  class Preempted extends RateCells {
    override fullAtMs(cell: number): number {
      const timeMs = super.fullAtMs(cell);
      if (++reads === readsCount) for (let count = 0; count < 10; count++) take(other);
      return timeMs;
    }
  }
  take(other);
  take(new Preempted(memory, 0, 64));
  expect(take(other)).toBe(87);
});

it('does not release a lock that another thread has taken over', () => {
  const memory = new SharedArrayBuffer(rateCellsBytes(64));
  const [first, second] = [new RateCells(memory, 0, 64), new RateCells(memory, 0, 64)];
  const isLocked = () => new Int32Array(memory).some((word) => word !== 0);
  const key = keyOf(1, 1);
  first.lock(key);
  second.lock(key);
  first.unlock(key);
  expect(isLocked()).toBe(true);
  second.unlock(key);
  expect(isLocked()).toBe(false);
});

it('gives a thread the shared clock even if it is delayed while it compares the clocks', async () => {
  const code = `
    const { parentPort, workerData } = require('node:worker_threads');
    const { bigint } = process.hrtime;
    let delayNs = 3_600_000_000_000n;
    process.hrtime.bigint = () => {
      const timeNs = bigint() - delayNs;
      delayNs = 0n;
      return timeNs;
    };
    import(workerData).then(({ sharedClockMs }) => parentPort.postMessage(sharedClockMs(performance.now())));`;
  const beforeMs = Number(process.hrtime.bigint()) / 1e6;
  const workerData = new URL('shares.ts', import.meta.url).href;
  const [timeMs] = await once(new Worker(code, { eval: true, workerData }), 'message');
  expect(timeMs).toBeGreaterThan(beforeMs);
});
