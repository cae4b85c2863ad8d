/** Faults that strike while the leader changes the voters of a cluster with more than seven members. */
import { waitFor } from '@flotilla/shared/testing';
import type { ClusterNode } from '../harness/cluster.ts';
import { type Fault, type FaultContext, FAULTS, members } from './faults.ts';
import { pickTarget } from './schedule.ts';

const WAIT = { timeoutMs: 120_000, everyMs: 25 };
const DURING_RESIZE = [
  'leader killed',
  'leader paused',
  'leader cut off',
  'leader cannot receive',
  'follower killed',
  'follower cut off',
  'all killed at once',
];
const DURING_REPLACEMENT = ['leader killed', 'leader cut off'];

const named = (name: string): Fault => FAULTS.find((fault) => fault.name === name)!;

async function votersOf(context: FaultContext): Promise<string[]> {
  return (await members(context)).filter(({ voter }) => voter).map(({ id }) => id);
}

async function setVoters(node: ClusterNode, voters: number): Promise<void> {
  const isSet = async (): Promise<boolean> => {
    const { body: config, headers } = await node.call('GET', '/v1/config');
    const body = { ...config, settings: { ...config.settings, voters } };
    // Without the condition, this would overwrite the acknowledged changes of the writers.
    return (
      (await node.call('PUT', '/v1/config', { body, headers: { 'if-match': headers.get('etag') ?? '' } })).status ===
      200
    );
  };
  await waitFor('the number of voters to be set', isSet, WAIT);
}

async function waitForVoters(context: FaultContext, count: number): Promise<void> {
  await waitFor(`${count} voters`, async () => (await votersOf(context)).length === count, WAIT);
}

/** Injects the fault into one of the voters as soon as they differ from `before`. */
async function beginAtFirstChange(
  context: FaultContext,
  fault: Fault,
  before: readonly string[],
): ReturnType<Fault['begin']> {
  const changed = async () => {
    const voters = await votersOf(context);
    return String(voters) === String(before) ? null : voters;
  };
  const voters = await waitFor('a change of the voters', changed, WAIT);
  const nodes = context.cluster.nodes.filter(({ id, isRunning }) => isRunning && voters.includes(id));
  return fault.begin(context, await pickTarget(nodes, context.random, fault));
}

/** Alternates between three and seven voters, which takes several steps. The fault follows the first one. */
const duringResize = (fault: Fault): Fault => ({
  name: `${fault.name} while the number of voters changes`,
  on: 'leader',
  lastsMs: fault.lastsMs,
  alone: true,
  async begin(context, leader) {
    const before = await votersOf(context);
    const count = before.length < 7 ? 7 : 3;
    await setVoters(leader, count);
    const undo = await beginAtFirstChange(context, fault, before);
    return async () => {
      await undo();
      await waitForVoters(context, count);
    };
  },
});

/** Keeps one of five voters dead until it is replaced. The fault follows the first step of the replacement. */
const duringReplacement = (fault: Fault): Fault => ({
  name: `${fault.name} while a dead voter is replaced`,
  on: 'leader',
  lastsMs: fault.lastsMs,
  alone: true,
  async begin(context, leader) {
    await setVoters(leader, 5);
    await waitForVoters(context, 5);
    const before = await votersOf(context);
    const dead = context.random.pick(before.filter((id) => id !== leader.id));
    const revive = await named('follower killed').begin(context, context.cluster.node(dead));
    const undo = await beginAtFirstChange(context, fault, before);
    return async () => {
      await undo();
      await waitFor(`${dead} to lose its vote`, async () => !(await votersOf(context)).includes(dead), WAIT);
      await waitForVoters(context, 5);
      await revive();
    };
  },
});

export const VOTER_FAULTS: readonly Fault[] = [
  ...DURING_RESIZE.map(named).map(duringResize),
  ...DURING_REPLACEMENT.map(named).map(duringReplacement),
];
