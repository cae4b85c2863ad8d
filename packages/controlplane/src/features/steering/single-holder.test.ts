/**
 * Runs random fault schedules against the real state machine, holder and voter. Safety: no node ever relies on a lease
 * that has ended. Liveness: after the faults, a node holds the address, keeps it while the log stalls, and is replaced
 * in time when it dies.
 */
import { expect, it } from 'vitest';
import { seeds } from '@flotilla/shared/testing';
import { playSchedule } from './testing/lease-schedule.ts';
import { playVoterChanges } from './testing/voter-schedule.ts';

/** The first schedule is known to include a takeover, which a few random ones may all lack. */
const SEEDS = seeds({ few: 4, many: 500, kept: [1] });

it.each([
  ['the built-in log', 1_500],
  ['the built-in log', 250],
  ['a database', 1_500],
  ['a database', 250],
])(
  'with %s, a lease of %i ms has one holder, survives a stalled log and moves when its holder dies',
  (log, leaseMs) => {
    let takeovers = 0;
    for (const seed of SEEDS) {
      try {
        takeovers += Math.max(0, playSchedule(seed, log === 'a database', leaseMs) - 1);
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
    }
    expect(takeovers).toBeGreaterThan(0);
  },
);

it.each([1_500, 250])('while voters change, a lease of %i ms has one holder, and any quorum can end it', (leaseMs) => {
  const cases = [2, 3, 4, 5, ...SEEDS].flatMap((seed) => {
    try {
      return playVoterChanges(seed, leaseMs);
    } catch (error) {
      throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
    }
  });
  expect(new Set(cases)).toEqual(
    new Set(['voting holder', 'non-voting holder', 'outdated terms', 'removed while running', 'dead']),
  );
});
