/**
 * Carries out the decisions of machine-plan.ts. While machines change, the StatefulSet has the strategy `OnDelete`, so
 * that Kubernetes replaces no pod by itself, and an annotation with the IDs of all machines that may still be members.
 */
import { isIPv6, SocketAddress } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { hasErrorCode } from '../client/index.ts';
import { show } from '../output/index.ts';
import { ON_DELETE, partitioned } from './hold.ts';
import { deleteObject, listObjects, type Metadata, patchObject } from './kubernetes.ts';
import {
  ADDRESSES_ANNOTATION,
  type Machine,
  type NodeFacts,
  nextStep,
  obstacleOf,
  type PodFacts,
  type PodTemplate,
  type Situation,
  type Step,
  surplusMembers,
  withoutMachines,
} from './machine-plan.ts';
import { readMembers, removeMember } from './members.ts';
import { eventually, Refusal } from './retry.ts';
import {
  hasTls,
  installedValues,
  isManagedByHelm,
  isReady,
  type KubernetesNode,
  nodesNamed,
  ordinalOf,
  type Pod,
  podPath,
  podsOf,
  type Release,
  reportsReady,
  REVISION_LABEL,
  selectorOf,
  serversOf,
  type StatefulSet,
  statefulSetPath,
  type Taint,
} from './release.ts';
import { assertNotCrashing, drainMember, observedSet, undrain, waitForSettledAddresses } from './rollout.ts';

const PREVIOUS_ANNOTATION = 'flotilla.dev/previous-nodes';
/** The UIDs of the pods from before the upgrade. Kubernetes creates new ones before the second hook starts. */
const OLD_PODS_ANNOTATION = 'flotilla.dev/previous-pods';
const NODE_ID_MAX_CHARS = 63;

/** The same rule as `flotilla.nodeId` in the chart, which cannot name the machines of earlier values. */
const idOf = (name: string): string => name.replaceAll('.', '-').slice(0, NODE_ID_MAX_CHARS);

const canonical = (address: string): string =>
  isIPv6(address) ? new SocketAddress({ address, family: 'ipv6' }).address : address;

const wantedOf = ({ addresses }: Release): Machine[] =>
  Object.entries(addresses).map(([name, address]) => ({ name, id: idOf(name), address: canonical(address) }));

const previousIdsOf = ({ metadata }: StatefulSet): string[] | undefined =>
  metadata.annotations?.[PREVIOUS_ANNOTATION]?.split(',');

function nodeFacts(node: KubernetesNode, { tolerations }: Release): NodeFacts {
  const { metadata, spec, status } = node;
  const isTolerated = (taint: Taint): boolean =>
    tolerations.some(
      ({ key, effect, operator, value = '' }) =>
        (!key || key === taint.key) &&
        (!effect || effect === taint.effect) &&
        (operator === 'Exists' || value === (taint.value ?? '')),
    );
  const taints = (spec.taints ?? []).filter((taint) => taint.effect !== 'PreferNoSchedule' && !isTolerated(taint));
  return {
    name: metadata.name,
    addresses: (status.addresses ?? []).filter(({ type }) => type.endsWith('IP')).map((it) => canonical(it.address)),
    isReady: reportsReady(node),
    taints: taints.map(({ key = '' }) => key),
  };
}

function podFacts(pod: Pod, oldUids: readonly string[]): PodFacts {
  const { metadata, spec, status } = pod;
  const { nodeName: name } = spec;
  const addresses = JSON.parse(metadata.annotations?.[ADDRESSES_ANNOTATION] ?? '{}') as Record<string, string>;
  return {
    name: metadata.name,
    ordinal: ordinalOf(pod),
    machine: name ? { name, id: idOf(name), address: canonical(addresses[name] ?? status.hostIP ?? '') } : null,
    isReady: isReady(pod),
    isTerminating: metadata.deletionTimestamp !== undefined,
    isOld: oldUids.includes(metadata.uid),
  };
}

async function observe(release: Release, previousIds: readonly string[], oldUids: readonly string[] = []) {
  const pods = await podsOf(release);
  const wanted = wantedOf(release);
  const names = new Set([...wanted.map(({ name }) => name), ...pods.flatMap(({ spec }) => spec.nodeName ?? [])]);
  // A large cluster has too many Nodes to list them twice a second.
  const nodes = (await Promise.all([...names].map(nodesNamed))).flat().map((node) => nodeFacts(node, release));
  const found = await readMembers(serversOf(pods));
  const facts = pods.map((pod) => podFacts(pod, oldUids));
  const situation: Situation = { wanted, previousIds, members: found.members, pods: facts, nodes };
  return { situation, found, pods };
}

/**
 * Refuses an unsafe change of the machines. Otherwise, returns a function that starts the change, or null if there is
 * no change.
 */
