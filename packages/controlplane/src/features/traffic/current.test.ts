/** Tests how samples become the current traffic of a node, and how that of several nodes is merged. */
import {
  type AffectedBackend,
  DURATION_BUCKETS_SECONDS,
  type NodeTraffic,
  type ProxyStats,
  ROUTE_COUNT,
  routeId,
} from '@flotilla/shared';
import { NEWEST_LEVEL, type RouteConfig, RouteSchema, validateItem, routeSpec } from '@flotilla/shared/schema';
import { expect, it } from 'vitest';
import { BUCKETS_COUNT } from '../../metrics/load.ts';
import { NO_STATS } from '../../testing/proxy-thread.ts';
import { currentView, isNodeTraffic } from './current-view.ts';
import type { Totals } from './traffic-counts.ts';
import { TrafficWindow } from './traffic-window.ts';

const ROUTE = (validateItem(RouteSchema, NEWEST_LEVEL, { pool: 'api' }) as { value: RouteConfig }).value;
const newWindow = () => new TrafficWindow(() => ({ routes: [ROUTE] }));

/** A histogram whose responses are all in the bucket that ends at `seconds`. */
const histogram = (seconds: number, count: number): number[] =>
  Array.from({ length: BUCKETS_COUNT }, (_, at) => (DURATION_BUCKETS_SECONDS[at] === seconds ? count : 0));
const totals = (stats: Partial<ProxyStats>): Totals => ({ proxied: [{ ...NO_STATS, ...stats }], kernel: [] });
const served = (count: number): Totals => totals({ requests: [['web', 'api', 'b1', '2xx', count]] });
const routeCounts = (count: number) => ({
  keys: ['web/r'],
  counts: Uint32Array.of(count, ...new Uint32Array(ROUTE_COUNT.firstBucket - 1), ...histogram(0.01, count)),
  names: [''],
  listeners: {},
  revision: 1,
});

const merged = async (nodes: Promise<NodeTraffic | null>[]) =>
  currentView(new Map((await Promise.all(nodes)).map((node, at) => [`n${at + 1}`, node!])));

/** The traffic of a node that was idle until `windowMs` ago. */
function nodeTraffic(stats: Partial<ProxyStats>, windowMs = 10_000) {
  const window = newWindow();
  window.addSample({ atMs: 0, ...totals({}) });
  return window.read(windowMs, totals(stats));
}

it.each([
  [20_100, 10_100],
  [22_400, 12_400],
  [22_600, 7_600],
  [24_900, 9_900],
])('reports a steady rate on the first request at %d ms, over %d ms', async (nowMs, windowMs) => {
  const window = newWindow();
  for (let atMs = 0; atMs < nowMs; atMs += 5_000) {
    window.addRoutes(routeCounts(500), atMs);
    window.addSample({ atMs, ...served(atMs / 10) });
  }
  window.addRoutes(routeCounts((nowMs % 5_000) / 10), nowMs);
  const rate = [{ requests: 100 }];
  const view = await merged([window.read(nowMs, served(nowMs / 10))]);
  expect(view).toMatchObject({ windowMs, listeners: rate, routes: rate, pools: rate, backends: rate });
});

it('ignores what the proxy threads counted before the control thread started', async () => {
  const window = newWindow();
  window.addRoutes(routeCounts(9_000), 0);
  expect(await merged([window.read(1, served(9_000))])).toMatchObject({ listeners: [], routes: [], backends: [] });
  window.addRoutes(routeCounts(4), 2_000);
  const rate = [{ requests: 2 }];
  expect(await merged([window.read(2_001, served(9_004))])).toMatchObject({ listeners: rate, routes: rate });
});

it('forgets a route ten seconds after its last request', async () => {
  const window = newWindow();
  window.addSample({ atMs: 0, ...served(0) });
  window.addRoutes(routeCounts(7), 5_000);
  for (const atMs of [5_000, 10_000, 15_000]) window.addSample({ atMs, ...served(7) });
  expect(await merged([window.read(15_001, served(7))])).toMatchObject({ listeners: [], routes: [], backends: [] });
});

it('uses the latest samples while a proxy thread does not respond, and gives up after half a minute', async () => {
  const window = newWindow();
  for (const atMs of [0, 5_000, 10_000]) window.addSample({ atMs, ...served(atMs / 10) });
  window.addRoutes(routeCounts(9_000), 15_000);
  expect(await merged([window.read(21_000, null)])).toMatchObject({ listeners: [{ requests: 100 }], routes: [] });
  expect(await window.read(41_000, null)).toBeNull();
});

