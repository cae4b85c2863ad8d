/** Tests which stuck requests `retry.hedge` sends to a second backend too, and each ending of such a request. */
import { describe, expect, test } from 'vitest';
import { AdaptiveSite, HEDGE, RETRY_RESETS, type SiteOptions, until } from '../../testing/adaptive-site.ts';
import { countedOutcomes } from '../../testing/outcomes.ts';
import type { Arrival, Call, PendingCall } from '../../testing/scripted-peers.ts';
import { affinitySpec } from '../../testing/snapshots.ts';

const WARM_UP_COUNT = 12;

/** Starts a site whose backends have served some requests, and now leave all open. */
async function warmSite(options: SiteOptions = {}): Promise<AdaptiveSite> {
  const site = await AdaptiveSite.start({ ...options, pool: { retry: HEDGE, ...options.pool } });
  await site.callMany(WARM_UP_COUNT);
  site.serve = () => {};
  site.arrivals.length = site.proxy.accessLines.length = 0;
  return site;
}

interface Hedged extends PendingCall {
  readonly site: AdaptiveSite;
  readonly first: Arrival;
  readonly second: Arrival;
}

async function startHedge(options: SiteOptions = {}): Promise<Hedged> {
  const site = await warmSite(options);
  const { arrival: first, ...call } = await site.open();
  site.avoidAsSlow(first.backend);
  site.passUntil('the second attempt', () => site.inFlightCount === 2);
  return { site, first, second: await site.arrival(1), ...call };
}

/** On a reused HTTP/2 connection, the first reset counts as a stale connection, and the backend is tried again. */
function reset(site: AdaptiveSite, attempt: Arrival): void {
  site.serve = (arrival) => arrival.reset();
  attempt.reset();
}

/** Ends an attempt, and waits until the proxy has only the other one. */
async function end({ site }: Hedged, attempt: Arrival, how: number | 'reset'): Promise<void> {
  if (how === 'reset') reset(site, attempt);
  else attempt.respond(how);
  await until('the end of the attempt', () => site.inFlightCount < 2);
}

interface Ending {
  play(hedged: Hedged): unknown;
  /** The status and the backend in the access log, and the outcome of the request. */
  readonly line: readonly [number, string, string];
  /** The outcomes of the attempts, apart from the stall. */
  readonly attempts: readonly string[];
}

const ENDINGS: Record<string, Ending> = {
  'the second backend responds': {
    play: ({ second }) => second.respond(),
    line: [200, 'b2', 'success'],
    attempts: ['success'],
  },
  'the first backend responds': {
    play: ({ first }) => first.respond(404),
    line: [404, 'b1', 'client-error'],
    attempts: ['client-error'],
  },
  'the first sends 500, and the second responds': {
    play: (hedged) => end(hedged, hedged.first, 500).then(() => hedged.second.respond()),
    line: [200, 'b2', 'success'],
    attempts: ['success'],
  },
  'the first resets, and the second responds': {
    play: (hedged) => end(hedged, hedged.first, 'reset').then(() => hedged.second.respond()),
    line: [200, 'b2', 'success'],
    attempts: ['success'],
  },
  'the second sends 503, and the first responds': {
    play: (hedged) => end(hedged, hedged.second, 503).then(() => hedged.first.respond()),
    line: [200, 'b1', 'success'],
    attempts: ['server-error', 'success'],
  },
  'the second sends 403, because the first has used up a token': {
    play: (hedged) => end(hedged, hedged.second, 403).then(() => hedged.first.respond()),
    line: [200, 'b1', 'success'],
    attempts: ['client-error', 'success'],
  },
  'the second resets, and the first responds': {
    play: (hedged) => end(hedged, hedged.second, 'reset').then(() => hedged.first.respond()),
    line: [200, 'b1', 'success'],
    attempts: ['success', 'upstream-reset'],
  },
  'both send 500': {
    play: (hedged) => end(hedged, hedged.second, 500).then(() => hedged.first.respond(500)),
    line: [500, 'b1', 'server-error'],
    attempts: ['server-error', 'server-error'],
  },
  'both reset': {
    play: (hedged) => end(hedged, hedged.first, 'reset').then(() => reset(hedged.site, hedged.second)),
    line: [502, 'b2', 'upstream-reset'],
    attempts: ['upstream-reset'],
  },
  'the client leaves': {
    play: (hedged) => hedged.leave(),
    line: [0, 'b2', 'client-gave-up'],
    attempts: ['client-abort'],
  },
  'the request times out': {
    play: ({ site }) => site.pass(62_000),
    line: [504, 'b2', 'upstream-timeout'],
    attempts: ['upstream-timeout'],
  },
};

