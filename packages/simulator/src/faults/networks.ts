/** Network faults. When the duration of any partition ends, the whole network heals. */
import type { Cluster } from '../cluster/cluster.ts';
import type { Effect, FaultContext } from './context.ts';

function healAfter(cluster: Cluster, durationMs: number): void {
  cluster.world.after(durationMs, () => {
    cluster.trace.line('fault', 'network', 'heals');
    cluster.network.heal();
  });
}

/** Blocks every path for which `isCut` returns true. Returns false if there is none. */
function partition({ cluster, durationMs }: FaultContext, isCut: (from: string, to: string) => boolean): boolean {
  const all = cluster.replicas;
  let cuts = 0;
  for (const from of all) {
    for (const to of all) {
      if (from === to || !isCut(from, to)) continue;
      cluster.network.block(from, to);
      cuts += 1;
    }
  }
  healAfter(cluster, durationMs);
  return cuts > 0;
}

export const networkFaults = {
  'partition-halves'(context) {
    const left = new Set(context.cluster.replicas.filter(() => context.random.chance(0.5)));
    return partition(context, (from, to) => left.has(from) !== left.has(to));
  },
  'partition-isolate'(context) {
    const { cluster, random } = context;
    // Isolate the leader half of the time, because that is the most disruptive case.
    const isolated = (random.chance(0.5) ? cluster.leader()?.node.replica : undefined) ?? random.pick(cluster.replicas);
    return partition(context, (from, to) => from === isolated || to === isolated);
  },
  'partition-one-way'(context) {
    const { cluster, random } = context;
    const victim = random.pick(cluster.replicas);
    const inwards = random.chance(0.5);
    return partition(context, (from, to) => (inwards ? to : from) === victim && random.chance(0.8));
  },
  'partition-ring'(context) {
    // Each node reaches only its neighbors in the ring, so that the nodes see different majorities.
    const ring = context.random.shuffle(context.cluster.replicas);
    const reach = Math.floor(ring.length / 4) + 1;
    return partition(context, (from, to) => {
      const distance = Math.abs(ring.indexOf(from) - ring.indexOf(to));
      return Math.min(distance, ring.length - distance) > reach;
    });
  },
  /**
   * Isolates the leader, possibly with one follower, while it appends entries. After healing, its successor may crash.
   */
  diverge(context) {
    const { cluster, random } = context;
    const leader = cluster.leader()?.node ?? null;
    if (leader === null || cluster.replicas.length < 3) return false;
    const side = new Set([leader.replica, random.chance(0.5) ? random.pick(cluster.replicas) : leader.replica]);
    const durationMs = Math.max(1500, Math.min(context.durationMs, 4000));
    partition({ ...context, durationMs }, (from, to) => side.has(from) !== side.has(to));
    cluster.clients.burst(leader, 1 + random.integer(30), 10);
    cluster.world.after(durationMs + random.between(0, 300), () => {
      const successor = cluster.leader()?.node;
      if (successor !== undefined && !cluster.healing && random.chance(0.6))
        cluster.crash(successor, random.between(50, 2000));
    });
    return true;
  },
  clog({ cluster, random, durationMs }) {
    const all = cluster.replicas;
    if (all.length < 2) return false;
    const [from, to] = random.shuffle(all) as [string, string];
    cluster.network.clog(from, to, cluster.world.nowMs + durationMs);
    return true;
  },
  'reset-link'({ cluster, random }) {
    const all = cluster.replicas;
    if (all.length < 2) return false;
    const [from, to] = random.shuffle(all) as [string, string];
    return cluster.network.reset(from, to);
  },
  'break-snapshot'({ cluster, random }) {
    cluster.streams.breakNext(1 + random.integer(random.chance(0.5) ? 3 : 100));
    return true;
  },
} satisfies Record<string, Effect>;
