/**
 * The life of a Helm release on a cluster with real pods: from the previous release, through upgrades and
 * maintenance under traffic, to its removal and a new installation over the old data.
 */
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { hasRelease, PREVIOUS_RELEASE } from '../harness/released-code.ts';
import { deployApplication } from './harness/application.ts';
import { addressesIn, installRelease, readApi, upgradeChart } from './harness/chart.ts';
import { type Json, PodCluster, SLOWLY } from './harness/cluster.ts';
import { OLD_COMMIT, OLD_IMAGE } from './harness/images.ts';
import { ADDRESS_RANGES } from './harness/layout.ts';
import { missingForPods } from './harness/programs.ts';
import { type PodTraffic, startTraffic } from './harness/traffic.ts';
import {
  expectNoFailure,
  exposeHttpPort,
  logStep,
  podsOf,
  REQUESTS_MIN_COUNT,
  revisionOf,
  waitForReadyPods,
  waitUntilServed,
} from './steps.ts';

const [LAN] = ADDRESS_RANGES;
const SECOND = { name: 'second', first: '10.99.0.200/24', last: '10.99.0.220' };
const THIRD = { name: 'third', first: '10.99.0.230/24', last: '10.99.0.240' };
const OBJECTS = ['service/web', 'ingress/web', 'gateway/web'];
const GATEWAY_API = 'gateway.networking.k8s.io/v1';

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

/** An address that moves twice can cut connections, so the traffic starts after the first moves. */
async function waitUntilSpread(cluster: PodCluster): Promise<void> {
  const holdersCount = async (): Promise<number> =>
    new Set((await readApi(cluster, '/v1/steering')).addresses.flatMap(({ holders }: Json) => holders)).size;
  await waitFor('an address on each machine', async () => (await holdersCount()) === 3, SLOWLY);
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

const rangesOf = async (cluster: PodCluster): Promise<string[]> =>
  (await readApi(cluster, '/v1/config')).steering.addressRanges.map(({ name }: Json) => name);

async function holderPod(cluster: PodCluster, address: string): Promise<Json> {
  const { addresses } = await readApi(cluster, '/v1/steering');
  const { holders } = addresses.find((entry: Json) => entry.address.startsWith(`${address}/`));
  return (await podsOf(cluster)).find(({ spec }) => spec.nodeName === holders[0]);
}

async function upgradeFromOldRelease(cluster: PodCluster): Promise<void> {
  await upgradeChart(cluster);
  const { items } = await readApi(cluster, '/v1/members');
  expect(
    items.filter(({ version, drain }: Json) => version.startsWith(PREVIOUS_RELEASE.version) || drain !== null),
  ).toEqual([]);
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
  // Without the policy, the chart's own check must refuse.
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

it('upgrades from the previous release and survives maintenance without a failed request, applies values, and uninstalls', async (context) => {
  const missing = missingForPods();
  context.skip(missing !== null, `needs ${missing}`);
  context.skip(!hasRelease(OLD_COMMIT), 'needs the Git history');
  logStep('starting');
  await using cluster = await PodCluster.start({ gatewayApi: true });
  logStep('the cluster runs');
  await Promise.all([installRelease(cluster, OLD_COMMIT, OLD_IMAGE), exposeApplication(cluster)]);
  const addresses = await Promise.all(OBJECTS.map((object) => waitUntilServed(cluster, object)));
  await waitUntilSpread(cluster);
  logStep('the previous release serves');
  // A node cannot ask the client of a TCP port to connect again, so it must cut a connection that never ends.
  const keepAliveAddresses = addresses.slice(1);
  {
    using traffic = startTraffic(cluster, { addresses, keepAliveAddresses });
    await upgradeFromOldRelease(cluster);
    await expectNoFailure(traffic, 'upgrade from the previous release');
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
