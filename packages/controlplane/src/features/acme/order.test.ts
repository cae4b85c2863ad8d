/** Tests orders whose completion is delayed, or whose result must not be used. */
import { X509Certificate } from 'node:crypto';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { warningsOf } from '../../node/finding.ts';
import { issuedCertificate, storedKeys } from './state/reads.ts';
import { AcmeFixture } from './testing/fixture.ts';
import { LIFETIME_MS, type StubCa, type StubReply } from './testing/stub-ca.ts';
import { acmeFindings } from './views.ts';

const HOUR_MS = 3_600_000;

let acme: AcmeFixture;
let ca: StubCa;
beforeEach(async () => {
  acme = await AcmeFixture.start();
  ca = acme.ca;
  acme.put();
});
afterEach(() => acme.close());

function replyOnce(step: string, reply: StubReply): void {
  const replies = [reply];
  ca.intercept = (request) => (request.step === step ? replies.pop() : undefined);
}

it('polls an order before abandoning it, even if Retry-After is a day', async () => {
  replyOnce('order', { headers: { 'retry-after': '86400' }, body: { status: 'processing' } });
  await acme.after();
  await acme.after(HOUR_MS);
  expect([acme.view()?.status, ca.orders.length]).toEqual(['valid', 1]);
});

it('resolves a relative Location, and downloads a truncated chain again', async () => {
  ca.intercept = async (request) => {
    const reply = await ca.reply(request);
    if (request.step === 'new') return { ...reply, headers: { location: '/order/0' } };
    return request.step === 'certificate' ? { body: `${ca.orders[0]!.certPem}\n${ca.certPem.slice(0, 200)}` } : reply;
  };
  await acme.after();
  expect(acme.view()?.fault).toBe('the CA sent a damaged certificate chain');
  ca.intercept = () => undefined;
  await acme.after(5_000);
  expect([acme.view()?.status, ca.orders.length]).toEqual(['valid', 1]);
});

it('leaves a name that a wildcard covers out of the order and of the signing request', async () => {
  const ordered = ['*.shop.test', 'shop.test', 'a.b.shop.test'];
  acme.put('shop', { domains: ['WWW.shop.test', ...ordered], challenge: 'http-01' });
  await acme.after();
  expect(ca.received('new')[0]?.payload).toEqual({ identifiers: ordered.map((value) => ({ type: 'dns', value })) });
  expect(new X509Certificate(ca.orders[0]!.certPem).subjectAltName).toBe(
    ordered.map((name) => `DNS:${name}`).join(', '),
  );
  expect(acme.view()?.status).toBe('valid');
  // The key is replicated, and another one would also cause a new order for each existing certificate.
  expect([...acme.log.state.acmeCertificates.entries()][0]?.[0]).toContain('www.shop.test');
});

it('does not send a signed request to the target of a redirect, or to a URL without TLS', async () => {
  replyOnce('account', { status: 307, headers: { location: `${ca.url}/elsewhere` } });
  await acme.after();
  expect([acme.view()?.fault, ca.received('elsewhere')]).toEqual([expect.stringContaining('status 307'), []]);
  replyOnce('new', { status: 201, headers: { location: `${ca.url.replace('https', 'http')}/order/0` } });
  await acme.after(5_000);
  expect(acme.view()?.fault).toContain('is not a valid https URL');
});

it('keeps a valid certificate if the CA sends an expired one, and later reports its expiry', async () => {
  acme.replaceIssuer({ nowMs: Date.now });
  await acme.after();
  const { validTo } = acme.view()!;
  ca.nowMs -= 2 * LIFETIME_MS;
  acme.log.run({ type: 'acme.renew', name: 'shop' });
  await acme.after();
  expect(acme.view()).toMatchObject({ status: 'failing', validTo });
  expect(warningsOf(acmeFindings(acme.log.state, Date.now() + 2 * LIFETIME_MS))[0]).toContain(`expired on ${validTo}`);
});

it('does not use the key of a failed attempt for a requested renewal', async () => {
  replyOnce('finalize', { status: 503 });
  await acme.after();
  const keysOf = () => storedKeys(acme.log.state).map(({ keyPem }) => keyPem);
  const [, orderKey] = keysOf();
  acme.log.run({ type: 'acme.renew', name: 'shop' });
  await acme.after(5_000);
  expect([acme.view()?.status, keysOf().includes(orderKey!)]).toEqual(['valid', false]);
});

const servedFromMs = (): number =>
  new X509Certificate(issuedCertificate(acme.log.state, 'shop')!.certPem).validFromDate.getTime();

it.each([
  ['a renewal', () => acme.log.run({ type: 'acme.renew', name: 'shop' })],
  ['a change of the domains', () => acme.put('shop', { domains: ['shop.test', 'www.shop.test'] })],
])('serves the previous certificate after %s until the new one is valid', async (_name, change) => {
  await acme.after();
  const previousMs = servedFromMs();
  ca.nowMs += HOUR_MS;
  acme.replaceIssuer({ nowMs: () => ca.nowMs - HOUR_MS });
  change();
  await acme.after();
  expect([servedFromMs(), acme.view()?.fault]).toEqual([previousMs, expect.stringContaining('not valid before')]);
  await acme.after(HOUR_MS);
  expect([servedFromMs(), acme.view()?.status, ca.orders.length]).toEqual([previousMs + HOUR_MS, 'valid', 2]);
});

it('renews before the expiry if the clock of the leader is far behind', async () => {
  acme.replaceIssuer({ nowMs: () => ca.nowMs - 0.2 * LIFETIME_MS });
  await acme.after();
  await acme.after(0.9 * LIFETIME_MS);
  expect([acme.view()?.status, ca.orders.length]).toEqual(['valid', 2]);
});
