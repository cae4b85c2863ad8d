/**
 * The life of a Helm release on a cluster with real pods: from an installation of 0.3.0, through upgrades and
 * maintenance under traffic, to its removal and a new installation over the old data. A second release changes its machines.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, RELEASES } from '../harness/released-code.ts';
import { deployApplication } from './harness/application.ts';
import { addressesIn, curl, installChart, readApi, upgradeChart } from './harness/chart.ts';
import { waitForAddresses, waitForChart } from './harness/chart.ts';
import { type Json, PodCluster, SLOWLY } from './harness/cluster.ts';
import { currentImage, imageNameOf, releasedImage } from './harness/images.ts';
import { ADDRESS_RANGES, ALL_WORKERS } from './harness/layout.ts';
import { execute, missingForPods } from './harness/programs.ts';
import { type PodTraffic, startTraffic } from './harness/traffic.ts';

const OLD_COMMIT = RELEASES['0.3.0'].commit;
const [LAN] = ADDRESS_RANGES;
const SECOND = { name: 'second', first: '10.99.0.200/24', last: '10.99.0.220' };
const THIRD = { name: 'third', first: '10.99.0.230/24', last: '10.99.0.240' };
const OBJECTS = ['service/web', 'ingress/web', 'gateway/web'];
const GATEWAY_API = 'gateway.networking.k8s.io/v1';
const REQUESTS_MIN_COUNT = 100;

const logStep = (step: string): void => console.log(`${new Date().toISOString()} ${step}`);

async function installOldRelease(cluster: PodCluster): Promise<void> {
  const [archive, chart] = [join(cluster.directory, 'chart.tar'), 'deploy/helm/flotilla'];
  await execute(['git', '-C', REPOSITORY, 'archive', '--output', archive, OLD_COMMIT, chart]);
  await execute(['tar', '-xf', archive, '-C', cluster.directory]);
  await installChart(cluster, { image: imageNameOf(OLD_COMMIT) }, join(cluster.directory, chart));
}

async function exposeApplication(cluster: PodCluster): Promise<void> {
  await deployApplication(cluster, { name: 'web' });
  const metadata = { name: 'web' };
  await cluster.apply(
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { type: 'LoadBalancer', selector: { app: 'web' }, ports: [{ port: 80 }] },
    },
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata,
      spec: { ingressClassName: 'flotilla', defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
    },
    {
      apiVersion: GATEWAY_API,
      kind: 'Gateway',
      metadata,
      spec: { gatewayClassName: 'flotilla', listeners: [{ name: 'http', protocol: 'HTTP', port: 80 }] },
    },
    {
      apiVersion: GATEWAY_API,
      kind: 'HTTPRoute',
      metadata,
      spec: { parentRefs: [{ name: 'web' }], rules: [{ backendRefs: [{ name: 'web', port: 80 }] }] },
    },
  );
}

async function waitUntilServed(cluster: PodCluster, object: string): Promise<string> {
  const [address = ''] = await waitForAddresses(cluster, object);
  await waitFor(`a response from ${object}`, () => curl(cluster, `http://${address}/`), SLOWLY);
  return address;
}

async function exposeHttpPort(cluster: PodCluster): Promise<string> {
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'http', annotations: { 'flotilla.dev/http-ports': '80' } },
    spec: { type: 'LoadBalancer', selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  return waitUntilServed(cluster, 'service/http');
}

/** In 0.3.0, an address that moves twice cuts connections, so the traffic starts after the first moves. */
async function waitUntilSpread(cluster: PodCluster): Promise<void> {
  const holdersCount = async (): Promise<number> =>
    new Set((await readApi(cluster, '/v1/steering')).addresses.flatMap(({ holders }: Json) => holders)).size;
  await waitFor('an address on each machine', async () => (await holdersCount()) === 3, SLOWLY);
}

async function expectNoFailure(traffic: PodTraffic, step: string): Promise<void> {
  const { okCount, failures } = await traffic.take();
  logStep(`${step}: ${okCount} requests succeeded, ${failures.length} failed`);
  expect.soft(failures, step).toEqual([]);
  expect(okCount, step).toBeGreaterThan(REQUESTS_MIN_COUNT);
}

/**
 * An address moves back to a pod that has restarted. A second move breaks the connections that are still at the previous
 * holder (docs/steering.md), so the next step waits until each client has had several responses since the first.
 */
