/**
 * Tests three nodes managed by a real Pacemaker, set up as in docs/pacemaker.md: standby without failed requests,
 * restart of a killed node, and an address configured in both Pacemaker and Flotilla.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { canMakeNetworks } from '../harness/lan.ts';
import { Pacemaker } from '../harness/pacemaker.ts';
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
  let cluster: Cluster;
  let pacemaker: Pacemaker;
  beforeAll(async () => {
    cluster = await Cluster.prepare({ network: 'lan', addresses: [WEB, BOTH] });
    pacemaker = new Pacemaker(cluster);
    await pacemaker.start(CONFIGURATION);
    await Promise.all(['n1', 'n2', 'n3'].map((name) => pacemaker.runDocumented(name, 'install ')));
    await pacemaker.runDocumented('n1', 'pcs property');
    await pacemaker.allReady();
    await pacemaker.heldBy('n2', WEB);
  });
  afterEach(() => pacemaker.collectLogs());
  afterAll(async () => {
    await pacemaker?.collectLogs();
    await cluster?.[Symbol.asyncDispose]();
  });

  async function standByWithoutFailedRequests(): Promise<void> {
    const drain = '/v1/members/n2/drain';
    const pid = await pacemaker.pid('n2');
    await cluster.client.startTraffic(`http://${WEB}/`);
    await pacemaker.on('n1', 'pcs node standby n2');
    await pacemaker.until('the address to leave n2', () => !cluster.watch.holders(WEB).includes('n2'));
    expect(await pacemaker.pid('n2')).toBe(pid);
    await pacemaker.until('the node to end', async () => (await pacemaker.pid('n2')) === '');
    expect(await pacemaker.get(drain)).toMatch(/"phase":"drained".*"reason":"stopped by Pacemaker"/);
    await pacemaker.on('n1', 'pcs node unstandby n2');
    await pacemaker.heldBy('n2', WEB);
    expect(await pacemaker.get(drain)).toBe('');
    const { answered, failed, failures } = await cluster.client.stopTraffic();
    expect(failed, [...cluster.watch.events, ...failures].join('\n')).toEqual({});
    expect(answered).toBeGreaterThan(0);
    expect(cluster.watch.overlaps).toEqual([]);
  }

  async function restartKilledNode(): Promise<void> {
    const pid = await pacemaker.pid('n2');
    await pacemaker.on('n2', `kill -9 ${pid}`);
    await pacemaker.until('another process', async () => !['', pid].includes(await pacemaker.pid('n2')));
    await pacemaker.allReady();
    await pacemaker.heldBy('n2', WEB);
  }

  /** Flotilla takes the address back when the Pacemaker resource is deleted. */
  async function yieldAddressToPacemaker(): Promise<void> {
    await pacemaker.heldBy('n3', BOTH);
    await pacemaker.runDocumented('n1', 'pcs resource create web-ip');
    await pacemaker.on('n1', 'pcs constraint location web-ip prefers n1');
    const reason = 'another program has it on the machine of n1';
    await pacemaker.until('Flotilla to report the conflict', async () =>
      (await pacemaker.get('/v1/steering')).includes(reason),
    );
    await pacemaker.heldBy('n1', BOTH);
    await pacemaker.on('n1', 'pcs resource delete web-ip');
    await pacemaker.heldBy('n3', BOTH);
  }

  it('puts a node into standby and back, restarts it after a kill, and yields an address to Pacemaker', async () => {
    await standByWithoutFailedRequests();
    // These steps mostly wait for timers, and use different nodes and addresses.
    await Promise.all([restartKilledNode(), yieldAddressToPacemaker()]);
  });
});
