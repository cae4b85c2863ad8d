/** Tests that a site obtains a certificate for a shared name although the CA queries the name server of another site. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { LoopbackSites } from '../harness/loopback-sites.ts';
import { Pebble } from '../harness/pebble.ts';
import { has } from '../interop/tools.ts';

it.skipIf(!has('pebble'))(
  'chooses dns-01 for a shared name and passes it at the first attempt through another site',
  async () => {
    const pebble = new Pebble();
    onTestFinished(() => pebble.close());
    await pebble.start({});
    await using sites = await LoopbackSites.start();
    const node = sites.node('nyc');
    const { dns } = (await node.call('GET', '/v1/config')).body.steering;
    pebble.dnsHost = dns.sites.members.find(({ name }: { name: string }) => name === 'fra').addresses[0];
    pebble.targets = [dns.port - 2];

    const acme = { domains: ['www.sites.test'], directory: pebble.directory, ca: 'pebble' };
    for (const [name, body] of Object.entries({ pebble: { certPem: pebble.caPem }, www: { acme } }))
      expect((await node.call('PUT', `/v1/certificates/${name}`, { body })).status).toBe(200);
    const result = await waitFor('the first attempt', async () => {
      const [item] = (await node.call('GET', '/v1/acme/certificates')).body.items;
      return item.status !== 'pending' && item;
    });
    expect(result).toMatchObject({ status: 'valid', fault: '' });
  },
);
