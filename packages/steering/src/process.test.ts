/**
 * The process that holds addresses, as a node starts it, on a machine of its own (a network namespace): whatever `ip` and `nft` do, no
 * lease is given back while its address may still be on an interface.
 */
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type {
  FromSteering,
  KernelRecall,
  KernelService,
  SteeredAddress,
  SteeringView,
  ToSteering,
} from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ANNOUNCE_AGAIN_MS, ANNOUNCE_EVERY_MS } from './addresses/limits.ts';
import { bucketsOf } from './kernel/buckets.ts';
import { flowKey, packMemory, readMemory } from './kernel/memory.ts';
import { areOn, countAnnouncements, isOn, isPossible, NAMESPACE, within } from './testing/machine.ts';

const ENTRY = new URL('process.ts', import.meta.url);
if (!isPossible) console.log('no root or no nftables here: the process is not tried');

const web = (at: number, more: Partial<SteeredAddress> = {}): SteeredAddress => ({
  name: `web-${at}`,
  address: `10.0.0.${100 + at}/24`,
  mode: 'single',
  interface: null,
  task: 'hold',
  token: 100 + at,
  formerLink: null,
  isOrphan: false,
  ...more,
});

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

const FIRST_ANNOUNCEMENTS = 1 + ANNOUNCE_AGAIN_MS.length;
const BEFORE_ROUTINE = { timeoutMs: ANNOUNCE_EVERY_MS / 3 };

