/** From counters that only grow to what was carried when, on one node and on all together. */
import type { NodeSeries, ProxyStats } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { seriesBackendsMax, seriesStepsCount } from '../../limits.ts';
import { NO_STATS } from '../../testing/proxy-thread.ts';
import { BUCKETS_COUNT } from '../../metrics/load.ts';
import { type NodeNow, SeriesIntake } from './series-intake.ts';
import { SeriesStore } from './series-store.ts';
import { seriesView, type Source } from './series-view.ts';

const NOW: NodeNow = { connections: 0, backends: [], isDown: () => false, isStream: () => false };
const FAST = [0, 1];

/** Counters of one thread: requests by backend of pool `api`, in the second bucket. */
function counted(requests: Readonly<Record<string, number>>, errors = 0): ProxyStats {
  return {
    ...NO_STATS,
    requests: [
      ...Object.entries(requests).map(([id, count]) => ['web', 'api', id, '2xx', count] as const),
      ['web', 'api', '', '5xx', errors],
    ],
    latencies: Object.entries(requests).map(([id, count]) => [
      'api',
      id,
      Array.from({ length: BUCKETS_COUNT }, (_, at) => (FAST[at] ?? 0) * count),
    ]),
  };
}

const requestsOf = (steps: NodeSeries['total'] | undefined) =>
  steps?.map((step) => (step === null ? null : step === 0 ? 0 : step[0]));

it('a control thread that starts anew takes the counters of old threads for no traffic', () => {
  const intake = new SeriesIntake();
  expect(intake.take([counted({ b1: 1_000_000 })], NOW, 1)).toBe(null);
  expect(intake.take([counted({ b1: 1_000_010 })], NOW, 1)?.total[0]).toBe(10);
  // A thread that takes the place of another begins at nothing; what the former counted stays.
  expect(intake.take([counted({ b1: 1_000_010 }), counted({ b1: 5, b2: 1 })], NOW, 1)?.total[0]).toBe(6);
  expect(intake.take([counted({ b1: 1_000_010 }), counted({ b1: 25, b2: 1 })], NOW, 2)?.total[0]).toBe(10);
  expect(intake.take([counted({ b1: 3 })], NOW, 1)?.total[0], 'counters that fell').toBe(0);
});

it('keeps a quarter of an hour, with gaps where nothing was sampled', () => {
  const [intake, store] = [new SeriesIntake(), new SeriesStore()];
  intake.take([], NOW, 1);
  const add = (step: number, b1: number): void => store.add(step, intake.take([counted({ b1 })], NOW, 1));
  add(100, 1);
  add(101, 3);
  add(104, 6);
  const read = (steps: number) => store.read({ steps, shown: ['api/b1'] });
  expect(read(9).newest).toBe(104);
  expect(requestsOf(read(9).total)).toEqual([1, 2, null, null, 3]);
  expect(requestsOf(read(3).rows['api/b1'])).toEqual([null, null, 3]);
  for (let step = 105; step < 105 + seriesStepsCount * 2; step++) add(step, 6);
  expect(requestsOf(read(seriesStepsCount).total)).toEqual(new Array(seriesStepsCount).fill(0));
  // A clock that is set back, or far ahead.
  add(200, 7);
  expect(read(1).newest).toBe(200);
  add(1e9, 8);
  expect(requestsOf(read(2).total)).toEqual([null, 1]);
  expect(read(seriesStepsCount * 2).total).toHaveLength(seriesStepsCount);
});

it('tells pools and backends apart, and adds up those that are not named', () => {
  const [intake, store] = [new SeriesIntake(), new SeriesStore()];
  intake.take([], NOW, 1);
  const other = { ...NO_STATS, requests: [['web', 'shop', 's1', '2xx', 100]] } as const;
  const now: NodeNow = { ...NOW, connections: 9, backends: [['api/b3', 4]], isDown: (key) => key === 'api/b2' };
  store.add(1, intake.take([counted({ b1: 5, b2: 2 }, 3), other], now, 1));
  const all = store.read({ steps: 1, shown: ['api/b1'] });
  expect([all.total[0], all.rows['api/b1']?.[0]]).toEqual([
    [110, 3, 9, 2, 7],
    [5, 0, 0, 2, 5],
  ]);
  expect(requestsOf(all.others)).toEqual([102]);
  expect(store.read({ steps: 1, shown: [], pool: 'api' }).total[0]).toEqual([10, 3, 4, 2, 7]);
  expect(store.read({ steps: 1, shown: ['api/b2'], pool: 'api', backend: 'b2' }).total[0]).toEqual([2, 0, 0, 2, 2]);
  expect(store.ranking({})).toEqual([
    ['shop/s1', 100],
    ['api/b1', 5],
    ['api/b3', 4],
    ['api/b2', 2],
  ]);
  expect(store.ranking({ pool: 'shop' })).toEqual([['shop/s1', 100]]);
});

it('has room for so many backends and adds up the rest', () => {
  const intake = new SeriesIntake();
  intake.take([], NOW, 1);
  const many = Object.fromEntries(Array.from({ length: seriesBackendsMax + 50 }, (_, at) => [`b${at}`, at + 1]));
  const frame = intake.take([counted(many)], NOW, 1);
  expect(frame?.keys).toHaveLength(seriesBackendsMax + 1);
  const store = new SeriesStore();
  store.add(1, frame);
  const { total, others } = store.read({ steps: 1, shown: [] });
  expect(requestsOf(others)).toEqual(requestsOf(total));
});

const series = (newest: number, total: NodeSeries['total'], rows: NodeSeries['rows'] = {}): NodeSeries => ({
  newest,
  total,
  rows,
  others: total.map((step) => step && 0),
});
const source = (id: string, own: NodeSeries | null, remembered: NodeSeries | null = null): Source => ({
  id,
  error: own === null ? 'down' : null,
  series: own,
  remembered,
});
const step = (requests: number, isDown = false): readonly number[] => [requests, 0, 0, isDown ? 1 << BUCKETS_COUNT : 0];

it('shows what a node had carried before it died, and then a gap', () => {
  const view = seriesView(
    [
      source('n1', series(10, [step(50), step(50), step(100)])),
      // Its newest step is one more, as its clock is a little ahead.
      source('n2', series(11, [step(50), step(50), step(100), step(999)])),
      source('n3', null, series(10, [step(100), null, null])),
    ],
    [],
    { newest: 10, count: 3 },
  );
  expect(view).toMatchObject({
    firstMs: 40_000,
    lastMs: 50_000,
    total: { requests: [40, 20, 40], p99Ms: [null, null, null] },
    nodes: [
      { id: 'n1', error: null, share: [0.25, 0.5, 0.5] },
      { id: 'n2', error: null, share: [0.25, 0.5, 0.5] },
      { id: 'n3', error: 'down', requests: [20, null, null], share: [0.5, null, null] },
    ],
    others: null,
  });
});

it('a backend that is down has no share, and a node with a wrong clock keeps its place', () => {
  const rows = { 'api/b1': [step(30), step(30)], 'api/b2': [step(10), step(1, true)] };
  const view = seriesView([source('n1', series(7_000, [step(40), step(31)], rows))], ['api/b1', 'api/b2'], {
    newest: 10,
    count: 2,
  });
  expect(view).toMatchObject({
    total: { requests: [8, 6.2] },
    backends: [
      { pool: 'api', backend: 'b1', share: [0.75, 1] },
      { pool: 'api', backend: 'b2', share: [0.25, null] },
    ],
  });
});
