/**
 * Keeps Kubernetes from replacing a pod before its node may stop. By itself, Kubernetes starts with the highest number,
 * even while a pod with a lower one is missing.
 */
import { hasErrorCode, mayStop, stopText } from '../client/index.ts';
import { ROUTES_WAIT_MS } from '../limits.ts';
import { show } from '../output/index.ts';
import { patchObject } from './kubernetes.ts';
import { eventually, Refusal } from './retry.ts';
import {
  clientOf,
  containerOf,
  isReady,
  nodeIdOf,
  nodesNamed,
  ordinalOf,
  podsOf,
  type Release,
  reportsReady,
  type StatefulSet,
  statefulSetPath,
} from './release.ts';

export const partitionOf = ({ spec }: StatefulSet): number => spec.updateStrategy.rollingUpdate?.partition ?? 0;

/** Kubernetes replaces only the pods whose number is at least the partition. */
export const partitioned = (partition: number): object => ({
  updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition } },
});

export const ON_DELETE = { updateStrategy: { type: 'OnDelete', rollingUpdate: null } };

export const setStrategy = (release: Release, spec: object): Promise<void> =>
  eventually('the StatefulSet', () => patchObject(statefulSetPath(release), { spec }));

/**
 * Holds all pods up to the last one that runs. A pod that a failed upgrade has broken must be replaced at once, because
 * `helm --wait` runs the second hook only when all pods are ready.
 */
export async function holdPods(release: Release): Promise<void> {
  const pods = await eventually('the pods', () => podsOf(release));
  const counts = pods.filter((pod) => containerOf(pod)?.started === true).map((pod) => ordinalOf(pod) + 1);
  await setStrategy(release, partitioned(pods.some(isReady) ? Math.max(0, ...counts) : 0));
}

/** Throws a {@link Refusal} unless the service survives without the pod. */
export async function assertMayStop(release: Release, name: string): Promise<void> {
  await eventually(`the check whether ${name} may stop`, async () => {
    const [pods, client] = [await podsOf(release), await clientOf(release)];
    const pod = pods.find(({ metadata }) => metadata.name === name);
    if (client === null || pod?.spec.nodeName === undefined) return;
    const id = nodeIdOf(release, pod);
    try {
      const decision = await mayStop(client, id, ROUTES_WAIT_MS);
      if (decision.mayStop) return show(stopText(id, decision));
      throw new Refusal(`${stopText(id, decision)}. Its pod was not replaced. Repair the cluster, and run Helm again`);
    } catch (error) {
      // The nodes reject a new token of the Secret until their pods are replaced, so the pods' readiness has to do.
      if (!hasErrorCode(error, 401, 403)) throw error;
      const readyCount = pods.filter((other) => other !== pod && isReady(other)).length;
      if (readyCount < Object.keys(release.machines).length - 1)
        throw new Error('another pod is not ready', { cause: error });
    }
  });
}

/** Returns the machines that have no ready pod because they are down or drained. */
export async function absentMachines(release: Release): Promise<string[]> {
  const served = new Set((await podsOf(release)).filter(isReady).map(({ spec }) => spec.nodeName));
  const absent: string[] = [];
  for (const name of Object.keys(release.machines).filter((each) => !served.has(each))) {
    const [node] = await nodesNamed(name);
    if (node === undefined || !reportsReady(node) || node.spec.unschedulable === true) absent.push(name);
  }
  return absent;
}
