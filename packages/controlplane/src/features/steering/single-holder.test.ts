/**
 * Runs random fault schedules against the real state machine, holder and voter. Safety: no node ever relies on a lease
 * that has ended. Liveness: after the faults, a node holds the address, keeps it while the log stalls, and is replaced
 * in time when it dies.
 */
import { expect, it } from 'vitest';
import { rounds, TEST_SEED } from '@flotilla/shared/testing';
import { playSchedule } from './testing/lease-schedule.ts';

const SCHEDULES_COUNT = rounds(12, 500);

it.each([
  ['the built-in log', false],
  ['a database', true],
])('with %s, a lease has at most one holder, survives a stalled log and moves when its holder dies', (_, hasStore) => {
  let takeovers = 0;
  for (let seed = TEST_SEED; seed < TEST_SEED + SCHEDULES_COUNT; seed++) {
    try {
      takeovers += Math.max(0, playSchedule(seed, hasStore) - 1);
    } catch (error) {
      throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
    }
  }
  expect(takeovers).toBeGreaterThan(0);
});
