/**
 * Pacemaker runs the nodes of three machines, set up by the commands of docs/pacemaker.md. One goes into standby and back without a
 * request that fails, a killed node is started again, and an address that Pacemaker and Flotilla were both given ends up with one owner.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { canMakeNetworks } from '../harness/lan.ts';
import { PacemakerCluster } from '../harness/pacemaker-cluster.ts';
import { has } from '../strangers/tools.ts';

const WEB = '10.77.0.100';
/** The one that docs/pacemaker.md gives to Pacemaker. */
const BOTH = '10.77.0.110';
const CONFIGURATION = {
  listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [{ redirect: { path: '/there' } }] }],
  // Time for the test to see that the process still runs after the address has left it.
  settings: { drainPropagationMs: 6_000 },
  steering: {
    // With the default lease, a saturated machine renews too late, and the address moves without a handover.
    leaseMs: 6_000,
    addresses: [
      { name: 'web', address: `${WEB}/24`, prefer: ['n2'] },
      { name: 'both', address: `${BOTH}/24`, prefer: ['n3'] },
    ],
  },
};
const PROGRAMS = ['pcs', 'corosync', 'pacemakerd', 'crm_mon', 'ocf-tester', 'curl'];
const isPossible = canMakeNetworks() && PROGRAMS.every((program) => has(program));
if (!isPossible) console.log('no root, no nftables or no Pacemaker here: nodes that Pacemaker runs are left out');

describe.skipIf(!isPossible)('nodes that Pacemaker runs', () => {
  let cluster: PacemakerCluster;
  beforeAll(async () => {
    cluster = new PacemakerCluster([WEB, BOTH]);
    await cluster.start(CONFIGURATION);
    await Promise.all(['n1', 'n2', 'n3'].map((name) => cluster.follow(name, 'install ')));
    await cluster.follow('n1', 'pcs property');
    await cluster.allReady();
    await cluster.heldBy('n2', WEB);
  });
  afterEach(() => cluster.collectLogs());
  afterAll(() => cluster?.remove());

  it('leave in order and return, without a request that fails', async () => {
    const drain = '/v1/members/n2/drain';
    const pid = await cluster.pid('n2');
    await cluster.client.startTraffic(`http://${WEB}/`);
    await cluster.on('n1', 'pcs node standby n2');
    await cluster.until('clients to be led elsewhere', () => !cluster.watch.holders(WEB).includes('n2'));
    expect(await cluster.pid('n2')).toBe(pid);
    await cluster.until('the node to end', async () => (await cluster.pid('n2')) === '');
    expect(await cluster.ask(drain)).toMatch(/"phase":"drained".*"reason":"stopped by Pacemaker"/);
    await cluster.on('n1', 'pcs node unstandby n2');
    await cluster.heldBy('n2', WEB);
    expect(await cluster.ask(drain)).toBe('');
    const { answered, failed, failures } = await cluster.client.stopTraffic();
    expect(failed, [...cluster.watch.events, ...failures].join('\n')).toEqual({});
    expect(answered).toBeGreaterThan(500);
    expect(cluster.watch.overlaps).toEqual([]);
  });

  it('are started again when they are killed', async () => {
    const pid = await cluster.pid('n3');
    await cluster.on('n3', `kill -9 ${pid}`);
    await cluster.until('another process', async () => !['', pid].includes(await cluster.pid('n3')));
    await cluster.allReady();
    await cluster.heldBy('n3', BOTH);
  });

  it('leave an address to Pacemaker that both were given, and take it when Pacemaker has it no more', async () => {
    await cluster.follow('n1', 'pcs resource create web-ip');
    await cluster.on('n1', 'pcs constraint location web-ip prefers n1');
    const why = 'another program has it on the machine of n1';
    await cluster.until('Flotilla to say so', async () => (await cluster.ask('/v1/steering')).includes(why));
    await cluster.heldBy('n1', BOTH);
    await cluster.on('n1', 'pcs resource delete web-ip');
    await cluster.heldBy('n3', BOTH);
  });
});
