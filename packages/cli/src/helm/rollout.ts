/** Releases the pods that hold.ts holds back, each once its node may stop. */
import { errorText } from '@flotilla/shared';
import { type ApiClient, nullOn } from '../client/index.ts';
import { ROUTES_WAIT_MS } from '../limits.ts';
import { remark, show } from '../output/index.ts';
import { Deadline } from '../wait.ts';
import { absentMachines, assertMayStop, ON_DELETE, partitioned, partitionOf, setStrategy } from './hold.ts';
import { deleteObject } from './kubernetes.ts';
import { eventually, Refusal } from './retry.ts';
import {
  clientOf,
  containerOf,
  isManagedByHelm,
  isReady,
  nodeIdOf,
  type Pod,
  podPath,
  podsOf,
  type Release,
  REVISION_LABEL,
  type StatefulSet,
  statefulSetOf,
} from './release.ts';

/** Distinguishes the drains of this hook from those of an operator. */
const DRAIN_REASON = 'helm upgrade';
const RESTARTS_MAX_COUNT = 2;
/** A node gets its share of the addresses three seconds after it can hold them. */
const CALM_MS = 5_000;
const SETTLE_MAX_MS = 45_000;

const outdatedPods = async (release: Release, { status }: StatefulSet): Promise<Pod[]> =>
  (await eventually('the pods', () => podsOf(release))).filter(
    ({ metadata }) => metadata.labels?.[REVISION_LABEL] !== status.updateRevision,
  );

export async function readyClient(release: Release): Promise<ApiClient> {
  const client = await clientOf(release);
  if (client === null) throw new Error('no pod is ready');
  return client;
}

export const observedSet = (release: Release): Promise<StatefulSet> =>
  eventually('the StatefulSet', async () => {
    const current = await statefulSetOf(release);
    if (current === null || current.status.observedGeneration !== current.metadata.generation)
      throw new Error('its controller has not seen the change');
    return current;
  });

/** Returns when all pods are up to date and ready. Each step starts from the current state, so it can be repeated. */
export async function completeRollout(release: Release): Promise<void> {
  const set = await observedSet(release);
  const { replicas } = set.spec;
  const nameOf = (ordinal: number): string => `${release.name}-${ordinal}`;
  const absent = await eventually('the machines', () => absentMachines(release));
  if (isManagedByHelm(set)) await replaceBrokenPods(release, set, absent);
  const outdated = await outdatedPods(release, set);
  if (absent.length > 0 && partitionOf(set) > 0) {
    remark(`down or drained: ${absent.join(', ')}`);
    // A change that restarts nothing need not wait for these machines.
    if (outdated.length === 0) return setStrategy(release, partitioned(0));
  }
  // If the pod of a missing machine comes first, the loop would time out without the reason. The pod of a machine that
  // has just died still counts as ready.
  const running = outdated.filter(isReady);
  if (partitionOf(set) > 0 && running[0] !== undefined && (absent.length > 0 || running.length === replicas))
    await assertMayStop(release, running[0].metadata.name);
  for (let ordinal = replicas - 1; ordinal >= 0; ordinal--) {
    const isHeld = ordinal < partitionOf(set);
    const stops =
      isHeld && (await outdatedPods(release, set)).some(({ metadata }) => metadata.name === nameOf(ordinal));
    if (ordinal + 1 < replicas) await resume(release, nameOf(ordinal + 1), set);
    if (stops) await assertMayStop(release, nameOf(ordinal));
    if (isHeld) await setStrategy(release, partitioned(ordinal));
    await eventually(`the pod ${nameOf(ordinal)}`, () => startedPod(release, nameOf(ordinal), set));
  }
  await resume(release, nameOf(0), set);
}

