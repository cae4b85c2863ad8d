/** Tests orders whose records are published through a mock of Cloudflare's API. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { JOBS_MAX_COUNT } from '../limits.ts';
import { AcmeFixture } from '../testing/fixture.ts';
import { MockCloudflare, refusal } from '../testing/mock-cloudflare.ts';
import { problem, type StubReply } from '../testing/stub-ca.ts';
import { HookProvider } from './hook.ts';

const NAME = '_acme-challenge.shop.test';
const FOREIGN = ['"a"', '"b"', '"c"'];

let acme: AcmeFixture;
let api: MockCloudflare;
/** The records at the time of the last validation. */
let validated: string[];
let validationReplies: StubReply[];

const contents = () => Array.from(api.records.values(), ({ content }) => content);
const outcome = () => [acme.view()?.status, acme.ca.orders.length, contents()];

function provide(token: string, zone = 'shop.test'): void {
  const provider = { zone, cloudflare: { tokenSecret: 'token', apiUrl: api.apiUrl }, nameServers: [api.nameServer] };
  const value = { dnsProviders: [provider], acmeResolvers: [api.nameServer] };
  expect(acme.log.run({ type: 'resource.put', kind: 'secret', name: 'token', value: { value: token } }).ok).toBe(true);
  expect(acme.log.run({ type: 'resource.put', kind: 'settings', name: '', value }).ok).toBe(true);
}

function replyOnce(method: string, reply: StubReply): void {
  const replies = [reply];
  api.intercept = (received) => (received === method ? replies.pop() : undefined);
}

beforeEach(async () => {
  [acme, api, validated, validationReplies] = [await AcmeFixture.start(), new MockCloudflare(), [], []];
  await api.start();
  for (const content of FOREIGN) api.records.set(content, { type: 'TXT', name: NAME, content });
  acme.ca.intercept = async (request) => {
    if (request.step === 'challenge') validated = contents();
    if (request.step !== 'authorization') return request.step === 'challenge' ? validationReplies.pop() : undefined;
    return { body: JSON.stringify((await acme.ca.reply(request)).body).replace('http-01', 'dns-01') };
  };
  provide('edit\n');
  acme.put('shop', { domains: ['*.shop.test'] });
});
afterEach(() => {
  acme.close();
  api.close();
});

it('finds the active zone and its own records on later pages, and removes only those', async () => {
  await acme.after();
  const own = expect.stringMatching(/^"[\w-]{43}"$/);
  expect(validated).toEqual([...FOREIGN, own, own]);
  expect([...outcome(), acme.log.state.acmeRecords.size]).toEqual(['valid', 1, FOREIGN, 0]);
});

it('publishes the record at the target of a CNAME', async () => {
  api.records.clear();
  api.records.set('alias', { type: 'CNAME', name: NAME, content: 'Target.shop.test' });
  const names = new Set<string>();
  api.intercept = () => {
    for (const { type, name } of api.records.values()) if (type === 'TXT') names.add(name);
    return undefined;
  };
  await acme.after();
  expect([...outcome(), ...names]).toEqual(['valid', 1, ['Target.shop.test'], 'target.shop.test']);
});

it('finds an international zone, and follows and removes records with Unicode names', async () => {
  const zone = 'xn--bcher-kva.test';
  api.records.clear();
  api.records.set('alias', { type: 'CNAME', name: `_acme-challenge.${zone}`, content: 'ziel.bücher.test' });
  provide('edit', zone);
  acme.put('shop', { domains: [`*.${zone}`] });
  await acme.after();
  expect(outcome()).toEqual(['valid', 1, ['ziel.bücher.test']]);
});

it('does not send the token to the target of a redirect', async () => {
  replyOnce('GET', { status: 307, headers: { location: `${api.apiUrl}/zones` }, body: '' });
  await acme.after();
  expect([acme.view()?.fault, api.methods]).toEqual([expect.stringContaining('status 307'), ['GET']]);
});

it.each([
  ['a wrong token', 'wrong', 'shop.test', 'Invalid access token (9109)'],
  ['a read-only token', 'read', 'shop.test', 'Authentication error (10000)'],
  ['a token with a space', 'Bearer edit', 'shop.test', 'must hold only the API token'],
  ['an unknown zone', 'edit', 'www.shop.test', 'Cloudflare shows no zone www.shop.test to this token'],
])('reports %s, and places no order', async (_title, token, zone, reason) => {
  provide(token, zone);
  acme.put('shop', { domains: [`*.${zone}`] });
  await acme.after();
  expect(acme.view()?.fault).toContain(reason);
  expect([...outcome(), acme.log.state.acmeRecords.size]).toEqual(['failing', 0, FOREIGN, 0]);
});

