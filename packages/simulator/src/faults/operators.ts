/**
 * Simulated operator actions: membership changes, leadership transfers, snapshots,
 * and the replacement of lost machines.
 */
import type { ConfStep } from '@flotilla/raft';
import type { Cluster } from '../cluster/cluster.ts';
import { admit } from './releases.ts';
import { callRaft } from './context.ts';
import type { Effect, FaultContext } from './context.ts';

const VOTERS_MAX_COUNT = 5;
const NO_CONTEXT = new Uint8Array(0);

/** Requests a membership change through a random running node, without waiting for the result. */
function change({ cluster, random }: FaultContext, steps: readonly ConfStep[]): boolean {
  const nodes = cluster.running();
  if (nodes.length === 0 || steps.length === 0) return false;
  const node = random.pick(nodes);
  callRaft(cluster, node, async (raft) => {
    for (const { op, id } of steps) if (op !== 'remove' && !(await admit(cluster, raft, id))) return;
    await raft.changeMembership({ steps, context: NO_CONTEXT }, { timeoutMs: 2000 });
  });
  return true;
}

/** Returns the members that will never come back, because they are retired or their store is damaged. */
export function deadMembers(cluster: Cluster): string[] {
  const { voters, learners } = cluster.checks.committed.newestConf;
  return [...voters, ...learners].filter((id) => {
    const state = cluster.nodes.get(id)?.state;
    return state === 'retired' || state === 'damaged';
  });
}

/** Returns the running machines that are not members. */
function nonMembers(cluster: Cluster): string[] {
  const { voters, learners, votersOutgoing } = cluster.checks.committed.newestConf;
  const members = new Set([...voters, ...learners, ...votersOutgoing]);
  return cluster
    .running()
    .map(({ replica }) => replica)
    .filter((id) => !members.has(id));
}

function pickOrAdd({ cluster, random }: FaultContext): string {
  const known = nonMembers(cluster);
  return known.length > 0 && random.chance(0.7) ? random.pick(known) : cluster.addMachine().replica;
}

export const operatorActions = {
  transfer(context) {
    const { cluster, random } = context;
    const leader = cluster.leader();
    if (leader === null) return false;
    const to = random.chance(0.5) ? null : random.pick(cluster.checks.committed.newestConf.voters);
    const { term } = leader.raft.status();
    callRaft(cluster, leader.node, async (raft) => {
      const successor = await raft.transferLeadership(to);
      const now = raft.status().term;
      if (successor !== leader.node.replica && now === term + 1) cluster.coverage.add('leadership transferred');
    });
    return true;
  },
  'add-learner'(context) {
    const { learners } = context.cluster.checks.committed.newestConf;
    if (learners.length >= 2) return false;
    return change(context, [{ op: 'add-learner', id: pickOrAdd(context) }]);
  },
  promote(context) {
    const { learners, voters } = context.cluster.checks.committed.newestConf;
    const dead = deadMembers(context.cluster);
    const alive = learners.filter((id) => !dead.includes(id));
    if (alive.length === 0 || voters.length >= VOTERS_MAX_COUNT) return false;
    return change(context, [{ op: 'add-voter', id: context.random.pick(alive) }]);
  },
  remove(context) {
    const { learners, voters } = context.cluster.checks.committed.newestConf;
    const dead = deadMembers(context.cluster);
    const candidates = dead.length > 0 ? dead : [...learners, ...(voters.length > 3 ? voters : [])];
    if (candidates.length === 0) return false;
    return change(context, [{ op: 'remove', id: context.random.pick(candidates) }]);
  },
  replace(context) {
    const { voters } = context.cluster.checks.committed.newestConf;
    const dead = deadMembers(context.cluster);
    const old = context.random.pick(dead.length > 0 ? dead : voters);
    return change(context, [
      { op: 'remove', id: old },
      { op: 'add-voter', id: pickOrAdd(context) },
    ]);
  },
  'change-jointly'(context) {
    const { random, cluster } = context;
    const { voters, learners } = cluster.checks.committed.newestConf;
    // A joint change with a dead member could lose the majority, so dead members must be replaced first.
    if (deadMembers(cluster).length > 0) return false;
    const steps: ConfStep[] = [];
    for (const id of learners) if (random.chance(0.7)) steps.push({ op: 'add-voter', id });
    if (voters.length + steps.length < VOTERS_MAX_COUNT) steps.push({ op: 'add-voter', id: pickOrAdd(context) });
    // Demote or remove up to two voters. Three remain, so that the cluster tolerates losing one meanwhile.
    const spare = Math.min(2, voters.length + steps.length - 3);
    for (const id of random.shuffle(voters).slice(0, Math.max(0, spare))) {
      steps.push({ op: random.chance(0.5) ? 'add-learner' : 'remove', id });
    }
    return change(context, steps);
  },
  'take-snapshot'({ cluster, random }) {
    const nodes = cluster.running();
    if (nodes.length === 0) return false;
    callRaft(cluster, random.pick(nodes), (raft) => raft.saveSnapshot());
    return true;
  },
} satisfies Record<string, Effect>;
