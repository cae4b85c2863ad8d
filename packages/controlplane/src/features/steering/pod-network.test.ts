/** Tests which pods a node probes, and how the results of the nodes place addresses. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { MACHINE_TAG, machineTag } from '../../provider.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { steeredAddresses } from './agent-view.ts';
import { PodNetwork } from './pod-network.ts';
import { planAddresses } from './state/address-plan.ts';
import type { PodReach } from './state/tables.ts';
import { steeringStatus } from './status.ts';

const NODES = ['n1', 'n2'];
const RESULTS = ['reached', 'unreached', undefined] as const;
const COMMON = { name: 'web', object: 'Service', fingerprint: 'a' };

/** `n1` gets both addresses before the nodes report their results. */
function cluster(mode: string, results: readonly (PodReach | undefined)[] = []): TestLog {
  const log = new TestLog();
  log.join(...NODES);
  const addresses = [{ name: 'own', address: '10.0.0.99/32', prefer: ['n1'] }];
  const addressRanges = [{ name: 'lan', first: '10.0.0.100/32', last: '10.0.0.102', mode }];
  log.run({ type: 'config.replace', document: { steering: { addresses, addressRanges } } });
  const put = [{ ...COMMON, kind: 'address', value: { family: 'ipv4' } }] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  for (const [at, id] of NODES.entries()) {
    const pods = results[at];
    const report = { id, session: id, can: ['own', 'web'], reasons: [], secretHash: 'aa', ...(pods && { pods }) };
    expect(log.run({ type: 'steerer.report', ...report }).ok).toBe(true);
  }
  return log;
}

it.for(RESULTS.flatMap((own) => RESULTS.map((other) => [own, other] as const)))(
  'moves an allocated address only to a node that does better: the holder has %s, the other %s',
  ([own, other]) => {
    const moves = own === 'unreached' && other === 'reached';
    const plan = planAddresses(cluster('single', [own, other]).state);
    expect(Object.fromEntries(plan)).toEqual({ own: 'n1', web: moves ? 'n2' : 'n1' });

    const { state } = cluster('anycast', [own, other]);
    const node = { nodeId: 'n1', session: 'n1', ready: true, leaving: false, takesOrphans: false };
    const [, web] = steeredAddresses(state, { ...node, returned: new Set(), lacksPods: own === 'unreached' });
    expect(web?.task).toBe(moves ? 'none' : 'hold');
    expect(steeringStatus(state).addresses[1]?.holders.includes('n1')).toBe(!moves);
  },
);

it('gives the address to a node without pods when the better one leaves', () => {
  const log = cluster('single', ['reached', 'unreached']);
  log.run({ type: 'steerer.leave', id: 'n1', session: 'n1' });
  expect(steeringStatus(log.state).addresses[1]?.holders).toEqual(['n2']);
});

/** Puts each pod on its own machine. */
function clusterWithPods(...addresses: string[]): TestLog {
  const log = cluster('single');
  const value = addresses.map((address, at) => {
    const tags = { [MACHINE_TAG]: machineTag(`worker-${at}`, `127.0.0.${at + 2}:9`) };
    return { address, state: 'ready', tags } as const;
  });
  const put = [
    { ...COMMON, kind: 'pool', value: { health: { protocol: 'none' } } },
    { ...COMMON, kind: 'endpoints', value },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  return log;
}

async function startPod(): Promise<{ address: string; connectionsCount: number }> {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const pod = { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, connectionsCount: 0 };
  server.on('connection', (socket) => {
    pod.connectionsCount++;
    socket.on('error', () => undefined).resume();
  });
  return pod;
}

/** Returns what the node reports during each of five rounds. */
async function reports({ state }: TestLog, network = new PodNetwork(), startMs = 0) {
  const results: (PodReach | undefined)[] = [];
  for (let at = 0; at < 5; at++) {
    const round = network.check(state, startMs + at * 1_000);
    results.push(network.reach);
    await round;
  }
  return results;
}

const PASSING = ['unreached', undefined, undefined, undefined, 'reached'];
const REFUSING = '127.1.0.1:1';

it('passes if a pod accepts a connection', async () => {
  expect(await reports(clusterWithPods((await startPod()).address))).toEqual(PASSING);
});

it("reports nothing for a pod in the host's network", async () => {
  expect(new Set(await reports(clusterWithPods('127.0.0.2:1')))).toEqual(new Set([undefined]));
});

it('waits up to a minute if no machine accepts a connection', async () => {
  const [log, network] = [clusterWithPods(REFUSING), new PodNetwork()];
  await reports(log, network);
  expect(new Set(await reports(log, network, 50_000))).toEqual(new Set(['unreached']));
  expect(await reports(log, network, 60_000)).toEqual(PASSING);
});

it('waits ten seconds for a machine that only refuses, and connects to the other only once', async () => {
  const pod = await startPod();
  const [log, network] = [clusterWithPods(pod.address, REFUSING), new PodNetwork()];
  expect(new Set(await reports(log, network))).toEqual(new Set(['unreached']));
  expect(await reports(log, network, 10_000)).toEqual(PASSING);
  expect(pod.connectionsCount).toBe(1);
});

it('does not wait for a UDP pod, but for a TCP pod on the same machine', async () => {
  const log = clusterWithPods(REFUSING);
  const put = [
    { ...COMMON, kind: 'listener', value: { protocol: 'udp', port: 53, addresses: ['web'] } },
    { ...COMMON, kind: 'route', value: { listener: 'web', order: '', route: { pool: 'web' } } },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  expect(await reports(log)).toEqual(PASSING);

  const tags = { [MACHINE_TAG]: machineTag('worker-0', '127.0.0.2:9') };
  const tcp = [
    { ...COMMON, name: 'tcp', kind: 'pool', value: { health: { protocol: 'none' } } },
    { ...COMMON, name: 'tcp', kind: 'endpoints', value: [{ address: REFUSING, state: 'ready', tags }] },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put: tcp, remove: [] });
  expect(new Set(await reports(log))).toEqual(new Set(['unreached']));
});

it('does not report a failure when a deployment replaces the only pod', async () => {
  const network = new PodNetwork();
  await network.check(clusterWithPods((await startPod()).address).state, 0);
  await network.check(cluster('single').state, 1_000);
  const round = network.check(clusterWithPods(REFUSING).state, 2_000);
  expect(network.reach).toBeUndefined();
  await round;
});