describe.skipIf(!isPossible)('the process beside a node', () => {
  let child: ChildProcess;
  let tools: string;
  let heard: FromSteering[];
  let view: readonly SteeredAddress[];
  let renewing: NodeJS.Timeout;
  /** Whether the address of each lease was on an interface when it was given back. */
  let returned: Map<number, boolean>;

  beforeEach(() => {
    tools = mkdtempSync(join(tmpdir(), 'flotilla-tools-'));
    execFileSync('ip', ['netns', 'add', NAMESPACE]);
    for (const [at, device] of ['eth0', 'eth1'].entries()) {
      within('ip', 'link', 'add', device, 'type', 'veth', 'peer', 'name', `far${at}`);
      within('ip', 'link', 'set', `far${at}`, 'up');
      within('ip', 'link', 'set', device, 'up');
      within('ip', 'addr', 'add', `10.0.${at}.1/24`, 'dev', device);
    }
    within('ip', 'link', 'set', 'lo', 'up');
    heard = [];
    view = services = fellows = [];
    returned = new Map();
  });

  afterEach(async () => {
    clearInterval(renewing);
    if (child.exitCode === null && child.signalCode === null) {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGKILL');
      await ended;
    }
    execFileSync('ip', ['netns', 'del', NAMESPACE]);
    rmSync(tools, { recursive: true, force: true });
  });

  function start(path = process.env['PATH'] ?? ''): void {
    child = fork(ENTRY, [], {
      execPath: 'ip',
      execArgv: ['netns', 'exec', NAMESPACE, 'env', `PATH=${path}`, process.execPath],
    });
    child.on('message', (message: FromSteering) => {
      heard.push(message);
      if (message.type !== 'released') return;
      const of = view.find(({ token }) => token === message.token);
      returned.set(message.token, of !== undefined && isOn(of.address));
    });
    renewing = setInterval(() => renew(2_500), 100);
  }

  function renew(forMs: number, some = view): void {
    send({ type: 'renewed', tokens: some.map(({ token }) => token), untilMs: nowMs() + forMs });
  }

  const send = (message: ToSteering): void => void (child.connected && child.send(message));

  let services: readonly KernelService[] = [];
  let fellows: SteeringView['fellows'] = [];

  function want(...addresses: readonly SteeredAddress[]): void {
    view = addresses;
    const place = {
      node: 'n1',
      session: 'aa',
      fellows,
      hasQuorum: true,
      ca: [],
      bgp: null,
    } satisfies Partial<SteeringView>;
    send({ type: 'view', view: { ...place, addresses, services } });
  }

  const status = () => heard.findLast((message) => message.type === 'status');

  it('never holds an address again with a lease that it gave back', async () => {
    start();
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    want(web(0, { task: 'yield' }));
    await waitFor('the lease back', () => returned.has(100));
    expect(returned.get(100)).toBe(false);
    heard = [];
    want(web(0));
    // Told again, each time that it is offered.
    await waitFor('the lease back again', () => heard.filter(({ type }) => type === 'released').length > 3);
    expect(isOn('10.0.0.100/24')).toBe(false);
    want(web(0, { token: 200 }));
    await waitFor('the address with another lease', () => isOn('10.0.0.100/24'));
  });

  it('gives no lease back while ip does not answer and the kernel still has the address', async () => {
    const stuck = join(tools, 'stuck');
    writeFileSync(join(tools, 'ip'), `#!/bin/sh\n[ -e ${stuck} ] && exec sleep 600\nexec ip-of-system "$@"\n`, {
      mode: 0o755,
    });
    symlinkSync(execFileSync('which', ['ip'], { encoding: 'utf8' }).trim(), join(tools, 'ip-of-system'));
    start(`${tools}:${process.env['PATH']}`);
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    writeFileSync(stuck, '');
    for (const pid of execFileSync('pgrep', ['-P', String(child.pid)], { encoding: 'utf8' }).split('\n'))
      if (pid !== '') process.kill(Number(pid), 'SIGSTOP');
    want(web(0, { task: 'yield' }));
    await waitFor('the lease back', () => returned.has(100));
    expect(returned.get(100)).toBe(false);
  });

  it('answers no question for any of many addresses that move at once', async () => {
    start();
    const many = Array.from({ length: 24 }, (_, at) => web(at));
    want(...many);
    await waitFor('the addresses', () => areOn(many.map(({ address }) => address)));
    want(...many.map((one) => ({ ...one, task: 'yield' as const })));
    await waitFor('the leases back', () => returned.size === many.length);
    const rules = within('nft', 'list', 'table', 'arp', 'flotilla_n1');
    for (const { address } of many) expect(rules).toContain(`${address.split('/')[0]} drop`);
  });

  it('keeps no route to an address that it gave back, where it has no rules against answering for it', async () => {
    for (const tool of ['ip', 'sh', 'perl'])
      symlinkSync(execFileSync('which', [tool], { encoding: 'utf8' }).trim(), join(tools, tool));
    start(tools);
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    want(web(0, { task: 'yield' }));
    await waitFor('the lease back', () => returned.has(100));
    expect(within('ip', 'route', 'show', 'table', 'local')).not.toContain('10.0.0.100');
  });

  it('moves an address to the interface that the configuration names now', async () => {
    start();
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    want(web(0, { interface: 'eth1' }));
    await waitFor('the address on the other interface', () => isOn('10.0.0.100/24', 'eth1'));
    expect(isOn('10.0.0.100/24')).toBe(false);
  });

  it('tells that it cannot have an address whose interface is down, or refuses it', async () => {
    start();
    within('sysctl', '-qw', 'net.ipv6.conf.eth1.disable_ipv6=1');
    want(web(0), web(1, { address: 'fd00::100/64', interface: 'eth1' }));
    const interfaceOf = (at: number) => status()?.addresses[at]?.interface;
    await waitFor('the refusal', () => status()?.addresses[1]?.fault.startsWith('refused by eth1') === true);
    expect(interfaceOf(1)).toBeNull();
    await waitFor('the address', () => isOn('10.0.0.100/24') && interfaceOf(0) === 'eth0');
    within('ip', 'link', 'set', 'eth0', 'down');
    await waitFor('the interface to be missed', () => interfaceOf(0) === null);
  });

  it('announces after a partition what it still has, and nothing whose lease is over', async () => {
    const [lost, kept] = [web(0), web(1, { address: 'fd00::100/64', interface: 'eth0' })];
    const [ofLost, ofKept] = [countAnnouncements('10.0.0.100'), countAnnouncements('fd00::100')];
    start();
    want(lost, kept);
    await waitFor('the first announcements', () => ofLost() > 0 && ofKept() > 0);
    clearInterval(renewing);
    renew(60_000, [kept]);
    renew(3_500, [lost]);
    await waitFor('the end of the lease', () => !isOn(lost.address));
    const before = { lost: ofLost(), kept: ofKept() };
    fellows = [{ id: 'n2', url: 'http://10.0.0.9:7400' }];
    want(lost, kept);
    await waitFor('another announcement', () => ofKept() > before.kept, BEFORE_ROUTINE);
    expect(ofLost()).toBe(before.lost);
  });

  it('announces an address again after a renewal so late that another node may have stood in', async () => {
    const announced = countAnnouncements('10.0.0.100');
    start();
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    clearInterval(renewing);
    // The address must stay meanwhile: one that comes back is announced anyway.
    renew(60_000);
    await waitFor('a long life', () => /valid_lft \d\dsec/.test(within('ip', 'addr', 'show', 'dev', 'eth0')));
    want(web(0, { token: 200 }));
    await waitFor('the first announcements', () => announced() === FIRST_ANNOUNCEMENTS);
    renew(400);
    renew(60_000);
    await waitFor('more announcements', () => announced() > FIRST_ANNOUNCEMENTS, BEFORE_ROUTINE);
  });

  describe('with a listener for the kernel', () => {
    const backend = {
      id: 'b1',
      ip: '10.0.0.2',
      port: 80,
      slot: 7,
      weight: 1,
      priority: 0,
      takesNew: true,
      keepsOpen: true,
    };
    const service: KernelService = {
      listener: 'db',
      engine: 'kernel',
      protocol: 'tcp',
      port: 80,
      isV6: false,
      addresses: ['10.0.0.100'],
      isRouted: false,
      isBySource: false,
      idleMs: 60_000,
      maxConnections: 0,
      maxPerBackend: 0,
      backends: [backend],
    };
    const hasRules = (): boolean => within('nft', 'list', 'tables').includes('netdev flotilla_n1_kernel');

    it('has its rules before an address comes, and until it is gone', async () => {
      services = [service];
      start();
      want(web(0));
      await waitFor('the address', () => isOn('10.0.0.100/24'));
      expect(within('nft', 'list', 'table', 'netdev', 'flotilla_n1_kernel')).toContain(
        'fwd ip to 10.0.0.2 device "eth0"',
      );
      // As when the node dies.
      child.disconnect();
      await waitFor('the address to go', () => !isOn('10.0.0.100/24'));
      expect(hasRules()).toBe(true);
      await waitFor('the rules to go', () => !hasRules());
    });

    it('stands in without taking the address or resetting connections, unless it hears of it too late', async () => {
      services = [service];
      start();
      want(web(0, { task: 'none' }), web(1));
      await waitFor('the address', () => isOn('10.0.0.101/24'));
      want(web(0, { task: 'none' }), web(1, { task: 'yield' }));
      await waitFor('the lease back', () => returned.has(101));
      const knock = () => within('bash', '-c', 'timeout 0.8 bash -c ": </dev/tcp/10.0.0.101/81" 2>&1 || true');
      expect(knock()).toContain('refused');
      const [ofLate, ofTimely] = [countAnnouncements('10.0.0.100'), countAnnouncements('10.0.0.101')];
      send({ type: 'stand-in', addresses: [web(0).address], untilMs: nowMs() });
      send({ type: 'stand-in', addresses: [web(1).address], untilMs: nowMs() + 60_000 });
      await waitFor('the announcement', () => ofTimely() > 0);
      expect(knock()).toBe('');
      expect([ofLate(), isOn('10.0.0.101/24')]).toEqual([0, false]);
      await waitFor('resets again', () => knock().includes('refused'));
    });

    it('learns which connections other nodes remember before an address comes, and tells others', async () => {
      const { fresh } = bucketsOf([backend], null);
      const flows = new Map(
        [40_000, 65_535].map((port) => [flowKey(0xfeff_0001, port), { slot: 7, life: 30_000 }] as const),
      );
      const memory = packMemory({ fresh, former: fresh, unchangedMs: 5_000, followedMs: 5_000 }, flows);
      const answers: Readonly<Record<string, KernelRecall>> = {
        n2: { ...memory, flows: memory.flows.slice(0, 9) },
        n3: memory,
        n4: 'silent',
        n5: 'none',
      };
      services = [service];
      fellows = Object.keys(answers).map((id) => ({ id, url: 'http://10.0.0.9:7400' }));
      start();
      want(web(0));
      const asked = () => heard.filter((message) => message.type === 'ask');
      await waitFor('the questions', () => asked().length === fellows.length);
      expect(isOn('10.0.0.100/24')).toBe(false);
      for (const { id, node } of asked()) send({ type: 'answer', id, memory: answers[node] ?? 'none' });
      await waitFor('the address', () => isOn('10.0.0.100/24'));
      send({ type: 'recall', id: 1, service: 'l_db_v4' });
      const told = await waitFor('what it remembers', () => heard.find((message) => message.type === 'recalled'));
      const known = readMemory(told.memory);
      expect(new Set(known?.flows.keys())).toEqual(new Set(flows.keys()));
      expect(known?.history.followedMs).toBeGreaterThan(5_000);
      for (const { slot, life } of known?.flows.values() ?? []) {
        expect(slot).toBe(7);
        expect(life).toBeGreaterThan(20_000);
        expect(life).toBeLessThan(31_000);
      }
    });

    it('puts back rules that somebody flushed, and learns anew what got lost', async () => {
      services = [service];
      fellows = [{ id: 'n2', url: 'http://10.0.0.9:7400' }];
      start();
      want(web(0));
      const asked = () => heard.filter((message) => message.type === 'ask');
      await waitFor('the question', () => asked().length === 1);
      send({ type: 'answer', id: 1, memory: 'silent' });
      await waitFor('the address', () => isOn('10.0.0.100/24'));
      within('nft', 'flush', 'ruleset');
      await waitFor('the rules again', hasRules, { timeoutMs: 20_000 });
      await waitFor('the question again', () => asked().length === 2);
    });

    it('learns anew before an address comes when its interface was down', async () => {
      services = [service];
      fellows = [{ id: 'n2', url: 'http://10.0.0.9:7400' }];
      start();
      want(web(0, { task: 'none' }));
      const asked = () => heard.filter((message) => message.type === 'ask');
      await waitFor('the question', () => asked().length === 1);
      send({ type: 'answer', id: 1, memory: 'none' });
      for (const state of ['down', 'up']) {
        within('ip', 'link', 'set', 'eth0', state);
        await waitFor(
          `the link to be seen ${state}`,
          () => (status()?.services[0]?.fault === '') === (state === 'up') && status()?.services.length === 1,
        );
      }
      await waitFor('the question again', () => asked().length === 2, { timeoutMs: 10_000 });
      want(web(0), web(1));
      // By this answer, a process that does not wait has reported the new address.
      send({ type: 'recall', id: 1, service: 'l_db_v4' });
      await waitFor('its answer', () => heard.some((message) => message.type === 'recalled'));
      expect([isOn('10.0.0.100/24'), status()?.addresses.length]).toEqual([false, 1]);
      send({ type: 'answer', id: 2, memory: 'none' });
      await waitFor('the address', () => isOn('10.0.0.100/24'));
    });

    it('says why the kernel does not serve it', async () => {
      for (const tool of ['ip', 'sh', 'perl'])
        symlinkSync(execFileSync('which', [tool], { encoding: 'utf8' }).trim(), join(tools, tool));
      services = [service, { ...service, listener: 'far', engine: 'auto', backends: [{ ...backend, ip: '10.9.0.2' }] }];
      start(tools);
      want(web(0));
      await waitFor('its status', () => status()?.services.length === 2);
      expect(status()?.faults).toEqual(
        expect.arrayContaining([
          'listener db is refused: the program nft is missing (package nftables)',
          'listener far is served by the proxy, not by the kernel: backend b1 (10.9.0.2) is not in a network of this machine',
        ]),
      );
    });
  });

  it('leaves an address to another program that has it, and takes it once that has removed it', async () => {
    within('ip', 'addr', 'add', '10.0.0.100/24', 'dev', 'eth0');
    start();
    want(web(0));
    await waitFor('the other program to be seen', () => status()?.addresses[0]?.foreign === true);
    expect(status()?.addresses[0]).toMatchObject({ held: false, interface: null });
    const shown = (): string => within('ip', '-o', 'addr', 'show', 'to', '10.0.0.100');
    expect(shown()).toContain('valid_lft forever');
    within('ip', 'addr', 'del', '10.0.0.100/24', 'dev', 'eth0');
    await waitFor('the address, with an end', () => /valid_lft \d+sec/.test(shown()));
    await waitFor('the address to be its own', () => status()?.addresses[0]?.foreign === false);
  });

  it('gives an address up that another program puts beside it', async () => {
    start();
    want(web(0));
    await waitFor('the address', () => isOn('10.0.0.100/24'));
    within('ip', 'addr', 'add', '10.0.0.100/32', 'dev', 'eth0');
    await waitFor('the address to be given up', () => !isOn('10.0.0.100/24'));
    expect(isOn('10.0.0.100/32')).toBe(true);
  });
});
