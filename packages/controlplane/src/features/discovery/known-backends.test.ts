/** Many answers about one name: what is added, what is kept, what is removed. */
import { expect, it } from 'vitest';
import { missedAnswersMin, patienceMaxMs } from '../../limits.ts';
import { KnownBackends } from './known-backends.ts';

const LIMITS = { removeAfterMs: 30_000, maxBackends: 100 };
const item = (last: number, priority = 0) => ({ address: `10.0.0.${last}:80`, priority, weight: 0 });

/** Takes answers, one every `everyMs`, and tells the last numbers of the addresses after each. */
function known(limits: Partial<typeof LIMITS> = {}, present: readonly number[] = []) {
  const backends = new KnownBackends(present.map((last) => item(last)));
  let nowMs = 0;
  return (everyMs: number, numbers: readonly number[], isComplete = true): number[] => {
    nowMs += everyMs;
    const answer = { items: numbers.map((last) => item(last)), ttlMs: 0, isComplete };
    return backends
      .take(answer, nowMs, { ...LIMITS, ...limits })
      .items.map(({ address }) => Number(/(\d+):/.exec(address)?.[1]));
  };
}

it('adds at once, and removes what was missing for long enough in several answers', () => {
  const take = known({}, [1, 2]);
  expect(take(0, [2, 3])).toEqual([1, 2, 3]);
  expect(take(29_999, [2, 3])).toEqual([1, 2, 3]);
  expect(take(1, [2, 3])).toEqual([2, 3]);
  // Long enough, but one answer only.
  expect(take(100_000, [2])).toEqual([2, 3]);
  expect(take(100_000, [2])).toEqual([2, 3]);
  expect(take(100_000, [2])).toEqual([2]);
});

it('believes every answer where it is told to, but none that is incomplete', () => {
  const take = known({ removeAfterMs: 0 });
  take(0, [1, 2]);
  expect(take(1_000, [1], false)).toEqual([1, 2]);
  expect(take(1_000, [1])).toEqual([1]);
});

it('counts an answer that caches repeat once', () => {
  const backends = new KnownBackends([item(1), item(2)]);
  const answer = { items: [item(2)], ttlMs: 300_000, isComplete: true };
  const countAt = (nowMs: number) => backends.take(answer, nowMs, LIMITS).items.length;
  for (const nowMs of [0, 60_000, 120_000, 299_999, 300_000, 500_000]) expect(countAt(nowMs)).toBe(2);
  expect(countAt(600_000)).toBe(1);
});

it('has patience with servers that answer a part each time', () => {
  const take = known();
  const all = Array.from({ length: 60 }, (_, at) => at + 1);
  let seed = 7;
  const some = () => all.filter(() => (seed = (seed * 48_271) % 2_147_483_647) % 8 === 0);
  let removals = 0;
  let before: number[] = [];
  for (let answer = 0; answer < 4_000; answer++) {
    const after = take(5_000, some());
    if (answer > 400) removals += before.filter((one) => !after.includes(one)).length;
    before = after;
  }
  expect(removals).toBe(0);
  expect(before).toHaveLength(60);
  // And an end of it.
  const rest = all.slice(1);
  for (let atMs = 0; atMs <= patienceMaxMs; atMs += 5_000) take(5_000, rest);
  expect(take(5_000, rest)).toEqual(before.filter((one) => one !== 1));
  expect(missedAnswersMin).toBeGreaterThan(1);
});

it('keeps those it has where there are too many, and takes reserves last', () => {
  const backends = new KnownBackends([item(9)]);
  const answer = { items: [item(1, 5), item(2), item(3), item(9)], ttlMs: 0, isComplete: true };
  const limits = { removeAfterMs: 0, maxBackends: 3 };
  expect(backends.take(answer, 0, limits)).toEqual({ items: [item(9), item(2), item(3)], ignoredCount: 1 });
  expect(backends.take(answer, 1, { ...limits, maxBackends: 1 })).toEqual({ items: [item(9)], ignoredCount: 3 });
});

it('replaces all of a full set at once where the service does, but not where answers are parts', () => {
  const take = known({ maxBackends: 3 });
  take(0, [1, 2, 3]);
  expect(take(5_000, [4, 5, 3])).toEqual([3, 4, 5]);
  expect(take(5_000, [4, 3])).toEqual([3, 4, 5]);
  expect(take(5_000, [3, 4, 5])).toEqual([3, 4, 5]);
  expect(take(5_000, [6, 7, 8])).toEqual([3, 4, 5]);
});