const CHAIN = [
  { code: 6003, message: 'Invalid request headers', error_chain: [{ code: 6111, message: 'Bad format' }] },
];
it.each([
  [{ status: 400, body: { errors: CHAIN } }, 'Invalid request headers (6003); Bad format (6111)'],
  [refusal(200, 1004, 'DNS Validation Error'), 'DNS Validation Error (1004)'],
  [{ status: 502, body: '<html>Bad gateway</html>' }, 'status 502'],
  [{ status: 500, body: { errors: 'internal' } }, 'status 500'],
])('reports the error response %j, and succeeds in the next attempt', async (reply, reason) => {
  replyOnce('POST', reply);
  await acme.after();
  expect(acme.view()?.fault).toBe(`Cloudflare has refused a request for zone shop.test: ${reason}`);
  await acme.after(5_000);
  expect(outcome()).toEqual(['valid', 1, FOREIGN]);
});

it('accepts a record that exists already, and repeats a cleanup that has failed', async () => {
  validationReplies.push(problem(503, 'serverInternal'));
  api.intercept = (method) => (method === 'DELETE' ? refusal(500, 10_001, 'Internal error') : undefined);
  await acme.after();
  await acme.after(60_000);
  expect([acme.view()?.status, contents().length]).toEqual(['valid', FOREIGN.length + 2]);
  api.intercept = () => undefined;
  await acme.after(60_000);
  expect(outcome()).toEqual(['valid', 1, FOREIGN]);
});

it('removes the records at once after a success, even if earlier cleanups have failed', async () => {
  validationReplies.push(problem(503, 'serverInternal'));
  api.intercept = (method) =>
    method === 'DELETE' && acme.view()?.status !== 'valid' ? refusal(500, 10_001, 'Internal error') : undefined;
  await acme.after();
  await acme.after(60_000);
  expect(outcome()).toEqual(['valid', 1, FOREIGN]);
});

it('waits for a short Retry-After within the attempt', async () => {
  replyOnce('POST', refusal(429, 971, 'Please wait', { 'retry-after': '1' }));
  const startMs = performance.now();
  await acme.after();
  expect(performance.now() - startMs).toBeGreaterThan(990);
  expect(outcome()).toEqual(['valid', 1, FOREIGN]);
});

it.each(['POST', 'DELETE'])('sends no request during a long Retry-After of a %s', async (method) => {
  replyOnce(method, refusal(429, 971, 'Please wait', { 'retry-after': '120' }));
  await acme.after();
  await acme.after(110_000);
  expect(api.methods.slice(api.methods.indexOf(method))).toEqual([method]);
  await acme.after(10_000);
  expect(outcome()).toEqual(['valid', 1, FOREIGN]);
});

it('orders through a provider and over HTTP while a hanging hook holds all of its own slots', async () => {
  await acme.after();
  acme.replaceIssuer({ dnsHook: new HookProvider('sleep 600; true') });
  for (let at = 0; at < 2 * JOBS_MAX_COUNT; at++) acme.put(`hook${at}`, { challenge: 'dns-01' });
  acme.issuer.run();
  await waitFor('the calls of the hook', () => acme.log.state.acmeRecords.size > 0);
  const { intercept } = acme.ca;
  const isPlain = (path: string) => JSON.stringify(acme.ca.orders[Number(path.split('/')[2])] ?? '').includes('plain.');
  acme.ca.intercept = (request) => (isPlain(request.path) ? undefined : intercept(request));
  acme.put('provided', { domains: ['*.provided.shop.test'] });
  acme.put('plain');
  acme.issuer.run();
  await expect
    .poll(() => ['provided', 'plain'].map((name) => acme.view(name)?.status), { timeout: 5_000 })
    .toEqual(['valid', 'valid']);
  // The provider's record counts until it is removed, so the number of records alone can be right too early.
  await expect
    .poll(() => [acme.log.state.acmeRecords.size, acme.ca.orders.length], { timeout: 5_000 })
    .toEqual([JOBS_MAX_COUNT, JOBS_MAX_COUNT + 3]);
});

it('refuses to delete the secret of a provider', () => {
  const remove = () => acme.log.run({ type: 'resource.delete', kind: 'secret', name: 'token' }).ok;
  expect(remove()).toBe(false);
  acme.log.run({ type: 'resource.put', kind: 'settings', name: '', value: { dnsProviders: [] } });
  expect(remove()).toBe(true);
});
