/** Changes the machines of a Helm release under traffic, on a cluster with real pods. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { deployApplication } from './harness/application.ts';
import { installChart, readApi, upgradeChart } from './harness/chart.ts';
import { type Json, PodCluster, SLOWLY } from './harness/cluster.ts';
import { ALL_WORKERS } from './harness/layout.ts';
import { missingForPods } from './harness/programs.ts';
import { startTraffic } from './harness/traffic.ts';
import {
  expectNoFailure,
  exposeHttpPort,
  logStep,
  podsOf,
  revisionOf,
  waitForReadyPods,
  waitUntilServed,
} from './steps.ts';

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
  await using cluster = await PodCluster.start({ spare: true });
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
    // The StatefulSet deletes its last pod, and the pod of the removed machine takes that place.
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
