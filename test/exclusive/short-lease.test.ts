/** Tests failover with the shortest lease. Such a lease does not survive stalls, so the test needs an idle machine. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ArpWatch } from '../harness/arp-watch.ts';
import { Cluster } from '../harness/cluster.ts';
import { canMakeNetworks, run, SLOW_POLL } from '../harness/lan.ts';

const ADDRESS = '10.77.0.100';

it.skipIf(!canMakeNetworks())(
  'replaces a paused or dead leader while its address is still on its interface',
  async () => {
    await using cluster = await Cluster.prepare({ network: 'lan', addresses: [ADDRESS] });
    const arp = new ArpWatch(cluster.lan.machine('client'), ADDRESS);
    onTestFinished(() => arp.end());
    const steering = { leaseMs: 250, addresses: [{ name: 'web', address: `${ADDRESS}/24` }] };
    const listeners = [{ name: 'web', port: 80, protocol: 'http', routes: [{ respond: { status: 200 } }] }];
    await cluster.start({ steering, listeners });
    const unsafe = { steering: { ...steering, takeWithoutQuorum: true } };
    const refusal = await cluster.node('n1').call('PUT', '/v1/config', { body: unsafe });
    expect(JSON.stringify(refusal.body)).toContain('must be at least 1500 with takeWithoutQuorum');
    const doctor = await cluster.run('doctor');
    expect(doctor.stdout).toMatch(/the longest stall of the last day took \d+ ms/);

    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
      await cluster.settled();
      const holder = await cluster.watch.holder(ADDRESS);
      await cluster.makeLeader(holder);
      const { namespace } = cluster.lan.machine(holder);
      const guarded = [
        'netns',
        'exec',
        namespace,
        'nft',
        'list',
        'set',
        'arp',
        `flotilla_${holder}_lease`,
        'guarded_ip',
      ];
      await waitFor('the new lease to become short', () => run('ip', guarded).includes(ADDRESS), SLOW_POLL);
      cluster.lan.signalAll(holder, signal);
      // With this lifetime, nothing but the gate keeps the previous holder from answering.
      const lifetime = ['valid_lft', '60', 'preferred_lft', '60'];
      run('ip', ['-n', namespace, 'addr', 'replace', ADDRESS, 'dev', 'eth0', ...lifetime]);
      await waitFor('another holder', () => cluster.watch.holders(ADDRESS).some((name) => name !== holder));
      const isServed = async () => (await cluster.client.call('GET', `http://${ADDRESS}/`)).status === 200;
      await waitFor('a response', isServed, SLOW_POLL);
      expect(cluster.watch.holders(ADDRESS)).toContain(holder);
      cluster.lan.removeAddress(holder, ADDRESS);
      if (signal === 'SIGSTOP') cluster.lan.signalAll(holder, 'SIGCONT');
    }
    expect([arp.hasReplies, arp.doubleCount]).toEqual([true, 0]);
  },
);
