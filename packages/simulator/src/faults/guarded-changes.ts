/**
 * Operators make guarded and unguarded changes through random nodes. Every node generates reports for the configuration
 * that it has applied, and every node that considers itself the leader runs the production supervisor on them.
 */
import {
  clusterLevel,
  commandLevel,
  encodeCommand,
  GuardSupervisor,
  joinDetails,
  POLL_MS,
} from '@flotilla/controlplane/state';
import type { Command, ReadonlyState, Report } from '@flotilla/controlplane/state';
import type { RaftNode } from '@flotilla/raft';
import { routeId } from '@flotilla/shared';
import { type RouteConfig, routeSpec } from '@flotilla/shared/schema';
import type { Cluster } from '../cluster/cluster.ts';
import type { SimRandom } from '../engine/random.ts';
import { callRaft } from './context.ts';
import type { Process } from '../node/sim-node.ts';
import { encodeControl } from '../node/twin-machine.ts';
import { failingPercent, HARMFUL_POOL, HOSTS, LISTENER, POOLS, routesOf } from '../checkers/sites.ts';

const CHANGE_EVERY_MS = 400;
const TICK_EVERY_MS = 1_000;
const TIMEOUT_MS = 1_000;
const REQUESTS_COUNT = 10;
const WATCH = { watchMs: 1_000 };
const CONFIRM = { confirmWithinMs: 2_000 };

/** The memory of one process, which a crash erases. */
interface Memory {
  readonly reports: Report[];
  term: Term | null;
  /** Keeps a paused process from collecting a backlog of rounds. */
  isDue: boolean;
}

interface Term {
  readonly number: number;
  readonly supervisor: GuardSupervisor;
  readonly cursors: Map<Memory, number>;
  tickedMs: number;
  isProposing: boolean;
}

const propose = (raft: RaftNode, command: Command): Promise<unknown> =>
  raft.propose(encodeControl(encodeCommand(command)), { timeoutMs: TIMEOUT_MS });

export function startGuards(cluster: Cluster): void {
  keepChanging(cluster, cluster.random.fork('guards'));
  keepReporting(cluster, new WeakMap());
}

function keepChanging(cluster: Cluster, random: SimRandom): void {
  if (cluster.healing) return;
  const node = random.pick(cluster.machines);
  const state = node.process?.machine.state;
  if (state !== undefined && clusterLevel(state) >= commandLevel('guard.shift')) {
    const command = drawCommand(state, random);
    callRaft(cluster, node, (raft) => propose(raft, command));
  }
  cluster.world.after(random.exponential(CHANGE_EVERY_MS), () => keepChanging(cluster, random));
}

function drawCommand(state: ReadonlyState, random: SimRandom): Command {
  const v = 1;
  const ifMatch = state.meta.revision;
  if (routesOf(state).length === 0) {
    const routes = HOSTS.map((host) => ({ match: { host }, pool: POOLS[0] }));
    const listeners = [{ name: LISTENER, port: 80, protocol: 'http', routes }];
    const pools = POOLS.map((name) => ({ name, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }));
    return { v, ifMatch, type: 'config.replace', document: { listeners, pools } };
  }
  // One site gets half of the changes, so that they overlap.
  const [host, pool] = [random.pick(random.chance(0.5) ? HOSTS.slice(0, 1) : HOSTS), random.pick(POOLS)];
  // Mostly an active guard, and sometimes one that has ended.
  const keys = [...(random.chance(0.8) ? state.guardedChanges : state.guards).keys()];
  const kind = random.pick(['change', 'change', 'change', 'change', 'shift', 'confirm', 'confirm', 'abort'] as const);
  if (kind === 'shift') return { v, type: 'guard.shift', route: host, to: pool, steps: [50, 100], guard: WATCH };
  if (kind !== 'change' && keys.length > 0) return { v, type: `guard.${kind}`, revision: Number(random.pick(keys)) };
  const routes = routesOf(state).map((route) => (route.match.host === host ? { match: { host }, pool } : route));
  const guard = random.pick([null, WATCH, WATCH, CONFIRM, { ...WATCH, ...CONFIRM }]);
  return {
    v,
    ifMatch,
    type: 'resource.patch',
    kind: 'listener',
    name: LISTENER,
    patch: { routes },
    ...(guard && { guard }),
  };
}

function keepReporting(cluster: Cluster, memories: WeakMap<Process, Memory>): void {
  const running = cluster.running().flatMap((node) => {
    const { process } = node;
    if (process === null || node.state !== 'up') return [];
    const memory = memories.get(process) ?? { reports: [], term: null, isDue: false };
    memories.set(process, memory);
    return { node, process, memory };
  });
  for (const { node, process, memory } of running) {
    if (memory.isDue) continue;
    memory.isDue = true;
    callRaft(cluster, node, async (raft) => {
      memory.isDue = false;
      const { state } = process.machine;
      memory.reports.push(reportOf(state, cluster.world.nowMs));
      const { role, term: number } = raft.status();
      if (role !== 'leader') return;
      if (memory.term?.number !== number)
        memory.term = {
          number,
          supervisor: new GuardSupervisor(),
          cursors: new Map(),
          tickedMs: 0,
          isProposing: false,
        };
      const { term } = memory;
      if (term.isProposing) return;
      const reports = running.flatMap(({ memory: other }) => {
        const unread = other.reports.slice(term.cursors.get(other));
        term.cursors.set(other, other.reports.length);
        return unread;
      });
      await supervise(cluster, { raft, state, term }, reports);
    });
  }
  cluster.world.after(POLL_MS, () => keepReporting(cluster, memories));
}

function reportOf(state: ReadonlyState, atMs: number): Report {
  const routes: Record<string, number[]> = {};
  const details: Record<string, number[]> = {};
  for (const route of routesOf(state)) {
    const key = `${LISTENER}/${routeId(routeSpec(route as RouteConfig))}`;
    const target = route.split.at(-1);
    const shifted = (REQUESTS_COUNT * (target?.weight ?? 0)) / 100;
    routes[key] = [REQUESTS_COUNT, (REQUESTS_COUNT * failingPercent(route)) / 100, 0, 0, shifted];
    details[key] = [0, target?.pool === HARMFUL_POOL ? shifted : 0];
  }
  return { atMs, revision: state.meta.revision, routes: joinDetails({ routes, details }), listeners: {} };
}

async function supervise(
  { world: { nowMs }, healing }: Cluster,
  { raft, state, term }: { readonly raft: RaftNode; readonly state: ReadonlyState; readonly term: Term },
  reports: readonly Report[],
): Promise<void> {
  const commands = term.supervisor.review(state, reports, new Map(), nowMs).map((due): Command => ({ v: 1, ...due }));
  // In the end the log must stand still, so that the digests can be compared.
  if (nowMs - term.tickedMs >= TICK_EVERY_MS && (!healing || state.guardedChanges.size > 0)) {
    term.tickedMs = nowMs;
    commands.push({ v: 1, type: 'tick' });
  }
  term.isProposing = true;
  try {
    await Promise.all(commands.map((command) => propose(raft, command)));
  } finally {
    term.isProposing = false;
  }
}
