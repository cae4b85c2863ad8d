/** Tests that a dead thread's share of the shared counters is removed. */
import { expect, it } from 'vitest';
import { BACKEND_SLOTS_MAX, ClientCounts } from '@flotilla/shared';
import { allocateMemory, forgetThread } from './memory.ts';

it('subtracts the counts of a dead thread and keeps those of other threads', () => {
  const memory = allocateMemory(2);
  const inFlight = new Int32Array(memory.inFlight);
  const byThread = new Int32Array(memory.inFlightByThread);
  const connections = new Int32Array(memory.connections);
  inFlight[7] = 5;
  byThread[7] = 2;
  byThread[BACKEND_SLOTS_MAX + 7] = 3;
  connections.set([4, 6]);
  forgetThread(memory, 1);
  expect(inFlight[7]).toBe(2);
  expect(byThread[7]).toBe(2);
  expect(byThread[BACKEND_SLOTS_MAX + 7]).toBe(0);
  expect([...connections]).toEqual([4, 0]);
});

it('releases what the clients of a dead thread had open', () => {
  const memory = allocateMemory(2);
  const [alive, dead] = [new ClientCounts(0, memory.clientCounts), new ClientCounts(1, memory.clientCounts)];
  expect([alive, dead, alive].map((counts) => counts.enter('a', 2))).toEqual([true, true, false]);
  forgetThread(memory, 1);
  expect([alive, alive].map((counts) => counts.enter('a', 2))).toEqual([true, false]);
});
