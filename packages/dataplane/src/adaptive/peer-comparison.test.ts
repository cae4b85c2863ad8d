/** Tests the comparison of a backend with its peers on random outcomes. */
import { expect, test } from 'vitest';
import { seededRandom } from '../testing/random.ts';
import { badCountOf, compareWithPeers, type History, withAttempt } from './peer-comparison.ts';

/** Gives four backends their attempts in turn. Returns the first round in which the first one looks worse, or Infinity. */
function roundOfAlarm(seed: number, ownRatio: number, peersRatio: number, roundsCount: number): number {
  const random = seededRandom(seed);
  let own: History = 0;
  let peers: History[] = [0, 0, 0];
  for (let round = -30; round < roundsCount; round++) {
    peers = peers.map((peer) => withAttempt(peer, random() < peersRatio));
    const isBad = random() < (round < 0 ? peersRatio : ownRatio);
    own = withAttempt(own, isBad);
    if (round >= 0 && isBad && compareWithPeers(own, peers, { badRatio: peersRatio, attemptsPerMs: 0.04 }))
      return round;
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

const failures = (count: number): History =>
  Array.from({ length: count }).reduce<History>((all) => withAttempt(all, true), 0);

test('blames no backend whose peers have no history', () => {
  expect(compareWithPeers(failures(8), [0], { badRatio: 0, attemptsPerMs: 0 })).toBeNull();
});

test('a history keeps its last 29 attempts', () => {
  expect([3, 29, 100].map((count) => badCountOf(failures(count)))).toEqual([3, 29, 29]);
  expect(badCountOf(withAttempt(failures(100), false), 3)).toBe(2);
});
