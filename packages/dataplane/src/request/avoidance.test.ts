/** Tests which backends an adaptive pool avoids because of their errors, and what becomes of the requests that fail. */
import type { Algorithm } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { AdaptiveSite, RETRY_RESETS, type SiteOptions } from '../testing/adaptive-site.ts';
import { countedOutcomes } from '../testing/outcomes.ts';
import type { Call, Result } from '../testing/scripted-peers.ts';
import { affinitySpec } from '../testing/snapshots.ts';

const FREE: readonly Algorithm[] = ['round-robin', 'random', 'least-connections', 'p2c', 'ewma'];
/** Is longer than the longest pause between two trials. */
const TRIAL_MS = 11_000;
const POST = { method: 'POST', body: 'order' };

const statuses = (results: readonly Result[]): number[] =>
  [...new Set(results.map(({ status }) => status))].sort((a, b) => a - b);
const bodies = (results: readonly Result[]): string[] => [...new Set(results.map(({ body }) => body))].sort();
const failAt = (site: AdaptiveSite, ...ids: string[]): void => {
  site.serve = (arrival) => arrival.respond(ids.includes(arrival.backend) ? 500 : 200);
};

/** Load-aware algorithms have a penalty of their own, so time must pass for the backend to get enough requests. */
async function callUntil(site: AdaptiveSite, event: string, callOf?: (index: number) => Call): Promise<void> {
  for (let round = 0; !site.events.includes(event); round++) {
    expect(round, `the rounds until ${event}`).toBeLessThan(100);
    site.pass(2_000);
    await site.callMany(4, callOf);
  }
}

/** Returns a site whose backend b1 is avoided, because it responds with 500. */
async function siteWithBadBackend(options: SiteOptions = {}): Promise<AdaptiveSite> {
  const site = await AdaptiveSite.start(options);
  await site.callMany(20);
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided');
  site.arrivals.length = 0;
  return site;
}

test.each(FREE)('%s sends a failing backend only trials, and its share again once they succeed', async (algorithm) => {
  const site = await siteWithBadBackend({ pool: { algorithm } });
  expect(site.proxy.backendEvents).toMatchObject([{ pool: 'app', backend: 'b1', event: 'avoided', reason: 'errors' }]);
  await site.callMany(20);
  expect(site.arrivals.filter(({ backend }) => backend === 'b1')).toEqual([]);
  site.pass(TRIAL_MS);
  expect(statuses(await site.callMany(10))).toEqual([200]);
  expect(site.arrivals.filter(({ backend }) => backend === 'b1').length).toBeLessThanOrEqual(1);
  failAt(site);
  await callUntil(site, 'b1 recovered');
  expect([site.events, site.record('b1').isAvoided]).toEqual([['b1 avoided', 'b1 recovered'], false]);
});

test('avoids a backend that resets its connections', async () => {
  const site = await AdaptiveSite.start();
  site.serve = (arrival) => (arrival.backend === 'b1' ? arrival.reset() : arrival.respond());
  await callUntil(site, 'b1 avoided', () => POST);
  expect(bodies(await site.callMany(10, () => POST))).toEqual(['b2']);
});

test.each([
  ['14', ['b1 avoided']],
  ['5', []],
])('takes the gRPC status %s of one backend as a reason for %j', async (status, events) => {
  const site = await AdaptiveSite.start({ clientProtocol: 'h2c', upstream: { protocol: 'h2c' } });
  site.serve = (arrival) => arrival.respond(200, { 'grpc-status': arrival.backend === 'b1' ? status : '0' });
  await site.callMany(60, () => ({ ...POST, headers: { 'content-type': 'application/grpc' } }));
  expect([site.events, site.arrivals.length]).toEqual([events, 60]);
});

test('keeps sending a failing backend its share if the pool is not adaptive', async () => {
  const site = await AdaptiveSite.start({ pool: { adaptive: false } });
  failAt(site, 'b1');
  const results = await site.callMany(40);
  expect([results.filter(({ status }) => status === 500).length, site.events]).toEqual([20, []]);
});

test('stops avoiding a backend when the pool ceases to be adaptive', async () => {
  const site = await siteWithBadBackend();
  site.proxy.replace(site.snapshot({ pool: { adaptive: false } }));
  expect([statuses(await site.callMany(2)), site.record('b1').isAvoided]).toEqual([[200, 500], false]);
});

test('blames no backend and repeats no request if all begin to fail', async () => {
  const site = await AdaptiveSite.start({ count: 3 });
  await site.callMany(30);
  failAt(site, 'b1', 'b2', 'b3');
  await site.callMany(45);
  expect([site.events, site.arrivals.length]).toEqual([[], 75]);
});

test('blames no backend for a URL that fails everywhere, although round robin gives one all its requests', async () => {
  const site = await AdaptiveSite.start({ count: 3 });
  await site.callMany(30);
  site.serve = (arrival) => arrival.respond(arrival.path === '/broken' ? 500 : 200);
  await site.callMany(90, (index) => ({ path: index % 3 === 0 ? '/broken' : '/' }));
  expect(site.events).toEqual([]);
  expect(site.arrivals.length, 'another backend has confirmed the failure').toBeGreaterThan(120);
});

test('sends a backup nothing, although the only primary backend fails', async () => {
  const site = await AdaptiveSite.start({ backupsCount: 1 });
  failAt(site, 'b1');
  expect([bodies(await site.callMany(30)), site.events]).toEqual([['b1'], []]);
});

