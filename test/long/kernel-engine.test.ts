/**
 * The kernel engine on machines of their own (network namespaces): connections go on when the balancer that carries them is gone, and
 * while backends come and go.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canMakeNetworks, holdStreams, type Machine, run, streamAgent } from '../harness/lan.ts';
import { flotilla } from '../harness/process.ts';
import { SteeredCluster } from '../harness/steered-cluster.ts';

const V4 = '10.77.0.100';
const V6 = 'fd77::100';
const PORT = 5432;
const BACKENDS = ['b1', 'b2', 'b3'] as const;
const STREAMS = 30;
const DOWNLOADS = 6;
/** With room for a busy machine: TCP repeats what got lost after 0.2, 0.6, 1.4 and 3 s. `bench/kernel-engine.ts` measures it. */
const SILENCE_MAX_MS = 4_500;

const steering = {
  // A commit of a busy machine can be so late that a node stands in without need, and counts packets that the test expects elsewhere.
  leaseMs: 2_000,
  addresses: [
    { name: 'db', address: `${V4}/24` },
    { name: 'db-v6', address: `${V6}/64` },
  ],
};

const isPossible = canMakeNetworks();
if (!isPossible) console.log('no root or no nftables here: the kernel engine is left out');

describe.skipIf(!isPossible)('connections through the kernel engine', () => {
  let cluster: SteeredCluster;
  const servers = new Map<string, ChildProcess>();

  beforeAll(async () => {
    cluster = new SteeredCluster([V4, V6], () => ({ FLOTILLA_DEBUG: 'diverge' }), BACKENDS);
    for (const name of BACKENDS) {
      const { within } = cluster.lan.machine(name);
      const { code, stderr } = await flotilla(['backend-setup', '--apply', V4, V6], { within });
      if (code !== 0) throw new Error(stderr);
      await serve(name);
    }
    const addresses = BACKENDS.flatMap((name) => {
      const { address } = cluster.lan.machine(name);
      const v6 = `[fd77::${address.split('.')[3]}]`;
      return [
        { id: name, address: `${address}:${PORT}` },
        { id: `${name}-v6`, address: `${v6}:${PORT}` },
      ];
    });
    const health = { protocol: 'tcp', intervalMs: 300, timeoutMs: 300 };
    await cluster.start(steering, {
      listeners: ['tcp', 'udp'].map((protocol) => ({
        name: protocol,
        port: PORT,
        protocol,
        engine: protocol === 'tcp' ? 'auto' : 'kernel',
        routes: [{ pool: 'db' }],
      })),
      pools: [{ name: 'db', health, backends: addresses }],
    });
  });
  afterAll(() => cluster?.remove());

  async function serve(name: string): Promise<void> {
    const server = streamAgent(cluster.lan.machine(name), ['serve', String(PORT), V4, V6]);
    servers.set(name, server);
    await once(server, 'message');
  }

  /** Echoes over TCP and UDP, and downloads, by both addresses; answers what broke, and the longest silence. */
  async function open(): Promise<() => Promise<{ broken: Record<string, number>; opened: number; silenceMs: number }>> {
    const client = cluster.lan.machine('client');
    const all = [V4, V6].flatMap((host) => [
      { host, port: PORT, count: STREAMS },
      { host, port: PORT, count: DOWNLOADS, kind: 'download' as const },
      { host, port: PORT, count: DOWNLOADS, kind: 'udp' as const },
    ]);
    const ends = await Promise.all(all.map((streams) => holdStreams(client, streams)));
    return async () => {
      const reports = await Promise.all(ends.map((end) => end()));
      const broken: Record<string, number> = {};
      for (const [reason, count] of reports.flatMap((one) => Object.entries(one.broken)))
        broken[reason] = (broken[reason] ?? 0) + count;
      const opened = reports.reduce((sum, one) => sum + one.opened, 0);
      return { broken, opened, silenceMs: Math.max(...reports.map((one) => one.silenceMs)) };
    };
  }
  const opened = 2 * (STREAMS + 2 * DOWNLOADS);

  async function moved(from: string): Promise<void> {
    const isElsewhere = (address: string): boolean => cluster.watch.holders(address).some((name) => name !== from);
    await waitFor(`the addresses on other nodes than ${from}`, () => isElsewhere(V4) && isElsewhere(V6), {
      timeoutMs: 20_000,
    });
  }

  it('go on when the process of a balancer is killed', async () => {
    const end = await open();
    for (const address of [V4, V6]) {
      const holder = await cluster.holder(address);
      await cluster.node(holder).end('SIGKILL');
      await moved(holder);
      cluster.node(holder).start();
      await cluster.settled();
    }
    const report = await end();
    console.log(`killed: longest silence ${report.silenceMs} ms`);
    expect(report).toMatchObject({ opened, broken: {} });
    expect(report.silenceMs).toBeLessThan(SILENCE_MAX_MS);
  });

  it('go on when the machine of a balancer loses its power', async () => {
    const end = await open();
    const holder = await cluster.holder(V4);
    const { namespace } = cluster.lan.machine('client');
    const sentTo = () => /lladdr (\S+)/.exec(run('ip', ['-n', namespace, 'neighbor', 'show', V4]))?.[1];
    const before = sentTo();
    cluster.lan.plug(holder, false);
    cluster.node(holder).signal('SIGKILL');
    await waitFor('the client to send to another node', () => sentTo() !== before);
    const heirs = cluster.watch.holders(V4).filter((name) => name !== holder);
    await moved(holder);
    const report = await end();
    console.log(`without power: longest silence ${report.silenceMs} ms`);
    cluster.lan.plug(holder, true);
    await cluster.node(holder).waitForEnd();
    cluster.node(holder).start();
    await cluster.settled();
    expect(heirs, 'a node stands in before any may take the address').toEqual([]);
    expect(report).toMatchObject({ opened, broken: {} });
    expect(report.silenceMs).toBeLessThan(SILENCE_MAX_MS);
  });

  /** Both families of a machine. */
  async function change(name: string, state: 'enabled' | 'draining' | 'maintenance', via = 'n1'): Promise<void> {
    for (const id of [name, `${name}-v6`]) {
      const url = cluster.api(via, `/v1/pools/db/backends/${id}`);
      const isDone = async () => (await cluster.client.call('PATCH', url, { state })).status === 200;
      await waitFor(`${id} to be ${state}`, isDone, { timeoutMs: 20_000 });
    }
  }

  it('begin on the node itself that has the address, through its proxy', async () => {
    const own = cluster.lan.machine(await cluster.holder(V4));
    const end = await holdStreams(own, { host: V4, port: PORT, count: 1 });
    expect(await end()).toMatchObject({ opened: 1, broken: {} });
  });

  it('are counted, and leave a drained backend when its maintenance begins', async () => {
    const client = cluster.lan.machine('client');
    const on = ({ within }: Machine, ...command: readonly string[]): string =>
      run(within[0] ?? '', [...within.slice(1), ...command]);
    const rules = [`tcp dport ${PORT} tcp flags syn counter`, `tcp dport ${PORT} counter`];
    const chain = ['add chain ip sent out { type filter hook output priority 0; }'];
    const lines = rules.map((rule) => `add rule ip sent out ip daddr ${V4} ${rule}`);
    on(client, 'nft', ['add table ip sent', ...chain, ...lines].join('\n'));
    /** As the client's own kernel has it: first packets, which can be sent twice, and all bytes. */
    const sent = (): readonly (number | undefined)[] => {
      const [first, all] = on(client, 'nft', 'list', 'table', 'ip', 'sent').matchAll(/packets (\d+) bytes (\d+)/g);
      return [Number(first?.[1]), Number(all?.[2])];
    };
    const holder = await cluster.holder(V4);
    const counted = async (): Promise<readonly number[]> => {
      const { body } = await cluster.client.call('GET', cluster.api(holder, '/metrics'));
      return ['connections', 'bytes'].map((what) => {
        const values = String(body).matchAll(
          new RegExp(`^flotilla_kernel_${what}_total{listener="tcp",.*} (.+)$`, 'gm'),
        );
        return [...values].reduce((sum, [, value]) => sum + Number(value), 0);
      });
    };
    const before = await counted();
    const hold = () => holdStreams(client, { host: V4, port: PORT, count: STREAMS });
    await (await hold())();
    const isSame = async (): Promise<boolean> => {
      const now = await counted();
      return now.map((value, at) => value - (before[at] ?? 0)).join() === sent().join();
    };
    await waitFor('everything to be counted', isSame, { timeoutMs: 20_000, everyMs: 200 });
    const isCharted = async (): Promise<boolean> => {
      const { body } = await cluster.client.call('GET', cluster.api(holder, '/v1/series/ranking?pool=db'));
      const { items } = body as { readonly items: readonly (readonly [string, number])[] };
      return items.reduce((sum, [, traffic]) => sum + traffic, 0) >= STREAMS;
    };
    await waitFor('the charts to show it', isCharted, { timeoutMs: 20_000, everyMs: 200 });

    const end = await hold();
    const b1 = cluster.lan.machine('b1');
    const openOn = (machine: Machine): number => on(machine, 'ss', '-Htn', 'state', 'established').split(V4).length - 1;
    const own = openOn(b1);
    await change('b1', 'draining');
    await change('b1', 'maintenance');
    await waitFor('those of the backend to end', () => openOn(client) === STREAMS - own);
    const { broken } = await end();
    expect(broken).toEqual({ ECONNRESET: own });
    await change('b1', 'enabled');
  });

  it('stay with their backends while one is drained, also on a node that was started since', async () => {
    const ends = [await open()];
    await change('b1', 'draining');
    ends.push(await open());
    const holder = await cluster.holder(V4);
    const [next = '', other = ''] = [...cluster.nodes.keys()].filter((name) => name !== holder);
    await cluster.node(next).end();
    cluster.node(next).start();
    await cluster.ready();
    // So that the one that was started takes over.
    const drain = cluster.api(next, `/v1/members/${other}/drain`);
    expect(await cluster.client.call('PUT', drain, { propagationMs: 0 })).toMatchObject({ status: 200 });
    await waitFor('the addresses to leave the other one', () => !cluster.watch.holders(V6).includes(other));
    await cluster.node(holder).end('SIGKILL');
    await moved(holder);
    expect([V4, V6].flatMap((address) => cluster.watch.holders(address))).toEqual([next, next]);
    await change('b1', 'enabled', next);
    ends.push(await open());
    const reports = await Promise.all(ends.map((end) => end()));
    expect(reports.map(({ broken }) => broken)).toEqual([{}, {}, {}]);
    await cluster.client.call('DELETE', drain);
    cluster.node(holder).start();
    await cluster.settled();
  });

  it('are reset when their backend loses its power, also where the client only waits', async () => {
    const [client, b3] = [cluster.lan.machine('client'), cluster.lan.machine('b3')];
    const openOn = ({ namespace }: Machine, filter: string): number =>
      run('ss', ['-N', namespace, '-Htn', 'state', 'established', filter]).split('\n').length - 1;
    const ofBackend = () => [V4, `[${V6}]`].map((host) => openOn(b3, `src ${host}`));
    const before = ofBackend();
    const ends = await Promise.all(
      [V4, V6].map((host) => holdStreams(client, { host, port: PORT, count: STREAMS, kind: 'download' })),
    );
    const own = ofBackend().map((count, at) => count - (before[at] ?? 0));
    cluster.lan.plug('b3', false);
    await waitFor('the first of them to end', () => openOn(client, `dport = ${PORT}`) < 2 * STREAMS, {
      timeoutMs: 20_000,
    });
    const reports = await Promise.all(ends.map((end) => end()));
    cluster.lan.plug('b3', true);
    await waitFor('another verdict', async () => (await downCount('b3')) === 0, { timeoutMs: 20_000 });
    expect(reports.map(({ broken }) => broken)).toEqual(own.map((count) => ({ ECONNRESET: count })));
  });

  /** Of both families of a machine. */
  async function downCount(name: string): Promise<number> {
    const { body } = await cluster.client.call('GET', cluster.api('n1', '/v1/health'));
    const { items } = body as { readonly items: readonly { backend: string; verdict: string }[] };
    return items.filter(({ backend, verdict }) => backend.startsWith(name) && verdict === 'down').length;
  }

  it('break with their own backend only, and begin with the others', async () => {
    const end = await open();
    servers.get('b2')?.kill('SIGKILL');
    const isDown = async (): Promise<boolean> => (await downCount('b2')) === 2;
    await waitFor('the verdict', isDown, { timeoutMs: 20_000 });
    const endOthers = await open();
    await serve('b2');
    await waitFor('another verdict', async () => !(await isDown()), { timeoutMs: 20_000 });
    const { broken } = await end();
    const count = Object.values(broken).reduce((sum, one) => sum + Number(one), 0);
    // A third of them, as the hash will have it.
    expect(count).toBeGreaterThan(opened / 6);
    expect(count).toBeLessThan(opened / 2);
    expect(await endOthers()).toMatchObject({ opened, broken: {} });
  });

  it('go on when their node is fenced, which gives up its addresses and then its rules', async () => {
    const end = await open();
    const holder = await cluster.holder(V4);
    const { namespace } = cluster.lan.machine(holder);
    const hasRules = (): boolean =>
      run('ip', ['netns', 'exec', namespace, 'nft', 'list', 'tables']).includes('_kernel');
    expect(hasRules()).toBe(true);
    cluster.node(holder).signal('SIGUSR2');
    await waitFor('the rules to go', () => !hasRules());
    expect([V4, V6].flatMap((address) => cluster.watch.holders(address))).not.toContain(holder);
    expect(await end()).toMatchObject({ opened, broken: {} });
  });
});

