/** Checks the metrics page against the rules of `promtool check metrics`. */
import { DURATION_BUCKETS_SECONDS } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { expiryFamily } from '../features/certificates/metrics.ts';
import { TestCluster } from '../testing/index.ts';
import { lintMetrics } from '../testing/metric-lint.ts';
import { render } from './exposition.ts';

/** Violations that must stay, because a released metric keeps its name, type and labels. */
const RELEASED_VIOLATIONS = [
  'flotilla_event_loop_delay_seconds: has the label quantile, but is not a summary',
  // These metrics come from prom-client.
  'nodejs_active_handles_total: is not a counter, but has _total',
  'nodejs_active_requests_total: is not a counter, but has _total',
  'nodejs_active_resources_total: is not a counter, but has _total',
];

let cluster: TestCluster | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

it('finds no rule violations in the metrics of a node other than the released ones', async () => {
  const backends = [{ id: 'b1', address: '10.0.0.1:80' }];
  const affinity = { type: 'source-ip', ttlMs: 30_000 };
  cluster = new TestCluster({
    seedConfig: {
      listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] }],
      pools: [{ name: 'api', health: { protocol: 'none' }, backends, affinity }],
    },
  });
  const [node] = await cluster.start(1);
  await node!.whenReady();
  node!.thread.stats = {
    connections: [['web', 1]],
    requests: [['web', 'api', 'b1', '2xx', 3]],
    durations: [['web', 'api', new Array<number>(DURATION_BUCKETS_SECONDS.length + 1).fill(1), 1.5]],
    latencies: [],
    retries: [['api', 'connect-failure', 1]],
    errors: [['web', 'no-backend', 1]],
    bytes: [['web', 'in', 10]],
    gauges: [],
  };
  const text = await waitFor('the metrics of the pool', async () => {
    const page = (await node!.request('/metrics')).text;
    return page.includes('flotilla_backend_up{') && page.includes('flotilla_requests_total{') ? page : null;
  });
  expect(lintMetrics(text).filter((violation) => !RELEASED_VIOLATIONS.includes(violation))).toEqual([]);
});

it('reports the earlier expiry if two certificate authorities have the same name', () => {
  const age = (validTo: string) => ({ use: 'authority', name: 'CN=ca', validTo, daysLeft: 1 }) as const;
  const text = render([expiryFamily([age('2030-01-01T00:00:00.000Z'), age('2029-01-01T00:00:00.000Z')])]);
  expect(lintMetrics(text)).toEqual([]);
  expect(text).toContain(`{use="authority",name="CN=ca"} ${Date.UTC(2029, 0) / 1_000}`);
});

it.each([
  ['# TYPE a_total counter\na_total 1', 'a_total: has no help text'],
  ['# HELP a A.\n# TYPE a counter\na 1', 'a: is a counter without _total'],
  ['# HELP a_total A.\n# TYPE a_total gauge\na_total 1', 'a_total: is not a counter, but has _total'],
  [
    '# HELP a_milliseconds A.\n# TYPE a_milliseconds gauge\na_milliseconds 1',
    'a_milliseconds: is not in the base unit',
  ],
  ['# HELP a_ms A.\n# TYPE a_ms gauge\na_ms 1', 'a_ms: has an abbreviated unit'],
  ['# HELP a A.\n# TYPE a gauge\na{b="1"} 1\na{b="1"} 2', 'a: is not unique: b="1"'],
  ['# HELP a A.\n# TYPE a gauge\na{b="1} 1', 'not a sample: a{b="1} 1'],
  ['a 1', 'a: has no type'],
  [
    '# HELP a_seconds A.\n# TYPE a_seconds histogram\na_seconds_bucket{le="+Inf"} 1\na_seconds_sum 1\na_seconds_count 1',
    '',
  ],
])('lints the metrics text %j and reports "%s"', (text, violation) => {
  expect(lintMetrics(text).join()).toBe(violation);
});
