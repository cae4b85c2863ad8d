/**
 * Tests three nodes managed by a real Pacemaker, set up as in docs/pacemaker.md: standby without failed requests,
 * restart of a killed node, and an address configured in both Pacemaker and Flotilla.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { canMakeNetworks } from '../harness/lan.ts';
import { PacemakerCluster } from '../harness/pacemaker-cluster.ts';
import { has } from '../interop/tools.ts';

const WEB = '10.77.0.100';
/** The address that docs/pacemaker.md assigns to Pacemaker. */
const BOTH = '10.77.0.110';
const CONFIGURATION = {
  listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [{ redirect: { path: '/there' } }] }],
  // Leaves time to check that the process is still running after the address has moved.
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
if (!isPossible) console.log('skipping the Pacemaker cluster tests: they require root, nftables and Pacemaker');

describe.skipIf(!isPossible)('nodes managed by Pacemaker', () => {
  let cluster: PacemakerCluster;
  beforeAll(async () => {
    cluster = new PacemakerCluster([WEB, BOTH]);
    await cluster.start(CONFIGURATION);
    await Promise.all(['n1', 'n2', 'n3'].map((name) => cluster.runDocumented(name, 'install ')));
    await cluster.runDocumented('n1', 'pcs property');
    await cluster.allReady();
    await cluster.heldBy('n2', WEB);
  });
  afterEach(() => cluster.collectLogs());
  afterAll(() => cluster?.remove());

  async function standByWithoutFailedRequests(): Promise<void> {
    const drain = '/v1/members/n2/drain';
    const pid = await cluster.pid('n2');
    await cluster.client.startTraffic(`http://${WEB}/`);
    await cluster.on('n1', 'pcs node standby n2');
    await cluster.until('the address to leave n2', () => !cluster.watch.holders(WEB).includes('n2'));
    expect(await cluster.pid('n2')).toBe(pid);
    await cluster.until('the node to end', async () => (await cluster.pid('n2')) === '');
    expect(await cluster.get(drain)).toMatch(/"phase":"drained".*"reason":"stopped by Pacemaker"/);
    await cluster.on('n1', 'pcs node unstandby n2');
    await cluster.heldBy('n2', WEB);
    expect(await cluster.get(drain)).toBe('');
    const { answered, failed, failures } = await cluster.client.stopTraffic();
    expect(failed, [...cluster.watch.events, ...failures].join('\n')).toEqual({});
    expect(answered).toBeGreaterThan(0);
    expect(cluster.watch.overlaps).toEqual([]);
  }

  async function restartKilledNode(): Promise<void> {
    const pid = await cluster.pid('n2');
    await cluster.on('n2', `kill -9 ${pid}`);
    await cluster.until('another process', async () => !['', pid].includes(await cluster.pid('n2')));
    await cluster.allReady();
    await cluster.heldBy('n2', WEB);
  }

  /** Flotilla takes the address back when the Pacemaker resource is deleted. */
  async function yieldAddressToPacemaker(): Promise<void> {
    await cluster.heldBy('n3', BOTH);
    await cluster.runDocumented('n1', 'pcs resource create web-ip');
    await cluster.on('n1', 'pcs constraint location web-ip prefers n1');
    const reason = 'another program has it on the machine of n1';
    await cluster.until('Flotilla to report the conflict', async () =>
      (await cluster.get('/v1/steering')).includes(reason),
    );
    await cluster.heldBy('n1', BOTH);
    await cluster.on('n1', 'pcs resource delete web-ip');
    await cluster.heldBy('n3', BOTH);
  }

  it('puts a node into standby and back, restarts it after a kill, and yields an address to Pacemaker', async () => {
    await standByWithoutFailedRequests();
    // These steps mostly wait for timers, and use different nodes and addresses.
    await Promise.all([restartKilledNode(), yieldAddressToPacemaker()]);
  });
});
