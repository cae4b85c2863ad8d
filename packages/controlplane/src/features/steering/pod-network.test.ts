/** Tests which pods a node probes, and how the results of the nodes place addresses. */
import { expect, it } from 'vitest';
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

function clusterWithPod(address: string): TestLog {
  const log = cluster('single');
  const tags = { [MACHINE_TAG]: machineTag('worker', '127.0.0.2:9') };
  const put = [
    { ...COMMON, kind: 'pool', value: { health: { protocol: 'none' } } },
    { ...COMMON, kind: 'endpoints', value: [{ address, state: 'ready', tags }] },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  return log;
}

it.for([
  ['a pod that refuses', '127.1.0.1:1', ['unreached', undefined, undefined, undefined, 'reached']],
  ["a pod in the host's network", '127.0.0.2:1', [undefined, undefined, undefined, undefined, undefined]],
] as const)('reports the result before each round for %s', async ([, address, expected]) => {
  const log = clusterWithPod(address);
  const network = new PodNetwork();
  for (const [at, reach] of expected.entries()) {
    const round = network.check(log.state, at * 1_000);
    expect(network.reach).toBe(reach);
    await round;
  }
});

it('does not report a failure when a deployment replaces the only pod', async () => {
  const network = new PodNetwork();
  await network.check(clusterWithPod('127.1.0.1:1').state, 0);
  await network.check(cluster('single').state, 1_000);
  const round = network.check(clusterWithPod('127.1.0.2:1').state, 2_000);
  expect(network.reach).toBeUndefined();
  await round;
});