async function waitForMovesToEnd(cluster: PodCluster, traffic: PodTraffic): Promise<void> {
  await waitUntilSpread(cluster);
  let count = -Infinity;
  const hasEnough = async (): Promise<boolean> => {
    const { okCount, failures } = await traffic.take();
    expect.soft(failures, 'the return of an address').toEqual([]);
    // The first report covers the time before the move.
    count = Math.max(0, count + okCount);
    return count > 3 * REQUESTS_MIN_COUNT;
  };
  await waitFor('the clients to connect again', hasEnough, SLOWLY);
}

const podsOf = async (cluster: PodCluster): Promise<Json[]> =>
  (await cluster.get('-n', 'flotilla', 'pods', '-l', 'app.kubernetes.io/name=flotilla')).items;

const rangesOf = async (cluster: PodCluster): Promise<string[]> =>
  (await readApi(cluster, '/v1/config')).steering.addressRanges.map(({ name }: Json) => name);

async function holderPod(cluster: PodCluster, address: string): Promise<Json> {
  const { addresses } = await readApi(cluster, '/v1/steering');
  const { holders } = addresses.find((entry: Json) => entry.address.startsWith(`${address}/`));
  return (await podsOf(cluster)).find(({ spec }) => spec.nodeName === holders[0]);
}

async function waitForReadyPods(cluster: PodCluster): Promise<void> {
  const isReady = ({ status }: Json): boolean => status.containerStatuses?.[0].ready === true;
  await waitFor('three ready pods', async () => (await podsOf(cluster)).filter(isReady).length === 3, SLOWLY);
  await waitForChart(cluster);
}

async function upgradeFromOldRelease(cluster: PodCluster): Promise<void> {
  await upgradeChart(cluster);
  const { items } = await readApi(cluster, '/v1/members');
  expect(items.filter(({ version, drain }: Json) => version.startsWith('0.3.') || drain !== null)).toEqual([]);
  const status = await cluster.kubectl('-n', 'flotilla', 'exec', 'flotilla-0', '--', 'flotilla', 'status');
  expect(status).toMatch(/worker-3 +(leader|follower)/);
}

async function upgradeValues(cluster: PodCluster): Promise<void> {
  const before = (await podsOf(cluster)).map(({ metadata }) => metadata.uid);
  await upgradeChart(cluster, { addressRanges: [LAN, SECOND], settings: { proxyThreads: 2 } });
  expect((await podsOf(cluster)).filter(({ metadata }) => before.includes(metadata.uid))).toEqual([]);
  expect((await readApi(cluster, '/v1/status')).proxyThreads).toHaveLength(2);
  expect(await rangesOf(cluster)).toEqual(['lan', 'second']);
}

const revisionOf = async (cluster: PodCluster): Promise<string> =>
  String(JSON.parse(await cluster.helm('get', 'metadata', 'flotilla', '-n', 'flotilla', '-o', 'json')).revision);

/** While a machine is drained, no command may replace one of the two running pods. */
async function refuseRestarts(cluster: PodCluster): Promise<void> {
  const running = async (): Promise<string[]> =>
    (await podsOf(cluster)).filter(({ spec }) => spec.nodeName).map(({ metadata }) => metadata.uid);
  const [before, revision] = [await running(), await revisionOf(cluster)];
  const rollBack = (...args: string[]) => cluster.helm('rollback', 'flotilla', ...args, '-n', 'flotilla');
  const errorOf = (hooks: boolean): Promise<unknown> => upgradeChart(cluster, {}, { hooks }).catch(String);
  expect(await rollBack('--no-hooks').catch(String)).toMatch('a pod of Flotilla is not ready');
  expect(await errorOf(false)).toMatch('a pod of Flotilla is not ready');
  expect(await errorOf(true)).toMatch(/must not stop: .*quorum/);
  await rollBack(revision);
  // Charts up to 0.5.0 have not installed the policy.
  await cluster.kubectl('delete', 'validatingadmissionpolicybinding/flotilla-restarts');
  expect(await errorOf(false)).toMatch('is down or drained');
  expect(await running()).toEqual(before);
}

async function refuseValues(cluster: PodCluster): Promise<void> {
  const errorOf = (values: object): Promise<unknown> => upgradeChart(cluster, values).catch(String);
  expect.soft(await errorOf({ addressRanges: [SECOND] })).toMatch(/must include 10\.99\.0\.10\d, which is allocated/);
  const renamed = { machines: { 'worker-1': '10.99.0.11' }, controllerName: 'example.test/other' };
  expect.soft(await errorOf(renamed)).toMatch('controllerName cannot change');
  expect((await cluster.get('-n', 'flotilla', 'statefulset/flotilla')).spec.replicas).toBe(3);
}

