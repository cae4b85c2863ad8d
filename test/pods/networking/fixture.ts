/**
 * The cluster that the networking suites share. The Deployment `web` has a pod on each machine, and `single` has one pod
 * with the servers of single-pod.ts. Each test creates its own Services and routes.
 */
import type { TestContext } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { deployApplication } from '../harness/application.ts';
import { addressesIn, curl, installChart, readApi } from '../harness/chart.ts';
import { type Json, PodCluster } from '../harness/cluster.ts';
import { WORKERS } from '../harness/layout.ts';
import { missingForPods } from '../harness/programs.ts';
import { POD_HOSTNAME, SINGLE_PORTS, singlePodScript } from './single-pod.ts';
import { VALUES } from './values.ts';

export const MACHINES = WORKERS.map(({ name }) => name);
export const WAIT = { timeoutMs: 60_000, everyMs: 300 };
export const DUAL_STACK = { ipFamilyPolicy: 'RequireDualStack' };
const REQUESTS_COUNT = 30;

export interface Fixture {
  readonly cluster: PodCluster;
  /** Has issued the certificate of the pod `single`. */
  readonly podAuthority: TestAuthority;
}

/** What the pods report about a request. */
export interface Reply {
  readonly machine: string;
  readonly client: string;
  readonly headers: Readonly<Record<string, string>>;
}

let running: PodCluster | undefined;
let fixture: Promise<Fixture> | undefined;

async function start(): Promise<Fixture> {
  const options = { dualStack: true, proxyMode: 'nftables', gatewayApi: true } as const;
  const cluster = (running = await PodCluster.start(options));
  const podAuthority = await TestAuthority.create('Pods');
  const script = singlePodScript(await podAuthority.issue(POD_HOSTNAME));
  await Promise.all([
    installChart(cluster, VALUES),
    deployApplication(cluster, { name: 'web' }),
    deployApplication(cluster, { name: 'single', replicas: 1, port: SINGLE_PORTS.http, script }),
  ]);
  return { cluster, podAuthority };
}

async function printState(cluster: PodCluster): Promise<void> {
  const results = await Promise.allSettled([
    cluster.kubectl('get', 'pods,services,ingresses,gateways', '--all-namespaces', '--output=wide'),
    cluster.kubectl('get', 'events', '--field-selector=type=Warning'),
    ...['steering', 'providers', 'health'].map((command) =>
      cluster.kubectl('-n', 'flotilla', 'exec', 'flotilla-0', '--', 'flotilla', command),
    ),
  ]);
  for (const result of results) console.log(result.status === 'fulfilled' ? result.value : String(result.reason));
}

/** Starts the cluster on first use. */
export async function sharedCluster(context: TestContext): Promise<Fixture> {
  if (fixture === undefined) {
    const missing = missingForPods();
    context.skip(missing !== null, `needs ${missing}`);
    fixture = start();
  }
  const started = await fixture;
  context.onTestFailed(() => printState(started.cluster), WAIT.timeoutMs);
  return started;
}

export async function stopCluster(): Promise<void> {
  await running?.[Symbol.asyncDispose]();
}

export const hostOf = (address: string): string => (address.includes(':') ? `[${address}]` : address);

/** Returns a Service of type LoadBalancer for port 80 of `web`, unless `spec` has other values. */
export function service(name: string, spec: object = {}, annotations: object = {}): object {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, annotations },
    spec: { type: 'LoadBalancer', selector: { app: 'web' }, ports: [{ port: 80 }], ...spec },
  };
}

/** Waits until the status of an object such as `service/web` has `count` addresses, and returns them with IPv4 first. */
export function addressesOf(cluster: PodCluster, object: string, count = 1): Promise<string[]> {
  const read = async (): Promise<string[] | null> => {
    const addresses = addressesIn(await cluster.get(object));
    return addresses.length === count ? addresses.sort() : null;
  };
  return waitFor(`${count} addresses for ${object}`, read, WAIT);
}

export async function firstReply(cluster: PodCluster, url: string, ...options: string[]): Promise<Reply> {
  return JSON.parse(await waitFor(`a response from ${url}`, () => curl(cluster, url, ...options), WAIT));
}

/** Sends requests, each on a new connection. All must succeed. */
export async function replies(cluster: PodCluster, origin: string, ...options: string[]): Promise<Reply[]> {
  const separately = ['--fail-early', '--header', 'connection: close', '--write-out', '\\n'];
  const lines = await curl(cluster, `${origin}/[1-${REQUESTS_COUNT}]`, ...separately, ...options);
  return lines.split('\n').map((line) => JSON.parse(line) as Reply);
}

export const distinct = (values: readonly string[]): string[] => [...new Set(values)].sort();

/** Waits until a series of requests without a failure reaches the pods of all machines. */
export function repliesOfAllPods(cluster: PodCluster, origin: string, ...options: string[]): Promise<Reply[]> {
  const send = async (): Promise<Reply[]> => {
    const all = await replies(cluster, origin, ...options);
    const machines = distinct(all.map(({ machine }) => machine));
    if (machines.length < MACHINES.length) throw new Error(`only the pods on ${machines.join(', ')} responded`);
    return all;
  };
  return waitFor(`responses from all pods behind ${origin}`, send, WAIT);
}

/** Returns the health of the backends of a Service, as the node on `machine` reports it. */
export async function healthOf(cluster: PodCluster, name: string, machine?: string): Promise<Json[]> {
  const { items } = await readApi(cluster, '/v1/health', machine);
  return items.filter(({ pool }: Json) => pool.startsWith(`default-${name}-`));
}
