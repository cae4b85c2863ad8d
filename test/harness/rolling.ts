/** Helpers for rolling restarts under traffic. They play the operator and an upstream load balancer. */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import { READY_WITHIN_MS } from './cluster-node.ts';
import type { Traffic } from './traffic.ts';

/** How often the upstream load balancer polls /ready. */
const POLL_INTERVAL_MS = 200;
/** A node that returns is polled more often, so that its first moments in service get requests. */
const RETURN_POLL_INTERVAL_MS = 20;
/** The timeout of each step, generous for busy machines. */
const STEP_TIMEOUT_MS = 60_000;
/** The delay between /ready returning 503 and connections closing. It is the minimum for drains under `balance`. */
export const PROPAGATION_MS = 2_000;
/**
 * How long a successful poll keeps a node in service. Without this limit, a test process that stalls for the whole
 * propagation time would then send requests to a closed listener.
 */
const POLL_VALID_MS = PROPAGATION_MS / 2;

/** Acts as an upstream load balancer: polls /ready on every node and sends new requests only to ready nodes. */
export async function balance(nodes: readonly ClusterNode[], traffic: Traffic, signal: AbortSignal): Promise<void> {
  // Poll the nodes independently, so that a slow response from one does not hide that another is draining.
  const check = async (node: ClusterNode): Promise<void> => {
    while (!signal.aborted) {
      const untilMs = performance.now() + POLL_VALID_MS;
      const isReady = await node.isReady().catch(() => false);
      if (isReady) traffic.restore(node.id, untilMs);
      else traffic.withdraw(node.id);
      await sleep(isReady ? POLL_INTERVAL_MS : RETURN_POLL_INTERVAL_MS);
    }
  };
  await Promise.all(nodes.map(check));
}

/** Drains a node, restarts it and returns it to service. */
export async function restartNode(cluster: Cluster, node: ClusterNode, traffic: Traffic): Promise<void> {
  await stopDrained(node, traffic);
  node.process.start();
  await returnToService(cluster, node, traffic);
}

/** Takes a node out of service without losing a request, and ends its process. */
export async function stopDrained(node: ClusterNode, traffic: Traffic): Promise<void> {
  const { id, call } = node;
  const options = { propagationMs: PROPAGATION_MS, deadlineMs: 10_000, reason: 'test' };
  const { status, body } = await call('PUT', `/v1/members/${id}/drain`, { body: options });
  if (status !== 200) throw new Error(`${id} is not drained: ${JSON.stringify(body)}`);
  await waitFor(`${id} not to be ready`, async () => !(await node.isReady()), {
    everyMs: POLL_INTERVAL_MS,
    timeoutMs: STEP_TIMEOUT_MS,
  });
  traffic.withdraw(id);
  const phase = async (): Promise<string> => (await call('GET', `/v1/members/${id}/drain`)).body.phase as string;
  await waitFor(`${id} to be drained`, async () => (await phase()) === 'drained', { timeoutMs: STEP_TIMEOUT_MS });
  const { code } = await node.process.end('SIGTERM');
  if (code !== 0) throw new Error(`${id} ended with ${code}\n${node.process.output.slice(-3_000)}`);
}

/** Cancels the drain of a restarted node, and waits until the cluster lists it as ready. */
export async function returnToService(cluster: Cluster, node: ClusterNode, traffic: Traffic): Promise<void> {
  const { id, call } = node;
  const undrain = async (): Promise<boolean> => (await call('DELETE', `/v1/members/${id}/drain`)).status === 200;
  const poll = { everyMs: RETURN_POLL_INTERVAL_MS, timeoutMs: READY_WITHIN_MS };
  // The node can be ready before the response to the DELETE arrives.
  await Promise.all([
    waitFor(`${id} to be undrained`, undrain, { timeoutMs: STEP_TIMEOUT_MS }),
    waitFor(`${id} to be ready`, () => node.isReady(), poll).then(() => traffic.restore(id)),
  ]);
  await cluster.waitAllListedReady();
}
