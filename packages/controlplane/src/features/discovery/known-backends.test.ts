/** Tests which addresses are added, kept and removed over a series of DNS answers. */
import { expect, it } from 'vitest';
import { KnownBackends } from './known-backends.ts';
import { MISSED_ANSWERS_MIN, ABSENCE_GRACE_MAX_MS } from './limits.ts';
import type { Unresolved } from './lookup.ts';

const LIMITS = { removeAfterMs: 30_000, maxBackends: 100 };
const item = (last: number, priority = 0) => ({ address: `198.18.0.${last}:80`, priority, weight: 0 });
/** An answer in which each address belongs to a host name of its own. */
const answerOf = (...items: ReturnType<typeof item>[]) => ({
  items: items.map((each) => ({ ...each, target: `host of ${each.address}` })),
  unresolved: [],
});
const failed = (last: number) =>
  ({ name: `host of ${item(last).address}`, port: 80, priority: 0, weight: 0, family: 'ipv4' }) as const;

/**
 * Returns a function that advances the clock by `everyMs`, applies an answer, and returns the last octets of the known
 * addresses.
 */
function tracker(limits: Partial<typeof LIMITS> = {}, present: readonly number[] = []) {
  const backends = new KnownBackends(present.map((last) => item(last)));
  let nowMs = 0;
  return (everyMs: number, numbers: readonly number[], unresolved: readonly Unresolved[] = []): number[] => {
    nowMs += everyMs;
    const answer = { ...answerOf(...numbers.map((last) => item(last))), unresolved };
    return backends
      .applyAnswer(answer, nowMs, { ...LIMITS, ...limits })
      .items.map(({ address }) => Number(/(\d+):/.exec(address)?.[1]));
  };
}

it('adds an address immediately, and removes it once it has been missing from several answers for long enough', () => {
  const apply = tracker({}, [1, 2]);
  expect(apply(0, [2, 3])).toEqual([1, 2, 3]);
  expect(apply(29_999, [2, 3])).toEqual([1, 2, 3]);
  expect(apply(1, [2, 3])).toEqual([2, 3]);
  // The address has been missing for long enough, but from too few answers.
  expect(apply(100_000, [2])).toEqual([2, 3]);
  expect(apply(100_000, [2])).toEqual([2, 3]);
  expect(apply(100_000, [2])).toEqual([2]);
});

it('keeps the addresses of a target whose lookup fails, and removes other missing ones', () => {
  const apply = tracker({ removeAfterMs: 0 });
  apply(0, [1, 2, 3]);
  expect(apply(1_000, [1], [failed(2)])).toEqual([1, 2]);
  expect(apply(1_000, [1], [{ ...failed(2), family: 'ipv6' }])).toEqual([1]);
});

it('keeps an address from a previous leader only while it could belong to a failing target', () => {
  const apply = tracker({ removeAfterMs: 0 }, [1, 2, 3]);
  expect(apply(0, [1, 3], [failed(9)])).toEqual([1, 2, 3]);
  expect(apply(1_000, [1], [failed(9)])).toEqual([1, 2]);
  expect(apply(1_000, [1], [{ ...failed(9), port: 81 }])).toEqual([1]);
});

it('returns to removeAfterMs once no address has come back for a long time', () => {
  const apply = tracker({}, [1, 2]);
  apply(0, [1]);
  apply(25_000, [2, 3]);
  apply(ABSENCE_GRACE_MAX_MS, [2]);
  apply(15_000, [2]);
  expect(apply(15_000, [2])).toEqual([2]);
});

it.each([
  ['a short restart', '12 123'],
  ['a restart that outlasts removeAfterMs', '12 12 12 12 123'],
  ['a restart while another instance is missing', '1 12'],
  ['a rolling restart', '23 13 12 123'],
])('removes an address on time after %s', (_, answers) => {
  const apply = tracker({}, [1, 2, 3]);
  for (const octets of answers.split(' ')) apply(25_000, Array.from(octets, Number));
  apply(5_000, [1]);
  apply(15_000, [1]);
  expect(apply(15_000, [1])).toEqual([1]);
});

it('replaces a backup of a full pool with a preferred record', () => {
  const backends = new KnownBackends([item(1, 20), item(2, 20)]);
  const answer = answerOf(item(1, 20), item(2, 20), item(3, 10));
  expect(backends.applyAnswer(answer, 0, { ...LIMITS, maxBackends: 2 }).items).toEqual([item(1, 20), item(3, 10)]);
  expect(backends.applyAnswer(answer, 1, { ...LIMITS, maxBackends: 1 }).items).toEqual([item(3, 10)]);
});

it('gives an address the lowest priority of its records, also while its target fails', () => {
  const backends = new KnownBackends([]);
  expect(backends.applyAnswer(answerOf(item(1, 20), item(1, 10), item(1, 30)), 0, LIMITS).items).toEqual([item(1, 10)]);
  const unresolved = [{ ...failed(1), priority: 30 }];
  expect(backends.applyAnswer({ items: [], unresolved }, 1, LIMITS).items).toEqual([item(1, 30)]);
});