/** The latest values are the refused ones, so the hook must find the controller's name elsewhere. */
async function uninstall(cluster: PodCluster): Promise<void> {
  await cluster.helm('uninstall', 'flotilla', '-n', 'flotilla');
  const { items } = await cluster.get(...OBJECTS);
  expect(items.map(addressesIn)).toEqual([[], [], []]);
  expect(items.flatMap(({ metadata }: Json) => metadata.finalizers ?? [])).toEqual([]);
  await cluster.kubectl('delete', 'service/web', '--timeout=30s');
}

async function reinstallWithOtherRanges(cluster: PodCluster): Promise<void> {
  const ingressClass = { annotations: { 'flotilla.dev/address-range': 'third' } };
  await upgradeChart(cluster, { addressRanges: [{ ...LAN, autoAssign: false }, THIRD], ingressClass });
  expect(await rangesOf(cluster)).toEqual(['lan', 'third']);
  // The Ingress needs its backend again. A load balancer with that name could get its previous address back.
  await cluster.kubectl('expose', 'deployment/web');
  await cluster.kubectl('expose', 'deployment/web', '--name=new', '--type=LoadBalancer');
  for (const object of ['service/new', 'ingress/web']) {
    const isInRange = async () => addressesIn(await cluster.get(object))[0]?.startsWith('10.99.0.23');
    await waitFor(`${object} to get an address of the new range`, isInRange, SLOWLY);
    await waitUntilServed(cluster, object);
  }
}

it('upgrades from 0.3.0 and survives maintenance without a failed request, applies values, and uninstalls', async (context) => {
  const missing = missingForPods();
  context.skip(missing !== null, `needs ${missing}`);
  context.skip(!hasRelease(OLD_COMMIT), 'needs the Git history');
  logStep('starting');
  await using cluster = await PodCluster.start({
    images: [currentImage(), releasedImage(OLD_COMMIT)],
    gatewayApi: true,
  });
  logStep('the cluster runs');
  await Promise.all([installOldRelease(cluster), exposeApplication(cluster)]);
  const addresses = await Promise.all(OBJECTS.map((object) => waitUntilServed(cluster, object)));
  await waitUntilSpread(cluster);
  logStep('0.3.0 serves');
  // A node cannot ask the client of a TCP port to connect again, so it must cut a connection that never ends.
  const keepAliveAddresses = addresses.slice(1);
  {
    using traffic = startTraffic(cluster, { addresses, keepAliveAddresses });
    await upgradeFromOldRelease(cluster);
    await expectNoFailure(traffic, 'upgrade from 0.3.0');
  }
  keepAliveAddresses.push(await exposeHttpPort(cluster));
  {
    using traffic = startTraffic(cluster, { addresses, keepAliveAddresses });
    await upgradeValues(cluster);
    await expectNoFailure(traffic, 'upgrade of values');

    await waitForMovesToEnd(cluster, traffic);
    await cluster.kubectl('-n', 'flotilla', 'delete', 'pod', (await holderPod(cluster, addresses[2]!)).metadata.name);
    await waitForReadyPods(cluster);
    await expectNoFailure(traffic, 'deletion of a pod');

    await waitForMovesToEnd(cluster, traffic);
    const { nodeName } = (await holderPod(cluster, addresses[1]!)).spec;
    await cluster.kubectl('drain', nodeName, '--timeout=120s');
    await refuseRestarts(cluster);
    await cluster.kubectl('uncordon', nodeName);
    await waitForReadyPods(cluster);
    await expectNoFailure(traffic, 'drain of a machine');
  }
  await refuseValues(cluster);
  logStep('values were refused');
  await uninstall(cluster);
  logStep('uninstalled');
  await reinstallWithOtherRanges(cluster);
});

const machinesOf = (...numbers: number[]): Record<string, string> =>
  Object.fromEntries(numbers.map((n) => [`worker-${n}`, ALL_WORKERS[n - 1]!.addresses[0]]));

const numberOf = ({ spec }: Json): number => Number(spec.nodeName.at(-1));
const dataOf = (cluster: PodCluster, n: number): string => join(cluster.directory, `worker-${n}/lib/flotilla/flotilla`);

/** Expects the machines to be the only members, and returns the numbers of those that have a new pod. */
async function changeMachines(cluster: PodCluster, numbers: number[], change?: () => Promise<unknown>) {
  const before = (await podsOf(cluster)).map(({ metadata }) => metadata.uid);
  const machines = machinesOf(...numbers.toSorted((a, b) => a - b));
  await (change?.() ?? upgradeChart(cluster, { machines }));
  const { items } = await readApi(cluster, '/v1/members', `worker-${numbers[0]}`);
  expect(items.map(({ id, alive, drain }: Json) => [id, alive, drain])).toEqual(
    Object.keys(machines).map((id) => [id, true, null]),
  );
  return (await podsOf(cluster)).filter(({ metadata }) => !before.includes(metadata.uid)).map(numberOf);
}