/** Replaces the pods that do not run, whatever their numbers, because the upgrade may be their repair. */
async function replaceBrokenPods(release: Release, set: StatefulSet, absent: readonly string[]): Promise<void> {
  const isBroken = (pod: Pod): boolean =>
    pod.spec.nodeName !== undefined && !absent.includes(pod.spec.nodeName) && containerOf(pod)?.started !== true;
  const names = (await outdatedPods(release, set)).filter(isBroken).map(({ metadata }) => metadata.name);
  if (names.length === 0) return;
  // Below the partition, a deleted pod would return with its old revision.
  await setStrategy(release, ON_DELETE);
  try {
    await observedSet(release);
    for (const name of names) await eventually(`the pod ${name}`, () => deleteObject(podPath(release, name), {}));
    for (const name of names) await eventually(`the pod ${name}`, () => startedPod(release, name, set));
  } finally {
    await setStrategy(release, partitioned(partitionOf(set)));
  }
}

/** Ends the drain of a replaced pod's node, if this hook has started one, and waits until the pod is ready. */
async function resume(release: Release, name: string, set: StatefulSet): Promise<void> {
  await eventually(`the pod ${name}`, async () => {
    const pod = await startedPod(release, name, set);
    if (isReady(pod)) return;
    await undrain(release, nodeIdOf(release, pod));
    throw new Error('it is not ready; see its log');
  });
  show(`${name} is ready`);
}

/** A timeout is no reason to stop the upgrade: a node may be unable to hold addresses for good. */
export async function waitForSettledAddresses(release: Release): Promise<void> {
  const calm = new Deadline(CALM_MS);
  const expectCalm = async (): Promise<void> => {
    const { addresses, nodes } = await (await readyClient(release)).get('GET /v1/steering');
    if (addresses.length === 0) return;
    if (addresses.some(({ movingTo }) => movingTo !== null) || nodes.some(({ can }) => can.length === 0))
      calm.restart(CALM_MS);
    if (!calm.hasPassed) throw new Error('they may still move');
  };
  await eventually('the addresses', expectCalm, SETTLE_MAX_MS).catch((error: unknown) => remark(errorText(error)));
}

/** Throws the reason if the pod is not yet running the current revision. */
async function startedPod(release: Release, name: string, set: StatefulSet): Promise<Pod> {
  const pod = (await podsOf(release)).find(({ metadata }) => metadata.name === name);
  if (pod === undefined || pod.metadata.labels?.[REVISION_LABEL] !== set.status.updateRevision)
    throw new Error('it has not been replaced');
  const container = containerOf(pod);
  if (container?.started === true) return pod;
  assertNotCrashing(pod);
  const unmet = pod.status.conditions?.find(({ status, message }) => status === 'False' && message !== undefined);
  throw new Error(container?.state?.waiting?.message ?? unmet?.message ?? 'it has not started');
}

export function assertNotCrashing(pod: Pod): void {
  const { state, lastState, restartCount = 0 } = containerOf(pod) ?? {};
  if (state?.waiting?.reason === 'CrashLoopBackOff' && restartCount >= RESTARTS_MAX_COUNT)
    throw new Refusal(`the pod ${pod.metadata.name} does not start:\n${lastState?.terminated?.message ?? ''}`);
}

export async function drainMember(release: Release, id: string): Promise<void> {
  const params = { id };
  show(`draining ${id}`);
  // The cluster refuses while BGP routes return, but also for good if it has two nodes or nothing to serve.
  const unforced = new Deadline(ROUTES_WAIT_MS);
  const client = await eventually(`the start of the drain of ${id}`, async () => {
    const ready = await readyClient(release);
    const query = { force: unforced.hasPassed };
    await ready.call('PUT /v1/members/:id/drain', { params, query, body: { reason: DRAIN_REASON } });
    return ready;
  });
  await eventually(`the drain of ${id}`, async () => {
    const { phase } = await client.get('GET /v1/members/:id/drain', { params });
    if (phase !== 'drained') throw new Error(`it is ${phase}`);
  });
}

/** Ends the drain of a node, if a hook has started it. */
export async function undrain(release: Release, id: string): Promise<void> {
  const [client, params] = [await readyClient(release), { id }];
  const current = await client.get('GET /v1/members/:id/drain', { params }).catch(nullOn('NOT_FOUND'));
  if (current?.reason !== DRAIN_REASON) return;
  await client.call('DELETE /v1/members/:id/drain', { params }).catch(nullOn('NOT_FOUND'));
}
