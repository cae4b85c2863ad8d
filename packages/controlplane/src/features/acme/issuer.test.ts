/** Tests orders, renewals and backoff against a stub CA that misbehaves as real ones do. */
import { RaftError } from '@flotilla/raft';
import { rounds, waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { warningsOf } from '../../node/finding.ts';
import { Keyring } from '../../secrets/keyring.ts';
import { JOBS_MAX_COUNT, WARNINGS_MAX_COUNT } from './limits.ts';
import { initialSchedule } from './renewal.ts';
import { pendingChallenges } from './state/reads.ts';
import { AcmeFixture } from './testing/fixture.ts';
import { LIFETIME_MS, problem, type StubCa, type StubReply } from './testing/stub-ca.ts';
import { acmeFamilies, acmeFindings } from './views.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const RFC_ID = 'aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE';

let acme: AcmeFixture;
let ca: StubCa;
beforeEach(async () => {
  acme = await AcmeFixture.start();
  ca = acme.ca;
  acme.put();
});
afterEach(() => acme.close());

/** Replaces the replies to the next `count` requests of a step. */
function refuse(step: string, reply: StubReply, count = Infinity): void {
  let left = count;
  ca.intercept = (request) => (request.step === step && left-- > 0 ? reply : undefined);
}

const windowIn = (ms: number) => ({ start: new Date(ca.nowMs + ms), end: new Date(ca.nowMs + ms + HOUR_MS) });

it('renews at two thirds of the lifetime, without a revision, and without `replaces` if the CA lacks ARI', async () => {
  const { revision } = acme.log.state.meta;
  await acme.after();
  await acme.after((LIFETIME_MS * 2) / 3 - MINUTE_MS);
  expect(ca.orders).toHaveLength(1);
  await acme.after(2 * MINUTE_MS);
  const payload = { identifiers: [{ type: 'dns', value: 'shop.test' }] };
  expect(ca.received('new').map((request) => request.payload)).toEqual([payload, payload]);
  expect(acme.view()).toMatchObject({ status: 'valid', attempts: 0 });
  expect(acme.log.state.meta.revision).toBe(revision);
  expect(pendingChallenges(acme.log.state)).toEqual([]);
});

it('renews in the window of ARI, polls it as Retry-After says, and names the replaced certificate', async () => {
  ca.window = windowIn(70 * DAY_MS);
  await acme.after();
  expect(ca.received('ari').map(({ path }) => path)).toEqual([`/ari/${RFC_ID}`]);
  await acme.after(65 * DAY_MS);
  ca.window = windowIn(-DAY_MS);
  await acme.after(HOUR_MS);
  expect(ca.orders).toHaveLength(1);
  await acme.after(HOUR_MS);
  // The window of the new certificate is in the past too, which must not start a loop.
  expect(ca.received('new').map(({ payload }) => payload['replaces'])).toEqual([undefined, RFC_ID]);
});

it.each([
  ['is inverted', () => ({ start: new Date(1_000), end: new Date(0) }), 60],
  ['lies after the expiry', () => windowIn(200 * DAY_MS), 81],
])('renews in time if the window of ARI %s', async (_name, window, days) => {
  ca.window = window();
  await acme.after();
  expect(Math.round((Date.parse(acme.view()!.renewAt!) - ca.nowMs) / DAY_MS)).toBe(days);
});

it.each([
  problem(409, 'alreadyReplaced'),
  problem(403, 'unauthorized'),
  problem(404, 'malformed'),
  problem(500, 'serverInternal'),
])('orders without `replaces` if the CA rejects it with status $status', async (reply) => {
  ca.window = windowIn(DAY_MS);
  await acme.after();
  ca.intercept = ({ payload }) => (payload['replaces'] === undefined ? undefined : reply);
  await acme.after(2 * DAY_MS);
  expect(ca.orders.map(({ status }) => status)).toEqual(['valid', 'valid']);
});

it('does not reorder for days if the clock of the leader is far ahead', async () => {
  acme.replaceIssuer({ nowMs: () => ca.nowMs + 365 * DAY_MS });
  await acme.after();
  await acme.after(2 * DAY_MS);
  expect(ca.orders).toHaveLength(1);
});

it('keeps Retry-After across leaders, changed settings and requested renewals, and orders other names', async () => {
  refuse('new', problem(429, 'rateLimited', { 'retry-after': '86400' }), 1);
  await acme.after();
  acme.replaceIssuer();
  acme.put('shop', { challenge: 'http-01' });
  acme.log.run({ type: 'acme.renew', name: 'shop' });
  acme.put('blog');
  await acme.after(MINUTE_MS - 1);
  expect(ca.received('new')).toHaveLength(1);
  await acme.after(DAY_MS - MINUTE_MS);
  expect([acme.view()?.status, acme.view('blog')?.status]).toEqual(['failing', 'valid']);
  await acme.after(1);
  expect(acme.view()?.status).toBe('valid');
});

it('reads Retry-After as a date on the clock of the CA, and applies that of a registration to all orders', async () => {
  const headers = { date: new Date(0).toUTCString(), 'retry-after': new Date(HOUR_MS).toUTCString() };
  refuse('account', problem(429, 'rateLimited', headers), 1);
  await acme.after();
  acme.put('blog');
  await acme.after(HOUR_MS - 1);
  expect(ca.received('account')).toHaveLength(1);
  await acme.after(1);
  expect(ca.orders).toHaveLength(2);
});

it('backs off if every leader dies while it places the order, and reports that', async () => {
  ca.intercept = ({ step }) => void (step === 'new' && acme.replaceIssuer());
  for (let second = 0; second < 3_600; second += 20) await acme.after(20_000);
  expect(ca.orders).toHaveLength(6);
  expect(acme.view()?.fault).toBe('the previous attempts were interrupted');
});

it.each(['order', 'authorization', 'challenge', 'finalize', 'certificate'])(
  'resumes the same order if the leader misses the response to the step "%s"',
  async (step) => {
    ca.intercept = async (request) => {
      if (request.step !== step) return undefined;
      ca.intercept = () => undefined;
      const reply = await ca.reply(request);
      acme.replaceIssuer();
      return reply;
    };
    await acme.after();
    await acme.after();
    expect(acme.view()?.status).toBe('valid');
    expect(['account', 'new', 'challenge', 'finalize'].map((name) => ca.received(name).length)).toEqual([1, 1, 1, 1]);
  },
);

it('requests validation only after all nodes serve the challenge', async () => {
  let seen: unknown;
  const whenServed = async () => {
    seen = [pendingChallenges(acme.log.state).map(({ identifier }) => identifier), ca.received('challenge')];
    await Promise.reject(new Error('n2 is behind'));
  };
  acme.replaceIssuer({ whenServed });
  await acme.after();
  expect(seen).toEqual([['shop.test'], []]);
  expect(ca.received('challenge')).toEqual([]);
});

it.each([
  ['new', problem(400, 'badNonce'), 3],
  ['finalize', problem(403, 'orderNotReady'), 1],
  ['order', problem(404, 'malformed'), 2],
  ['authorization', problem(404, 'malformed'), 1],
  ['order', { body: { status: 'processing' } }, 1],
])('completes the attempt despite an interim response to the step "%s"', async (step, reply, count) => {
  refuse(step, reply, count);
  await acme.after();
  expect(acme.view()?.status).toBe('valid');
});

it.each([
  ['an error page', { status: 502, body: '<html>' }],
  ['no certificate', { body: '<html>' }],
  ['status 404', problem(404, 'malformed')],
])('downloads the same certificate later if the CA first sends %s', async (_name, reply) => {
  refuse('certificate', reply, 1);
  await acme.after();
  expect(acme.view()?.status).toBe('failing');
  await acme.after(5_000);
  expect([acme.view()?.status, ca.orders.length]).toEqual(['valid', 1]);
});

it('downloads the same certificate again if the log rejects it once', async () => {
  const errors = [new RaftError('OVERLOADED', 'too many proposals')];
  acme.replaceIssuer({
    propose: (draft) => {
      const error = draft.type === 'acme.issued' ? errors.pop() : undefined;
      return error === undefined ? acme.propose(draft) : Promise.reject(error);
    },
  });
  await acme.after();
  await acme.after(5_000);
  expect([errors, acme.view()?.status, ca.orders.length]).toEqual([[], 'valid', 1]);
});

it('reports an overdue renewal, although no attempt has failed', async () => {
  await acme.after();
  const { state } = acme.log;
  expect(warningsOf(acmeFindings(state, ca.nowMs + 63 * DAY_MS))).toEqual([]);
  expect(warningsOf(acmeFindings(state, ca.nowMs + 64 * DAY_MS))).toEqual([
    expect.stringContaining('its renewal is overdue'),
  ]);
  expect(acmeFamilies(state, ca.nowMs + 64 * DAY_MS)[0]?.lines.join()).toContain('{name="shop"} 1');
});

it('names the page on which the CA requires an action, and retries at once if the entry is added again', async () => {
  const { body } = problem(403, 'userActionRequired');
  refuse('new', { status: 403, body: { ...(body as object), instance: 'https://ca.test/terms' } }, 1);
  await acme.after();
  expect(acme.view()?.fault).toContain('see https://ca.test/terms');
  acme.log.run({ type: 'resource.delete', kind: 'certificate', name: 'shop' });
  acme.put();
  await acme.after();
  expect(acme.view()?.status).toBe('valid');
});

it('abandons an order that the CA never completes', async () => {
  const stuck = { headers: { 'retry-after': '3600' }, body: { status: 'processing' } };
  ca.intercept = ({ path }) => (path === '/order/0' ? stuck : undefined);
  await acme.after();
  await acme.after(HOUR_MS);
  expect(ca.orders).toHaveLength(1);
  await acme.after(DAY_MS);
  expect(acme.view()?.status).toBe('valid');
});

it('rejects a certificate for another key, and reports the failure while it serves the previous one', async () => {
  await acme.after();
  const { validTo } = acme.view()!;
  refuse('certificate', { body: ca.orders[0]!.certPem });
  await acme.after(61 * DAY_MS);
  expect(warningsOf(acmeFindings(acme.log.state))).toEqual([
    expect.stringContaining(
      `is valid until ${validTo} and cannot be renewed: the CA sent a certificate for another key`,
    ),
  ]);
  expect(acmeFamilies(acme.log.state)[0]?.lines.join()).toContain('flotilla_acme_failing{name="shop"} 1');
});

it('registers again if the CA has lost the account and reports that with status 500', async () => {
  await acme.after();
  ca.accountKeys.clear();
  ca.intercept = ({ step }) =>
    step === 'new' && ca.accountKeys.size === 0 ? problem(500, 'serverInternal') : undefined;
  await acme.after(61 * DAY_MS);
  await acme.after(5_000);
  expect([acme.view()?.status, ca.orders.length]).toEqual(['valid', 2]);
});

it('explains an unknown profile, and an untrusted directory until the settings are corrected', async () => {
  acme.put('shop', { ca: null });
  acme.put('blog', { profile: 'long', email: 'ops@example.com' });
  await acme.after();
  expect(acme.view()?.fault).toContain('its certificate is not trusted; name its CA bundle in acme.ca');
  expect(acme.view('blog')?.fault).toBe('the CA has no profile "long"; it offers short');
  acme.put('shop');
  acme.put('blog', { profile: 'short' });
  await acme.after(5_000);
  expect(new Set(ca.received('new').map(({ payload }) => payload['profile']))).toEqual(new Set([undefined, 'short']));
});

it('refuses to store a key in plain text if the cluster requires encryption', async () => {
  const keyring = new Keyring({ keys: [], clusterSecret: '', clusterName: 'test' });
  acme.replaceIssuer({ sealing: { keyring, required: true } });
  await acme.after();
  expect([acme.view()?.fault, ca.requests]).toEqual([expect.stringContaining('FLOTILLA_KEY_FILE'), []]);
});

it('limits concurrent orders, registers one account, and pauses all orders at a rate limit', async () => {
  const count = rounds(50, 2_000);
  for (let at = 0; at < count; at++) acme.put(`site-${at}`);
  const held = Promise.withResolvers<StubReply>();
  ca.intercept = ({ step }) => (step === 'new' ? held.promise : undefined);
  acme.issuer.run();
  await waitFor('the first orders', () => ca.received('new').length === JOBS_MAX_COUNT);
  held.resolve(problem(429, 'rateLimited', { 'retry-after': '36' }));
  await acme.after();
  await acme.after(35_000);
  expect([ca.received('account').length, ca.received('new').length]).toEqual([1, JOBS_MAX_COUNT]);
  expect(warningsOf(acmeFindings(acme.log.state)).at(-1)).toContain(
    `${count + 1 - WARNINGS_MAX_COUNT} more certificates`,
  );
});

function failedAuthorization(status: string): StubReply {
  const error = problem(400, 'connection').body;
  const challenges = [{ type: 'http-01', status, url: `${ca.url}/challenge/0`, token: 't', error }];
  return {
    body: { status: status === 'invalid' ? status : 'pending', identifier: { value: 'shop.test' }, challenges },
  };
}

it.each(['pending', 'processing'])('reports a failed challenge, and posts it again if it is %s', async (status) => {
  ca.intercept = ({ step }) => ({ challenge: {}, authorization: failedAuthorization('pending') })[step];
  await acme.after();
  expect(acme.view()?.fault).toBe('the CA cannot validate shop.test with http-01: refused (connection)');
  expect(acme.view()?.advice).toContain('port 80');
  expect(acme.view()?.advice).toContain('acme: { challenge: dns-01 }');
  refuse('authorization', failedAuthorization(status));
  acme.log.run({ type: 'acme.renew', name: 'shop' });
  await acme.after();
  expect([acme.view()?.status, acme.view()?.advice, ca.orders.length]).toEqual(['valid', undefined, 1]);
});

it('leaves the fifth validation to the operator, and finally tries a dead name once a day', async () => {
  refuse('authorization', failedAuthorization('invalid'));
  for (let minute = 0; minute < 20; minute++) await acme.after(MINUTE_MS);
  expect(ca.orders).toHaveLength(4);
  for (let count = 4; count < 20; count++) {
    acme.log.run({ type: 'acme.renew', name: 'shop' });
    await acme.after();
  }
  await acme.after(DAY_MS - 1);
  expect(ca.orders).toHaveLength(20);
  await acme.after(1);
  expect(ca.orders).toHaveLength(21);
});

it('applies Retry-After only to the account that received it', async () => {
  refuse('new', problem(429, 'rateLimited', { 'retry-after': '86400' }), 1);
  await acme.after();
  expect(acme.view()?.advice).toContain('rate limit');
  acme.put('shop', { email: 'ops@example.com' });
  acme.put('shop');
  await acme.after(HOUR_MS);
  expect(ca.orders).toHaveLength(0);
  acme.put('shop', { email: 'ops@example.com' });
  await acme.after();
  expect(acme.view()?.status).toBe('valid');
});

it.each([
  [503, 5],
  [404, 1],
])('after status %i, makes %i requests for ARI and then waits six hours', async (status, count) => {
  ca.window = windowIn(DAY_MS);
  refuse('ari', { status });
  for (let minute = 0; minute < 30; minute++) await acme.after(MINUTE_MS);
  await acme.after(5 * HOUR_MS);
  expect(ca.received('ari')).toHaveLength(count);
  await acme.after(HOUR_MS);
  expect(ca.received('ari')).toHaveLength(count + 1);
});

it('shows the explanation of a renewal window only if it is a web page', async () => {
  ca.window = windowIn(30 * DAY_MS);
  const shown = [];
  for (const explanationURL of ['https://ca.test/incident', 'data:text/html,x']) {
    refuse('ari', { body: { suggestedWindow: ca.window, explanationURL } });
    await acme.after(DAY_MS);
    shown.push(acme.view()?.explanationUrl);
  }
  expect(shown).toEqual(['https://ca.test/incident', undefined]);
});

it('renews a certificate of 160 hours after half of its lifetime', () => {
  expect(initialSchedule({ notBeforeMs: 0, notAfterMs: 160 * HOUR_MS }, 0).renewAtMs).toBe(80 * HOUR_MS);
});

it('shares the directory and the nonces among orders and requests for ARI', async () => {
  ca.window = windowIn(DAY_MS);
  for (let at = 1; at < 12; at++) acme.put(`site-${at}`);
  await acme.after();
  expect([ca.received('ari').length, ca.received('directory').length]).toEqual([12, 1]);
  expect(ca.received('nonce').length).toBeLessThanOrEqual(JOBS_MAX_COUNT);
});
