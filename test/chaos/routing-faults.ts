/**
 * Faults that leave a node running, but unable to apply the log. Such a node still responds correctly, so counting
 * failed requests would not show that it routes by outdated verdicts. During each fault, a backend therefore starts to
 * fail its health checks while it keeps serving, and every node must stop sending requests to it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { type ClusterNode, targetsOf, TEST_HEALTH } from '../harness/cluster.ts';
import { type Fault, type FaultContext, hasSlowDisks, oneWay, waitForBackend } from './faults.ts';
import type { FaultOn } from './schedule.ts';
import { sessionRequest } from './sessions.ts';

/** A node has five seconds to notice its fault, and health checks need their own time. */
const REROUTED_WITHIN_MS = 5_000 + TEST_HEALTH.intervalMs * (TEST_HEALTH.unhealthyAfter + 1);
const ROUNDS_COUNT = 5;
const ROUND_PAUSE_MS = 100;

export interface RoutingContext extends FaultContext {
  /** Called before a backend starts to fail its checks. Sessions may leave it until `onBackendUp`. */
  readonly onBackendDown: (id: string) => void;
  readonly onMisrouted: (message: string) => void;
}

type RoutingFault = FaultOn<RoutingContext, ClusterNode>;

export const hangDisk: Fault['begin'] = ({ cluster }, { id }) => {
  cluster.faults.hangDisk(id, true);
  return Promise.resolve(() => cluster.faults.hangDisk(id, false));
};

const hangAllDisks: Fault['begin'] = ({ cluster }) => {
  const setAll = (hangs: boolean): void => {
    for (const { id } of cluster.nodes) cluster.faults.hangDisk(id, hangs);
  };
  setAll(true);
  return Promise.resolve(() => setAll(false));
};

interface Injection {
  readonly node: ClusterNode;
  readonly inject: Fault['begin'];
  /** What the node's `/ready` must report during the fault. By default, either result is accepted. */
  readonly isReady?: boolean | undefined;
}

/**
 * Injects the faults together, checks the routing, and returns a function that undoes them. An external load balancer
 * chooses nodes by `/ready`, so the nodes without a fault must stay ready.
 */
export async function checkRouting(
  context: RoutingContext,
  faults: readonly [Injection, ...Injection[]],
): Promise<() => Promise<void>> {
  const target = faults[0].node;
  const { nodes, backends } = context.cluster;
  // The writers keep changing the weights. Only a session is certain to reach a backend that a node considers up.
  const session = await sessionRequest(targetsOf([target])[0]!, '');
  const backend = backends.find(({ id }) => id === session.backend)!;
  const callBackend = apiOf(`http://127.0.0.1:${backend.port}`);
  const undos = await Promise.all(faults.map(({ node, inject }) => inject(context, node)));
  context.onBackendDown(backend.id);
  await callBackend('POST', '/fail');
  await sleep(REROUTED_WITHIN_MS);
  for (let round = 0; round < ROUNDS_COUNT; round += 1) {
    for (const node of targetsOf(nodes))
      if ((await sessionRequest(node, session.given)).backend === backend.id)
        context.onMisrouted(`${node.id} sent a request to ${backend.id}, which fails its checks`);
    await sleep(ROUND_PAUSE_MS);
  }
  for (const node of nodes) {
    const { isReady: expected } = faults.find((fault) => fault.node === node) ?? { isReady: true };
    if (expected !== undefined && (await node.isReady()) !== expected)
      context.onMisrouted(`${node.id} is ${expected ? 'not' : 'still'} ready during the fault of ${target.id}`);
  }
  return async () => {
    for (const undo of undos) await undo();
    await callBackend('POST', '/recover');
    // A node that has not caught up would still show the verdict from before the fault.
    for (const node of nodes)
      await waitFor(`${node.id} to catch up`, async () => (await node.call('GET', '/v1/config')).status === 200);
    // Returning from a drain clears the count of failures. Otherwise, these faults would cause long hold-downs.
    for (const state of ['draining', 'enabled']) {
      const patch = () => target.call('PATCH', `/v1/pools/api/backends/${backend.id}`, { body: { state } });
      await waitFor(`${backend.id} to be ${state}`, async () => (await patch()).status === 200);
    }
    await waitForBackend(context, backend.id);
  };
}

function checked(inject: Fault['begin'], isReady?: boolean): Pick<RoutingFault, 'begin' | 'lastsMs' | 'alone'> {
  const begin: RoutingFault['begin'] = (context, node) => checkRouting(context, [{ node, inject, isReady }]);
  return { begin, lastsMs: [0, 500], alone: true };
}

export const ROUTING_FAULTS: readonly RoutingFault[] = [
  { name: "follower's disk hangs, backend fails", on: 'follower', possible: hasSlowDisks, ...checked(hangDisk, false) },
  { name: "leader's disk hangs, backend fails", on: 'leader', possible: hasSlowDisks, ...checked(hangDisk, false) },
  { name: 'all disks hang, backend fails', on: 'any', possible: hasSlowDisks, ...checked(hangAllDisks, true) },
  { name: 'follower cannot receive, backend fails', on: 'follower', ...checked(oneWay('deaf')) },
  { name: 'follower cannot send, backend fails', on: 'follower', ...checked(oneWay('mute')) },
  { name: 'leader cannot receive, backend fails', on: 'leader', ...checked(oneWay('deaf')) },
];
