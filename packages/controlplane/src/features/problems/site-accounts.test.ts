/** Tests which site a failure is attributed to, and how the tallies of several nodes add up. */
import {
  ANY_REQUEST,
  certificateKind,
  type FailedHandshake,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  routeId,
  poolKind,
  type Evidence,
  type FailureReason,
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
const [REDIRECT, SHOP, BLOG, OTHERS, DB] = [0, 1, 2, 3, -1];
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

  /** As after a restart of all nodes, only the recorded problems are left. */
  restart(): void {
    const recorded = this.play(0);
    this.accounts = new SiteAccounts(() => this.index);
    this.accounts.resume(recorded, this.#nowMs);
    for (const node of [this.n1, this.n2]) node.watched = new Map();
  }
}

function report(node: NodeTraffic, route: number, count: number, evidence: Partial<Evidence> = {}): void {
  const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
  counts[ROUTE_COUNT.requests] = counts[ROUTE_COUNT.tested] = count;
  counts[ROUTE_COUNT.redirects] = route === REDIRECT ? count : 0;
  const key = route === DB ? `db/${routeId(listeners[1]!.routes[0]!)}` : `web/${routeId(listeners[0]!.routes[route]!)}`;
  const rows: [string, Evidence][] = [[key, { failures: [], worked: [], ...evidence }]];
  node.addCounts({ keys: [key], counts, evidence: rows, names: [''], listeners: {}, revision: 1 });
}

const serve = (node: NodeTraffic, route: number, ...kinds: string[]): void =>
  report(node, route, kinds.length, { worked: [ANY_REQUEST, ...kinds] });

function fail(node: NodeTraffic, route: number, reason: FailureReason = 'server-error', kind = 'GET /'): void {
  report(node, route, 1, { failures: [{ reason, client: '10.0.0.9', isHidden: false, count: 1, kinds: [kind] }] });
}

const SHOP_FAILS = 'site-failing:shop.test flotilla failures --host shop.test';

it.each<[string, number, FailureReason, string]>([
  ['a host', SHOP, 'server-error', SHOP_FAILS],
  ['a filter before the pool', SHOP, 'auth-unavailable', SHOP_FAILS],
  ['a wildcard', BLOG, 'server-error', 'site-failing:*.blog.test flotilla failures --pool a'],
  ['a route without a host', OTHERS, 'server-error', 'site-failing:web flotilla failures --pool b'],
  ['TCP connections', DB, 'upstream-connect-failure', 'site-failing:db flotilla failures --pool a'],
])('attributes the failures of %s, beside a healthy site', (_, route, reason, expected) => {
  const cluster = new Cluster();
  const problems = cluster.play(60, () => {
    fail(cluster.n1, route, reason);
    report(cluster.n1, route === SHOP ? OTHERS : SHOP, 900);
  });
  expect(problems.map(({ severity, id, next }) => `${severity} ${id} ${next}`)).toEqual([`critical ${expected}`]);
});

it.each<[Partial<FailedHandshake>, string[]]>([
  [{ serverName: 'shop.test', fault: 'name' }, ['shop.test']],
  [{ serverName: 'me.blog.test', fault: 'date' }, ['*.blog.test']],
  [{ serverName: '', fault: 'missing' }, ['web']],
  [{ serverName: 'scanned.test', fault: 'name' }, []],
  [{ serverName: 'deep.me.blog.test', fault: 'name' }, []],
  [{ serverName: '', fault: null }, []],
])('attributes the failed handshakes of one client with %j', (fields, expected) => {
  const cluster = new Cluster();
  const handshake = {
    listener: 'web',
    serverName: '',
    client: '10.0.0.9',
    certificate: 'c',
    fault: null,
    ...fields,
  };
  expect(cluster.play(40, () => cluster.n1.addHandshake(handshake)).map(({ subject }) => subject)).toEqual(expected);
});

it('counts what the other nodes serve, but not their redirects from plain HTTP', () => {
  const problemsWith = (route: number) => {
    const cluster = new Cluster();
    return cluster.play(60, () => {
      fail(cluster.n1, SHOP);
      report(cluster.n2, route, 20);
    });
  };
  expect(problemsWith(SHOP)).toEqual([]);
  expect(problemsWith(REDIRECT)).toMatchObject([
    { summary: expect.stringMatching(/^Requests to shop.test fail.*seen on n1\)/) },
  ]);
});

function failingCluster(reason?: FailureReason, kind?: string): Cluster {
  const cluster = new Cluster();
  const problems = cluster.play(25, () => [cluster.n1, cluster.n2].forEach((node) => fail(node, SHOP, reason, kind)));
  expect(problems).toMatchObject([{ severity: 'critical', summary: expect.stringContaining('seen on n1, n2') }]);
  return cluster;
}

it('keeps a problem through silence and a restart, and ends it only with the request that has failed', () => {
  const cluster = failingCluster();
  expect(cluster.play(300)).toMatchObject([
    { severity: 'critical', effect: expect.stringContaining('It ends once GET / works') },
  ]);
  const [before] = cluster.play(600);
  expect(before?.severity).toBe('warning');
  cluster.restart();
  expect(cluster.play(600)).toEqual([before]);
  expect(cluster.n2.awaited().map(({ kinds }) => kinds)).toEqual([['GET /', ANY_REQUEST]]);
  expect(cluster.play(60, () => serve(cluster.n2, SHOP, 'GET /robots.txt', 'GET /a', 'GET /b'))).toHaveLength(1);
  expect(cluster.play(5, () => serve(cluster.n2, SHOP, 'GET /'))).toEqual([]);
  expect(cluster.n2.awaited()).toEqual([]);
});

it.each([
  ['no-backend', poolKind('a'), 1],
  ['no-backend', poolKind('replaced'), 0],
  ['certificate-rejected', certificateKind('web', 'shop.test'), 1],
  ['certificate-rejected', certificateKind('removed', 'shop.test'), 0],
] as const)('lets any success end %s of %s only if the site no longer has that', (reason, kind, expectedCount) => {
  const cluster = failingCluster(reason, kind);
  expect(cluster.play(60)).toHaveLength(1);
  expect(cluster.play(60, () => serve(cluster.n2, SHOP, 'GET /'))).toHaveLength(expectedCount);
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
    refusals.add({ ...LINE, pool: 'b', outcome, client: `10.0.0.${second % clientsCount}` }, second * 1_000);
  const at = (nowMs: number) =>
    refusals.findings(nowMs).map(({ severity, code, subject }) => `${severity} ${code}:${subject}`);
  expect([at(10_000), at(30_000)]).toEqual([[expected], []]);
});
