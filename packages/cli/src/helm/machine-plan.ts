/**
 * Decides how a change of `machines` proceeds. Every decision follows from the current state, so an interrupted change
 * can continue towards any list of machines, including the previous one.
 */
import { clusterFacts, countVotes, type ListedMember as Member } from '@flotilla/shared/spare';

export interface Machine {
  /** The name of the Node. */
  readonly name: string;
  readonly id: string;
  readonly address: string;
}

export interface NodeFacts {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly isReady: boolean;
  /** The keys of the taints that keep a new pod away. */
  readonly taints: readonly string[];
}

export interface PodFacts {
  readonly name: string;
  readonly ordinal: number;
  /** Null until the pod is scheduled. The address is the one that the machine had when the pod was created. */
  readonly machine: Machine | null;
  readonly isReady: boolean;
  readonly isTerminating: boolean;
  /** The pod existed before the upgrade, so it may not know the current machines. */
  readonly isOld: boolean;
}

export interface Situation {
  readonly wanted: readonly Machine[];
  /** The IDs of earlier machines. A member that is neither here nor wanted runs outside of the chart, and stays. */
  readonly previousIds: readonly string[];
  /** Null without a quorum. */
  readonly members: readonly Member[] | null;
  readonly pods: readonly PodFacts[];
  readonly nodes: readonly NodeFacts[];
}

export type Step =
  | { readonly kind: 'wait'; readonly reason: string }
  /** Deletes a pod that serves no traffic. With `force`, Kubernetes does not wait for its kubelet. */
  | { readonly kind: 'delete'; readonly pod: string; readonly force: boolean }
  /** Deletes the pod of a running member. */
  | { readonly kind: 'stop'; readonly pod: string }
  | { readonly kind: 'remove'; readonly id: string }
  | { readonly kind: 'done' };

const SPARE_MIN_COUNT = 3;

const keepsVotes = (members: readonly Member[], stopped: readonly string[]): boolean =>
  countVotes('stop', stopped, clusterFacts(members)).spareCount >= 0;

const asVoters = (members: readonly Member[]): Member[] => members.map((member) => ({ ...member, voter: true }));

/** The leader may give any member a vote at any time, so the non-voters count too. */
const keepsQuorum = (members: readonly Member[], stopped: readonly string[]): boolean =>
  keepsVotes(members, stopped) && keepsVotes(asVoters(members), stopped);

const leavingMembers = ({ wanted, previousIds, members }: Situation): Member[] =>
  (members ?? []).filter(({ id }) => previousIds.includes(id) && !wanted.some((machine) => machine.id === id));

/**
 * Returns the members that no new machine replaces. They leave before Helm lowers the number of pods, because
 * Kubernetes then stops the pods with the highest numbers, on whichever machines they run.
 */
export function surplusMembers(situation: Situation): Member[] {
  const { wanted, members } = situation;
  const newCount = wanted.filter((machine) => !members?.some(({ id }) => id === machine.id)).length;
  const leaving = leavingMembers(situation).toSorted((a, b) => Number(a.alive) - Number(b.alive));
  return leaving.slice(0, Math.max(0, leaving.length - newCount));
}

function machineObstacle({ name, id, address }: Machine, { wanted, nodes, pods }: Situation): string | null {
  const node = nodes.find((each) => each.name === name);
  if (node === undefined) return `there is no Node ${name}`;
  if (!node.isReady) return `the Node ${name} is not ready. Start it, or remove it from machines`;
  if (!node.addresses.includes(address))
    return `${name} has the address ${node.addresses.join(' and ')}, not ${address}`;
  const twin = wanted.find((other) => other.id === id && other.name !== name);
  if (twin !== undefined) return `${name} and ${twin.name} would both have the node ID ${id}`;
  const keepsPod = pods.some(
    ({ machine, ordinal }) => machine?.name === name && machine.address === address && ordinal < wanted.length,
  );
  return keepsPod || node.taints.length === 0
    ? null
    : `no pod can start on ${name}: it has the taint ${node.taints[0]}`;
}

/** Returns why the change is not safe, or null. `isFormed` says whether any node reports that it is in a cluster. */
export function obstacleOf(situation: Situation, isFormed: boolean): string | null {
  const { wanted, previousIds, members, pods } = situation;
  const obstacle = wanted.map((machine) => machineObstacle(machine, situation)).find((text) => text !== null);
  if (obstacle !== undefined) return obstacle;
  const wantedIds = wanted.map(({ id }) => id);
  const runningIds = members?.filter(({ alive }) => alive).map(({ id }) => id) ?? previousIds;
  // New nodes join through the listed machines. Among themselves, they would form a second cluster.
  if (!runningIds.some((id) => wantedIds.includes(id)))
    return 'none of them is a running member. Keep one, and replace it in another upgrade';
  if (members === null) {
    const hasSameIds = wantedIds.length === previousIds.length && wantedIds.every((id) => previousIds.includes(id));
    return hasSameIds || !isFormed ? null : 'the cluster has no quorum. Start its machines, or recover it';
  }
  const [leaving, surplus] = [leavingMembers(situation), surplusMembers(situation)];
  const replaced = leaving.filter((member) => !surplus.includes(member));
  // After an interruption, a member whose successor has joined already is surplus although no pod has to go.
  const shrinks = surplus.some(({ alive }) => alive || pods.length > wanted.length);
  if (shrinks && replaced.length > 0) return 'add the new machines first, and remove the others afterwards';
  const rest = members.filter((member) => !surplus.includes(member));
  const restarted = pods
    .filter(({ ordinal }) => ordinal >= wanted.length)
    .flatMap(({ machine }) => machine?.id ?? [])
    .filter((id) => rest.some((member) => member.id === id));
  // If all voters leave, the leader promotes others as they go.
  const isSafe = keepsQuorum(rest.some(({ voter }) => voter) ? rest : asVoters(rest), restarted);
  if (!isSafe && restarted.length > 0)
    return `Kubernetes would restart the pod on ${restarted.join(' and ')}, and the rest would have no quorum. Remove one machine at a time, and keep three`;
  const moved = replaced.find(({ alive }) => alive);
  if (moved !== undefined && wanted.length < SPARE_MIN_COUNT)
    return `the cluster would have no quorum while the pod of ${moved.id} moves. Use at least three machines`;
  return null;
}

