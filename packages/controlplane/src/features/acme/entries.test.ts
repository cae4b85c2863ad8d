/** Tests how changes of the configuration, backups and re-encryption affect issued certificates. */
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Keyring, sealedWith } from '../../secrets/keyring.ts';
import { captureBackup, ClusterStateMachine, restoreBackup } from '../../state-machine/index.ts';
import { TEST_PINS_MAX_COUNT } from '../../state-machine/testing/log.ts';
import { planConfigCommand } from '../configuration/state/config-commands.ts';
import { servedCertificate } from '../configuration/state/reads.ts';
import { resealDrafts } from './keys.ts';
import { storedKeys } from './state/reads.ts';
import { AcmeFixture, keyringOf } from './testing/fixture.ts';
import { acmeViews, withKeyCheck } from './views.ts';

const DAY_MS = 86_400_000;

let acme: AcmeFixture;
beforeEach(async () => {
  acme = await AcmeFixture.start();
});
afterEach(() => acme.close());

const served = (name = 'shop') => servedCertificate(acme.log.state, name)?.certPem;
const remove = (name: string, kind: 'certificate' | 'secret' = 'certificate') =>
  acme.log.run({ type: 'resource.delete', kind, name });
const upload = (name: string, value: object) =>
  acme.log.run({ type: 'resource.put', kind: 'certificate', name, value });

it('keeps a renewed certificate after a rollback, a removal and a rename, and forgets it after a week', async () => {
  acme.put();
  const { revision } = acme.log.state.meta;
  await acme.after();
  await acme.after(61 * DAY_MS);
  const renewed = served();
  acme.put('shop', { domains: ['other.test'] });
  expect(acme.log.run({ type: 'config.rollback', revision, keep: ['certificates'] }).ok).toBe(true);
  expect(acme.view()?.domains).toEqual(['shop.test']);
  remove('shop');
  await acme.after(6 * DAY_MS);
  acme.put('store', { domains: ['Shop.test.'] });
  await acme.after();
  expect([served('store'), acme.ca.orders.length]).toEqual([renewed, 2]);
  remove('store');
  await acme.after(7 * DAY_MS);
  expect(acme.log.state.acmeCertificates.size).toBe(0);
});

it('serves an uploaded certificate, and then one for the previous domains, until the next is issued', async () => {
  upload('shop', CERTIFICATE_ONE);
  acme.put();
  expect(servedCertificate(acme.log.state, 'shop')).toEqual({ ...CERTIFICATE_ONE, sealedFor: 'shop' });
  await acme.after();
  const first = served();
  expect(first).not.toBe(CERTIFICATE_ONE.certPem);
  acme.put('shop', { domains: ['shop.test', 'typo.test'] });
  acme.put('shop', { domains: ['shop.test', 'www.shop.test', '::1'] });
  expect(served()).toBe(first);
  await acme.after();
  expect(served()).not.toBe(first);
  expect(acme.log.state.acmeInterims.size).toBe(0);
});

it.each([
  [6, false],
  [7, true],
])('at level %i, prefers an uploaded certificate to the expired one of an earlier order: %s', async (level, isKept) => {
  acme = new AcmeFixture(acme.ca, level);
  acme.put();
  await acme.after();
  acme.log.leap(acme.ca.nowMs + 91 * DAY_MS);
  upload('shop', CERTIFICATE_ONE);
  acme.put();
  expect(served() === CERTIFICATE_ONE.certPem).toBe(isKept);
});

it('protects the CA bundle and the secret of an entry, and validates single changes that refer to it', () => {
  const { log } = acme;
  log.run({ type: 'resource.put', kind: 'secret', name: 'eab', value: { value: 'a2V5' } });
  acme.put('shop', { eab: { keyId: 'k', secret: 'eab' } });
  expect([remove('stub').ok, remove('eab', 'secret').ok]).toEqual([false, false]);
  expect(() => acme.put('stub', { ca: null })).toThrow('not a CA bundle');
  const secure = { port: 443, protocol: 'https', tls: { certificates: ['shop'] } };
  expect(log.run({ type: 'resource.put', kind: 'listener', name: 'secure', value: secure }).ok).toBe(true);
  expect(upload('shop', { certPem: CERTIFICATE_ONE.certPem }).ok).toBe(false);
  const warningsOf = (challenge: string) => {
    const patch = { acme: { challenge } };
    return planConfigCommand(log.state, { v: 1, type: 'resource.patch', kind: 'certificate', name: 'shop', patch });
  };
  expect(warningsOf('tls-alpn-01')).toMatchObject({ warnings: [] });
  expect(warningsOf('http-01')).toMatchObject({ warnings: [{ path: 'acme' }] });
});

it('orders a pending certificate after the restore of a backup without secrets', () => {
  acme.put();
  const backup = JSON.parse([...captureBackup(acme.log.state, false)].join(''));
  expect(backup.keysLeftOut).toBe(0);
  expect(acmeViews(restoreBackup(backup, []))).toMatchObject([{ name: 'shop', status: 'pending' }]);
});

it('reports keys that cannot be decrypted only while the configuration uses them', async () => {
  acme.put();
  await acme.after();
  const keyring = new Keyring({ keys: ['ab'.repeat(32)], clusterSecret: '', clusterName: 'test' });
  const unreadableCount = (unreadable: string[] = []): number => {
    expect([...resealDrafts(acme.log.state, keyring, unreadable)]).toEqual([]);
    return unreadable.length;
  };
  expect(unreadableCount()).toBe(2);
  const statuses = [keyringOf(), keyring].map((keys) => withKeyCheck(acme.log.state, keys, acme.view()!).status);
  expect(statuses).toEqual(['valid', 'failing']);
  acme.put('shop', { email: 'ops@example.com' });
  expect(unreadableCount()).toBe(1);
  remove('shop');
  expect(unreadableCount()).toBe(0);
});

it('encrypts all keys, encrypts them again with a new key, and backs them up only with secrets', async () => {
  const { log } = acme;
  acme.put();
  await acme.after();
  upload('blog', { ...CERTIFICATE_ONE, keyPem: keyringOf().seal('blog', CERTIFICATE_ONE.keyPem) });
  acme.put('blog');
  acme.ca.intercept = ({ step }) => (step === 'finalize' ? { status: 503 } : undefined);
  await acme.after();
  const keyIds = () => storedKeys(log.state).map(({ keyPem }) => sealedWith(keyPem));
  expect(keyIds()).toEqual(Array(4).fill(keyringOf().currentId));
  const keyring = keyringOf('ab'.repeat(32));
  for (const draft of resealDrafts(log.state, keyring, [])) log.run(draft);
  expect(keyIds()).toEqual(Array(4).fill(keyring.currentId));
  expect(storedKeys(log.state).every(({ keyPem, sealedFor }) => keyring.open(sealedFor, keyPem).ok)).toBe(true);

  const backup = (secrets: boolean) => [...captureBackup(log.state, secrets)].join('');
  expect(backup(false)).not.toContain('PRIVATE KEY');
  expect(JSON.parse(backup(false)).keysLeftOut).toBe(2);
  expect(storedKeys(restoreBackup(JSON.parse(backup(false)), []))).toEqual([]);
  expect(storedKeys(restoreBackup(JSON.parse(backup(true)), []))).toEqual(storedKeys(log.state));

  const follower = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  follower.apply(log.entries);
  expect(follower.digest()).toBe(log.machine.digest());
});
