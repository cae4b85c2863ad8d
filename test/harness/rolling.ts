/**
 * Nodes restarted one after the other under traffic, as a balancer in front and an operator would have it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import type { Traffic } from './traffic.ts';

/** How often the balancer in front asks /ready. */
const ASKS_EVERY_MS = 100;
/** For each step: a busy machine takes its time. */
const STEP_MS = 60_000;
/** Between /ready 503 and closing connections: some twenty times what the balancer needs to notice. */
const PROPAGATION_MS = 2_000;

/** What a balancer in front does: asks every node's /ready and sends new work only where it says 200. */
export async function balance(nodes: readonly ClusterNode[], traffic: Traffic, signal: AbortSignal): Promise<void> {
  // Each by itself: a slow answer of one node must not hide that another one drains.
  const check = async (node: ClusterNode): Promise<void> => {
    while (!signal.aborted) {
      if (await node.isReady().catch(() => false)) traffic.restore(node.id);
      else traffic.withdraw(node.id);
      await sleep(ASKS_EVERY_MS);
    }
  };
  await Promise.all(nodes.map(check));
}

/** Drained, stopped, started again and taken back. */
export async function restartNode(cluster: Cluster, node: ClusterNode, traffic: Traffic): Promise<void> {
  await stopDrained(node, traffic);
  node.process.start();
  await takeBack(cluster, node, traffic);
}

/** Takes a node out of service without losing a request, and ends its process. */
export async function stopDrained(node: ClusterNode, traffic: Traffic): Promise<void> {
  const { id, call } = node;
  const how = { propagationMs: PROPAGATION_MS, deadlineMs: 10_000, reason: 'test' };
  const { status, body } = await call('PUT', `/v1/members/${id}/drain`, { body: how });
  if (status !== 200) throw new Error(`${id} is not drained: ${JSON.stringify(body)}`);
  await waitFor(`${id} not to be ready`, async () => !(await node.isReady()), {
    everyMs: ASKS_EVERY_MS,
    timeoutMs: STEP_MS,
  });
  traffic.withdraw(id);
  const phase = async (): Promise<string> => (await call('GET', `/v1/members/${id}/drain`)).body.phase as string;
  await waitFor(`${id} to be drained`, async () => (await phase()) === 'drained', { timeoutMs: STEP_MS });
  const { code } = await node.process.end('SIGTERM');
  if (code !== 0) throw new Error(`${id} ended with ${code}\n${node.process.output.slice(-3_000)}`);
}

/** Ends the drain of a node that runs again, and waits until the cluster counts on it. */
export async function takeBack(cluster: Cluster, node: ClusterNode, traffic: Traffic): Promise<void> {
  const { id, call } = node;
  const undrain = async (): Promise<boolean> => (await call('DELETE', `/v1/members/${id}/drain`)).status === 200;
  await waitFor(`${id} to be taken back`, undrain, { timeoutMs: STEP_MS, everyMs: 50 });
  await node.waitReady();
  traffic.restore(id);
  await cluster.countedIn();
}
