/** Tests which backends an adaptive pool avoids because of their errors, and which requests it leaves with them. */
import { type Algorithm, CONDITION } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { AdaptiveSite, HEDGE, type SiteOptions } from '../testing/adaptive-site.ts';
import type { Call, Result } from '../testing/scripted-peers.ts';
import { affinitySpec } from '../testing/snapshots.ts';

const FREE: readonly Algorithm[] = ['round-robin', 'random', 'least-connections', 'p2c', 'ewma'];
/** Is longer than the longest pause between two trials. */
const TRIAL_MS = 31_000;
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
  await site.callMany(10);
  expect(site.arrivals.filter(({ backend }) => backend === 'b1').length).toBeLessThanOrEqual(1);
  failAt(site);
  await callUntil(site, 'b1 recovered');
  expect([site.events, site.isAvoided('b1')]).toEqual([['b1 avoided', 'b1 recovered'], false]);
});

test('avoids a failing backend while its peers are stalled', async () => {
  const site = await siteWithBadBackend({ count: 3 });
  for (const id of ['b2', 'b3']) site.proxy.backend('app', id).runtime.record.set(CONDITION.stalledUntilMs, Infinity);
  expect(statuses(await site.callMany(12))).toEqual([200]);
});

test.each([
  ['a backlog', true],
  ['nothing else', false],
])('if %s explains why its peers are late, a failing backend stays avoided: %s', async (_, hasBacklog) => {
  const site = await siteWithBadBackend();
  if (hasBacklog) site.beginBacklog();
  site.noteLate('b2');
  site.pass(200);
  await site.callMany(2);
  expect(site.events).toEqual(hasBacklog ? ['b1 avoided'] : ['b1 avoided', 'b1 pardoned']);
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
  expect([statuses(await site.callMany(2)), site.isAvoided('b1')]).toEqual([[200, 500], false]);
});

test('blames no backend and repeats no request if all begin to fail', async () => {
  const site = await AdaptiveSite.start({ count: 3 });
  await site.callMany(30);
  failAt(site, 'b1', 'b2', 'b3');
  await site.callMany(45);
  expect([site.events, site.arrivals.length]).toEqual([[], 75]);
});

test('keeps a backend that serves pages, although its peer is quicker with a 404 for each', async () => {
  const site = await AdaptiveSite.start();
  site.serve = (arrival) => site.render(arrival);
  await site.callMany(20);
  site.serve = (arrival) => {
    if (arrival.backend === 'b2') return arrival.respond(404);
    site.pass(2_000);
    arrival.respond();
  };
  await site.callMany(12);
  const results = await site.callMany(40);
  expect([results.filter(({ status }) => status === 200).length, site.isAvoided('b1')]).toEqual([20, false]);
});

test('good GETs do not clear a backend that fails POSTs, and it keeps its share of them', async () => {
  const site = await AdaptiveSite.start();
  await site.callMany(20, () => POST);
  site.serve = (arrival) => arrival.respond(arrival.backend === 'b1' && arrival.body !== '' ? 500 : 200);
  await callUntil(site, 'b1 avoided', () => POST);
  expect(bodies(await site.callMany(40))).toEqual(['b1', 'b2']);
  expect([bodies(await site.callMany(10, () => POST)), site.events]).toEqual([['b2'], ['b1 avoided']]);
});

test('a backend that fails one path keeps its share of the others, which do not clear it', async () => {
  const site = await AdaptiveSite.start();
  const pdf = (): Call => ({ path: '/pdf/1' });
  await site.callMany(20, pdf);
  await site.callMany(20, () => ({ path: '/items/1' }));
  site.serve = (arrival) => arrival.respond(arrival.backend === 'b1' && arrival.path === '/pdf/1' ? 500 : 200);
  await callUntil(site, 'b1 avoided', (index) => ({ path: index < 2 ? '/pdf/1' : '/items/1' }));
  expect(bodies(await site.callMany(40, () => ({ path: '/items/1' })))).toEqual(['b1', 'b2']);
  expect([bodies(await site.callMany(10, pdf)), site.events]).toEqual([['b2'], ['b1 avoided']]);
});

test('a backend that fails everything gets no path, even one that has not failed yet', async () => {
  const site = await AdaptiveSite.start();
  await site.callMany(20, () => ({ path: '/items/1' }));
  await site.callMany(20);
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided');
  expect(bodies(await site.callMany(10, () => ({ path: '/items/1' })))).toEqual(['b2']);
});

test('good assets do not clear a backend that fails pages', async () => {
  const site = await AdaptiveSite.start();
  const asset = (): Call => ({ path: '/static/app.js' });
  let pageStatus = 200;
  site.serve = (arrival) =>
    arrival.path === '/' ? site.render(arrival, arrival.backend === 'b1' ? pageStatus : 200) : arrival.respond();
  await site.callMany(20);
  await site.callMany(20, asset);
  pageStatus = 500;
  await callUntil(site, 'b1 avoided');
  expect(bodies(await site.callMany(40, asset))).toEqual(['b1', 'b2']);
  expect([bodies(await site.callMany(10)), site.events]).toEqual([['b2'], ['b1 avoided']]);
});