it('attributes the connections of the kernel engine to its route, without spikes or negative rates', async () => {
  const kernel = (count: number): Totals => ({
    proxied: [],
    kernel: totals({ requests: [['db', 'api', 'b1', '', count]] }).proxied,
  });
  const viewOf = (first: Totals, last: Totals) => {
    const window = newWindow();
    window.addSample({ atMs: 0, ...first });
    return merged([window.read(10_000, last)]);
  };
  expect((await viewOf(kernel(50), kernel(80))).routes).toMatchObject([
    { route: routeId(routeSpec(ROUTE)), requests: 3 },
  ]);
  for (const first of [totals({}), kernel(9_999)])
    expect(await viewOf(first, kernel(80))).toMatchObject({ listeners: [], routes: [], pools: [] });
});

it('counts the failures that clients saw as errors, and sums queues and filter events', async () => {
  const view = await merged([
    nodeTraffic({
      requests: [
        ['web', 'api', 'b1', '4xx', 10],
        ['web', 'api', 'b1', '5xx', 20],
        ['web', 'api', '', '5xx', 30],
        ['web', '', '', '4xx', 40],
      ],
      failures: [
        ['web', 'api', 'b1', 'server-error', false, 20],
        ['web', 'api', 'b1', 'upstream-reset', true, 70],
        ['web', 'api', '', 'no-backend', false, 30],
        ['db', '', '', 'max-connections', false, 50],
      ],
      queued: [
        ['web', 'r', 'api', 'b1', 2],
        ['web', 'r', 'api', '', 5],
      ],
      filters: [['web', 'plugin:geo', 'eu/de', 5]],
    }),
  ]);
  expect(view).toMatchObject({
    listeners: [
      { listener: 'web', requests: 10, errors: 5, queued: 7 },
      { listener: 'db', requests: 0, errors: 5, p50Ms: null },
    ],
    routes: [{ listener: 'web', route: 'r', requests: 0, queued: 7 }],
    pools: [{ pool: 'api', requests: 6, errors: 5, queued: 7 }],
    backends: [{ pool: 'api', backend: 'b1', requests: 3, errors: 2, queued: 2 }],
    filters: [{ listener: 'web', filter: 'plugin:geo', event: 'eu/de', rate: 0.5 }],
  });
});

it('sums the rates of nodes with different windows, and merges their histograms', async () => {
  const node = (seconds: number, count: number, windowMs: number) =>
    nodeTraffic(
      {
        requests: [['web', 'api', 'b1', '2xx', count]],
        latencies: [['api', 'b1', histogram(seconds, count), seconds * count]],
      },
      windowMs,
    );
  const [backend] = (await merged([node(0.001, 980, 10_000), node(1, 20, 2_000)])).backends;
  expect(backend).toMatchObject({ requests: 108, p50Ms: 0.755, p99Ms: 750 });
});

it.each<[Partial<AffectedBackend>[], string]>([
  [[{ avoided: 'errors' }, { avoided: 'errors' }], 'avoided: more errors than its peers (n2, n3)'],
  [[{ limit: 2 }, { avoided: 'slow', limit: 2 }], 'avoided: slower than its peers (n3); limit 2 (n2, n3)'],
  [[{ limit: 2 }, { limit: 3 }, { limit: 2 }], 'overloaded: limit 2 (n2, n4), 3 (n3)'],
  [[4, 1, 2, 3, 4].map((limit) => ({ limit })), 'overloaded: limit 1 to 4 (5 nodes)'],
])('summarizes the conditions %j of an idle backend, beside a node that reports none', async (conditions, text) => {
  const calm = { pool: 'api', backend: 'b2', avoided: null, badAgoMs: null, limit: null };
  const reporting = conditions.map(async (each) => ({ ...(await nodeTraffic({}))!, affected: [{ ...calm, ...each }] }));
  const { backends } = await merged([nodeTraffic(served(1).proxied[0]!), ...reporting]);
  const shown = backends.map(({ condition }) => condition && `${condition.state}: ${condition.reason}`);
  expect(shown).toEqual([undefined, text]);
});

it('rejects malformed responses of peers', async () => {
  const valid = await nodeTraffic(served(1).proxied[0]!);
  expect(isNodeTraffic(JSON.parse(JSON.stringify(valid)))).toBe(true);
  const changes = [
    { windowMs: '1' },
    { routes: null },
    { open: { 'api/b1': '1' } },
    { backends: [{ key: 'a', counts: [-1, 0, 0, 0] }] },
    { filters: { a: [] } },
    { affected: [{ pool: 'api', backend: 'b1', avoided: 'tired', badAgoMs: null, limit: null }] },
  ];
  for (const response of [null, 'text', ...changes.map((change) => ({ ...valid, ...change }))])
    expect(isNodeTraffic(response)).toBe(false);
});
