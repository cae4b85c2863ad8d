/** Tests the limits that follow from extra checks, their lease, and the bound on the number of checks. */
import { allocateConditions, CONDITION, ConditionTable, ownerOf, type PoolSpec } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { AdaptivePools } from './adaptive-pools.ts';
import { PoolPressure } from './gauge.ts';
import { type CheckEnd, TICK_MS, Watcher } from './watcher.ts';

const USUAL_MS = 5;

function startWatcher() {
  const backend = { pool: 'app', id: 'b1', host: 'a', port: 80, slot: 0, pressure: new PoolPressure() };
  const table = new ConditionTable(allocateConditions(1));
  const { values } = table;
  const inFlight = new Int32Array(1);
  const checks: ((end: CheckEnd) => void)[] = [];
  const overloads: (number | null)[] = [];
  let nowMs = 100_000;
  values[CONDITION.owner] = ownerOf('app', backend);
  const watcher = new Watcher({
    table,
    inFlight,
    nowMs: () => nowMs,
    check(_backend, done) {
      checks.push(done);
      return () => void checks.pop();
    },
    onOverload: (_backend, limit) => overloads.push(limit),
  });
  watcher.noteScheduledCheck(backend, USUAL_MS);
  const pass = (byMs: number): void => {
    for (const endMs = nowMs + byMs; nowMs < endMs; watcher.tick()) nowMs += Math.min(TICK_MS, endMs - nowMs);
  };
  /** Lets one check take this long, while all but `workersCount` of the open requests end. Returns false if none is sent. */
  const check = (latencyMs: number, openCount: number, workersCount = openCount): boolean => {
    inFlight[0] = openCount;
    watcher.watch(backend);
    for (let count = 0; checks.length === 0 && count < 30; count++) pass(TICK_MS);
    if (checks.length === 0) return false;
    pass(latencyMs);
    values[CONDITION.endedCount]! += openCount - workersCount;
    checks.pop()?.('responded');
    return true;
  };
  const limit = () => ({ limit: values[CONDITION.limit], isForAll: values[CONDITION.isLimitForAll] === 1 });
  const leaseMs = (): number => values[CONDITION.watchedUntilMs]! - nowMs;
  const noteWaiting = (): number => (values[CONDITION.waitingMs] = nowMs);
  return { watcher, backend, overloads, pass, check, limit, leaseMs, noteWaiting };
}

test('sets no limit if a check does not wait, however many requests are open', () => {
  const { check, limit, leaseMs } = startWatcher();
  check(USUAL_MS, 500);
  expect([limit().limit, leaseMs() > 0]).toEqual([0, false]);
});

test('limits floods to a little more than the workers after one check that has waited', () => {
  const { check, limit, overloads } = startWatcher();
  check(500, 40, 4);
  expect([limit(), overloads]).toEqual([{ limit: 7, isForAll: false }, []]);
});

test('limits all requests if the backlog grows, and ends that once checks no longer wait', () => {
  const { watcher, check, limit, overloads, pass } = startWatcher();
  for (const latencyMs of [500, 800, 1_300, 2_000]) check(latencyMs, latencyMs / 10, 4);
  expect([limit().isForAll, overloads]).toEqual([true, [expect.any(Number)]]);
  for (let count = 0; count < 8; count++) check(USUAL_MS, 1);
  expect([limit(), overloads.slice(1)]).toEqual([{ limit: 0, isForAll: false }, [null]]);
  pass(10_000);
  expect(watcher.tickAfterMs).toBeNull();
});

test('never limits all requests for a check that is slow because of a dependency', () => {
  const { check, limit, overloads } = startWatcher();
  for (let count = 0; count < 8; count++) check(1_000, 40, 10);
  expect([limit().isForAll, overloads]).toEqual([false, []]);
});

test('takes back a limit that holds requests without shortening the delay', () => {
  const { check, limit, overloads, noteWaiting } = startWatcher();
  for (let count = 0; count < 8; count++) {
    noteWaiting();
    check(1_000, 40, 10);
  }
  expect(overloads[0]).toEqual(expect.any(Number));
  expect(limit().limit || Infinity).toBeGreaterThan(40);
});

test('keeps the limit for a flood that has had the pool to itself, so that it holds when another client arrives', () => {
  const { check, limit } = startWatcher();
  for (let count = 0; count < 12; count++) check(1_000, 40, 4);
  expect(limit().limit).toBe(7);
});

test('renews a short lease while a check is outstanding, and ends it with the watch', () => {
  const { watcher, backend, pass, leaseMs } = startWatcher();
  watcher.watch(backend);
  pass(10_000);
  expect(leaseMs()).toBeGreaterThan(0);
  expect(leaseMs()).toBeLessThanOrEqual(2_000);
  watcher.close();
  expect(leaseMs()).toBeLessThan(0);
});

test('stops checking a backend whose strain is never confirmed, until some time has passed', () => {
  const { check, pass } = startWatcher();
  let count = 0;
  while (count < 100 && check(USUAL_MS, 500)) count++;
  expect(count).toBeGreaterThan(3);
  expect(count).toBeLessThan(20);
  pass(5_000);
  expect(check(USUAL_MS, 500)).toBe(true);
});

function poolOf(port: number, health: object = {}, adaptive = true): PoolSpec {
  const backends = [{ id: 'b1', host: 'a', port, slot: 0 }];
  return {
    name: 'app',
    adaptive,
    health: { protocol: 'http', port: null, ...health },
    upstream: { maxConnections: 0 },
    backends,
  } as unknown as PoolSpec;
}

test.each<[string, PoolSpec[], boolean]>([
  ['nothing changes', [poolOf(80)], true],
  ['its address changes', [poolOf(81)], false],
  ['its check changes', [poolOf(80, { path: '/other' })], false],
  ['its pool opts out', [poolOf(80, {}, false)], false],
  ['its pool is deleted', [], false],
])('keeps the measurements of a backend only if they are still valid: %s', (_name, changed, isKept) => {
  const removed: unknown[] = [];
  const pools = new AdaptivePools((backend) => removed.push(backend));
  pools.update([poolOf(80)]);
  const before = pools.get('app', 'b1');
  pools.update(changed);
  expect([pools.get('app', 'b1') === before, removed]).toEqual([isKept, isKept ? [] : [before]]);
});

test.each([
  [{}, true],
  [{ protocol: 'tcp' }, false],
  [{ port: 9000 }, false],
])('measures a backlog only with a check that shares it: %j', (health, isMeasurable) => {
  const pools = new AdaptivePools(() => {});
  pools.update([poolOf(80, health)]);
  expect(pools.get('app', 'b1')).toMatchObject({ isMeasurable, usesLimit: true });
});
