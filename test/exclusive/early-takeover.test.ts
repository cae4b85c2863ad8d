/**
 * Tests that the kernel engine diverts clients from a holder without power before its lease expires. A node skips that
 * if its reads are slow, so the test needs an idle machine.
 */
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { canMakeNetworks, holdStreams, monitor, run, streamAgent } from '../harness/lan.ts';
import { flotilla } from '../harness/process.ts';

const ADDRESS = '10.77.0.100';
const PORT = 5432;

it.skipIf(!canMakeNetworks())('diverts a client to another node before the address moves', async () => {
  await using cluster = await Cluster.prepare({ network: 'lan', addresses: [ADDRESS], machines: ['b1'] });
  const [client, backend] = [cluster.lan.machine('client'), cluster.lan.machine('b1')];
  expect(await flotilla(['backend-setup', '--apply', ADDRESS], { within: backend.within })).toMatchObject({ code: 0 });
  await once(streamAgent(backend, ['serve', String(PORT), ADDRESS]), 'message');
  await cluster.start({
    steering: { leaseMs: 2_000, addresses: [{ name: 'db', address: `${ADDRESS}/24` }] },
    listeners: [{ name: 'db', port: PORT, protocol: 'tcp', engine: 'kernel', routes: [{ pool: 'db' }] }],
    pools: [
      { name: 'db', health: { protocol: 'tcp' }, backends: [{ id: 'b1', address: `${backend.address}:${PORT}` }] },
    ],
  });
  const neighborEvents: string[] = [];
  const neighbors = monitor(client, 'neigh', (line) => neighborEvents.push(line));
  onTestFinished(() => void neighbors.kill());
  const end = await holdStreams(client, { host: ADDRESS, port: PORT, count: 4 });
  const holder = await cluster.watch.holder(ADDRESS);
  const [program, ...args] = [...client.within, 'ip', 'neighbor', 'show', ADDRESS];
  const before = /lladdr \S+/.exec(run(program, args))?.[0] ?? '';
  const [neighborsSeen, addressesSeen] = [neighborEvents.length, cluster.watch.events.length];

  cluster.lan.plug(holder, false);
  cluster.node(holder).process.signal('SIGKILL');
  const diverted = await waitFor('the client to send to another node', () =>
    neighborEvents
      .slice(neighborsSeen)
      .find((line) => line.includes(`${ADDRESS} dev eth0 lladdr`) && !line.includes(before)),
  );
  const added = await waitFor('the address to move', () =>
    cluster.watch.events.slice(addressesSeen).find((event) => event.includes(`${ADDRESS} +`)),
  );
  // Both events start with a timestamp. Polling instead would miss their order if this process stalls.
  expect(diverted.slice(1) < added, `${diverted}, ${added}`).toBe(true);
  expect((await end()).broken).toEqual({});
});
