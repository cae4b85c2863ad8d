/** Tests the steps of a deployment with the outcomes of all attempts together, which is all that TCP pools report. */
import { expect, it } from 'vitest';
import { SampledPool, type WatchOptions } from '../testing/sampled-pool.ts';
import { PoolTraffic } from './pool-traffic.ts';
import { hasOldFailed, type LastOld } from './step.ts';

/** By outcome. `errors` or `slow` make the backend avoided. */
type Counts = Record<string, number>;
type Load = (tick: number) => Record<string, Counts>;

function activities(load: ReturnType<Load>) {
  const entries = Object.entries(load).map(([id, { errors, slow, ...outcomes }]) => {
    return [id, { outcomes, ...((errors || slow) && { avoided: slow ? 'slow' : 'errors' }) }];
  });
  return Object.fromEntries(entries) as Parameters<SampledPool['tick']>[0];
}

class Pool {
  readonly #pool: SampledPool;
  readonly traffic: PoolTraffic;

  constructor(accepted: readonly string[] = []) {
    this.#pool = new SampledPool({ old: new Map(['a', 'b', 'y', 'z'].map((id) => [id, Infinity])), accepted });
    this.traffic = this.#pool.traffic;
  }

  get hasOldFailed(): boolean {
    return hasOldFailed(this.traffic, this.#pool.nowMs);
  }

  tick(load: ReturnType<Load>): void {
    this.#pool.tick(activities(load));
  }

  /** Returns a server with the new release, and watches it. */
  deploy(id: string, load: Load, options: WatchOptions = {}): string {
    this.traffic.renew(id, this.#pool.nowMs);
    return this.#pool.describeWatch(id, (tick) => activities(load(tick)), options);
  }
}

const OK = { success: 10 };
const beside =
  (own: (tick: number) => Counts, old: (tick: number) => Counts = () => OK): Load =>
  (tick) => ({ a: own(tick), z: old(tick) });
const NOISY = { success: 7, 'server-error': 3 };
/** Nine attempts end badly, and then one trial every four seconds. */
const avoidedUntil =
  (goodTick: number, outcome: string) =>
  (tick: number): Counts =>
    tick >= goodTick ? OK : { errors: 1, [outcome]: tick === 1 ? 9 : Number(tick % 8 === 0) };
const streams = (): Counts => ({ 'client-abort': 30 });

it.each<[string, Load, string]>([
  ['serves well', beside(() => OK), 'continue after 2 s'],
  ['has no traffic at all', () => ({}), 'continue after 2 s'],
  ['has little traffic', beside((tick) => ({ success: tick % 2 })), 'continue after 5 s'],
  ['fails every request', beside(() => ({ 'server-error': 10 })), 'errors a after 3 s'],
  ['cuts its responses', beside(() => ({ 'response-cut': 10 })), 'errors a after 3 s'],
  ['fails some requests', beside(() => NOISY), 'errors a after 20.5 s'],
  [
    'fails as often as the old one',
    beside(
      () => NOISY,
      () => NOISY,
    ),
    'continue after 2 s',
  ],
  ['fails only while it warms up', beside((tick) => (tick < 3 ? { 'server-error': 10 } : OK)), 'continue after 6 s'],
  ['fails its only three requests', beside((tick) => ({ 'server-error': Number(tick < 4) })), 'errors a after 60 s'],
  ['stays avoided for its errors', beside(() => ({ errors: 1 })), 'errors a after 20.5 s'],
  ['stays avoided because it is slow', beside(() => ({ slow: 1 })), 'slow a after 20.5 s'],
  ['is avoided only while it warms up', beside((tick) => (tick < 30 ? { slow: 1 } : OK)), 'continue after 15 s'],
  ['fails at first, and passes its first trial', beside(avoidedUntil(8, 'server-error')), 'continue after 4.5 s'],
  ['fails at first, and fails its trials', beside(avoidedUntil(Infinity, 'server-error')), 'errors a after 4 s'],
  ['has its requests hedged while it warms up', beside(avoidedUntil(20, 'upstream-stalled')), 'continue after 10 s'],
  ['is still avoided on an idle site', () => ({ a: { errors: 1 } }), 'continue after 2 s'],
  ['has visitors who leave', beside(() => ({ ...OK, 'client-abort': 5 })), 'continue after 2 s'],
  ['serves streams that clients end, like the old one', beside(streams, streams), 'continue after 2 s'],
  ['hangs for clients that soon leave', beside(() => ({ 'client-abort': 10 })), 'hanging a after 3 s'],
  ['hangs for the few clients that it has', beside(() => ({ 'client-abort': 1 })), 'hanging a after 4 s'],
  [
    'fails the requests between streams',
    beside(
      () => ({ ...streams(), 'server-error': 3 }),
      () => ({ ...streams(), success: 3 }),
    ),
    'errors a after 3 s',
  ],
  ['rejects every host', beside(() => ({ 'client-error': 10 })), '4xx a after 3 s'],
  ['redirects every request', beside(() => ({ redirect: 10 })), 'redirects a after 3 s'],
])('decides on a release that %s', (_, load, expected) => {
  expect(new Pool().deploy('a', load)).toBe(expected);
});

it('continues if the old servers begin to fail at the same time, after a long clean period', () => {
  const pool = new Pool();
  for (let tick = 0; tick < 500; tick++) pool.tick({ a: OK, z: OK });
  const failing = () => ({ 'server-error': 10 });
  expect(pool.deploy('a', beside(failing, failing))).toMatch(/^continue/);
  expect(pool.deploy('z', beside(failing, failing))).toMatch(/^continue/);
});

it('adds up the few errors of all deployed servers, and waits longer before the last old one goes', () => {
  const pool = new Pool();
  const once =
    (id: string): Load =>
    (tick) => ({ [id]: { 'server-error': Number(tick === 1) }, z: OK });
  expect([pool.deploy('a', once('a')), pool.deploy('b', once('b'))]).toEqual([
    'continue after 5 s',
    'errors b,a after 55.5 s',
  ]);
  expect(
    new Pool().deploy(
      'a',
      beside(() => ({})),
      { lastOld: 'out' },
    ),
  ).toBe('continue after 10 s');
});

it('keeps the last old server while the few requests of a quiet site fail', () => {
  const rarely: Load = (tick) => ({ a: { 'server-error': Number(tick % 16 === 1) } });
  expect(new Pool().deploy('a', rarely)).toBe('continue after 5 s');
  expect(new Pool().deploy('a', rarely, { lastOld: 'out' })).toMatch(/^errors a/);
});

it('keeps the last old server while errors recur between clean seconds, but not after a warm-up', () => {
  const deploy = (isFailing: (tick: number) => boolean, lastOld: LastOld): string => {
    const pool = new Pool();
    for (let tick = 0; tick < 100; tick++) pool.tick({ a: OK, z: OK });
    const own = (tick: number): Counts => ({ success: 2, 'server-error': isFailing(tick) ? 3 : 0 });
    return pool.deploy('a', beside(own), { lastOld });
  };
  const recurs = (tick: number): boolean => tick % 16 === 1;
  expect(deploy(recurs, null)).toMatch(/^continue/);
  expect(deploy(recurs, 'in-service')).toMatch(/^errors a/);
  expect(deploy((tick) => tick === 1, 'in-service')).toBe('continue after 10.5 s');
});

it('takes no baseline from an unfinished server, or from a replacement before it was recognized', () => {
  const broken = { 'server-error': 10 };
  const pool = new Pool();
  pool.traffic.exclude('a');
  for (let tick = 0; tick < 20; tick++) pool.tick({ a: broken, replacement: broken });
  expect(pool.traffic.oldTotal.requests).toBe(0);
  expect(pool.deploy('a', () => ({ a: broken }))).toBe('errors a after 3 s');
});

it('takes no baseline from the time before a server got its release', () => {
  const traffic = new PoolTraffic({ old: new Map([['a', 60_000]]) });
  const slice = { revision: 1, route: 'web/1', pool: 'web', backend: 'a' };
  const responses = [50_000, 70_000].map((ageMs) => ({
    ...slice,
    ageMs,
    rows: [['', 'GET /', { total: 1 }] as const],
  }));
  traffic.add({ nodes: [{ id: 'n1', error: null, backends: [], responses }] }, 0);
  expect(traffic.oldTotal.requests).toBe(1);
});

it('does not take the streams that a drain has closed for clients that stayed', () => {
  const pool = new Pool();
  for (let tick = 0; tick < 10; tick++) pool.tick({ a: { 'client-abort': 2 } });
  pool.tick({ a: { 'stream-closed': 500 } });
  expect(pool.deploy('a', () => ({ a: { 'client-abort': 2 } }))).toMatch(/^continue/);
});

it('ignores a signal that the user has accepted', () => {
  const gone = beside(() => ({ 'client-error': 10 }));
  expect(new Pool(['4xx']).deploy('a', gone)).toBe('continue after 2 s');
});

it('counts from zero after a node has restarted', () => {
  const traffic = new PoolTraffic({ old: new Map([['a', Infinity]]) });
  for (const [at, success] of [1_000, 1_010, 3].entries())
    traffic.add({ nodes: [{ id: 'n1', error: null, backends: [{ backend: 'a', counts: { success } }] }] }, at);
  expect(traffic.oldTotal.requests).toBe(1_013);
});

it.each([
  ['slow', 'continue after 5 s'],
  ['errors', 'slow a after 20.5 s'],
])('evaluates a server that is avoided as slow, with --accept %s', (signal, expected) => {
  expect(
    new Pool([signal]).deploy(
      'a',
      beside(() => ({ slow: 1 })),
    ),
  ).toBe(expected);
});

it.each([
  ['the previous release', false, 'slow', 'continue after 5 s'],
  ['the previous release', false, 'errors', 'errors a after 20.5 s'],
  ['a rejected release', true, 'slow', 'slow a after 20.5 s'],
])('compares with a server that was slow with %s (%s), and is now avoided as %s', (_, isSuspect, reason, expected) => {
  const pool = new Pool();
  if (isSuspect) pool.traffic.exclude('a');
  pool.tick({ a: { slow: 1 }, z: OK });
  expect(
    pool.deploy(
      'a',
      beside(() => ({ [reason]: 1 })),
    ),
  ).toBe(expected);
});

it.each<[string, Counts, Counts, boolean]>([
  ['fails many requests', OK, { success: 20, 'server-error': 10 }, true],
  ['fails two requests', OK, { success: 10, 'server-error': 2 }, false],
  ['serves nothing after a few errors', OK, { success: 80, 'server-error': 5 }, true],
  ['is avoided, although the new one fails too', NOISY, { success: 80, 'server-error': 5, errors: 1 }, false],
  ['is avoided without recent errors', OK, { success: 15, errors: 1 }, false],
  ['fails as often as the new one', NOISY, { success: 20, 'server-error': 10 }, false],
])('decides whether a previous release that %s has failed', (...row) => {
  const [, own, old, expected] = row;
  const pool = new Pool();
  pool.traffic.renew('a', 0);
  pool.tick({ a: own, z: old });
  for (let tick = 0; tick < 4; tick++) pool.tick({ a: own, z: { errors: old['errors'] ?? 0 } });
  expect(pool.hasOldFailed).toBe(expected);
});

it('does not take a server that still serves beside its errors for a failure of the previous release', () => {
  const pool = new Pool();
  pool.traffic.renew('a', 0);
  for (let tick = 0; tick < 8; tick++) pool.tick({ a: OK, z: { success: 400, 'server-error': 4 } });
  expect(pool.hasOldFailed).toBe(false);
});

it('does not take one avoided server among several for a failure of the previous release', () => {
  const pool = new Pool();
  pool.traffic.renew('a', 0);
  for (let tick = 0; tick < 5; tick++) pool.tick({ a: OK, y: OK, z: { 'server-error': 1, errors: 1 } });
  expect(pool.hasOldFailed).toBe(false);
});
