/** Tests which site a failure is attributed to, and how the tallies of several nodes add up. */
import {
  type AccessRecord,
  type FailedHandshake,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  routeId,
  targetHash,
} from '@flotilla/shared';
import { expect, it } from 'vitest';
import { compileRouting } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { mergeProblems, Onsets } from './assemble.ts';
import { NodeTraffic } from './node-traffic.ts';
import { Refusals } from './refusals.ts';
import { RouteIndex } from './route-index.ts';
import { SiteAccounts } from './site-accounts.ts';
import { SLICE_MS } from './tally.ts';

const log = new TestLog();
log.join('n1');
const routes = [
  { match: { host: 'shop.test', pathPrefix: '/old' }, redirect: { path: '/new' } },
  { match: { host: 'shop.test' }, pool: 'a' },
  { match: { host: '*.blog.test' }, pool: 'a' },
  { pool: 'b' },
];
const [REDIRECT, SHOP, OTHERS] = [0, 1, 3];
const document = {
  listeners: [
    { name: 'web', port: 80, protocol: 'http', routes },
    { name: 'db', port: 5432, protocol: 'tcp', routes: [{ pool: 'a' }] },
  ],
  pools: ['a', 'b'].map((name) => ({ name, backends: [{ id: 'b1', address: '10.0.0.1:80' }] })),
};
log.run({ type: 'config.replace', document });
const { listeners } = compileRouting(log.state);
const LINE = { listener: 'web', client: '10.0.0.9', requestId: '', status: 0, reason: '' };

class Cluster {
  index = new RouteIndex(listeners);
  accounts = new SiteAccounts(() => this.index);
  readonly n1 = new NodeTraffic('n1', () => this.index);
  readonly n2 = new NodeTraffic('n2', () => this.index);
  #nowMs = 0;

