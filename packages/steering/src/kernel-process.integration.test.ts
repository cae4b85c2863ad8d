/** Tests the kernel engine in the steering agent: its rules must be in place whenever packets can arrive. */
import type { FlowSyncResult, KernelService } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { bucketsOf } from './kernel/buckets.ts';
import { flowKey, encodeFlowTable, decodeFlowTable } from './kernel/flow-table.ts';
import { LINGER_MS } from './kernel/limits.ts';
import { isPossible, poll, TestLan } from './testing/machine.ts';
import { testService } from './testing/service.ts';
import { held, monotonicMs, SteeringProcess } from './testing/steering-process.ts';

const WEB = held('10.0.0.100/24');
const BACKEND = {
  id: 'b1',
  ip: '10.0.0.2',
  port: 80,
  slot: 7,
  weight: 1,
  priority: 0,
  takesNew: true,
  keepsOpen: true,
};
const SERVICE = testService({ port: 80, idleMs: 60_000, backends: [BACKEND] });
const peersNamed = (...ids: string[]) => ids.map((id) => ({ id, url: 'http://10.0.0.9:7400' }));

function start(services: readonly KernelService[] = [SERVICE], prefix: readonly string[] = []) {
  const lan = new TestLan();
  const [machine, backend] = [lan.add(), lan.add()];
  const steering = new SteeringProcess(machine, { prefix });
  steering.view = { ...steering.view, services };
  const requests = () => steering.received.filter((message) => message.type === 'ask');
  const hasRules = (): boolean => machine.sh('nft list ruleset').includes('fwd ip to 10.0.0.2 device "eth0"');
  return { lan, machine, backend, steering, requests, hasRules };
}

