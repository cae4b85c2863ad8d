/** Tests which addresses are added, kept and removed over a series of DNS answers. */
import { isDeepStrictEqual } from 'node:util';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { KnownBackends } from './known-backends.ts';
import { ABSENCE_GRACE_MAX_MS } from './limits.ts';
import type { Unresolved } from './lookup.ts';

const LIMITS = { removeAfterMs: 30_000, maxBackends: 100 };
const item = (last: number, priority = 0) => ({ address: `198.18.0.${last}:80`, priority, weight: 0 });
/** An answer in which each address belongs to a host name of its own. */
const answerOf = (...items: ReturnType<typeof item>[]) => ({
  items: items.map((each) => ({ ...each, target: `host of ${each.address}` })),
  unresolved: [],
  ttlMs: 60_000,
});
const knownOf = (present: readonly ReturnType<typeof item>[], isUp = (_address: string) => true) =>
  new KnownBackends(present, 0, isUp);
const failed = (last: number) =>
  ({ name: `host of ${item(last).address}`, port: 80, priority: 0, weight: 0, family: 'ipv4' }) as const;

/**
 * Returns a function that advances the clock by `everyMs`, applies an answer, and returns the last octets of the known
 * addresses.
 */
function tracker(limits: Partial<typeof LIMITS> = {}, present: readonly number[] = []) {
  const backends = knownOf(present.map((last) => item(last)));
  let nowMs = 0;
  return (everyMs: number, numbers: readonly number[], unresolved: readonly Unresolved[] = []): number[] => {
    nowMs += everyMs;
    const answer = { ...answerOf(...numbers.map((last) => item(last))), unresolved };
    return backends
      .applyAnswer(answer, nowMs, { ...LIMITS, ...limits })
      .items.map(({ address }) => Number(/(\d+):/.exec(address)?.[1]));
  };
}

it('adds an address immediately, and removes it once it has been missing for long enough', () => {
  const apply = tracker({}, [1, 2]);
  expect(apply(0, [2, 3])).toEqual([1, 2, 3]);
  expect(apply(29_999, [2, 3])).toEqual([1, 2, 3]);
  expect(apply(1, [2, 3])).toEqual([2, 3]);
  // The time counts from the first answer that lacks it.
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
  const backends = knownOf([item(1, 20), item(2, 20)]);
  const answer = answerOf(item(1, 20), item(2, 20), item(3, 10));
  expect(backends.applyAnswer(answer, 0, { ...LIMITS, maxBackends: 2 }).items).toEqual([item(1, 20), item(3, 10)]);
  expect(backends.applyAnswer(answer, 1, { ...LIMITS, maxBackends: 1 }).items).toEqual([item(3, 10)]);
});

it('gives an address the lowest priority of its records, also while its target fails', () => {
  const backends = knownOf([]);
  expect(backends.applyAnswer(answerOf(item(1, 20), item(1, 10), item(1, 30)), 0, LIMITS).items).toEqual([item(1, 10)]);
  const unresolved = [{ ...failed(1), priority: 30 }];
  expect(backends.applyAnswer({ ...answerOf(), unresolved }, 1, LIMITS).items).toEqual([item(1, 30)]);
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
});

