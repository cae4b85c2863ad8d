/**
 * Upgrades a cluster from the real code of the previous release while it holds a virtual address, serves DNS,
 * forwards connections in the kernel and holds a lock, with the built-in log and with the log in etcd.
 */
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CERTIFICATE_ONE, rounds, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { canMakeNetworks, holdStreams, SLOW_POLL, streamAgent } from '../harness/lan.ts';
import { flotilla, FlotillaProcess, REPOSITORY } from '../harness/process.ts';
import { hasRelease, CURRENT_FEATURE_LEVEL, PREVIOUS_RELEASE, releasedCode } from '../harness/released-code.ts';
import { has } from '../interop/tools.ts';
import { expectUnbroken } from './expect-unbroken.ts';

const ADDRESS = '10.77.0.100';
const KERNEL_PORT = 5432;
const BACKENDS = ['b1', 'b2'];
const NODES = ['n1', 'n2', 'n3'];
const ZONE = 'lb.example.com';
const STREAMS_COUNT = 20;
/** The scenario consists of restarts and handovers, so its traffic is dense throughout. */
const TRAFFIC_EVERY_MS = rounds(25, 5);
const LOOKUP_EVERY_MS = 500;
const LOOKUP_TRIES_COUNT = 3;
const WAIT = { ...SLOW_POLL, timeoutMs: 90_000 };

const STEERING = {
  // n1 takes the address back after each restart, so it moves between the versions in both directions.
  addresses: [{ name: 'web', address: `${ADDRESS}/24`, prefer: ['n1'] }],
  // No node fails in this test. A long lease keeps a busy machine from looking like a failure.
  leaseMs: 5_000,
  // The name resolves through sites. The other site never reports, and is drained.
  site: 'here',
  dns: {
    sites: {
      secret: 'sites',
      members: [
        { name: 'here', addresses: [ADDRESS] },
        { name: 'there', addresses: ['10.77.0.5'] },
      ],
    },
    zones: [
      {
        name: ZONE,
        records: [
          {
            name: 'www',
            sites: { policy: 'failover', pool: 'db', checkPort: 80, targets: [{ site: 'here' }, { site: 'there' }] },
          },
        ],
      },
    ],
  },
};
const LISTENERS = [
  { name: 'web', port: 80, protocol: 'http', routes: [{ redirect: { path: '/there' } }] },
  { name: 'db', port: KERNEL_PORT, protocol: 'tcp', engine: 'kernel', routes: [{ pool: 'db' }] },
];

const { commit, version } = PREVIOUS_RELEASE;
const isPossible = canMakeNetworks() && has('etcd') && hasRelease(commit);

