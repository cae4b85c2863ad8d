/**
 * One random schedule in a `LeaseWorld` in which only a few nodes vote. The leader changes the voters as fast as it may.
 * Then the holder loses every node that the quorum can spare, and the leader removes them while they may still run.
 */
import { LEASE_UNLOGGED_MAX_MS } from '../limits.ts';
import { leasesFollowVoters } from '../../locks/state/index.ts';
import { LeaseNode } from './lease-node.ts';
import { ADDRESS, LEASE, LeaseWorld, SeededRandom } from './lease-world.ts';

const LEVEL = 7;
const NODE_COUNT = 9;

type World = LeaseWorld<LeaseNode>;

/** Throws if a check fails. Returns the names of the notable cases that occurred. */
export function playVoterChanges(seed: number, leaseMs: number): string[] {
  const random = new SeededRandom(seed);
  const world = startCluster(random, leaseMs);
  const { state } = world.log;
  const { holder } = world;
  if (holder === undefined) throw new Error('no node holds the address');
  const isLapsing = (): boolean => world.nowMs >= holder.reliesUntilMs;
  for (let step = 0; step < 6; step++) {
    changeVoter(world, random.pick(world.running));
    if (world.run(random.pick([10, 300, 700]), isLapsing)) throw new Error('the lease lapses while voters change');
  }
  world.stalledUntilMs = world.nowMs + 2_000;
  if (world.run(3_000, isLapsing)) throw new Error('the lease lapses while the log stalls');
  const cases = [world.votersAt(state).includes(holder.replica) ? 'voting holder' : 'non-voting holder'];

  world.isUnreliable = random.pick([true, false]);
  world.after(random.integer(0, 400), () => (holder.behindUntilMs = Infinity));
  for (let step = 0; step < 20; step++) {
    changeVoter(world, random.pick(world.running));
    world.run(random.pick([1, 50]));
  }
  if (!leasesFollowVoters(state, world.votersAt(state))) cases.push('outdated terms');
  const absent = partition(world, holder);
  const fate = random.pick(['removed while running', 'dead']);
  if (fate === 'dead') for (const node of absent) node.isRunning = false;
  world.isUnreliable = false;
  const isReplaced = (): boolean => world.holder !== undefined && !absent.includes(world.holder);
  for (const endMs = world.nowMs + 2 * LEASE_UNLOGGED_MAX_MS; !world.run(100, isReplaced); ) {
    if (world.nowMs > endMs) throw new Error('a quorum cannot end the lease');
    if (fate !== 'dead') for (const node of absent) expire(world, node);
  }
  world.run(leaseMs);
  return [...cases, fate];
}

function startCluster(random: SeededRandom, leaseMs: number): World {
  const world: World = new LeaseWorld(random, { level: LEVEL, hasStore: false });
  const replicas = Array.from({ length: NODE_COUNT }, (_, at) => `n${at}#1`);
  world.voterChanges.push({ index: 0, voters: replicas.slice(0, random.pick([3, 5])) });
  for (const replica of replicas) world.announce(replica, LEVEL);
  world.commit({ type: 'features.raise', level: LEVEL });
  world.commit({ type: 'config.replace', document: { steering: { leaseMs, addresses: [ADDRESS] } } });
  for (const replica of replicas) new LeaseNode(world, replica).start();
  world.logEveryMs = random.pick([250, 1_000]);
  world.lead();
  world.run(2_500);
  return world;
}

/** Promotes a non-voter or demotes a voter, if the leader may do so now. */
function changeVoter(world: World, { replica }: LeaseNode): void {
  const { state } = world.log;
  const before = world.votersAt(state);
  const voters = before.includes(replica) ? before.filter((voter) => voter !== replica) : [...before, replica];
  if (voters.length < 3 || !leasesFollowVoters(state, before)) return;
  world.voterChanges.push({ index: state.meta.index + 1, voters });
  world.commit({ type: 'tick' });
}

function expire(world: World, node: LeaseNode): void {
  const isVoter = (): boolean => world.votersAt(world.log.state).includes(node.replica);
  if (isVoter()) changeVoter(world, node);
  if (!isVoter() && world.isMember(node)) world.commit({ type: 'member.remove', id: node.nodeId });
}

/** Leaves the log with the quorum that has the fewest voters of the lease. Returns the nodes on the holder's side. */
function partition(world: World, holder: LeaseNode): LeaseNode[] {
  const { state } = world.log;
  const voters = world.votersAt(state);
  const named = state.leases.get(LEASE)?.keepAlive?.voters ?? [];
  const quorum = voters
    .filter((replica) => replica !== holder.replica)
    .sort((a, b) => Number(named.includes(a)) - Number(named.includes(b)))
    .slice(0, Math.floor(voters.length / 2) + 1);
  const absent = world.running.filter(({ replica }) => !quorum.includes(replica));
  for (const node of absent) {
    node.mutedUntilMs = node.behindUntilMs = Infinity;
    for (const replica of quorum)
      world.cutUntilMs.set(`${node.replica} ${replica}`, Infinity).set(`${replica} ${node.replica}`, Infinity);
  }
  world.commit({ type: 'member.liveness', items: absent.map(({ nodeId: id }) => ({ id, alive: false })) });
  return absent;
}
