/** Tests which site a failure is attributed to, and when refusals count as an overload. */
import { type AccessRecord, ROUTE_COUNT, ROUTE_COUNTS_LENGTH, routeId } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { compileRouting } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { SLICE_MS } from './failure-history.ts';
import { RouteIndex } from './route-index.ts';
import { TrafficWatch } from './traffic-watch.ts';

const log = new TestLog();
log.join('n1');
const routes = [
  { match: { host: 'shop.test' }, pool: 'a' },
  { match: { host: '*.blog.test' }, pool: 'a' },
  { pool: 'b' },
];
const document = {
  listeners: [
    { name: 'web', port: 80, protocol: 'http', routes },
    { name: 'db', port: 5432, protocol: 'tcp', routes: [{ pool: 'a' }] },
  ],
  pools: ['a', 'b'].map((name) => ({ name, backends: [{ id: 'b1', address: '10.0.0.1:80' }] })),
};
log.run({ type: 'config.replace', document });
const { listeners } = compileRouting(log.state);

/** Plays 20 s in which `line` occurs five times per slice, and the last route of `web` has `goodCount` requests. */
function findingsOf(line: Partial<AccessRecord>, goodCount = 0): string[] {
  const watch = new TrafficWatch('n1', () => new RouteIndex(listeners));
  const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
  counts[ROUTE_COUNT.requests] = goodCount;
  const keys = [`web/${routeId(listeners[0]!.routes[2]!)}`];
  for (let nowMs = SLICE_MS + 1_000; nowMs < 5 * SLICE_MS; nowMs += SLICE_MS) {
    for (let left = 5; left > 0; left--)
      watch.addFailure({ listener: 'web', client: '10.0.0.9', requestId: '', status: 0, reason: '', ...line }, nowMs);
    watch.addCounts({ keys, counts, names: [''], listeners: {}, revision: 1 });
    watch.tick(nowMs + SLICE_MS);
  }
  return watch.findings().map(({ code, subject, next }) => [`${code}:${subject}`, next ?? []].flat().join(' '));
}

const request = (host: string, pool: string, outcome = 'server-error') => ({
  method: 'GET',
  target: '/',
  host,
  pool,
  outcome,
});
const stream = { listener: 'db', serverName: '', pool: 'a' };

it.each<[string, Partial<AccessRecord>, number, string[]]>([
  [
    'a host beside a healthy one',
    request('Shop.test:80', 'a'),
    900,
    ['site-failing:shop.test flotilla failures --host shop.test'],
  ],
  ['a wildcard', request('me.blog.test', 'a'), 0, ['site-failing:*.blog.test flotilla failures --pool a']],
  ['a route without a host', request('other.test', 'b'), 0, ['site-failing:web flotilla failures --pool b']],
  ['one client of a busy route', request('other.test', 'b'), 900, []],
  [
    'a filter before the pool',
    request('shop.test', '', 'auth-unavailable'),
    0,
    ['site-failing:shop.test flotilla failures --host shop.test'],
  ],
  ['unknown hosts', request('other.test', '', 'no-route'), 0, []],
  ['retried attempts', { ...request('shop.test', 'a'), retried: true }, 0, []],
  [
    'TCP connections',
    { ...stream, outcome: 'upstream-connect-failure' },
    0,
    ['site-failing:db flotilla failures --pool a'],
  ],
  ['resets of connections that were served', { ...stream, outcome: 'stream-reset', bytesOut: 9 }, 0, []],
  ['a full queue', request('other.test', 'b', 'queue-full'), 900, ['pool-overloaded:b']],
  ['a full listener that still serves', { outcome: 'max-connections' }, 900, ['node-overloaded:n1']],
  ['a listener that serves no client', { outcome: 'tls-not-configured' }, 0, ['site-failing:web flotilla failures']],
])('attributes the failures of %s', (_, line, goodCount, expected) => {
  expect(findingsOf(line, goodCount)).toEqual(expected);
});

it('tells a site that some clients leave from one that nobody gets a response from', () => {
  const codesOf = (goodCount: number): string[] => {
    const watch = new TrafficWatch('n1', () => new RouteIndex(listeners));
    const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
    counts[ROUTE_COUNT.requests] = 10 + goodCount;
    counts[ROUTE_COUNT.failures] = 10;
    const keys = [`web/${routeId(listeners[0]!.routes[2]!)}`];
    const line = {
      listener: 'web',
      method: 'GET',
      pool: 'b',
      requestId: '',
      status: 0,
      reason: '',
      outcome: 'client-gave-up',
    };
    for (let nowMs = SLICE_MS + 1_000; nowMs < 5 * SLICE_MS; nowMs += SLICE_MS) {
      for (let client = 0; client < 10; client++) watch.addFailure({ ...line, client: `10.0.0.${client}` }, nowMs);
      watch.addCounts({ keys, counts, names: [''], listeners: {}, revision: 1 });
      watch.tick(nowMs + SLICE_MS);
    }
    return watch.findings().map(({ code }) => code);
  };
  expect([20, 0].map(codesOf)).toEqual([['clients-giving-up'], ['site-failing']]);
});