it('prefers existing backends at maxBackends, and adds backups last', () => {
  const backends = knownOf([item(9)]);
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

it('keeps omitted addresses until half of the listed ones are up', () => {
  const up = new Set<string>();
  const backends = knownOf([privateItem(1)], (address) => up.has(address));
  const listed = [2, 3, 4].map(privateItem);
  const apply = (nowMs: number) => backends.applyAnswer(answerOf(...listed), nowMs, LIMITS).items;
  apply(0);
  for (const [at, { address }] of listed.slice(0, 2).entries()) {
    expect(apply((at + 1) * 600_000)).toContainEqual(privateItem(1));
    expect(backends.overdueCount).toBe(1);
    up.add(address);
  }
  expect([apply(1_200_001), backends.overdueCount]).toEqual([listed, 0]);
});

it('keeps to a removeAfterMs that is not the default, even if no listed address is up', () => {
  const backends = knownOf([privateItem(1)], () => false);
  const apply = (nowMs: number) =>
    backends.applyAnswer(answerOf(privateItem(2)), nowMs, { ...LIMITS, removeAfterMs: 300_000 }).items.length;
  expect([0, 100_000, 299_999, 300_000].map(apply)).toEqual([2, 2, 2, 1]);
});

it.each([
  ['a private address at once after steady answers', privateItem, 61_001, 1],
  ['no private address at once if a cache may have repeated one subset', privateItem, 61_000, 2],
  ['no public address at once', item, 61_001, 2],
])('removes %s', (_, itemOf, steadyMs, leftCount) => {
  const backends = knownOf([]);
  for (const nowMs of [0, steadyMs]) backends.applyAnswer(answerOf(itemOf(1)), nowMs, LIMITS);
  expect(backends.applyAnswer(answerOf(itemOf(2)), 70_000, LIMITS).items).toHaveLength(leftCount);
});

it.each([
  ['a private address at once', privateItem, null, 1],
  ['no private address at once if the pool sets its own delay', privateItem, 20_000, 2],
  ['no public address at once', item, null, 2],
])('after steady answers, removes %s', (_, itemOf, removeAfterMs, leftCount) => {
  const limits = { ...LIMITS, removeAfterMs };
  const backends = knownOf([]);
  for (const nowMs of [0, 61_001]) backends.applyAnswer(answerOf(itemOf(1)), nowMs, limits);
  expect(backends.applyAnswer(answerOf(itemOf(2)), 70_000, limits).items).toHaveLength(leftCount);
  expect(backends.applyAnswer(answerOf(itemOf(2)), 100_000, limits).items).toEqual([itemOf(2)]);
});

it('has exactly the private addresses of the last answer unless the pool sets a delay', () => {
  const listed = fc.subarray([1, 2, 3, 4].flatMap((last) => [privateItem(last), item(last)]));
  const step = fc.record({ pauseMs: fc.nat(100_000), listed, areUp: fc.boolean() });
  const privateOf = (items: readonly { address: string }[]) =>
    new Set(items.map(({ address }) => address).filter((address) => address.startsWith('172.')));
  const property = fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
    let [nowMs, isUp] = [0, true];
    const backends = knownOf([], () => isUp);
    for (const { pauseMs, listed, areUp } of steps) {
      nowMs += pauseMs;
      isUp = areUp;
      if (listed.length === 0) backends.dropUnlisted(false, null);
      else backends.applyAnswer(answerOf(...listed), nowMs, { ...LIMITS, removeAfterMs: null });
      expect(privateOf(backends.items)).toEqual(privateOf(listed));
    }
  });
  fc.assert(property, { seed: 1, numRuns: 200 });
});

it('removes no address when a name outgrows the size of its answers', () => {
  const all = Array.from({ length: 12 }, (_, at) => privateItem(at + 1));
  const backends = knownOf([]);
  for (const nowMs of [0, 100_000]) backends.applyAnswer(answerOf(...all.slice(0, 8)), nowMs, LIMITS);
  expect(backends.applyAnswer(answerOf(...all.slice(4)), 110_000, LIMITS).items).toHaveLength(12);
});

it('does not take a rollback for subsets', () => {
  const apply = tracker();
  for (const octets of ['12', '12', '34', '34', '12']) apply(100_000, Array.from(octets, Number));
  expect(apply(30_000, [1, 2])).toEqual([1, 2]);
});

it('learns subsets that last longer than their TTL at their second exchange', () => {
  const apply = tracker();
  for (const octets of ['12', '12', '34', '34', '12', '12', '34']) apply(100_000, Array.from(octets, Number));
  expect(apply(100_000, [3, 4]).toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4]);
});

it('keeps omitted addresses in a pool without checks while the listed one refuses connections', () => {
  const backends = knownOf([item(1)]);
  const apply = (nowMs: number) => backends.applyAnswer(answerOf(item(2)), nowMs, LIMITS).items;
  apply(0);
  backends.noteRefused(item(2).address, 59_000);
  expect(apply(60_000)).toEqual([item(1), item(2)]);
  expect(apply(89_000)).toEqual([item(2)]);
});

it('removes an omitted address at once if it has stopped lately, even if a cache has listed it since', () => {
  const backends = knownOf([1, 2, 3, 4].map(privateItem), (address) => address !== privateItem(4).address);
  backends.noteRefused(privateItem(2).address, 0);
  // The fourth server is still starting.
  for (const last of [3, 4]) backends.noteRefused(privateItem(last).address, 20_000);
  backends.applyAnswer(answerOf(...[1, 2, 3, 4].map(privateItem)), 25_000, LIMITS);
  expect(backends.applyAnswer(answerOf(privateItem(1)), 30_000, LIMITS).items).toEqual([1, 2, 4].map(privateItem));
});