test('sends the share of an avoided backend to its peer, and not to a backup', async () => {
  const site = await siteWithBadBackend({ count: 3, backupsCount: 1 });
  site.pass(TRIAL_MS);
  expect(bodies(await site.callMany(10))).toEqual(['b2']);
  expect(site.arrivals.map(({ backend }) => backend)).not.toContain('b3');
});

test('avoids at most half of the backends', async () => {
  const site = await siteWithBadBackend({ count: 4 });
  failAt(site, 'b1', 'b2');
  await callUntil(site, 'b2 avoided');
  failAt(site, 'b1', 'b2', 'b3');
  for (let round = 0; round < 15; round++) {
    site.pass(200);
    await site.callMany(4, () => POST);
    expect(['b1', 'b2', 'b3', 'b4'].filter((id) => site.record(id).isAvoided).length).toBeLessThanOrEqual(2);
  }
});

test.each<[string, Call, Partial<typeof RETRY_RESETS> | { on: ['connect-failure'] }, boolean]>([
  ['GET', {}, {}, true],
  ['HEAD', { method: 'HEAD' }, {}, true],
  ['POST', POST, {}, false],
  ['POST without a body', { method: 'POST' }, {}, false],
  ['POST with an idempotency key', { ...POST, headers: { 'idempotency-key': '1' } }, {}, false],
  ['DELETE', { method: 'DELETE' }, {}, false],
  ['GET with a body', { body: 'a', headers: { 'content-length': '1' } }, {}, false],
  ['GET without retries', {}, { attempts: 0 }, false],
  ['GET with retries only for failed connections', {}, { on: ['connect-failure'] }, false],
  ['GET without a retry budget', {}, { budgetRatio: 0, budgetMinCount: 0 }, false],
])('repeats a trial that gets 500 only if that is safe and allowed: %s', async (_name, call, retry, isRepeated) => {
  const site = await siteWithBadBackend();
  site.proxy.replace(site.snapshot({ pool: { retry: { ...RETRY_RESETS, ...retry } } }));
  site.pass(TRIAL_MS + 1_000);
  const before = countedOutcomes(site.proxy).retried.length;
  expect(statuses(await site.callMany(4, () => call))).toEqual(isRepeated ? [200] : [200, 500]);
  expect(site.arrivals).toHaveLength(isRepeated ? 5 : 4);
  expect(countedOutcomes(site.proxy).retried.slice(before)).toEqual(isRepeated ? ['server-error'] : []);
  expect(site.inFlightCount).toBe(0);
});

const BOUND: Record<string, SiteOptions['pool']> = {
  'a cookie': { affinity: affinitySpec() },
  'a pin': { affinity: affinitySpec({ type: 'header', name: 'x-key' }) },
  rendezvous: { algorithm: 'rendezvous', hash: { on: 'header', name: 'x-key' } },
  maglev: { algorithm: 'maglev', hash: { on: 'header', name: 'x-key' } },
};

/** Returns a site, and the headers of a session for each of its two backends. */
async function siteWithSessions(pool: SiteOptions['pool'] = {}) {
  const site = await AdaptiveSite.start({ pool });
  const sessions: Record<string, Record<string, string>> = {};
  for (let key = 0; Object.keys(sessions).length < 2; key++) {
    const { body, headers } = await site.call({ headers: { 'x-key': `${key}` } }).result;
    sessions[body] = { 'x-key': `${key}`, cookie: headers['set-cookie']?.[0]?.split(';')[0] ?? 'a=b' };
  }
  await site.callMany(20, () => ({ headers: sessions['b2']! }));
  return { site, headers: sessions['b1']! };
}

const severalClients = (index: number): string => `10.0.0.${index % 4}`;

test.each(Object.keys(BOUND))('with %s, requests leave a backend only while it serves nothing', async (kind) => {
  const { site, headers } = await siteWithSessions(BOUND[kind]);
  const callOf = (index: number): Call => ({ ...POST, headers, client: severalClients(index) });
  let seenCount = 0;
  site.serve = (arrival) => arrival.respond(arrival.backend === 'b1' && seenCount++ % 4 > 0 ? 500 : 200);
  await callUntil(site, 'b1 avoided', callOf);
  site.pass(3_000);
  expect(bodies(await site.callMany(8, callOf))).toEqual(['b1']);

  failAt(site, 'b1');
  await site.callMany(8, callOf);
  site.pass(3_000);
  const displaced = (await site.callMany(8, callOf)).slice(1);
  expect([bodies(displaced), displaced.flatMap((result) => result.headers['set-cookie'] ?? [])]).toEqual([['b2'], []]);

  failAt(site);
  site.pass(TRIAL_MS + 1_000);
  expect(bodies(await site.callMany(8, callOf))).toEqual(['b1']);
});

test.each<[string, SiteOptions['pool'], (index: number) => string]>([
  ['one client provokes all errors', BOUND['a cookie'], () => '10.0.0.1'],
  ['one IPv6 network provokes all errors', BOUND['rendezvous'], (index) => `fd00::${index + 1}`],
  ['affinity is strict', { affinity: affinitySpec({ strict: true }) }, severalClients],
])('a session stays on a backend that serves nothing if %s', async (_name, pool, clientOf) => {
  const { site, headers } = await siteWithSessions(pool);
  const callOf = (index: number): Call => ({ headers, client: clientOf(index) });
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided', callOf);
  await site.callMany(8, callOf);
  site.pass(3_000);
  expect(bodies(await site.callMany(8, callOf))).toEqual(['b1']);
});
