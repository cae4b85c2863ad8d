/** Tests what simulated incidents cost an adaptive pool. The seeds are fixed, because losses vary by chance. */
import { rounds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { HARMFUL, HARMLESS, type Incident, type Setup } from './incidents.ts';
import { simulate } from './simulation.ts';

const SEEDS_COUNT = rounds(3, 20);
const CONTROL = { pool: { adaptive: false } };
/** The lost requests, as a percentage of those that were sent during the incident. */
const TARGETS: Record<keyof typeof HARMFUL, number> = {
  hang: 1.5,
  slow: 1.5,
  errors: 1.5,
  flaky: 2,
  surge: 40,
  crawler: 5,
  'path-flood': 5,
  'slow-path': 15,
};
const OTHER_SETUPS: Partial<Setup>[] = [{ backends: 2 }, { workers: 32 }, { checksBypass: true }, { serviceMs: 2_000 }];

function lostPercent(incident: Incident, setup: Partial<Setup>, seedsCount: number): number {
  const results = Array.from({ length: seedsCount }, (_, at) => simulate(incident, { ...setup, seed: at + 1 }));
  for (const { repeatedUnsafeCount } of results) expect(repeatedUnsafeCount).toBe(0);
  return results.reduce((sum, result) => sum + result.lostPercent, 0) / seedsCount;
}

test.each(Object.entries(TARGETS))('%s loses at most %f percent, and more without adaptive', (name, target) => {
  const incident = HARMFUL[name as keyof typeof HARMFUL];
  expect(lostPercent(incident, {}, SEEDS_COUNT)).toBeLessThanOrEqual(target);
  expect(lostPercent(incident, CONTROL, 1)).toBeGreaterThan(1.5 * target);
});

test.each(Object.entries<Incident>(HARMLESS))('%s loses no more than without adaptive', (_name, incident) => {
  const seedsCount = rounds(1, 10);
  const lost = lostPercent(incident, {}, seedsCount);
  expect(lost).toBeLessThanOrEqual(lostPercent(incident, CONTROL, seedsCount));
  expect(lost).toBeLessThan(0.1);
});

test('loses hardly anything if three nodes keep one backend exactly full', () => {
  expect(lostPercent({ load: 1 }, { backends: 1 }, 20)).toBeLessThan(0.3);
});

test('diverts requests from a backend that hangs, even if their paths are new', () => {
  expect(lostPercent(HARMFUL.hang, { hasSlugs: true }, SEEDS_COUNT)).toBeLessThan(1);
});

test('keeps workers from a path that hangs, even if a few of its clients wait for their responses', () => {
  expect(lostPercent({ reports: 'hang', areSomePatient: true }, { duringUnits: 300 }, SEEDS_COUNT)).toBeLessThan(25);
});

test('holds new long polls only briefly if the backends pause, unless the pool reserves workers', () => {
  const incident: Incident = { reports: 'poll', pauseMs: 1_000, setup: { workers: Infinity, backends: 2 } };
  expect(lostPercent(incident, {}, 1)).toBeLessThan(1);
  expect(lostPercent(incident, { pool: { reserveWorkers: true } }, 1)).toBeGreaterThan(1);
});

test('keeps workers from a stuck path whose clients wait, if the pool reserves them', () => {
  const lost = (reserveWorkers: boolean): number => lostPercent({ reports: 'poll' }, { pool: { reserveWorkers } }, 1);
  expect(lost(true)).toBeLessThan(lost(false) / 2);
});

test('serves others beside a flood on a pool with very few workers', () => {
  expect(lostPercent(HARMFUL['path-flood'], { backends: 2, workers: 2, load: 0.3 }, SEEDS_COUNT)).toBeLessThan(15);
});

test.each(OTHER_SETUPS.slice(0, rounds(1, Infinity)))(
  'a bad backend costs no more than without adaptive: %j',
  (setup) => {
    const seedsCount = rounds(1, 3);
    for (const incident of [HARMFUL.hang, HARMFUL.errors])
      expect(lostPercent(incident, setup, seedsCount)).toBeLessThanOrEqual(
        lostPercent(incident, { ...setup, ...CONTROL }, seedsCount),
      );
  },
);

test('a calm pool with free workers keeps exactly its shares', () => {
  const setup = { workers: Infinity };
  const { counts, events } = simulate(HARMLESS.calm, setup);
  expect([counts, events]).toEqual([simulate(HARMLESS.calm, { ...setup, ...CONTROL }).counts, []]);
});

test('avoids no backend for a single pause, however many requests that makes late', () => {
  const pause: Incident = {
    begin: (victim) => victim.pause(600),
    setup: { workers: Infinity, serviceMs: 20, load: 0.2 },
  };
  expect(simulate(pause).events).toEqual([]);
});
