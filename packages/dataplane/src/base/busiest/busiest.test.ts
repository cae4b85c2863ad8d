/** Tests the accuracy, cost and memory of a thread's summary of clients and paths, with a virtual clock. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { busiestPartLimit, mergeBusiest, type OutcomeName, OUTCOMES } from '@flotilla/shared';
import { seeds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { seededRandom } from '../../testing/random.ts';
import { Busiest, type EndedRequest, hashOfHost } from './busiest.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

type Request = Partial<EndedRequest> & { readonly outcome?: OutcomeName; readonly waitMs?: number };

class Thread {
  nowMs = 0;
  samplesCount = 0;
  readonly busiest: Busiest;

  constructor(seed = 1) {
    this.busiest = new Busiest(this, seededRandom(seed));
  }

  send({ clientIp = '10.0.0.1', host = 'shop', path = '/', outcome = 'success', waitMs = 1 }: Request): void {
    const weight = this.busiest.weigh(hashOfHost(host), OUTCOMES[outcome].isFailure, waitMs);
    if (weight === 0) return;
    this.samplesCount++;
    this.busiest.addRequest({ clientIp, host, path }, outcome, waitMs, weight);
  }

  /** Spreads requests evenly over the given time. `next` gets their number. */
  run(seconds: number, perSecond: number, next: (at: number) => Request): void {
    for (let at = 0; at < seconds * perSecond; at++) {
      this.nowMs += 1_000 / perSecond;
      this.send(next(at));
    }
  }
}

const address = (at: number): string => `11.${(at >> 16) & 255}.${(at >> 8) & 255}.${at & 255}`;
/** Returns a distinct name without digits, which would make it an ID. */
const word = (at: number): string => at.toString(26).replace(/\d/g, (digit) => 'qrstuvwxyz'.charAt(Number(digit)));

test('counts exactly at a low rate, and groups IDs, long paths and IPv6 networks', () => {
  const thread = new Thread();
  thread.send({ clientIp: '2001:db8:0:1::1', path: '/v1/orders/123', waitMs: 100 });
  thread.send({ clientIp: '2001:db8:0:1::2', path: '/v1/orders/456', waitMs: 900, outcome: 'server-error' });
  thread.send({ host: 'blog', path: `/${'x'.repeat(5_000)}`, outcome: 'refused' });
  thread.send({ clientIp: '::ffff:10.0.0.2', host: 'blog', path: '/a'.repeat(50) });
  const report = thread.busiest.report(null, 10);
  expect(report).toMatchObject({ isEstimate: false, requestsCount: 4 });
  expect(report.clients).toMatchObject([
    { client: '2001:db8:0:1::/64', requestsCount: 2, failedCount: 1, example: 'shop/v1/orders/*' },
    { client: '10.0.0.1', requestsCount: 1, refusedCount: 1 },
    { client: '10.0.0.2' },
  ]);
  expect(report.failingPaths).toMatchObject([
    { path: '/v1/orders/*', requestsCount: 2, failedCount: 1, slowCount: 1, meanMs: 500, failure: 'server-error' },
  ]);
  const blog = thread.busiest.report('Blog.:8080', 10);
  expect(blog.requestsCount).toBe(2);
  expect(blog.busiestPaths.map(({ path }) => path)).toEqual([`/${'x'.repeat(99)}…`, `${'/a'.repeat(8)}/…`]);
});

test('replaces IDs in a path, but not names that have a digit', () => {
  const patternOf = (segment: string): string | undefined => {
    const thread = new Thread();
    thread.send({ path: `/${segment}` });
    return thread.busiest.report(null, 1).busiestPaths[0]?.path.slice(1);
  };
  const names = ['oauth2', 's3', 'v2', 'v10', 'v1.2', 'v1beta1', '2fa', 'i18n', 'base64', 'intro.mp4', 'oauth2-proxy'];
  const ids = ['7', '7.jpg', 'page-2', 'user123', 'a1b2c', 'aB3xYz', '550e8400-e29b', `${'k'.repeat(20)}4x`];
  expect(names.map(patternOf)).toEqual(names);
  expect(ids.map(patternOf)).toEqual(ids.map(() => '*'));
});

test('puts a client whose few requests are slow before clients with more requests, until it stops', () => {
  const thread = new Thread();
  const visitor = (at: number): Request => ({ clientIp: address(at % 20) });
  thread.run(20, 100, (at) => (at % 50 === 0 ? { path: '/report', waitMs: 12_000 } : visitor(at)));
  const { clients, slowestPaths } = mergeBusiest(
    [thread.busiest.report(null, 30), thread.busiest.report(null, 30)],
    10,
  );
  expect(clients[0]).toMatchObject({ client: '10.0.0.1', waitingCount: expect.closeTo(48, 0) });
  expect(slowestPaths[0]).toMatchObject({ path: '/report', waitingCount: expect.closeTo(48, 0) });
  thread.run(11, 100, visitor);
  expect(thread.busiest.report(null, 30).clients.at(-1)).toMatchObject({ client: '10.0.0.1', waitingCount: 0 });
});

test('does not mix up hosts that share their tables', () => {
  const thread = new Thread();
  thread.run(3, 100, (at) => ({ host: word(at), clientIp: address(at) }));
  for (let at = 0; at < 300; at++)
    expect(thread.busiest.report(word(at), 10).clients).toMatchObject([{ client: address(at), requestsCount: 1 }]);
});