/** Returns the step for a pod that can go at once, or null. */
function cleanupOf(pod: PodFacts, { wanted, members, pods, nodes }: Situation): Step | null {
  const { machine, isOld, isReady, isTerminating } = pod;
  const deletion = (force: boolean): Step | null =>
    isTerminating && !force ? null : { kind: 'delete', pod: pod.name, force };
  if (machine === null) return isOld ? deletion(false) : null;
  const target = wanted.find(({ name }) => name === machine.name);
  if (members === null) {
    const isUseless =
      !pods.some((other) => other.isReady) || (target !== undefined && target.address !== machine.address);
    return isOld && !isReady && isUseless ? deletion(false) : null;
  }
  const member = members.find(({ id }) => id === machine.id);
  if (member?.alive === true) return null;
  // A new pod joins by itself.
  if (target !== undefined) return isOld ? deletion(false) : null;
  // The pod of a dead machine never terminates, and it blocks its name. The cluster notices a death before Kubernetes
  // does, but a node that is stopping may look dead while it still finishes requests.
  const hasDied = member !== undefined && !isTerminating;
  return deletion(hasDied || !nodes.some((node) => node.name === machine.name && node.isReady));
}

/** Returns what to do next, once Helm has changed the StatefulSet. */
export function nextStep(situation: Situation): Step {
  const { wanted, members, pods } = situation;
  const wait = (reason: string): Step => ({ kind: 'wait', reason });
  const cleanup = pods.map((pod) => cleanupOf(pod, situation)).find((step) => step !== null);
  if (cleanup !== undefined) return cleanup;
  if (members === null) return wait('the cluster has no quorum');
  if (pods.length !== wanted.length) return wait(`there are ${pods.length} pods for ${wanted.length} machines`);
  const isWanted = ({ machine }: PodFacts): boolean => wanted.some(({ name }) => name === machine?.name);
  const isRunning = ({ machine }: PodFacts): boolean => members.some(({ id, alive }) => alive && id === machine?.id);
  const late = pods.find((pod) => pod.isTerminating || !isRunning(pod) || (isWanted(pod) && !pod.isReady));
  if (late !== undefined) return wait(`${late.name} is not ready; see its events and its log`);
  // Until here, a rollback finds the previous machine still a member.
  const gone = leavingMembers(situation).find(({ id }) => !pods.some(({ machine }) => machine?.id === id));
  if (gone !== undefined) return { kind: 'remove', id: gone.id };
  const misplaced = pods.find(
    ({ machine }) => !wanted.some(({ name, address }) => name === machine?.name && address === machine.address),
  );
  if (misplaced === undefined) return { kind: 'done' };
  // A small cluster has no quorum during any restart, and only a new address gets this far in one.
  return members.length < SPARE_MIN_COUNT || keepsQuorum(members, [misplaced.machine?.id ?? ''])
    ? { kind: 'stop', pod: misplaced.name }
    : wait(`the cluster would have no quorum without ${misplaced.name}`);
}

export interface PodTemplate {
  readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
  readonly spec: object;
}

/** The pod template has the address of each machine in this annotation, as JSON. */
export const ADDRESSES_ANNOTATION = 'flotilla.dev/machines';

/** Returns what a running pod depends on, which is all but the list of machines. */
export const withoutMachines = ({ metadata, spec }: PodTemplate): object => ({
  metadata: { ...metadata, annotations: { ...metadata.annotations, [ADDRESSES_ANNOTATION]: '' } },
  spec: { ...spec, affinity: null },
});

export interface Disk {
  /** Null if the data directory belongs to no cluster. */
  readonly replica: string | null;
  /** The node is exchanging its replica for another, which the cluster may list already. */
  readonly isHealing: boolean;
}

/** Returns whether a node must join with an empty store, given the members that a quorum has confirmed. */
export function mustJoin(
  id: string,
  { replica, isHealing }: Disk,
  members: readonly { readonly id: string; readonly incarnation: string }[],
): boolean {
  const member = members.find((each) => each.id === id);
  return member === undefined || (!isHealing && replica !== `${id}#${member.incarnation}`);
}