describe.skipIf(!isPossible).each(['the built-in log', 'etcd'])(`an upgrade from ${version} with %s`, (log) => {
  const scratch = mkdtempSync(join(tmpdir(), 'flotilla-upgrade-'));
  /** n1 runs from this symbolic link, which is switched for its restart in place. */
  const link = join(scratch, 'flotilla');
  let released: string;
  let cluster: Cluster;

  beforeAll(async () => {
    released = await releasedCode(commit);
    cluster = await Cluster.prepare({
      network: 'lan',
      addresses: [ADDRESS],
      machines: ['store', ...BACKENDS],
      store: log === 'etcd' ? 'etcd' : 'raft',
      code: released,
      env: { FLOTILLA_SNAPSHOT_EVERY: '50', FLOTILLA_KEY: Buffer.alloc(32, 7).toString('base64') },
    });
    const machines = BACKENDS.map((name) => cluster.lan.machine(name));
    for (const machine of machines) {
      const { code, stderr } = await flotilla(['backend-setup', '--apply', ADDRESS], { within: machine.within });
      if (code !== 0) throw new Error(stderr);
      await once(streamAgent(machine, ['serve', String(KERNEL_PORT)]), 'message');
    }
    symlinkSync(released, link);
    cluster.node('n1').process.code = link;
    const backends = machines.map(({ name, address }) => ({ id: name, address: `${address}:${KERNEL_PORT}` }));
    await cluster.start({
      steering: STEERING,
      listeners: LISTENERS,
      pools: [{ name: 'db', health: { protocol: 'tcp' }, backends }],
      certificates: [{ name: 'site', ...CERTIFICATE_ONE }],
      secrets: [{ name: 'sites', value: 'a secret that all sites share' }],
    });
    await settled();
    await waitFor('the drain of a site', () => call('n1', 'PUT', '/v1/sites/there/drain', { reason: 'moving' }), WAIT);
    await waitFor('the name', async () => (await cluster.client.resolve(ADDRESS, `www.${ZONE}`)) === ADDRESS, WAIT);
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    rmSync(scratch, { recursive: true, force: true });
  });

  async function call(name: string, method: string, path: string, body?: unknown) {
    const response = await cluster.node(name).call(method, path, { body });
    if (response.status !== 200) throw new Error(`${method} ${path} on ${name}: ${JSON.stringify(response)}`);
    return response.body;
  }

  async function settled(): Promise<void> {
    await cluster.waitReady();
    await waitFor('the address on n1', () => cluster.watch.holders(ADDRESS).join() === 'n1', WAIT);
    await cluster.settled();
  }

  async function restart(name: string, code: string): Promise<void> {
    const node = cluster.node(name).process;
    expect(await node.end('SIGTERM')).toEqual({ code: 0, signal: null });
    node.code = code;
    node.start();
    await settled();
  }

  /** A command under the lock `job` on the client's machine. It writes its fencing token to a file. */
  function lock(code: string, tokenFile: string): FlotillaProcess {
    const command = ['sh', '-c', `printf %s "$FLOTILLA_LOCK_TOKEN" >${tokenFile}; exec sleep 900`];
    const env = { FLOTILLA_SERVER: cluster.servers };
    const process = new FlotillaProcess(['lock', 'job', '--ttl', '20000', '--', ...command], env);
    process.code = code;
    process.within = cluster.lan.machine('client').within;
    process.start();
    return process;
  }

  /**
   * Resolves a name at the virtual address until `signal` aborts, and returns the failures. Each lookup is tried three
   * times with a pause, as a resolver does, because a datagram can be lost while the address moves.
   */
  async function lookUpRepeatedly(signal: AbortSignal): Promise<string[]> {
    const failures: string[] = [];
    let failedTries = 0;
    do {
      const answer = await cluster.client.resolve(ADDRESS, `www.${ZONE}`);
      failedTries = answer === ADDRESS ? 0 : failedTries + 1;
      if (failedTries >= LOOKUP_TRIES_COUNT) failures.push(`${new Date().toISOString()} ${answer}`);
      await sleep(LOOKUP_EVERY_MS);
    } while (!signal.aborted || (failedTries > 0 && failures.length === 0));
    return failures;
  }

  async function storedState(name: string) {
    const { items: leases } = await call(name, 'GET', '/v1/leases');
    const { holder, token, since } = leases.find((lease: { name: string }) => lease.name.endsWith('job'));
    const { sites } = await call(name, 'GET', '/v1/sites');
    return {
      config: await call(name, 'GET', '/v1/config'),
      history: (await call(name, 'GET', '/v1/config/history')).items as unknown[],
      audit: (await call(name, 'GET', '/v1/audit?limit=1000')).items as { summary: string }[],
      lock: { holder, token, since },
      siteDrains: sites.map(({ drain }: { drain: unknown }) => drain),
    };
  }

  it('fails no request, never has two holders, keeps the lock and loses no data', async ({ onTestFinished }) => {
    const [firstToken, secondToken] = [join(scratch, 'first'), join(scratch, 'second')];
    const tokenIn = (file: string): number => Number(readFileSync(file, 'utf8'));
    const lockHolder = lock(released, firstToken);
    await waitFor('the lock', () => tokenIn(firstToken) > 0, WAIT);
    const contender = lock(REPOSITORY, secondToken);
    await contender.waitForOutput('job is held by');

    const client = cluster.lan.machine('client');
    const openStreams = () => holdStreams(client, { host: ADDRESS, port: KERNEL_PORT, count: STREAMS_COUNT });
    const streams = [await openStreams()];
    // After this change, only the flow tables keep the connections above on their backends.
    await call('n1', 'PATCH', '/v1/pools/db/backends/b1?wait=all', { weight: 10 });
    streams.push(await openStreams());
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const lookups = lookUpRepeatedly(stop.signal);
    await cluster.client.startTraffic(`http://${ADDRESS}/`, TRAFFIC_EVERY_MS);
    const before = await storedState('n1');

    const expectStored = async (): Promise<void> => {
      for (const name of NODES) {
        expect(await storedState(name), name).toMatchObject({ ...before, audit: expect.arrayContaining(before.audit) });
      }
    };
    const afterStep = async (): Promise<void> => {
      await expectStored();
      streams.push(await openStreams());
    };

    // A new leader among old nodes.
    await restart('n1', REPOSITORY);
    await cluster.makeLeader('n1');
    const seen = cluster.node('n1').process.output.length;
    await afterStep();
    // A downgrade, which must read the log and the snapshot that the new version wrote.
    const hasSnapshot = async (): Promise<boolean> => {
      // This write changes nothing, but fills the log faster than the renewals do.
      await call('n1', 'PATCH', '/v1/pools/db/backends/b1?wait=commit', { weight: 10 });
      return cluster.node('n1').process.output.includes('snapshot saved', seen);
    };
    await waitFor('a new snapshot', hasSnapshot, { ...WAIT, everyMs: 20 });
    await restart('n1', link);
    await afterStep();
    // An old leader among new nodes.
    for (const name of ['n2', 'n3']) await restart(name, REPOSITORY);
    await cluster.makeLeader('n1');
    await afterStep();
    // The last node restarts in place, as docs/upgrades.md describes.
    rmSync(link);
    symlinkSync(REPOSITORY, link);
    const command = ['rolling-restart', '--nodes', 'n1', '--propagation', '0'];
    const { code, stdout, stderr } = await cluster.run(...command);
    expect(code, stdout + stderr).toBe(0);
    await settled();
    const isRaised = async () =>
      (await storedState('n1')).audit.some(({ summary }) => summary === `feature level ${CURRENT_FEATURE_LEVEL}`);
    await waitFor('the new feature level', isRaised, WAIT);
    await afterStep();

    const { answered, failed, failures } = await cluster.client.stopTraffic();
    const events = cluster.watch.events.join('\n');
    expect(failed, [events, ...failures].join('\n')).toEqual({});
    expect(answered).toBeGreaterThan(0);
    stop.abort();
    expect(await lookups, events).toEqual([]);
    for (const end of streams) expectUnbroken(await end(), STREAMS_COUNT);
    expect(cluster.watch.overlaps, events).toEqual([]);

    expect(lockHolder.isRunning, lockHolder.output).toBe(true);
    expect(contender.isRunning, contender.output).toBe(true);
    expect(existsSync(secondToken)).toBe(false);
    await lockHolder.end('SIGTERM');
    await waitFor('the contender to get the lock', () => tokenIn(secondToken) > tokenIn(firstToken), WAIT);
    await contender.end('SIGTERM');
  });
});
