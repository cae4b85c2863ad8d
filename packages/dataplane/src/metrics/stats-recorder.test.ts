/** Tests that counters are reported under the right labels and are not reset by reading them. */
import { expect, test } from 'vitest';
import { DURATION_BUCKETS_SECONDS } from '@flotilla/shared';
import { StatsRecorder } from './stats-recorder.ts';

test('reports counters by listener, pool, backend and status class', () => {
  const stats = new StatsRecorder();
  const web = stats.listener('web');
  expect(stats.listener('web')).toBe(web);
  web.open = 3;
  web.bytesIn = 10;
  web.bytesOut = 20;
  web.request('app', 'b1', 200, 0.4);
  web.request('app', 'b1', 204, 3);
  web.request('app', 'b2', 503, 70_000);
  web.request('', '', 404, 1);
  web.request('app', 'b1', 0, 5);
  web.error('no-route');
  web.error('no-route');
  stats.retry('app', 'reset');
  const snapshot = stats.snapshot();
  expect(snapshot.connections).toEqual([['web', 3]]);
  expect(new Set(snapshot.requests)).toEqual(
    new Set([
      ['web', '', '', '4xx', 1],
      ['web', 'app', 'b1', '2xx', 2],
      ['web', 'app', 'b1', 'none', 1],
      ['web', 'app', 'b2', '5xx', 1],
    ]),
  );
  expect(snapshot.errors).toEqual([['web', 'no-route', 2]]);
  expect(snapshot.retries).toEqual([['app', 'reset', 1]]);
  expect(snapshot.bytes).toEqual([
    ['web', 'in', 10],
    ['web', 'out', 20],
  ]);
  const row = snapshot.durations.find(([, pool]) => pool === 'app');
  expect(row?.[2]).toHaveLength(DURATION_BUCKETS_SECONDS.length + 1);
  expect(row?.[2]?.[0]).toBe(1);
  expect(row?.[2]?.at(-1)).toBe(1);
  expect(row?.[3]).toBeCloseTo(70.0084);
  expect(snapshot.latencies.map((latency) => latency[3])).toEqual([expect.closeTo(0.0034, 6), 70]);
  expect(stats.snapshot()).toEqual(snapshot);
});

test('frees the counters of removed backends and pools without lowering the totals', () => {
  const stats = new StatsRecorder();
  const web = stats.listener('web');
  web.request('', '', 404, 1);
  web.request('app', 'kept', 200, 1);
  web.request('app', 'gone', 200, 30);
  web.request('gone', 'b1', 200, 1);
  web.request('gone', '', 503, 1).failed('no-backend');
  const before = stats.snapshot();
  const prune = () => stats.prune((pool, backend) => pool === 'app' && backend !== 'gone');
  prune();
  expect(stats.snapshot()).toEqual(before);
  prune();
  expect(stats.snapshot()).toMatchObject({
    requests: before.requests.slice(0, 2),
    durations: before.durations.slice(0, 2),
    latencies: before.latencies.slice(0, 1),
    failures: [],
    pruned: [['web', 3, 1]],
  });
});