test('forgets requests after four to six minutes', () => {
  const thread = new Thread();
  thread.nowMs = 119_000;
  thread.send({});
  thread.nowMs += 240_000;
  expect(thread.busiest.report(null, 10)).toMatchObject({ requestsCount: 1, requestsPerSecond: 0, windowMs: 359_000 });
  thread.nowMs += 1_000;
  expect(thread.busiest.report(null, 10)).toMatchObject({ requestsCount: 0, clients: [], windowMs: 240_000 });
});

test('lists a new flood first within two seconds, and still lists a larger one that has ended', () => {
  const thread = new Thread();
  const visitor = (at: number): Request => ({ clientIp: address(at % 50) });
  thread.run(60, 2_000, () => ({ clientIp: '10.0.0.8' }));
  thread.run(60, 100, visitor);
  thread.run(2, 300, (at) => (at % 3 === 0 ? visitor(at) : { clientIp: '10.0.0.9' }));
  const clients = thread.busiest.report(null, 4).clients.map(({ client }) => client);
  expect([clients.length, clients[0], clients.at(-1)]).toEqual([4, '10.0.0.9', '10.0.0.8']);
});

test('counts every request again soon after a flood', () => {
  const thread = new Thread();
  thread.run(2, 50_000, () => ({}));
  thread.nowMs += 2_000;
  thread.run(5, 10, () => ({ clientIp: '10.0.0.2' }));
  expect(thread.busiest.report(null, 2).clients).toMatchObject([{}, { client: '10.0.0.2', requestsCount: 50 }]);
});

test.each(seeds({ few: 3, many: 100 }))('estimates a flood on three threads from few samples (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const threads = [1, 2, 3].map((at) => new Thread(seed + at));
  const share = 0.2 + random() * 0.5;
  const perSecond = 1_000 * (3 + Math.floor(random() * 8));
  const seconds = 20;
  let floodCount = 0;
  for (const thread of threads)
    thread.run(seconds, perSecond, (at) => {
      if (at % perSecond === 1) return { host: 'blog', path: '/post', clientIp: '10.0.0.7' };
      if (at % perSecond === 2) return { path: `/report/${at}`, waitMs: 3_000 };
      if (at % perSecond === 3) return { path: '/pay', outcome: 'upstream-reset' };
      if (random() >= share) return { clientIp: address(at), path: `/${word(at)}` };
      floodCount++;
      return { clientIp: '10.0.0.9', path: '/login' };
    });
  const merged = (host: string | null) =>
    mergeBusiest(
      threads.map(({ busiest }) => busiest.report(host, busiestPartLimit(10))),
      10,
    );
  const expectNear = (actual: number | undefined, wanted: number, ratio: number): void =>
    expect(Math.abs((actual ?? 0) / wanted - 1)).toBeLessThan(ratio);

  for (const { samplesCount } of threads) expect(samplesCount / seconds).toBeLessThan(300);
  const rareCount = threads.length * seconds;
  for (const report of [merged(null), merged('shop')]) {
    expect(report.isEstimate).toBe(true);
    expectNear(report.requestsCount, rareCount * perSecond, 0.01);
    expect([report.clients[0]?.client, report.busiestPaths[0]?.path]).toEqual(['10.0.0.9', '/login']);
    expectNear(report.clients[0]?.requestsCount, floodCount, 0.1);
    expectNear(report.busiestPaths[0]?.requestsPerSecond, floodCount / seconds, 0.2);
    expect(report.slowestPaths[0]).toMatchObject({ path: '/report/*', requestsCount: rareCount, meanMs: 3_000 });
    expect(report.failingPaths).toMatchObject([{ path: '/pay', failedCount: rareCount }]);
  }
  // In one thread of 128, the two hosts share a group, and the small one is then sampled like the flood.
  expect(merged('blog').clients).toMatchObject([{ client: '10.0.0.7' }]);
  const counts = threads.map(({ busiest }) => busiest.report('blog', 1).requestsCount);
  expect(counts).toContain(seconds);
});

test('keeps its memory flat with a million addresses, hosts and paths, and retains no request head', () => {
  let thread = new Thread();
  const usedBytes = (): number => (collectGarbage(), process.memoryUsage().heapUsed);
  const padding = Buffer.alloc(4_000, 'x');
  const outcomes = ['success', 'success', 'no-route'] as const;
  const flood = (start: number): void => {
    for (let at = start; at < start + 500_000; at++) {
      thread.nowMs += 0.71;
      const host = `${at}.example.com`;
      const outcome = outcomes[at % 3] as OutcomeName;
      const waitMs = at % 3 === 1 ? 500 : 1;
      // Only a part is recorded, to save time. The tables are full nevertheless.
      if (thread.busiest.weigh(hashOfHost(host), outcome !== 'success', waitMs) === 0 || at % 7 > 0) continue;
      padding.write(`${host} ${address(at)}.slice /${word(at)}-is-long-enough `);
      const [slicedHost = '', clientIp = '', path = ''] = padding.toString('latin1').split(' ');
      thread.busiest.addRequest({ host: slicedHost, clientIp, path }, outcome, waitMs, 1);
    }
    expect(thread.busiest.report(null, 10).clients).toHaveLength(10);
  };
  // Other tests of this process leave objects that are freed at any time, so only the release of the tables is measured.
  const retainedBytes = (floodsCount: number): number => {
    for (let index = 0; index < floodsCount; index++) flood(index * 500_000);
    usedBytes();
    const beforeBytes = usedBytes();
    thread = new Thread();
    return beforeBytes - usedBytes();
  };
  const [halfBytes, fullBytes] = [retainedBytes(1), retainedBytes(2)];
  expect(halfBytes).toBeGreaterThan(1_000_000);
  expect(fullBytes).toBeLessThan(8_000_000);
  expect(fullBytes).toBeLessThan(halfBytes * 1.25);
});
