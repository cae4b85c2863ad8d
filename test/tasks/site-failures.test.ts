/** Takes a database name on two sites through routine events. It may move only if that helps its clients. */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { SitesStatus } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster, TEST_HEALTH } from '../harness/cluster.ts';

const ADDRESSES = { fra: '127.0.1.1', nyc: '127.0.2.1' } as const;
type Site = keyof typeof ADDRESSES;
const SITES = ['fra', 'nyc'] as const;
const POLL = { timeoutMs: 60_000, everyMs: 100 };
const ENDLESS_MS = 3_600_000;

async function listen(host: string, port = 0): Promise<Server> {
  const server = createServer((socket) => socket.destroy()).listen(port, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return server;
}

it('keeps a name at the least bad site through gaps, a cut link and lost backends, and spares the database', async () => {
  const [dbPort = 0, dnsPort, reportPort, otherPort, healthPort] = await freePorts(5);
  let connectionsCount = 0;
  const backendsOf = (site: Site) =>
    Promise.all(
      [1, 2].map(async (at) => {
        const host = `${ADDRESSES[site]}${at}`;
        const database = (await listen(host)).on('connection', () => connectionsCount++);
        return {
          address: `${host}:${(database.address() as AddressInfo).port}`,
          health: await listen(host, healthPort),
        };
      }),
    );
  const backends = { fra: await backendsOf('fra'), nyc: await backendsOf('nyc') };
  const tcp = { protocol: 'tcp', routes: [{ pool: 'db' }] };
  const secret = { value: 'a secret that both sites share' };
  const members = SITES.map((name) => ({ name, addresses: [ADDRESSES[name]] }));
  const documentOf = (site: Site) => {
    const records = [
      {
        name: 'db',
        sites: { policy: 'failover', pool: 'db', minHealthy: 2, checkPort: dbPort, failbackMs: ENDLESS_MS },
      },
    ];
    const sites = { secret: 'sites', port: reportPort, intervalMs: 750, members };
    const health = { ...TEST_HEALTH, protocol: 'tcp', port: healthPort };
    return {
      listeners: [{ name: 'db', port: dbPort, ...tcp }],
      pools: [{ name: 'db', health, backends: backends[site].map(({ address }) => address) }],
      secrets: [{ name: 'sites', ...secret }],
      steering: { site, dns: { port: dnsPort, sites, zones: [{ name: 'sites.test', records }] } },
    };
  };
  const start = (site: Site) =>
    Cluster.start({
      nodes: 1,
      backends: 0,
      settings: { bindAddress: ADDRESSES[site], portOffset: 0 },
      document: documentOf(site),
    });
  await using fra = await start('fra');
  await using nyc = await start('nyc');
  const nodes = { fra: fra.node('n1'), nyc: nyc.node('n1') };
  const put = async (path: string, body: object, node = nodes.fra) =>
    expect((await node.call('PUT', path, { body })).status).toBeLessThan(300);
  const lookUp = async (site: Site): Promise<string> => {
    const resolver = new Resolver();
    resolver.setServers([`${ADDRESSES[site]}:${dnsPort}`]);
    return (await resolver.resolve4('db.sites.test')).join();
  };
  /** Waits until each site has answered with `target` that many times in a row. */
  const untilAnswer = (target: Site, count: number, sites: readonly Site[] = SITES) => {
    let seenCount = 0;
    const isSteady = async (): Promise<boolean> => {
      const answers = await Promise.all(sites.map(lookUp));
      seenCount = answers.every((answer) => answer === ADDRESSES[target]) ? seenCount + 1 : 0;
      return seenCount >= count;
    };
    return waitFor(`the answer ${target}`, isSteady, POLL);
  };
  const untilReasons = async (pattern: RegExp): Promise<void> => {
    for (const node of Object.values(nodes)) {
      const reasons = async () =>
        ((await node.call('GET', '/v1/sites')).body as SitesStatus).names[0]?.targets
          .map(({ reason }) => reason)
          .join();
      await expect.poll(reasons, { timeout: POLL.timeoutMs }).toMatch(pattern);
    }
  };
  await untilReasons(/^,fra has priority$/);
  await untilAnswer('fra', 30);

  // With the endless failback delay, even one moment of outage would move the name for good.
  await put('/v1/listeners/other', { port: otherPort, ...tcp });
  await untilAnswer('fra', 10);

  // As during the move of a virtual address, fra reaches nyc but cannot be reached: it accepts only its own secret.
  await put('/v1/secrets/sites', { value: `a secret that only nyc has\n${secret.value}` }, nodes.nyc);
  const hasLostContact = async () =>
    ((await nodes.nyc.call('GET', '/v1/sites')).body as SitesStatus).sites[0]?.contact === 'none';
  await waitFor('the gap', hasLostContact, POLL);
  expect(await lookUp('nyc')).toBe(ADDRESSES.fra);
  await put('/v1/secrets/sites', secret, nodes.nyc);
  await untilAnswer('fra', 15);

  // Different secrets cut the link in both directions.
  await put('/v1/secrets/sites', { value: 'a secret that only fra has' });
  await untilAnswer('nyc', 40, ['nyc']);
  await put('/v1/secrets/sites', secret);
  await untilReasons(/^waits before it fails back,$/);
  await untilAnswer('nyc', 1);

  for (const { health } of [...backends.fra, ...backends.nyc.slice(1)]) health.close();
  await untilReasons(/has 0 healthy.*has 1 healthy/);
  await untilAnswer('nyc', 5);
  expect(connectionsCount).toBe(0);
});