describe.skipIf(!isPossible)('connections whose answers pass a gateway', () => {
  /** By family: what clients ask for, in a network that backends reach through the nodes only, and what their answers pass. */
  const PLACES = [
    { name: 'db', outer: '10.78.0.100/24', inner: '10.77.0.101/24', port: PORT },
    { name: 'db-v6', outer: 'fd78::100/64', inner: 'fd77::101/64', port: PORT + 1 },
  ];
  const BACKEND_PORT = 9000;
  const hostOf = (address: string): string => address.split('/')[0] ?? '';
  let cluster: SteeredCluster;

  beforeAll(async () => {
    cluster = new SteeredCluster(
      PLACES.flatMap(({ outer, inner }) => [hostOf(outer), hostOf(inner)]),
      () => ({}),
      BACKENDS,
    );
    const on = (name: string, command: string): string => {
      const [program, ...args] = [...cluster.lan.machine(name).within, 'sh', '-ec', command];
      return run(program, args);
    };
    const numberOf = (name: string): string => cluster.lan.machine(name).address.split('.')[3] ?? '';
    for (const name of ['client', ...cluster.nodes.keys()]) {
      const last = numberOf(name);
      on(name, `ip addr add 10.78.0.${last}/24 dev eth0; ip addr add fd78::${last}/64 dev eth0 nodad`);
    }
    for (const name of cluster.nodes.keys())
      on(
        name,
        'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0',
      );
    for (const name of BACKENDS) {
      // Both networks are on one cable, which nodes tell; their IPv6 cannot be told not to.
      on(name, 'sysctl -qw net.ipv6.conf.eth0.accept_redirects=0');
      on(
        name,
        PLACES.map(({ outer, inner }) => `ip route add ${outer.replace('100', '0')} via ${hostOf(inner)}`).join(';'),
      );
      await once(streamAgent(cluster.lan.machine(name), ['serve', String(BACKEND_PORT)]), 'message');
    }
    const backends = BACKENDS.flatMap((id) => [
      { id, address: `${cluster.lan.machine(id).address}:${BACKEND_PORT}` },
      { id: `${id}-v6`, address: `[fd77::${numberOf(id)}]:${BACKEND_PORT}` },
    ]);
    await cluster.start(
      {
        addresses: PLACES.flatMap(({ name, outer, inner }) => [
          { name, address: outer },
          { name: `${name}-inner`, address: inner },
        ]),
      },
      {
        listeners: PLACES.map(({ name, port }) => ({
          name,
          port,
          protocol: 'tcp',
          engine: 'kernel',
          gateway: `${name}-inner`,
          routes: [{ pool: 'db' }],
        })),
        pools: [{ name: 'db', health: { protocol: 'tcp' }, backends }],
      },
    );
  });
  afterAll(() => cluster?.remove());

  it('go on when the nodes of either address are killed', async () => {
    const client = cluster.lan.machine('client');
    const ends = await Promise.all(
      PLACES.map(({ outer, port }) => holdStreams(client, { host: hostOf(outer), port, count: STREAMS })),
    );
    for (const address of ['10.78.0.100', 'fd77::101']) {
      const holder = await cluster.holder(address);
      await cluster.node(holder).end('SIGKILL');
      const isElsewhere = (): boolean => cluster.watch.holders(address).some((name) => name !== holder);
      await waitFor(`${address} on another node`, isElsewhere, { timeoutMs: 20_000 });
      cluster.node(holder).start();
      await cluster.settled();
    }
    for (const end of ends) {
      const report = await end();
      console.log(`through a gateway: longest silence ${report.silenceMs} ms`);
      expect(report).toMatchObject({ opened: STREAMS, broken: {} });
      expect(report.silenceMs).toBeLessThan(SILENCE_MAX_MS);
    }
  });
});
