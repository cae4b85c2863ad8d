/** Moves a Helm release of 0.9.0 to TLS and changes its machines, under traffic and on a cluster with real pods. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { IS_RELEASE_RUN, waitFor } from '@flotilla/shared/testing';
import { hasRelease } from '../harness/released-code.ts';
import { deployApplication } from './harness/application.ts';
import { curl, dataDirOf, installRelease, readApi, upgradeChart, waitForChart } from './harness/chart.ts';
import { type Json, PodCluster, SLOWLY } from './harness/cluster.ts';
import { PLAINTEXT_COMMIT, PLAINTEXT_IMAGE } from './harness/images.ts';
import { ALL_WORKERS } from './harness/layout.ts';
import { missingForPods } from './harness/programs.ts';
import { type PodTraffic, startTraffic } from './harness/traffic.ts';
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
const dataOf = (cluster: PodCluster, n: number): string => dataDirOf(cluster, `worker-${n}`);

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

const ADDRESSES = Object.values(machinesOf(1, 2, 3));

const acceptPlaintext = (cluster: PodCluster): Promise<boolean[]> =>
  Promise.all(ADDRESSES.map((address) => curl(cluster, `http://${address}:7400/live`).then(Boolean, () => false)));

async function tryHeldUpgrade(cluster: PodCluster, traffic: PodTraffic): Promise<void> {
  const revision = await revisionOf(cluster);
  await upgradeChart(cluster, { holdUpgrade: '0.9.0' });
  expect(await acceptPlaintext(cluster)).toEqual([true, true, true]);
  await expectNoFailure(traffic, 'held upgrade');
  await cluster.helm('rollback', 'flotilla', revision, '-n', 'flotilla');
  await waitForChart(cluster);
  await expectNoFailure(traffic, 'rollback to 0.9.0');
}

async function moveToTls(cluster: PodCluster, traffic: PodTraffic): Promise<void> {
  const inPod = (...command: string[]) => cluster.kubectl('-n', 'flotilla', 'exec', 'flotilla-0', '--', ...command);
  const more = { machines: machinesOf(1, 2, 3, 4) };
  await expect(upgradeChart(cluster, more)).rejects.toThrow('Upgrade with the same machines first');
  await upgradeChart(cluster);
  // The hold of `tryHeldUpgrade` outlasts its rollback.
  if (IS_RELEASE_RUN) await inPod('flotilla', 'upgrade', 'finish');
  await waitFor('plaintext to be refused', async () => !(await acceptPlaintext(cluster)).includes(true), SLOWLY);
  await expectNoFailure(traffic, 'upgrade from 0.9.0');
  await expect(upgradeChart(cluster, { tls: false })).rejects.toThrow('tls cannot change');

  expect(await inPod('flotilla', 'status')).toMatch(/worker-3 +(leader|follower)/);
  // The CA of any pod verifies all nodes.
  const ca = join(cluster.directory, 'api-ca.pem');
  writeFileSync(ca, await inPod('cat', 'api-ca.pem'));
  const hasBackup = async (address: string): Promise<boolean> =>
    /^flotilla_backup_timestamp_seconds\S* [1-9]/m.test(
      await curl(cluster, `https://${address}:7400/metrics`, '--cacert', ca),
    );
  for (const address of ADDRESSES) await waitFor(`a backup on ${address}`, () => hasBackup(address), SLOWLY);
}

it('moves to TLS, and adds, removes and replaces running and dead machines without a failed request', async (context) => {
  const missing = missingForPods();
  context.skip(missing !== null, `needs ${missing}`);
  context.skip(!hasRelease(PLAINTEXT_COMMIT), 'needs the Git history');
  logStep('starting');
  await using cluster = await PodCluster.start({ spare: true });
  logStep('the cluster runs');
  await Promise.all([
    installRelease(cluster, PLAINTEXT_COMMIT, PLAINTEXT_IMAGE),
    deployApplication(cluster, { name: 'web', replicas: 1 }),
  ]);
  const address = await exposeHttpPort(cluster);
  const targets = { addresses: [address], keepAliveAddresses: [address] };
  logStep('installed');
  {
    using traffic = startTraffic(cluster, targets);
    if (IS_RELEASE_RUN) await tryHeldUpgrade(cluster, traffic);
    await moveToTls(cluster, traffic);
  }
  const [web] = (await cluster.get('pods')).items.map(numberOf);
  const [first, second, third] = (await podsOf(cluster)).map(numberOf) as [number, number, number];
  // The machine that dies must not be the one with the application.
  const [kept, victim] = second === web ? [second, third] : [third, second];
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
