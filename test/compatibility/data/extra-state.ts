/** Adds the kinds of data that the live upgrade lacks, or has only in upgrade-steering.test.ts. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import type { ClusterNode } from '../../harness/cluster.ts';
import { write } from '../../harness/level-6-state.ts';

/** Revoking all tokens stores this one, whereas creating a token would need a cluster with its own CA. */
export const INITIAL_JOIN_TOKEN = `sha256:${'7'.repeat(64)} until 2100-01-01T00:00:00.000Z`;

const DNS_HEADER_BYTES = 12;
const DNS_TYPE_A = 1;
/** A pointer to the name in the question, type A, class IN, a TTL of an hour, and 127.0.0.1. */
const DNS_ANSWER = Buffer.from('c00c00010001' + '00000e10' + '00047f000001', 'hex');
const ZONES = [{ name: 'lb.test', records: [{ name: 'www', nodes: true }] }];
const SHARED_ZONE = {
  name: 'sites.test',
  records: [{ name: 'www', sites: { hosts: ['shop.test'], checkPort: 8081 } }],
};
const SITES = {
  secret: 'sites',
  members: [
    { name: 'here', addresses: ['127.0.0.1'] },
    { name: 'there', addresses: ['127.0.0.2'] },
  ],
};

export async function addExtraState(node: ClusterNode, level: number, dnsPort: number): Promise<void> {
  // A deleted backend leaves its slot and its sessions to be cleaned up.
  await write(node, 'PUT', 'pools/api/backends/gone', { address: '127.0.0.1:9', state: 'maintenance' });
  await waitFor('the deletion', async () => (await node.call('DELETE', '/v1/pools/api/backends/gone')).status === 200);
  if (level < 4) return;
  await addDiscovery(node, dnsPort);
  await succeed(node, 'POST', 'leases/job', { holder: 'recorder', ttlMs: 3_600_000 });
  if (level >= 5) await succeed(node, 'DELETE', 'join-tokens');
  if (level >= 7) await write(node, 'PUT', 'secrets/sites', { value: 'a secret that all sites share' });
  // A node of the tests owns only five ports, so DNS takes that of the UDP listener.
  await write(node, 'PATCH', 'listeners/names', { port: 8083 });
  const dns = { port: 8084, zones: level >= 9 ? [...ZONES, SHARED_ZONE] : ZONES };
  const steering = level >= 7 ? { site: 'here', dns: { ...dns, sites: SITES } } : { dns };
  await write(node, 'PUT', 'config', { ...(await node.call('GET', '/v1/config')).body, steering });
  if (level >= 7) await succeed(node, 'PUT', 'sites/there/drain', { reason: 'moving' });
}

async function succeed({ call }: ClusterNode, method: string, path: string, body?: object): Promise<void> {
  const response = await call(method, `/v1/${path}`, { body });
  if (response.status !== 200) throw new Error(`${method} ${path}: ${JSON.stringify(response.body)}`);
}

async function addDiscovery(node: ClusterNode, dnsPort: number): Promise<void> {
  await using server = createSocket('udp4');
  server.on('message', (query, { port, address }) => server.send(responseTo(query), port, address));
  await once(server.bind(dnsPort, '127.0.0.1'), 'listening');
  const discover = { name: 'app.test', port: 9, family: 'ipv4', servers: [`127.0.0.1:${dnsPort}`] };
  await write(node, 'PUT', 'pools/discovered', { health: { protocol: 'none' }, discover });
  const isFound = async () => (await node.call('GET', '/v1/pools/discovered/backends')).body.items.length > 0;
  await waitFor('a discovered backend', isFound);
}

function responseTo(query: Buffer): Buffer {
  const nameEnd = query.indexOf(0, DNS_HEADER_BYTES) + 1;
  const answers = query.readUInt16BE(nameEnd) === DNS_TYPE_A ? [DNS_ANSWER] : [];
  const flagsAndCounts = Buffer.from([0x85, 0x80, 0, 1, 0, answers.length, 0, 0, 0, 0]);
  return Buffer.concat([
    query.subarray(0, 2),
    flagsAndCounts,
    query.subarray(DNS_HEADER_BYTES, nameEnd + 4),
    ...answers,
  ]);
}