it('does not take addresses that alternate between servers that have stopped for subsets', () => {
  const backends = knownOf([privateItem(1), privateItem(2)]);
  backends.noteRefused(privateItem(2).address, 0);
  backends.applyAnswer(answerOf(privateItem(1), privateItem(3)), 0, LIMITS);
  backends.noteRefused(privateItem(3).address, 20_000);
  backends.applyAnswer(answerOf(privateItem(1), privateItem(2)), 20_000, LIMITS);
  expect(backends.absenceMs).toBe(0);
});

it('keeps an omitted address while it works and is needed, and never after it has failed', () => {
  const some = fc.subarray([1, 2, 3, 4].map(privateItem));
  const step = fc.record({ pauseMs: fc.nat(40_000), listed: some, refusing: some, areUp: fc.boolean() });
  const property = fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
    let [nowMs, isUp] = [0, true];
    const backends = knownOf([], () => isUp);
    const listedMs = new Map<object, number>();
    const failedOnce = new Set<object>();
    for (const { pauseMs, listed, refusing, areUp } of steps) {
      nowMs += pauseMs;
      isUp = areUp;
      const before = backends.items;
      for (const each of refusing) backends.noteRefused(each.address, nowMs);
      for (const each of refusing) failedOnce.add(each);
      const { items } = backends.applyAnswer({ ...answerOf(...listed), ttlMs: Infinity }, nowMs, LIMITS);
      for (const each of listed) listedMs.set(each, nowMs);
      for (const [each, lastMs] of listedMs) {
        const isNeeded = nowMs - lastMs < LIMITS.removeAfterMs || (!areUp && listed.length > 0);
        const isIn = (list: readonly object[]) => list.some((other) => isDeepStrictEqual(other, each));
        const mustStay = isIn(listed) || (isIn(before) && isNeeded && !failedOnce.has(each));
        const mayStay = isIn(listed) || (isIn(before) && !isIn(refusing));
        expect([mustStay, mayStay]).toContain(isIn(items));
      }
    }
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

it('keeps all addresses of rotating subsets through any changes of leader, however slow the rotation', () => {
  const all = Array.from({ length: 12 }, (_, at) => privateItem(at + 1));
  const changes = fc.uniqueArray(fc.nat(600), { maxLength: 30 });
  const property = fc.property(fc.integer({ min: 1, max: 60 }), changes, (answersPerSubset, leaderChanges) => {
    let backends = knownOf([]);
    for (let at = 0; at < 2 * answersPerSubset + 600; at++) {
      // The first address returns with the third subset.
      const sinceReturn = at - 2 * answersPerSubset;
      if (leaderChanges.includes(sinceReturn - 1))
        backends = new KnownBackends(backends.items, backends.absenceMs, () => true);
      const subset = all.filter((_, index) => (index + Math.floor(at / answersPerSubset)) % 3 > 0);
      const { items } = backends.applyAnswer(
        { ...answerOf(...subset), ttlMs: answersPerSubset * 5_000 },
        at * 5_000,
        LIMITS,
      );
      expect(items.length).toBeGreaterThanOrEqual(sinceReturn >= 0 ? 12 : 8);
    }
  });
  fc.assert(property, { seed: 1, numRuns: 50 });
});

it('without an answer, drops only a private address that has refused connections and is down', () => {
  const backends = knownOf([...[1, 2, 3].map(privateItem), item(4)]);
  for (const { address } of [privateItem(1), privateItem(3), item(4)]) backends.noteRefused(address, 0);
  for (const { address } of [privateItem(2), privateItem(3), item(4)]) backends.noteFailedCheck(address, true);
  backends.dropStopped();
  expect(backends.items).toEqual([privateItem(1), privateItem(2), item(4)]);
});

it('keeps the working addresses of an empty name only if they have a delay', () => {
  const left = (removeAfterMs: number | null) => {
    const backends = knownOf([privateItem(1), item(2), item(3)]);
    backends.noteFailedCheck(item(3).address, false);
    backends.dropUnlisted(false, removeAfterMs);
    return backends.items;
  };
  expect([left(null), left(30_000)]).toEqual([[item(2)], [privateItem(1), item(2)]]);
});
