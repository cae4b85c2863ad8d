/** Steps that the scenarios of the Helm chart share. */
import { expect } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { curl, waitForAddresses, waitForChart } from './harness/chart.ts';
import { type Json, type PodCluster, SLOWLY } from './harness/cluster.ts';
import type { PodTraffic } from './harness/traffic.ts';

export const REQUESTS_MIN_COUNT = 100;

export const logStep = (step: string): void => console.log(`${new Date().toISOString()} ${step}`);

export async function waitUntilServed(cluster: PodCluster, object: string): Promise<string> {
  const [address = ''] = await waitForAddresses(cluster, object);
  await waitFor(`a response from ${object}`, () => curl(cluster, `http://${address}/`), SLOWLY);
  return address;
}

export async function exposeHttpPort(cluster: PodCluster): Promise<string> {
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'http', annotations: { 'flotilla.dev/http-ports': '80' } },
    spec: { type: 'LoadBalancer', selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  return waitUntilServed(cluster, 'service/http');
}

export async function expectNoFailure(traffic: PodTraffic, step: string): Promise<void> {
  const { okCount, failures } = await traffic.take();
  logStep(`${step}: ${okCount} requests succeeded, ${failures.length} failed`);
  expect.soft(failures, step).toEqual([]);
  expect(okCount, step).toBeGreaterThan(REQUESTS_MIN_COUNT);
}

export const podsOf = async (cluster: PodCluster): Promise<Json[]> =>
  (await cluster.get('-n', 'flotilla', 'pods', '-l', 'app.kubernetes.io/name=flotilla')).items;

export async function waitForReadyPods(cluster: PodCluster): Promise<void> {
  const isReady = ({ status }: Json): boolean => status.containerStatuses?.[0].ready === true;
  await waitFor('three ready pods', async () => (await podsOf(cluster)).filter(isReady).length === 3, SLOWLY);
  await waitForChart(cluster);
}

export const revisionOf = async (cluster: PodCluster): Promise<string> =>
  String(JSON.parse(await cluster.helm('get', 'metadata', 'flotilla', '-n', 'flotilla', '-o', 'json')).revision);