describe.each([
  ['http1', 'http1'],
  ['http1', 'h2c'],
  ['h2c', 'http1'],
  ['h2c', 'h2c'],
] as const)('from %s to %s', (clientProtocol, protocol) => {
  test.each(Object.entries(ENDINGS))('a hedged request ends both attempts if %s', async (_name, ending) => {
    const hedged = await startHedge({ clientProtocol, upstream: { protocol } });
    const { site, first, second } = hedged;
    const { proxy } = site;
    const [status, backend, outcome] = ending.line;
    expect([first.backend, second.backend, first.isOpen]).toEqual(['b1', 'b2', true]);
    await ending.play(hedged);
    expect(await hedged.result).toMatchObject(status > 0 && status <= 500 ? { status, body: backend } : { status });
    await until('both attempts to end', () => !first.isOpen && !second.isOpen && proxy.accessLines.length > 0);
    const attempts = countedOutcomes(proxy).attempts.filter((name) => name !== 'stale-connection');
    const staleCount = countedOutcomes(proxy).attempts.length - attempts.length;
    expect([site.inFlightCount, site.arrivals.length]).toEqual([0, 2 + staleCount]);
    expect(proxy.accessLines).toMatchObject([{ status, backend, outcome, attempts: 1 }]);
    expect(proxy.failures[0]).toMatchObject({ backend: 'b1', outcome: 'upstream-stalled', retried: true });
    const warmUp = new Array<string>(WARM_UP_COUNT).fill('success');
    expect(attempts).toEqual([...warmUp, 'upstream-stalled', ...ending.attempts].sort());
  });
});

test('the response timeout of the pool ends both attempts', async () => {
  const { site, first, second, result } = await startHedge({ upstream: { responseTimeoutMs: 5_000 } });
  site.pass(5_100);
  expect((await result).status).toBe(504);
  await until('both attempts to end', () => !first.isOpen && !second.isOpen);
  expect(site.inFlightCount).toBe(0);
});

test('the response timeout of the pool still applies after the second attempt has failed', async () => {
  const hedged = await startHedge({ upstream: { responseTimeoutMs: 5_000 } });
  await end(hedged, hedged.second, 500);
  hedged.site.pass(5_100);
  expect([(await hedged.result).status, hedged.site.inFlightCount]).toEqual([504, 0]);
});

test('logs the times of the first attempt if that one wins', async () => {
  const { site, first, result } = await startHedge();
  first.respond();
  await result;
  const [line] = site.proxy.accessLines;
  expect(line).toMatchObject({ queueMs: 0, connectMs: 0, headMs: line?.['durationMs'] });
});

test.each(['first', 'second'] as const)('pins a new session to the %s backend if that one wins', async (winner) => {
  const hedged = await startHedge({ pool: { affinity: affinitySpec() } });
  const { site, result } = hedged;
  hedged[winner].respond();
  const cookie = (await result).headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  const { arrival } = await site.open({ headers: { cookie } });
  expect(arrival.backend).toBe(hedged[winner].backend);
});