it('keeps all addresses if the server returns a random subset in each answer', () => {
  const apply = tracker();
  const all = Array.from({ length: 60 }, (_, at) => at + 1);
  let seed = 7;
  const randomSubset = () => all.filter(() => (seed = (seed * 48_271) % 2_147_483_647) % 8 === 0);
  let removals = 0;
  let before: number[] = [];
  for (let answer = 0; answer < 4_000; answer++) {
    const after = apply(5_000, randomSubset());
    if (answer > 400) removals += before.filter((octet) => !after.includes(octet)).length;
    before = after;
  }
  expect(removals).toBe(0);
  expect(before).toHaveLength(60);
  // An address that never comes back is still removed eventually.
  const rest = all.slice(1);
  for (let atMs = 0; atMs <= ABSENCE_GRACE_MAX_MS; atMs += 5_000) apply(5_000, rest);
  expect(apply(5_000, rest)).toEqual(before.filter((octet) => octet !== 1));
  expect(MISSED_ANSWERS_MIN).toBeGreaterThan(1);
});

it('prefers existing backends at maxBackends, and adds backups last', () => {
  const backends = new KnownBackends([item(9)]);
  const answer = answerOf(item(1, 5), item(2), item(3), item(9));
  const limits = { removeAfterMs: 0, maxBackends: 3 };
  expect(backends.applyAnswer(answer, 0, limits)).toEqual({ items: [item(9), item(2), item(3)], ignoredCount: 1 });
  expect(backends.applyAnswer(answer, 1, { ...limits, maxBackends: 1 })).toEqual({ items: [item(9)], ignoredCount: 3 });
});

it('replaces missing backends of a full pool immediately, unless the server returns subsets', () => {
  const apply = tracker({ maxBackends: 3 });
  apply(0, [1, 2, 3]);
  expect(apply(5_000, [4, 5, 3])).toEqual([3, 4, 5]);
  expect(apply(5_000, [4, 3])).toEqual([3, 4, 5]);
  expect(apply(5_000, [3, 5])).toEqual([3, 4, 5]);
  expect(apply(5_000, [6, 7, 8])).toEqual([3, 4, 5]);
});

it('stops removing addresses once a cache that repeats each subset has brought one back', () => {
  const apply = tracker();
  const all = Array.from({ length: 12 }, (_, at) => at + 1);
  const sizes = Array.from(
    { length: 720 },
    (_, at) =>
      apply(
        5_000,
        all.filter((last) => (last + Math.floor(at / 12)) % 3 > 0),
      ).length,
  );
  expect(sizes[23]).toBe(8);
  expect(new Set(sizes.slice(24))).toEqual(new Set([12]));
});

const privateItem = (last: number) => ({ address: `172.18.0.${last}:80`, priority: 0, weight: 0 });

it.each([
  [30_000, [2, 2, 1]],
  [45_000, [2, 2, 2]],
])('with removeAfterMs %i, keeps this many private addresses in three quick answers: %j', (removeAfterMs, counts) => {
  const backends = new KnownBackends([privateItem(1), privateItem(2)]);
  const apply = (nowMs: number) => backends.applyAnswer(answerOf(privateItem(1)), nowMs, { ...LIMITS, removeAfterMs });
  expect([0, 250, 500].map((nowMs) => apply(nowMs).items.length)).toEqual(counts);
  expect(backends.hasDoubts).toBe(false);
});

it('removes an address that has failed with the first answer that lacks it, unless one has confirmed it', () => {
  const backends = new KnownBackends([item(1), item(2), item(3)]);
  for (const last of [2, 3]) backends.noteFailed(item(last).address, { isRefused: true });
  expect(backends.applyAnswer(answerOf(item(1), item(2)), 0, LIMITS).items).toEqual([item(1), item(2)]);
  expect(backends.applyAnswer(answerOf(item(1)), 1, LIMITS).items).toEqual([item(1), item(2)]);
});

it('does not take addresses that alternate between servers that have stopped for subsets', () => {
  const backends = new KnownBackends([privateItem(1), privateItem(2)]);
  const apply = (nowMs: number, ...lasts: number[]) =>
    backends.applyAnswer(answerOf(...lasts.map(privateItem)), nowMs, LIMITS).items;
  backends.noteFailed(privateItem(2).address, { isRefused: true });
  apply(0, 1, 3);
  backends.noteFailed(privateItem(3).address, { isRefused: true });
  apply(9_000, 1, 2);
  expect([18_000, 18_250, 18_500].map((nowMs) => apply(nowMs, 1).length)).toEqual([2, 2, 1]);
});

it('without an answer, drops only a private address that has refused connections and is down', () => {
  const backends = new KnownBackends([...[1, 2, 3].map(privateItem), item(4)]);
  for (const { address } of [privateItem(1), privateItem(3), item(4)])
    backends.noteFailed(address, { isRefused: true });
  for (const { address } of [privateItem(2), privateItem(3), item(4)]) backends.noteFailed(address, { isDown: true });
  backends.dropStopped();
  expect(backends.items).toEqual([privateItem(1), privateItem(2), item(4)]);
});
