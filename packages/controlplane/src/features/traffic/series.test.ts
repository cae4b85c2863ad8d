/** Tests the conversion of cumulative counters to traffic series, on one node and across nodes. */
import type { NodeSeries, ProxyStats } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { NO_STATS } from '../../testing/proxy-thread.ts';
import { BUCKETS_COUNT } from '../../metrics/load.ts';
import { SERIES_BACKENDS_MAX, SERIES_STEPS_COUNT } from './limits.ts';
import { type NodeGauges, SeriesIntake } from './series-intake.ts';
import { SeriesStore } from './series-store.ts';
import { seriesView, type Source } from './series-view.ts';

const NOW: NodeGauges = { connections: 0, backends: [], isDown: () => false };
const FAST = [0, 1];

/**
 * Builds the counters of one thread from request counts per backend of pool `api`. All latencies are in the second
 * bucket.
 */
function counted(requests: Readonly<Record<string, number>>, errors = 0): ProxyStats {
  return {
    ...NO_STATS,
    requests: [
      ...Object.entries(requests).map(([id, count]) => ['web', 'api', id, '2xx', count] as const),
      ['web', 'api', '', '5xx', errors],
    ],
    failures: [
      ['web', 'api', '', 'no-backend', false, errors],
      ['web', 'api', '', 'upstream-reset', true, errors],
    ],
    latencies: Object.entries(requests).map(([id, count]) => [
      'api',
      id,
      Array.from({ length: BUCKETS_COUNT }, (_, at) => (FAST[at] ?? 0) * count),
      0,
    ]),
  };
}

const requestsOf = (steps: NodeSeries['total'] | undefined) =>
  steps?.map((step) => (step === null ? null : step === 0 ? 0 : step[0]));

it('uses the first counter reading as a baseline and reports only later increases', () => {
  const intake = new SeriesIntake();
  expect(intake.take([counted({ b1: 1_000_000 })], NOW, 1)).toBe(null);
  expect(intake.take([counted({ b1: 1_000_010 })], NOW, 1)?.total[0]).toBe(10);
  // A replacement thread starts at zero, and the counts of the previous thread are retained.
  expect(intake.take([counted({ b1: 1_000_010 }), counted({ b1: 5, b2: 1 })], NOW, 1)?.total[0]).toBe(6);
  expect(intake.take([counted({ b1: 1_000_010 }), counted({ b1: 25, b2: 1 })], NOW, 2)?.total[0]).toBe(10);
  expect(intake.take([counted({ b1: 3 })], NOW, 1)?.total[0], 'counters that fell').toBe(0);
});

it('keeps 15 minutes of samples, with gaps for missed steps', () => {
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
  for (let step = 105; step < 105 + SERIES_STEPS_COUNT * 2; step++) add(step, 6);
  expect(requestsOf(read(SERIES_STEPS_COUNT).total)).toEqual(new Array(SERIES_STEPS_COUNT).fill(0));
  // The clock jumps backward, and then far ahead.
  add(200, 7);
  expect(read(1).newest).toBe(200);
  add(1e9, 8);
  expect(requestsOf(read(2).total)).toEqual([null, 1]);
  expect(read(SERIES_STEPS_COUNT * 2).total).toHaveLength(SERIES_STEPS_COUNT);
});

it('filters traffic by pool and backend, and sums the backends that are not listed', () => {
  const [intake, store] = [new SeriesIntake(), new SeriesStore()];
  intake.take([], NOW, 1);
  const other = { ...NO_STATS, requests: [['web', 'shop', 's1', '2xx', 100]] } as const;
  const now: NodeGauges = { ...NOW, connections: 9, backends: [['api/b3', 4]], isDown: (key) => key === 'api/b2' };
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

it('sums the backends beyond the limit into one row', () => {
  const intake = new SeriesIntake();
  intake.take([], NOW, 1);
  const many = Object.fromEntries(Array.from({ length: SERIES_BACKENDS_MAX + 50 }, (_, at) => [`b${at}`, at + 1]));
  const frame = intake.take([counted(many)], NOW, 1);
  expect(frame?.keys).toHaveLength(SERIES_BACKENDS_MAX + 1);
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

it('shows the traffic of a failed node up to its failure, followed by a gap', () => {
  const view = seriesView(
    [
      source('n1', series(10, [step(50), step(50), step(100)])),
      // The clock of n2 is slightly ahead, so it has one more step.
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

it('gives no share to a backend that is down, and realigns a node with a wrong clock', () => {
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