test('continues with the first attempt if a retry of the second times out in the queue', async () => {
  const site = await warmSite({ count: 3, upstream: { maxConnections: 1 } });
  const [stuck, blocker] = [await site.open(), await site.open({ method: 'POST', path: '/other' })];
  site.avoidAsSlow(stuck.arrival.backend);
  site.passUntil('the second attempt', () => site.inFlightCount === 3);
  (await site.arrival(2)).reset();
  await site.queued(1);
  site.passUntil('the queue timeout', () => site.waitingCount === 0);
  stuck.arrival.respond();
  expect(await stuck.result).toMatchObject({ status: 200, body: stuck.arrival.backend });
  expect([blocker.arrival.isOpen, site.inFlightCount]).toEqual([true, 1]);
});

/** A second attempt may end before the test looks, so this counts what the backends have received. */
async function backendsThatReceive(call: Call, options: SiteOptions): Promise<string[]> {
  const site = await warmSite(options);
  site.serve = (arrival) => arrival.respond();
  await site.callMany(WARM_UP_COUNT, () => call);
  site.serve = (arrival) => site.arrivals.length > 1 && arrival.respond();
  site.arrivals.length = 0;
  const { arrival, result } = await site.open(call);
  if (options.backupsCount === undefined) site.avoidAsSlow(arrival.backend);
  site.pass(3_000);
  if (site.inFlightCount > 1) await site.arrival(1);
  arrival.respond();
  expect((await result).status).toBe(200);
  return site.arrivals.map(({ backend }) => backend);
}

test.each(['GET', 'HEAD', 'OPTIONS'])('a stuck %s reaches a second backend', async (method) => {
  expect(await backendsThatReceive({ method }, {})).toEqual(['b1', 'b2']);
});

test.each<[string, Call, SiteOptions]>([
  ['a GET in a pool without hedge', {}, { pool: { retry: RETRY_RESETS } }],
  ['a POST', { method: 'POST', body: 'order' }, {}],
  ['a POST without a body', { method: 'POST' }, {}],
  ['a DELETE', { method: 'DELETE' }, {}],
  ['a GET with a body', { body: 'a', headers: { 'content-length': '1' } }, {}],
  ['a GET with NTLM', { headers: { authorization: 'NTLM TlRMTVNTUAABAAAA' } }, {}],
  ['a request for events', { headers: { accept: 'text/event-stream' } }, {}],
  ['a request in a pool without retries', {}, { pool: { retry: { ...HEDGE, attempts: 0 } } }],
  ['a request beyond the budget', {}, { pool: { retry: { ...HEDGE, budgetRatio: 0, budgetMinCount: 0 } } }],
  ['a request that could only go to a backup', {}, { backupsCount: 1 }],
])('%s reaches only one backend, however long that takes', async (_name, call, options) => {
  expect(await backendsThatReceive(call, options)).toHaveLength(1);
});

test('finds a backend that hangs, and serves its requests from another', async () => {
  const site = await warmSite();
  site.serve = (arrival) => arrival.backend === 'b2' && arrival.respond();
  const calls = Array.from({ length: 16 }, (_, index) => site.call({ path: `/?${index}` }));
  await until('the requests', () => site.arrivals.length === 16 && site.inFlightCount === 8);
  for (let step = 0; step < 100 && site.inFlightCount > 0; step++) {
    site.pass(100);
    await until('the second attempts', () => site.proxy.backend('app', 'b2').runtime.inFlight() === 0);
  }
  expect(site.inFlightCount).toBe(0);
  for (const { result } of calls) expect(await result).toMatchObject({ status: 200, body: 'b2' });
  expect(site.proxy.backendEvents).toContainEqual(expect.objectContaining({ backend: 'b1', reason: 'slow' }));
});

test('blames no backend and repeats no request if all hang', async () => {
  const site = await warmSite();
  for (let index = 0; index < 16; index++) await site.open();
  site.pass(20_000);
  expect([site.events, site.inFlightCount]).toEqual([[], 16]);
});