export async function checkMachines(release: Release, set: StatefulSet): Promise<(() => Promise<void>) | null> {
  const installed = await installedValues(release);
  if (installed === null || !isManagedByHelm(set)) return null;
  const unfinished = previousIdsOf(set);
  if (unfinished === undefined && isDeepStrictEqual(installed.addresses, release.addresses)) return null;
  const previousIds = [...new Set([...(unfinished ?? []), ...Object.keys(installed.addresses).map(idOf)])];
  const { situation, found, pods } = await observe(release, previousIds);
  const refusal = (why: string): Refusal => new Refusal(`machines cannot change: ${why}`);
  if (found.members === null && found.errors.some((error) => hasErrorCode(error, 401)))
    throw refusal('the nodes accept no admin token in plain text from apiTokens in the Secret');
  if (release.tls && pods.some((pod) => isReady(pod) && !hasTls(pod)))
    throw refusal('a new machine cannot join nodes without TLS. Upgrade with the same machines first');
  const isFormed =
    found.members !== null || pods.some(isReady) || (await readMembers(serversOf(pods), 'local')).members !== null;
  const obstacle = obstacleOf(situation, isFormed);
  if (obstacle !== null) throw refusal(obstacle);
  return async () => {
    const uids = pods.map((pod) => pod.metadata.uid);
    const metadata = { annotations: { [PREVIOUS_ANNOTATION]: previousIds.join(), [OLD_PODS_ANNOTATION]: uids.join() } };
    await eventually('the StatefulSet', () => patchObject(statefulSetPath(release), { metadata, spec: ON_DELETE }));
    for (const { id, alive } of surplusMembers(situation)) {
      if (alive) await drainMember(release, id);
      await eventually(`the removal of ${id}`, () => remove(release, id));
    }
  };
}

async function remove(release: Release, id: string): Promise<void> {
  const pods = (await podsOf(release)).filter(({ spec }) => idOf(spec.nodeName ?? '') !== id);
  const found = await readMembers(serversOf(pods));
  if (found.members === null) throw new Error('the cluster has no quorum');
  await removeMember(found.client, id);
  show(`${id} is no longer a member`);
}

/** Returns once the members are the wanted machines. Other changes of the pods are left to the rolling update. */
export async function completeMachines(release: Release): Promise<void> {
  const set = await observedSet(release);
  const previousIds = previousIdsOf(set);
  if (previousIds === undefined) return;
  const oldUids = set.metadata.annotations?.[OLD_PODS_ANNOTATION]?.split(',') ?? [];
  let isSettled = false;
  const takeStep = async (): Promise<Step> => {
    const { situation, found, pods } = await observe(release, previousIds, oldUids);
    for (const pod of pods) if (!oldUids.includes(pod.metadata.uid)) assertNotCrashing(pod);
    // An interrupted upgrade may have drained a machine that is now to stay.
    for (const { id, drain } of found.members ?? [])
      if (drain !== null && situation.wanted.some((machine) => machine.id === id)) await undrain(release, id);
    const step = nextStep(situation);
    if (step.kind === 'wait') throw new Error(step.reason);
    if (step.kind === 'remove') await remove(release, step.id);
    // The wait is long, so the decision is made again after it.
    if (step.kind === 'stop' && !isSettled) await waitForSettledAddresses(release);
    else if (step.kind === 'stop' || step.kind === 'delete') {
      const preconditions = { uid: pods.find(({ metadata }) => metadata.name === step.pod)?.metadata.uid };
      const force = step.kind === 'delete' && step.force;
      await deleteObject(podPath(release, step.pod), { preconditions, ...(force && { gracePeriodSeconds: 0 }) });
      show(`deleted ${step.pod}`);
    }
    isSettled = step.kind === 'stop' && !isSettled;
    return step;
  };
  while ((await eventually('the change of machines', takeStep)).kind !== 'done');
  await eventually('the revisions of the pods', () => keepUnchangedPods(release, set));
  const metadata = { annotations: { [PREVIOUS_ANNOTATION]: null, [OLD_PODS_ANNOTATION]: null } };
  const spec = partitioned(set.spec.replicas);
  await eventually('the StatefulSet', () => patchObject(statefulSetPath(release), { metadata, spec }));
}

/** Marks pods as up to date if only the list of machines has changed, so that Kubernetes does not restart them. */
async function keepUnchangedPods(release: Release, { status: { updateRevision } }: StatefulSet): Promise<void> {
  const revisions = await listObjects<{
    readonly metadata: Metadata;
    readonly data: { readonly spec: { readonly template: PodTemplate } };
  }>(`/apis/apps/v1/namespaces/${release.namespace}/controllerrevisions?labelSelector=${selectorOf(release)}`);
  const templates = new Map(
    revisions.map(({ metadata, data }) => [metadata.name, withoutMachines(data.spec.template)]),
  );
  const current = templates.get(updateRevision ?? '');
  if (current === undefined) throw new Error(`there is no revision ${updateRevision}`);
  for (const { metadata } of await podsOf(release))
    if (isDeepStrictEqual(templates.get(metadata.labels?.[REVISION_LABEL] ?? ''), current))
      await patchObject(podPath(release, metadata.name), {
        metadata: { labels: { [REVISION_LABEL]: updateRevision } },
      });
}