test.each([
  ['has just started', 0, []],
  ['has been up for long', 120_000, ['b1 avoided']],
])('a slow backend that %s, and whose clients wait, causes these events: %#', async (_name, upForMs, events) => {
  const site = await AdaptiveSite.start();
  site.serve = (arrival) => site.render(arrival);
  await site.callMany(20);
  site.noteStart('b1', upForMs);
  site.serve = (arrival) => {
    if (arrival.backend === 'b1') site.pass(2_000);
    site.render(arrival);
  };
  await site.callMany(20);
  expect(site.events).toEqual(events);
});

test('keeps a backend that has always been slow, although its peer is quicker with a placeholder', async () => {
  const site = await AdaptiveSite.start();
  // The class learns its usual latency from the placeholder, before b2 has served its first page.
  site.serve = (arrival) => site.render(arrival, arrival.backend === 'b2' ? 404 : 200);
  await site.callMany(120);
  site.serve = (arrival) => {
    if (arrival.backend === 'b2') site.pass(2_000);
    site.render(arrival);
  };
  const results = await site.callMany(20);
  expect([results.filter(({ body }) => body === 'b2').length, site.events]).toEqual([10, []]);
});

test('ends a stall with the response to the asset that has caused it', async () => {
  const site = await AdaptiveSite.start();
  for (let round = 0; round < 4; round++) {
    await site.callMany(1);
    site.pass(300);
  }
  site.serve = () => {};
  const { arrival, result } = await site.open();
  site.serve = (each) => each.respond();
  site.pass(300);
  expect(bodies(await site.callMany(4))).toEqual(['b2']);
  arrival.respond();
  await result;
  expect(bodies(await site.callMany(4))).toEqual(['b1', 'b2']);
});

test('sends a backup nothing, although the only primary backend fails', async () => {
  const site = await AdaptiveSite.start({ backupsCount: 1 });
  failAt(site, 'b1');
  expect([bodies(await site.callMany(30)), site.events]).toEqual([['b1'], []]);
});

test('sends the share of an avoided backend to its peer, and not to a backup', async () => {
  const site = await siteWithBadBackend({ count: 3, backupsCount: 1 });
  site.pass(TRIAL_MS);
  expect(bodies(await site.callMany(10))).toEqual(['b1', 'b2']);
});

test('avoids at most half of the backends', async () => {
  const site = await siteWithBadBackend({ count: 4 });
  failAt(site, 'b1', 'b2');
  await callUntil(site, 'b2 avoided');
  failAt(site, 'b1', 'b2', 'b3');
  for (let round = 0; round < 15; round++) {
    site.pass(200);
    await site.callMany(4, () => POST);
    expect(['b1', 'b2', 'b3', 'b4'].filter((id) => site.isAvoided(id)).length).toBeLessThanOrEqual(2);
  }
});

test('does not repeat a trial that gets 500, because its backend may have done the work', async () => {
  const site = await siteWithBadBackend();
  site.pass(TRIAL_MS);
  expect([statuses(await site.callMany(4)), site.arrivals.length]).toEqual([[200, 500], 4]);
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

test.each(Object.keys(BOUND))('with %s, requests stay with an avoided backend that serves nothing', async (kind) => {
  const { site, headers } = await siteWithSessions(BOUND[kind]);
  const callOf = (index: number): Call => ({ headers, client: `10.0.0.${index % 4}` });
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided', callOf);
  await site.callMany(8, callOf);
  site.pass(3_000);
  expect([bodies(await site.callMany(8, callOf)), site.isAvoided('b1')]).toEqual([['b1'], true]);
});

test.each(Object.keys(BOUND))('with %s, requests wait for a backend that pauses, even with hedge', async (kind) => {
  const { site, headers } = await siteWithSessions({ ...BOUND[kind], retry: HEDGE });
  site.serve = (arrival) => arrival.backend === 'b2' && arrival.respond();
  site.arrivals.length = 0;
  const calls = [];
  for (let index = 0; index < 8; index++) {
    calls.push(await site.open({ headers, client: `10.0.0.${index}` }));
    site.pass(500);
  }
  expect([site.events, site.inFlightCount]).toEqual([['b1 avoided'], 8]);
  for (const { arrival } of calls) arrival.respond();
  expect([bodies(await Promise.all(calls.map(({ result }) => result))), site.arrivals.length]).toEqual([['b1'], 8]);
});

test('new sessions go to the peers of an avoided backend', async () => {
  const { site, headers } = await siteWithSessions(BOUND['a cookie']);
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided', () => ({ headers }));
  expect(bodies(await site.callMany(8))).toEqual(['b2']);
});

test('a backend that has failed POSTs gets a new session as its trial, although that begins with a GET', async () => {
  const { site, headers } = await siteWithSessions(BOUND['a cookie']);
  await site.callMany(20, () => POST);
  failAt(site, 'b1');
  await callUntil(site, 'b1 avoided', () => ({ ...POST, headers }));
  failAt(site);
  site.pass(TRIAL_MS);
  expect(bodies(await site.callMany(4))).toEqual(['b1', 'b2']);
});
