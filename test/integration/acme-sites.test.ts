/** Tests that a site obtains a certificate for a shared name although the CA queries the name server of another site. */
import { createSocket } from 'node:dgram';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { LoopbackSites } from '../harness/loopback-sites.ts';
import { Pebble } from '../harness/pebble.ts';
import { has } from '../interop/tools.ts';

/** Responds like a name server that has the address 127.0.0.1 for every name, and no other records. */
function addressOnly(query: Buffer): Buffer {
  const typeAt = query.indexOf(0, 12) + 1;
  const isA = query.readUInt16BE(typeAt) === 1;
  const header = [0x84, 0, 0, 1, 0, Number(isA), 0, 0, 0, 0];
  const record = isA ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1] : [];
  return Buffer.from([...query.subarray(0, 2), ...header, ...query.subarray(12, typeAt + 4), ...record]);
}

it.skipIf(!has('pebble'))(
  'validates a shared name with dns-01 through another site, or with http-01 if the CA does not see the zone',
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

    const { port } = (await node.call('GET', '/v1/config')).body.listeners[0];
    pebble.dnsHost = '127.0.9.1';
    pebble.targets = [port];
    await using publicDns = createSocket('udp4').bind(port + 2, pebble.dnsHost);
    publicDns.on('message', (query, from) => publicDns.send(addressOnly(query), from.port, from.address));
    const nat = createServer((client) => pipeline(client, connect(port, '127.0.2.1'), client, () => undefined));
    nat.listen(port, '127.0.0.1');
    onTestFinished(() => void nat.close());
    await node.call('PUT', '/v1/certificates/db', { body: { acme: { ...acme, domains: ['db.sites.test'] } } });
    await expect
      .poll(async () => (await node.call('GET', '/v1/acme/certificates')).body.items, { timeout: 45_000 })
      .toContainEqual(expect.objectContaining({ name: 'db', status: 'valid' }));
  },
);
