/** Tests short leases in the steering agent: the kernel blocks an address whose lifetime outlasts its lease. */
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isPossible, poll, TestLan, type TestMachine } from './testing/machine.ts';
import { held, SteeringProcess } from './testing/steering-process.ts';

const [V4, V6] = [held('10.0.0.100/24'), held('fd00::101/64')];
const IPS = ['10.0.0.100', 'fd00::101'];
/** Too short for a lifetime of a second, but long enough to survive stalls on a busy machine. */
const LEASE_MS = 1_250;

async function start(prefix: readonly string[] = [], leaseMs = LEASE_MS) {
  const lan = new TestLan();
  const [machine, neighbor] = [lan.add(), lan.add()];
  const steering = new SteeringProcess(machine, { prefix });
  const [server, client] = [machine.python(), neighbor.python()];
  await server("serve('n1')");
  steering.isRenewing = false;
  const renewing = setInterval(() => steering.renew(leaseMs), 50);
  onTestFinished(() => clearInterval(renewing));
  steering.update({ needsGate: true });
  const isServed = async (ip: string) => (await client(`ask(dial('${ip}', timeout=0.2))`)) === 'n1';
  return { machine, neighbor, steering, server, client, isServed, stopRenewing: () => clearInterval(renewing) };
}

/** Lets the addresses outlast the test's checks, so that only the gate can be what blocks them. */
function prolong(machine: TestMachine): void {
  for (const ip of IPS) machine.sh(`ip addr replace ${ip} dev eth0 valid_lft 60 preferred_lft 60 nodad 2>/dev/null`);
}

/** A synchronous command would hold up the renewals, and on a busy machine let the lease end. */
async function isInSet(machine: TestMachine, family: string, set: string, ip: string): Promise<boolean> {
  return (await machine.shAsync(`nft list set ${family} flotilla_n1_lease ${set} 2>/dev/null || true`)).includes(ip);
}

describe.skipIf(!isPossible)('the lease gate', () => {
  it.each([
    ['SIGSTOP', LEASE_MS],
    ['SIGKILL', LEASE_MS],
    ['SIGSTOP', 3_000],
  ] as const)('blocks packets, ARP and neighbor discovery after %s, with a lease of %i ms', async (signal, leaseMs) => {
    const { machine, neighbor, steering, client, isServed } = await start([], leaseMs);
    steering.update({ needsGate: leaseMs === LEASE_MS });
    await steering.hold(V4, V6);
    for (const ip of IPS) await waitFor(`a response from ${ip}`, () => isServed(ip));
    // A long lease does not wait until the rules are loaded.
    await poll('the gate', () => isInSet(machine, 'inet', 'guarded_ip6', 'fd00::101'));
    steering.child.kill(signal);
    prolong(machine);
    await poll('the lease to end', async () => !(await isInSet(machine, 'inet', 'leased_ip6', 'fd00::101')));
    // The neighbor still knows the MAC address, so these packets reach the machine.
    expect(await isServed('10.0.0.100')).toBe(false);
    expect(await isServed('fd00::101')).toBe(false);
    neighbor.sh('ip neighbor flush dev eth0');
    for (const ip of IPS) await client(`dial('${ip}', timeout=0.1)`);
    expect(neighbor.sh(IPS.map((ip) => `ip neighbor show ${ip}`).join(';'))).not.toContain(machine.mac());
    expect(IPS.filter((ip) => machine.has(ip))).toEqual(IPS);
  });

  it('covers the addresses again after a firewall reload, without removing them', async () => {
    const { machine, steering, isServed } = await start();
    await steering.hold(V4, V6);
    steering.received.length = 0;
    await machine.shAsync('nft flush ruleset');
    await poll('the gate for ARP', () => isInSet(machine, 'arp', 'guarded_ip', '10.0.0.100'));
    await poll('the gate for IPv6', () => isInSet(machine, 'inet', 'guarded_ip6', 'fd00::101'));
    for (const ip of IPS) await waitFor(`a response from ${ip}`, () => isServed(ip));
    const reports = steering.received.filter((message) => message.type === 'status');
    expect(reports.flatMap(({ addresses }) => addresses.filter((address) => !address.held))).toEqual([]);
  });

  it('keeps serving open connections after a planned move, and leaves no rules behind', async () => {
    const { machine, steering, client, isServed, stopRenewing } = await start();
    await steering.hold(V4);
    await waitFor('a response', () => isServed('10.0.0.100'));
    await client("(open := dial('10.0.0.100', timeout=1))");
    steering.want({ ...V4, task: 'yield' });
    await waitFor('the release', () => steering.released.has(V4.token));
    stopRenewing();
    await poll('the lease to end', async () => !(await isInSet(machine, 'inet', 'leased_ip', '10.0.0.100')));
    expect(await client('ask(open)')).toBe('n1');
    await steering.stop();
    expect(machine.leftovers()).toEqual([]);
  });

  it('holds no address without nft, and reports why', async () => {
    const { machine, steering } = await start(['env', 'PATH=']);
    steering.want(V4);
    await waitFor('the reason', () => steering.status?.addresses[0]?.fault.includes('the program nft is missing'));
    expect(steering.status?.addresses[0]).toMatchObject({ held: false, interface: null });
    expect(machine.has('10.0.0.100')).toBe(false);
  });

  it('holds no address if another rule drops the frames for the gate', async () => {
    const { machine, steering } = await start();
    machine.sh("nft 'table netdev other { chain frames { type filter hook ingress device lo priority 0; drop; }; }'");
    steering.want(V4);
    await waitFor('the reason', () => steering.status?.addresses[0]?.fault.includes('do not reach nftables'));
    expect(machine.has('10.0.0.100')).toBe(false);
  });

  it('keeps an address under the default lease if all renewals arrive too late for a whole second', async () => {
    const { machine, steering, isServed } = await start();
    steering.update({ needsGate: false });
    await steering.hold(V4);
    await waitFor('a response', () => isServed('10.0.0.100'));
    expect(await isInSet(machine, 'inet', 'guarded_ip', '10.0.0.100')).toBe(true);
  });
});
