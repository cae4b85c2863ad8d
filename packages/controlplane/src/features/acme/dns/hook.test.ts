/** Tests orders with a hook that keeps only one value for a name, as scripts for lego may. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { AcmeFixture } from '../testing/fixture.ts';
import { MockCloudflare } from '../testing/mock-cloudflare.ts';
import { providerError } from './provider.ts';

let acme: AcmeFixture;
/** Only its name server is used. */
let dns: MockCloudflare;
let events: string[];
let isCleanupFailing: boolean;

beforeEach(async () => {
  [acme, dns, events, isCleanupFailing] = [await AcmeFixture.start(), new MockCloudflare(), [], false];
  await dns.start();
  acme.log.run({ type: 'resource.put', kind: 'settings', name: '', value: { acmeResolvers: [dns.nameServer] } });
  acme.replaceIssuer({
    dnsHook: {
      sequenceGapMs: 0,
      add({ name, value }) {
        events.push('present');
        dns.records.set(name, { type: 'TXT', name, content: value });
        return Promise.resolve();
      },
      remove({ name }) {
        events.push('cleanup');
        dns.records.delete(name);
        return isCleanupFailing ? Promise.reject(providerError('failed')) : Promise.resolve();
      },
    },
  });
});
afterEach(() => {
  acme.close();
  dns.close();
});

/** Makes the CA require dns-01 for each identifier, at the path `STEP/ORDER/IDENTIFIER`. */
function validateEachIdentifier(): void {
  const { ca } = acme;
  const validated = new Set<string>();
  ca.intercept = async (request) => {
    const [, step, order = '', at = ''] = request.path.split('/');
    const identifiers = (ca.received('new')[Number(order)]?.payload['identifiers'] ?? []) as unknown[];
    const ids = identifiers.map((_, index) => `${order}/${index}`);
    const id = `${order}/${at}`;
    if (step === 'order') {
      const { body } = await ca.reply(request);
      return { body: { ...(body as object), authorizations: ids.map((each) => `${ca.url}/authorization/${each}`) } };
    }
    if (step === 'authorization') {
      const status = validated.has(id) ? 'valid' : 'pending';
      const challenge = { type: 'dns-01', status, url: `${ca.url}/challenge/${id}`, token: `${order}-${at}` };
      return { body: { status, identifier: identifiers[Number(at)], challenges: [challenge] } };
    }
    if (step !== 'challenge') return undefined;
    events.push('validate');
    validated.add(id);
    return ids.every((each) => validated.has(each)) ? undefined : { body: {} };
  };
}

it('validates a domain and its wildcard in turn, and other names together with the first', async () => {
  validateEachIdentifier();
  acme.put('shop', { domains: ['shop.test', '*.shop.test', '*.other.test'] });
  await acme.after();
  expect(acme.view()?.status).toBe('valid');
  expect(events.join(' ')).toBe('present present validate validate cleanup cleanup present validate cleanup');
});

it('validates the second value although the cleanup of the first has failed', async () => {
  validateEachIdentifier();
  isCleanupFailing = true;
  acme.put('shop', { domains: ['shop.test', '*.shop.test'] });
  await acme.after();
  expect(acme.view()?.status).toBe('valid');
});

it('orders separate certificates for a domain and its wildcard in turn', async () => {
  validateEachIdentifier();
  acme.put('shop', { challenge: 'dns-01' });
  acme.put('wildcard', { domains: ['*.shop.test'] });
  await acme.after();
  expect([acme.view()?.status, acme.view('wildcard')?.status]).toEqual(['valid', 'valid']);
  expect(events.join(' ')).toBe('present validate cleanup present validate cleanup');
});