  /** Calls `act` in each slice, and returns the problems at the end. */
  play(seconds: number, act: () => void = () => undefined) {
    for (let left = seconds * 1_000; left > 0; left -= SLICE_MS) {
      act();
      for (const node of [this.n1, this.n2]) this.accounts.add(JSON.parse(JSON.stringify(node.take())));
      this.accounts.closeSlice((this.#nowMs += SLICE_MS));
      for (const node of [this.n1, this.n2]) node.watched = new Map(this.accounts.sites);
    }
    const items = new Onsets().complete(this.accounts.findings(this.#nowMs), { nowMs: this.#nowMs, logOffsetMs: 0 });
    return mergeProblems({ common: [], byNode: new Map([['n3', items]]), memberCount: 3, hasQuorum: true });
  }

  elect(): void {
    const recorded = this.play(0);
    this.accounts = new SiteAccounts(() => this.index);
    this.accounts.resume(recorded, this.n2.watched, this.#nowMs);
  }
}

function serve(node: NodeTraffic, route: number, count: number, target = '/'): void {
  const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
  counts[ROUTE_COUNT.requests] = count;
  counts[ROUTE_COUNT.redirects] = route === REDIRECT ? count : 0;
  const keys = [`web/${routeId(listeners[0]!.routes[route]!)}`];
  node.addCounts({
    keys,
    counts,
    served: [count],
    servedTargets: [count > 0 ? [targetHash('GET', target)] : []],
    names: [''],
    listeners: {},
    revision: 1,
  });
}

const request = (host: string, pool: string, outcome = 'server-error') => ({
  ...LINE,
  method: 'GET',
  target: '/',
  host,
  pool,
  outcome,
});
const stream = { ...LINE, listener: 'db', serverName: '', pool: 'a' };
const SHOP_FAILS = ['site-failing:shop.test flotilla failures --host shop.test'];

it.each<[string, AccessRecord, number, string[]]>([
  ['a host beside a healthy one', request('Shop.test:80', 'a'), 900, SHOP_FAILS],
  ['a wildcard', request('me.blog.test', 'a'), 0, ['site-failing:*.blog.test flotilla failures --pool a']],
  ['a route without a host', request('other.test', 'b'), 0, ['site-failing:web flotilla failures --pool b']],
  ['one client of a busy route', request('other.test', 'b'), 900, []],
  ['a filter before the pool', request('shop.test', '', 'auth-unavailable'), 0, SHOP_FAILS],
  ['unknown hosts', request('other.test', '', 'no-route'), 0, []],
  ['a maintenance page', request('shop.test', '', 'maintenance'), 0, []],
  ['a route that responds with 503 on purpose', request('shop.test', '', 'configured-error'), 0, []],
  ['a client that exceeds its own limit', { ...stream, outcome: 'max-connections-per-client' }, 0, []],
  ['retried attempts', { ...request('shop.test', 'a'), retried: true }, 0, []],
  [
    'TCP connections',
    { ...stream, outcome: 'upstream-connect-failure' },
    0,
    ['site-failing:db flotilla failures --pool a'],
  ],
  ['resets of connections that were served', { ...stream, outcome: 'stream-reset', bytesOut: 9 }, 0, []],
])('attributes the failures of %s', (_, line, goodCount, expected) => {
  const cluster = new Cluster();
  const problems = cluster.play(40, () => {
    cluster.n1.addFailure(line);
    serve(cluster.n1, OTHERS, goodCount);
  });
  expect(problems.map(({ id, next }) => `${id} ${next}`)).toEqual(expected);
});

it.each<[Partial<FailedHandshake>, string[]]>([
  [{ serverName: 'shop.test', fault: 'name' }, ['shop.test']],
  [{ serverName: 'me.blog.test', fault: 'date' }, ['*.blog.test']],
  [{ serverName: '', fault: 'missing' }, ['web']],
  [{ serverName: 'scanned.test', fault: 'name' }, []],
  [{ serverName: 'deep.me.blog.test', fault: 'name' }, []],
  [{ serverName: 'shop.test', fault: null }, []],
])('attributes the failed handshakes of one client with %j', (fields, expected) => {
  const cluster = new Cluster();
  const handshake = {
    listener: 'web',
    serverName: '',
    client: '10.0.0.9',
    certificate: 'c',
    offer: 1,
    fault: null,
    ...fields,
  };
  expect(cluster.play(40, () => cluster.n1.addHandshake(handshake)).map(({ subject }) => subject)).toEqual(expected);
});

it('counts what the other nodes serve, but not their redirects from plain HTTP', () => {
  const problemsWith = (route: number) => {
    const cluster = new Cluster();
    return cluster.play(60, () => {
      cluster.n1.addFailure(request('shop.test', 'a'));
      serve(cluster.n2, route, 1);
    });
  };
  expect(problemsWith(SHOP)).toEqual([]);
  expect(problemsWith(REDIRECT)).toMatchObject([
    { summary: expect.stringMatching(/^Requests to shop.test fail.*seen on n1\)/) },
  ]);
});

it.each([
  ['/item/c9f0-4b?sig=other', 1],
  ['/item/1?sig=%00', 0],
  ['/other/1?sig=first', 0],
])('asks the other nodes whether the failing target %s has worked', (target, expectedCount) => {
  const cluster = new Cluster();
  cluster.play(5, () => serve(cluster.n2, SHOP, 1, '/item/1?sig=first'));
  expect(cluster.play(60, () => cluster.n1.addFailure({ ...request('shop.test', 'a'), target }))).toHaveLength(
    expectedCount,
  );
});

function failingCluster(): Cluster {
  const cluster = new Cluster();
  const fail = (): void => {
    cluster.n1.addFailure(request('shop.test', 'a'));
    cluster.n2.addFailure({ ...request('shop.test', 'a'), client: '10.0.0.8' });
  };
  expect(cluster.play(15, fail)).toMatchObject([{ summary: expect.stringContaining('seen on n1, n2') }]);
  return cluster;
}

it('keeps a problem through silence and an election, says that nobody has come, and ends it with a success', () => {
  const cluster = failingCluster();
  expect(cluster.play(300)).toMatchObject([
    { severity: 'critical', effect: expect.stringContaining('no visitor since') },
  ]);
  const [before] = cluster.play(600);
  expect(before?.severity).toBe('warning');
  cluster.elect();
  expect(cluster.play(600)).toEqual([before]);
  expect(cluster.play(60, () => serve(cluster.n2, SHOP, 1, '/robots.txt'))).toHaveLength(1);
  expect(cluster.play(5, () => serve(cluster.n2, SHOP, 1))).toEqual([]);
});

it('ends a problem once a new connection works, although it stays open', () => {
  const cluster = failingCluster();
  const open = (isNew: boolean) => () =>
    cluster.n2.addOpen([{ key: `web/${routeId(listeners[0]!.routes[SHOP]!)}`, client: '10.0.0.7', isNew }]);
  expect(cluster.play(60, open(false))).toHaveLength(1);
  expect(cluster.play(5, open(true))).toEqual([]);
});

it('forgets a site that is removed', () => {
  const cluster = failingCluster();
  cluster.index = new RouteIndex([]);
  expect([cluster.play(5), cluster.accounts.sites]).toEqual([[], []]);
});

it.each([
  ['queue-full', 1, 'warning pool-overloaded:b'],
  ['queue-full', 2, 'critical pool-overloaded:b'],
  ['max-connections', 1, 'critical node-overloaded:n1'],
])('reports refusals with %s for %i clients as %s', (outcome, clientsCount, expected) => {
  const refusals = new Refusals('n1');
  for (let second = 0; second < 10; second++)
    refusals.add({ ...request('other.test', 'b', outcome), client: `10.0.0.${second % clientsCount}` }, second * 1_000);
  const at = (nowMs: number) =>
    refusals.findings(nowMs).map(({ severity, code, subject }) => `${severity} ${code}:${subject}`);
  expect([at(10_000), at(30_000)]).toEqual([[expected], []]);
});
