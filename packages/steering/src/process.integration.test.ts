/**
 * Tests leases in the steering agent: an address is on an interface only while its lease lasts,
 * and is announced in time.
 */
import { waitFor } from '@flotilla/shared/testing';
import { ORPHAN_TOKEN } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { ANNOUNCE_AFTER_MS, ANNOUNCE_EVERY_MS } from './addresses/limits.ts';
import { isPossible, poll, TestLan } from './testing/machine.ts';
import { held, SteeringProcess } from './testing/steering-process.ts';

const [V4, V6] = [held('10.0.0.100/24'), held('fd00::101/64')];
const BEFORE_ROUTINE = { timeoutMs: ANNOUNCE_EVERY_MS / 2 };
/** Returns a command prefix that runs a program unprivileged with these capabilities, like the systemd service. */
const asService = (capabilities: string): string[] =>
  `setpriv --reuid 65534 --regid 65534 --clear-groups --no-new-privs --inh-caps ${capabilities} --ambient-caps ${capabilities}`.split(
    ' ',
  );

function start(prefix: readonly string[] = []) {
  const lan = new TestLan();
  const [machine, neighbor] = [lan.add(), lan.add()];
  return { machine, neighbor, steering: new SteeringProcess(machine, { prefix }) };
}

describe.skipIf(!isPossible)('the steering process', () => {
  it('never adds an address again under a lease that was returned', async () => {
    const { machine, steering } = start();
    await steering.hold(V4);
    steering.want({ ...V4, task: 'yield' });
    await waitFor('the release', () => steering.released.has(V4.token));
    expect(steering.released.get(V4.token)).toEqual({ mac: machine.mac(), wasPresent: false });
    steering.received.length = 0;
    steering.want(V4);
    await waitFor('repeated releases', () => steering.received.filter(({ type }) => type === 'released').length > 3);
    expect(machine.has('10.0.0.100')).toBe(false);
    steering.want({ ...V4, token: 200 });
    await poll('the address with another lease', () => machine.has('10.0.0.100'));
  });

  it('loses addresses while the agent is paused, and does not restore them with the expired lease', async () => {
    const { machine, steering } = start();
    await steering.hold(V4, V6);
    const late = [held('10.0.0.102/24'), held('fd00::103/64')];
    steering.isRenewing = false;
    steering.want(V4, V6, ...late);
    await poll('the addresses with a short lease', () => {
      steering.renew(2_500, late);
      return machine.has('10.0.0.102') && machine.has('fd00::103');
    });
    steering.child.kill('SIGSTOP');
    steering.renew(1_400, late);
    const leaseEndMs = performance.now() + 2_500;
    await poll('the kernel to remove them', () => !machine.has('10.0.0.102') && !machine.has('fd00::103'));
    // The lifetime ends before the lease, and the agent may restore an address in between.
    await waitFor('the lease to end', () => performance.now() > leaseEndMs);
    steering.child.kill('SIGCONT');
    await waitFor(
      'the report',
      () => steering.status?.addresses.map((address) => address.held).join() === 'true,true,false,false',
    );
    expect(machine.addresses().filter((ip) => /10[23]$/.test(ip))).toEqual([]);
  });

  it('holds and releases 256 addresses, answers no ARP for released ones, and leaves nothing behind', async () => {
    const { machine, steering } = start();
    steering.checksReleases = false;
    machine.sh('ip addr add 10.5.0.1/16 dev eth0');
    const many = Array.from({ length: 256 }, (_, at) => held(`10.5.1.${at}/16`, { token: 1 + at }));
    await steering.hold(...many);
    expect(machine.addresses().filter((ip) => ip.startsWith('10.5.1.'))).toHaveLength(many.length);
    const python = machine.python();
    await python("serve('n1')");
    await python("(open := dial('10.5.1.255'))");
    steering.want(...many.map((address) => ({ ...address, task: 'yield' as const })));
    await waitFor('the releases', () => steering.released.size === many.length);
    await poll('the ARP rule', () => machine.sh('nft list table arp flotilla_n1').includes('10.5.1.255 drop'));
    await steering.stop();
    expect(machine.leftovers()).toEqual([]);
  });

  it('keeps no route to a released address if nft is missing, because it would answer ARP for it', async () => {
    const { machine, steering } = start(['env', 'PATH=/nowhere']);
    await steering.hold(V4);
    steering.want({ ...V4, task: 'yield' });
    await waitFor('the release', () => steering.released.has(V4.token));
    expect(machine.leftovers()).toEqual([]);
    const error = 'connections break when an address moves: the program nft is missing (package nftables)';
    await waitFor('the reason', () => steering.status?.faults.join() === error);
  });

  it('updates the caches of neighbors as an unprivileged service, and reports missing capabilities', async () => {
    const { machine, neighbor, steering } = start(asService('+net_admin,+net_raw'));
    neighbor.sh(
      'for ip in 10.0.0.100 fd00::101; do ip neighbor add $ip lladdr 02:00:00:00:00:01 dev eth0 nud stale; done',
    );
    await steering.hold(V4, V6);
    const cached = () => neighbor.sh('ip neighbor show 10.0.0.100; ip neighbor show fd00::101').match(/lladdr \S+/g);
    await poll('the new MAC address', () => cached()?.join() === `lladdr ${machine.mac()},lladdr ${machine.mac()}`);
    expect(steering.status?.faults).toEqual([]);
    const without = new SteeringProcess(neighbor, { prefix: asService('-all') });
    without.want(held('10.0.0.102/24'));
    expect((await waitFor('its status', () => without.status)).faults).toEqual([
      'cannot set addresses: the capability CAP_NET_ADMIN is missing',
      'clients are not told when an address moves: the capability CAP_NET_RAW is missing',
    ]);
  });

  it('announces held addresses after a partition, but not those with an expired lease', async () => {
    const { machine, neighbor, steering } = start();
    const [lostAnnouncements, keptAnnouncements] = [
      neighbor.countAnnouncements('10.0.0.100'),
      neighbor.countAnnouncements('fd00::101'),
    ];
    steering.isRenewing = false;
    steering.want(V4, V6);
    await poll('the first announcements', () => {
      steering.renew(2_500, [V4]);
      steering.renew(50_000, [V6]);
      return lostAnnouncements() > 0 && keptAnnouncements() >= ANNOUNCE_AFTER_MS.length;
    });
    await poll('the end of the lease', () => !machine.has('10.0.0.100'));
    const before = { lost: lostAnnouncements(), kept: keptAnnouncements() };
    steering.update({ peers: [{ id: 'n2', url: 'http://10.0.0.2:7400' }] });
    await poll('another announcement', () => keptAnnouncements() > before.kept, BEFORE_ROUTINE);
    expect(lostAnnouncements()).toBe(before.lost);
  });

  it('announces an address again after a renewal so late that another node may have taken over early', async () => {
    const { neighbor, steering } = start();
    const announced = neighbor.countAnnouncements('10.0.0.100');
    await steering.hold(V4);
    await poll('the first announcements', () => announced() >= ANNOUNCE_AFTER_MS.length);
    const before = announced();
    steering.isRenewing = false;
    // The first lease keeps the address in place: one that is added again is announced anyway.
    steering.want({ ...V4, name: 'next', token: 200 });
    await waitFor('the new view', () => steering.status?.addresses[0]?.name === 'next');
    steering.renew(400);
    steering.renew(50_000);
    await poll('more announcements', () => announced() > before, BEFORE_ROUTINE);
  });

  it('takes an address without a lease only if no other machine answers for it', async () => {
    const { machine, neighbor, steering } = start();
    neighbor.sh('ip addr add 10.0.0.100/24 dev eth0; ip addr add fd00::101/64 dev eth0');
    // Test machines have no duplicate address detection, so the agent must probe both addresses itself.
    steering.want(...[V4, V6].map((address) => ({ ...address, token: ORPHAN_TOKEN, isOrphan: true })));
    await waitFor('the conflict', () => steering.status?.addresses[0]?.fault === 'another machine answers on it');
    expect([machine.has('10.0.0.100'), machine.has('fd00::101')]).toEqual([false, false]);
    await waitFor('the IPv6 conflict', () => steering.status?.addresses[1]?.fault === 'another machine answers on it');
    neighbor.sh('ip addr del 10.0.0.100/24 dev eth0; ip addr del fd00::101/64 dev eth0');
    await poll('the addresses', () => machine.has('10.0.0.100') && machine.has('fd00::101'));
  });

  it('keeps addresses after losing quorum, until another node announces them', async () => {
    const { machine, neighbor, steering } = start();
    await steering.hold(V4, V6);
    steering.received.length = 0;
    steering.want(...[V4, V6].map((address) => ({ ...address, name: 'orphan', token: ORPHAN_TOKEN, isOrphan: true })));
    expect((await waitFor('the report', () => steering.status)).addresses).toMatchObject([
      { held: true },
      { held: true },
    ]);
    await new SteeringProcess(neighbor, { node: 'n2' }).hold(V4, V6);
    await poll('the addresses to go', () => !machine.has('10.0.0.100') && !machine.has('fd00::101'));
  });

  it('adopts the addresses of a previous agent process, and removes those no longer assigned', async () => {
    const { machine, steering } = start();
    await steering.hold(V4, V6);
    await steering.kill();
    const next = new SteeringProcess(machine);
    next.isRenewing = false;
    next.want(V4, { ...V6, task: 'none', token: 0 });
    const status = await waitFor('its status', () => next.status);
    expect(status.addresses).toMatchObject([
      { held: true, foreign: false },
      { held: false, foreign: false },
    ]);
    expect([machine.has('10.0.0.100'), machine.has('fd00::101')]).toEqual([true, false]);
  });
});