it('adds, removes and replaces running and dead machines without a failed request', async (context) => {
  const missing = missingForPods();
  context.skip(missing !== null, `needs ${missing}`);
  logStep('starting');
  await using cluster = await PodCluster.start({ images: [currentImage()], spare: true });
  logStep('the cluster runs');
  await Promise.all([installChart(cluster), deployApplication(cluster, { name: 'web', replicas: 1 })]);
  const address = await exposeHttpPort(cluster);
  const targets = { addresses: [address], keepAliveAddresses: [address] };
  const [web] = (await cluster.get('pods')).items.map(numberOf);
  const [first, second, third] = (await podsOf(cluster)).map(numberOf) as [number, number, number];
  // The machine that dies must not be the one with the application.
  const [kept, victim] = second === web ? [second, third] : [third, second];
  logStep('installed');
  {
    using traffic = startTraffic(cluster, targets);
    const unknown = { machines: { ...machinesOf(1, 2, 3), typo: '10.99.0.19' } };
    await expect(upgradeChart(cluster, unknown)).rejects.toThrow('there is no Node typo');
    expect(await changeMachines(cluster, [1, 2, 3, 4])).toEqual([4]);
    await expectNoFailure(traffic, 'addition of a machine');
    // The pod with the highest number goes, so its machine gets the pod of the removed one.
    expect(await changeMachines(cluster, [kept, victim, 4])).toEqual([4]);
    await expectNoFailure(traffic, 'removal of a machine');
  }
  await cluster.powerOff(`worker-${victim}`);
  // The address may have been there. The upgrade starts while Kubernetes still considers the Node ready.
  await waitUntilServed(cluster, 'service/http');
  {
    using traffic = startTraffic(cluster, targets);
    const revision = await revisionOf(cluster);
    // Kubernetes must not schedule a hook on the dead machine.
    await cluster.kubectl('cordon', `worker-${victim}`);
    const restarting = { machines: machinesOf(kept, victim, 4), terminationGracePeriodSeconds: 91 };
    await expect(upgradeChart(cluster, restarting)).rejects.toThrow(/must not stop: .*quorum/);
    await cluster.kubectl('uncordon', `worker-${victim}`);
    await expectNoFailure(traffic, 'refused upgrade with a dead machine');

    expect(await changeMachines(cluster, [kept, 4, first])).toEqual([first]);
    expect(readdirSync(dataOf(cluster, first)).join()).toContain('raft.removed-');
    await expectNoFailure(traffic, 'replacement of a dead machine');

    // Kubernetes adds and removes the taints of a dead machine with a delay, and the chart refuses a tainted one.
    const isTainted = async () => (await cluster.get(`node/worker-${victim}`)).spec.taints?.length > 0;
    await waitFor('the dead machine to be tainted', isTainted, SLOWLY);
    await cluster.powerOn(`worker-${victim}`);
    await cluster.kubectl('wait', '--for=condition=Ready', `node/worker-${victim}`, '--timeout=120s');
    await waitFor('the taints to be removed', async () => !(await isTainted()), SLOWLY);
    const rollBack = () => cluster.helm('rollback', 'flotilla', revision, '-n', 'flotilla');
    expect(await changeMachines(cluster, [kept, victim, 4], rollBack)).toEqual([victim]);
    await expectNoFailure(traffic, 'replacement of a running machine, by a rollback');
  }
  // A machine that has lost its disk needs no upgrade.
  const pod = (await podsOf(cluster)).find((each) => numberOf(each) === victim);
  await cluster.kubectl('cordon', `worker-${victim}`);
  await cluster.kubectl('-n', 'flotilla', 'delete', 'pod', pod.metadata.name);
  rmSync(dataOf(cluster, victim), { recursive: true });
  await cluster.kubectl('uncordon', `worker-${victim}`);
  await changeMachines(cluster, [kept, victim, 4], () => waitForReadyPods(cluster));
  logStep('an empty disk has joined');
  await cluster.kubectl('-n', 'flotilla', 'wait', '--for=jsonpath={.status.disruptionsAllowed}=1', 'pdb/flotilla');
  await cluster.helm('uninstall', 'flotilla', '-n', 'flotilla');
  expect(await podsOf(cluster)).toEqual([]);
  logStep('uninstalled');
});