describe.skipIf(!isPossible)('the kernel engine of the steering process', () => {
  it('loads the kernel rules before adding an address, and keeps them until it is removed', async () => {
    const { machine, steering, hasRules } = start();
    steering.want(WEB);
    // Poll often, to see the address as soon as it is added.
    await waitFor('the address', () => machine.has('10.0.0.100'));
    expect(hasRules()).toBe(true);
    // Simulate the death of the node.
    let presentMs = monotonicMs();
    steering.child.disconnect();
    const withoutRules = await poll('the kernel rules to go', () => {
      const startMs = monotonicMs();
      const text = machine.sh('nft list tables; ip -o addr');
      if (text.includes('10.0.0.100')) presentMs = startMs;
      return text.includes('flotilla_n1_kernel') ? null : text;
    });
    expect(withoutRules).not.toContain('10.0.0.100');
    // A stall can hide the state with only the rules, but it can only lengthen this time.
    expect(monotonicMs() - presentMs, 'the rules outlive the address').toBeGreaterThanOrEqual(LINGER_MS);
    await poll('the rules to go', () => machine.leftovers().length === 0);
  });

  it('takes over early without adding the address or resetting connections, and ignores expired requests', async () => {
    const { machine, backend, steering } = start();
    const [late, timely] = [{ ...WEB, task: 'none' as const, token: 0 }, held('10.0.0.101/24')];
    steering.want(late, timely);
    await poll('the address', () => machine.has('10.0.0.101'));
    const python = machine.python();
    await python("serve('n1')");
    await python("(open := dial('10.0.0.101'))");
    steering.want(late, { ...timely, task: 'yield' });
    await waitFor('the release', () => steering.released.has(101));
    const connect = () => python("dial('10.0.0.101', 81, 0.5)");
    expect(await connect()).toBe('ConnectionRefusedError');
    const [lateAnnouncements, timelyAnnouncements] = [
      backend.countAnnouncements('10.0.0.100'),
      backend.countAnnouncements('10.0.0.101'),
    ];
    steering.send({ type: 'stand-in', addresses: [late.address], untilMs: monotonicMs() });
    await poll('an announcement, and no reset', async () => {
      steering.send({ type: 'stand-in', addresses: [timely.address], untilMs: monotonicMs() + 60_000 });
      return timelyAnnouncements() > 0 && (await connect()) === 'TimeoutError';
    });
    expect([lateAnnouncements(), machine.has('10.0.0.101')]).toEqual([0, false]);
    await waitFor('resets again', async () => (await connect()) === 'ConnectionRefusedError');
  });

  it('syncs the flow table from peers before adding an address, and serves it to other peers', async () => {
    const { machine, steering, requests } = start();
    const { fresh } = bucketsOf([BACKEND], null);
    const flows = new Map(
      [40_000, 65_535].map(
        (port) => [flowKey(0xfeff_0001, port, port === 40_000 ? 0 : 0xfedc_ba98), { slot: 7, life: 30_000 }] as const,
      ),
    );
    const flowTable = encodeFlowTable(
      { fresh, previous: fresh, wasBySource: false, unchangedMs: 5_000, followedMs: 5_000 },
      flows,
    );
    const responses: Readonly<Record<string, FlowSyncResult>> = {
      n2: { ...flowTable, flows: flowTable.flows.slice(0, 9) },
      n3: flowTable,
      n4: 'silent',
      n5: 'none',
    };
    steering.update({ addresses: [WEB], peers: peersNamed(...Object.keys(responses)) });
    await waitFor('the requests', () => requests().length === 4);
    expect(machine.has('10.0.0.100')).toBe(false);
    for (const { id, node } of requests()) steering.send({ type: 'answer', id, memory: responses[node] ?? 'none' });
    await poll('the address', () => machine.has('10.0.0.100'));
    steering.send({ type: 'recall', id: 1, service: 'l_db_v4' });
    const response = await waitFor('its flows', () => steering.received.find((message) => message.type === 'recalled'));
    const known = decodeFlowTable(response.memory);
    expect(new Set(known?.flows.keys())).toEqual(new Set(flows.keys()));
    expect(known?.history.followedMs).toBeGreaterThan(5_000);
    for (const { slot, life } of known?.flows.values() ?? []) {
      expect(slot).toBe(7);
      expect(life).toBeGreaterThan(20_000);
      expect(life).toBeLessThan(31_000);
    }
  });

  it('resets no connection after a firewall flush, restores the rules, and syncs the flow table again', async () => {
    const { lan, machine, backend, steering, requests, hasRules } = start();
    const client = lan.add().python();
    backend.sh(
      'echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore; echo 2 > /proc/sys/net/ipv4/conf/all/arp_announce; ip addr add 10.0.0.100/32 dev lo',
    );
    await backend.python()("serve('b1')");
    steering.update({ addresses: [WEB], peers: peersNamed('n2') });
    await waitFor('the request', () => requests().length === 1);
    steering.send({ type: 'answer', id: 1, memory: 'silent' });
    await poll('the address', () => machine.has('10.0.0.100'));
    expect(await client("ask(open := dial('10.0.0.100'))")).toBe('b1');
    steering.child.kill('SIGSTOP');
    machine.sh('nft flush ruleset');
    await client("open.send(b'?')");
    steering.child.kill('SIGCONT');
    expect(await client('open.recv(9)')).toBe("b'b1'");
    await waitFor('another request', () => requests().length === 2);
    for (const damage of ['nft flush table netdev flotilla_n1_kernel', 'ip link del eth0']) {
      machine.sh(damage);
      if (damage.includes('eth0')) lan.connect(machine, 1, 0);
      await poll(`the rules after ${damage}`, hasRules);
      for (const { id } of requests()) steering.send({ type: 'answer', id, memory: 'none' });
      expect(await client('ask(open)'), damage).toBe('b1');
    }
  });

  it('syncs the flow table again before adding an address if the interface was down', async () => {
    const { machine, steering, requests } = start();
    steering.update({ addresses: [{ ...WEB, task: 'none', token: 0 }], peers: peersNamed('n2') });
    await waitFor('the request', () => requests().length === 1);
    steering.send({ type: 'answer', id: 1, memory: 'none' });
    for (const state of ['down', 'up']) {
      machine.sh(`ip link set eth0 ${state}`);
      await waitFor(`the link to be ${state}`, () =>
        steering.status?.services.some(({ fault }) => (fault === '') === (state === 'up')),
      );
    }
    await waitFor('another request', () => requests().length === 2);
    steering.want(WEB, held('10.0.0.101/24'));
    // An agent that did not wait for the sync would have reported the new address before this response.
    steering.send({ type: 'recall', id: 1, service: 'l_db_v4' });
    await waitFor('its response', () => steering.received.some(({ type }) => type === 'recalled'));
    expect([machine.has('10.0.0.100'), steering.status?.addresses.length]).toEqual([false, 1]);
    steering.send({ type: 'answer', id: 2, memory: 'none' });
    await poll('the address', () => machine.has('10.0.0.100'));
  });

  it('reports why the kernel engine cannot serve a listener', async () => {
    const far = { ...SERVICE, listener: 'far', engine: 'auto' as const, backends: [{ ...BACKEND, ip: '10.9.0.2' }] };
    const { steering } = start([SERVICE, far], ['env', 'PATH=/nowhere']);
    steering.want(WEB);
    await waitFor('its status', () => steering.status?.services.length === 2);
    expect(steering.status?.faults).toEqual(
      expect.arrayContaining([
        'listener db is refused: the program nft is missing (package nftables)',
        'listener far is served by the proxy, not by the kernel: backend b1 (10.9.0.2) is not in a network of this machine',
      ]),
    );
  });
});
