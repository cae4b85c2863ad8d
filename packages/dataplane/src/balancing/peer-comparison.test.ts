/** Tests the comparison of a backend with its peers on random outcomes, and the record that holds them. */
import { allocateConditions, AVOIDANCE_EXPIRY_MS, ConditionTable } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { seededRandom } from '../testing/random.ts';
import { badCountOf, compareWithPeers, isDoubtful } from './peer-comparison.ts';
import { TrackRecord } from './track-record.ts';

const NOW_MS = 1_000;
const newRecord = (): TrackRecord => new TrackRecord(undefined, 0, 1);

/** Gives four backends their attempts in turn. Returns the first round in which the first one looks worse, or Infinity. */
function roundOfAlarm(seed: number, ownRatio: number, peersRatio: number, roundsCount: number): number {
  const random = seededRandom(seed);
  const [own, ...peers] = [newRecord(), newRecord(), newRecord(), newRecord()] as const;
  const attempt = (record: TrackRecord, ratio: number) =>
    random() < ratio ? record.failed(NOW_MS) : record.responded();
  for (let round = -30; round < roundsCount; round++) {
    for (const peer of peers) attempt(peer, peersRatio);
    attempt(own, round < 0 ? peersRatio : ownRatio);
    if (round < 0 || !isDoubtful(own.history('errors'))) continue;
    const histories = peers.map((peer) => peer.history('errors'));
    if (compareWithPeers(own.history('errors'), histories, { badRatio: peersRatio, attemptsPerMs: 0.04 })) return round;
  }
  return Infinity;
}

/** The seeds are fixed, because the rates are estimates. */
const SEEDS = Array.from({ length: 20 }, (_, index) => index + 1);

test.each([0.01, 0.1, 0.3, 0.9])('rarely blames one of equal backends that fail %f of their attempts', (ratio) => {
  expect(SEEDS.filter((seed) => roundOfAlarm(seed, ratio, ratio, 1_000) < Infinity).length).toBeLessThanOrEqual(2);
});

test.each([
  [1, 0, 4],
  [1, 0.1, 8],
  [0.4, 0, 30],
])('finds a backend that fails %f beside peers that fail %f within %i attempts', (own, peers, count) => {
  expect(SEEDS.filter((seed) => roundOfAlarm(seed, own, peers, count) < Infinity).length).toBeGreaterThanOrEqual(18);
});

test('blames no backend whose peers have no history', () => {
  const failing = { bits: 0xff, count: 8 };
  expect(compareWithPeers(failing, [{ bits: 0, count: 0 }], { badRatio: 0, attemptsPerMs: 0 })).toBeNull();
});

test('threads share the record of a backend, until its slot gets another server', () => {
  const source = { table: new ConditionTable(allocateConditions(1)) };
  const [one, other] = [new TrackRecord(source, 0, 1), new TrackRecord(source, 0, 1)];
  one.failed(NOW_MS);
  expect(other.history('errors')).toEqual({ bits: 1, count: 1 });
  one.retire();
  const successor = new TrackRecord(source, 0, 2);
  successor.responded();
  one.failed(NOW_MS);
  expect(successor.history('errors')).toEqual({ bits: 0, count: 1 });
});

test('counts a response that breaks off as one failed attempt', () => {
  const record = newRecord();
  record.responded();
  record.failed(NOW_MS, true);
  expect([badCountOf(record.history('errors')), record.history('errors').count]).toEqual([1, 1]);
});

test('ends an avoidance after 8 good attempts in a row, and after 16 if the backend has relapsed', () => {
  const record = newRecord();
  const counts = [1, 2].map(() => {
    record.failed(NOW_MS);
    record.avoid('errors', NOW_MS);
    let count = 0;
    for (; record.isAvoided && count < 100; count++) {
      record.responded();
      record.passTrial(NOW_MS);
    }
    return count;
  });
  expect(counts).toEqual([8, 16]);
});

test('pauses longer between trials the longer a backend fails, and forgets an old avoidance', () => {
  const record = newRecord();
  record.failed(NOW_MS);
  record.avoid('errors', NOW_MS);
  const pausesMs = [0, 4_000, 60_000].map((afterMs) => {
    record.failed(NOW_MS + afterMs);
    return -Math.round(record.trialOverdueMs(NOW_MS + afterMs));
  });
  expect(pausesMs).toEqual([1_000, 4_000, 10_000]);
  expect(record.avoidReason(NOW_MS + 61_000)).toBe('errors');
  expect([record.avoidReason(NOW_MS + 61_000 + AVOIDANCE_EXPIRY_MS), record.isAvoided]).toEqual([null, false]);
});
