/**
 * Targeted faults, which watch messages and role changes and cut network paths at the worst moment. Random faults would
 * need very many seeds to hit the few schedules that some Raft rules exist for.
 */
import type { Cluster, ClusterEvent } from '../cluster/cluster.ts';
import { callRaft } from './context.ts';
import type { Effect, FaultContext } from './context.ts';

/** A scenario is abandoned if one of its stages takes longer than this. */
const STAGE_MAX_MS = 3000;
const TRANSFER_MAX_MS = 1500;

function blockOutbound(cluster: Cluster, from: string): void {
  for (const to of cluster.replicas) if (to !== from) cluster.network.block(from, to);
}

/** Heals all paths, then isolates one replica in both directions. */
function isolateOnly(cluster: Cluster, isolated: string): void {
  cluster.network.heal();
  blockOutbound(cluster, isolated);
  for (const from of cluster.replicas) if (from !== isolated) cluster.network.block(from, isolated);
}

type Stage = 'succession' | 'cut off' | 'return' | 'spread' | 'overtaking' | 'over';

/**
 * Reproduces figure 8 of the Raft paper, which shows why a leader must not commit entries from previous terms by
 * counting replicas (§5.4.2):
 * 1. The first leader is isolated, and appends entries that no other replica has.
 * 2. A successor is elected, and is isolated before it replicates its first entry.
 * 3. The first leader is reelected. It is isolated again once a majority has some of its old entries,
 * but none from its new term.
 * 4. The successor, whose entry has a later term than those, is reelected and overwrites them.
 */
class FigureEight {
  readonly #cluster: Cluster;
  readonly #first: string;
  readonly #pauseMs: number;
  readonly #tailFrom: number;
  readonly #unwatch: () => void;
  #stage: Stage = 'succession';
  #successor: string | null = null;
  #returnTerm = 0;
  readonly #holders = new Set<string>();

  constructor(cluster: Cluster, first: string, pauseMs: number) {
    this.#cluster = cluster;
    this.#first = first;
    this.#pauseMs = pauseMs;
    this.#tailFrom = cluster.checks.image(first).lastIndex + 1;
    this.#unwatch = cluster.watch((event) => this.#onEvent(event));
    isolateOnly(cluster, first);
    this.#enter('succession');
  }

  #enter(stage: Stage): void {
    this.#stage = stage;
    const { world, trace } = this.#cluster;
    trace.line('fault', 'figure-8', stage);
    if (stage === 'over') return;
    world.after(STAGE_MAX_MS, () => {
      if (this.#stage === stage) this.#end();
    });
  }

  #end(): void {
    if (this.#stage === 'over') return;
    this.#unwatch();
    this.#cluster.network.heal();
    this.#enter('over');
  }

  #onEvent(event: ClusterEvent): void {
    if (this.#cluster.healing) this.#end();
    else if (event.type === 'role') this.#onRole(event.replica, event.role, event.term);
    else this.#onMessage(event);
  }

  #onMessage({ from, message }: Extract<ClusterEvent, { type: 'sent' }>): void {
    const { world } = this.#cluster;
    if (this.#stage === 'succession' && message.type === 'vote' && !message.pre && from !== this.#first) {
      this.#successor = from;
      this.#enter('cut off');
      // The vote requests are already in flight, but nothing that the successor sends as leader will arrive.
      world.after(0, () => blockOutbound(this.#cluster, from));
    }
    if (this.#stage !== 'spread' || message.type !== 'append-response') return;
    if (message.rejected || message.term !== this.#returnTerm || message.index < this.#tailFrom) return;
    this.#holders.add(from);
    const { voters } = this.#cluster.checks.committed.newestConf;
    if (this.#holders.size < Math.floor(voters.length / 2)) return;
    // The first leader still receives the acknowledgments, but its own messages are blocked.
    blockOutbound(this.#cluster, this.#first);
    this.#enter('overtaking');
    world.after(this.#pauseMs, () => {
      if (this.#stage === 'overtaking') isolateOnly(this.#cluster, this.#first);
    });
  }

  #onRole(replica: string, role: string, term: number): void {
    if (role !== 'leader') return;
    if (this.#stage === 'cut off') {
      if (replica === this.#successor) this.#isolateSuccessor(replica, term);
      else this.#end();
    } else if (this.#stage === 'return') {
      if (replica !== this.#first) return this.#end();
      this.#returnTerm = term;
      this.#enter('spread');
    } else if (this.#stage === 'overtaking' && replica === this.#successor) {
      this.#cluster.coverage.add('figure 8 reproduced');
      this.#end();
    }
  }

  /** Waits until the successor's first entry is durable, then isolates it and reconnects the first leader. */
  #isolateSuccessor(successor: string, term: number): void {
    const { checks, world } = this.#cluster;
    if (this.#stage !== 'cut off') return;
    const image = checks.image(successor);
    if (image.entry(image.lastIndex)?.term !== term) {
      world.after(1, () => this.#isolateSuccessor(successor, term));
      return;
    }
    isolateOnly(this.#cluster, successor);
    this.#enter('return');
  }
}

/**
 * Blocks a candidate's messages after its new term is durable,
 * so that it returns with a higher term than a healthy leader.
 */
function lostCandidacy({ cluster, random, durationMs }: FaultContext): boolean {
  const leader = cluster.leader();
  const { voters } = cluster.checks.committed.newestConf;
  const others = cluster
    .running()
    .filter(({ replica }) => voters.includes(replica) && replica !== leader?.node.replica);
  if (leader === null || others.length === 0) return false;
  const { replica } = random.pick(others);
  const unwatch = cluster.watch((event) => {
    if (event.type !== 'sent' || event.from !== replica || event.message.type !== 'vote') return;
    if (event.message.pre) return;
    unwatch();
    blockOutbound(cluster, replica);
    cluster.coverage.add('candidacy lost');
    cluster.world.after(Math.min(durationMs, 500), () => cluster.network.heal());
  });
  cluster.world.after(TRANSFER_MAX_MS, unwatch);
  callRaft(cluster, leader.node, (raft) => raft.transferLeadership(replica, { timeoutMs: TRANSFER_MAX_MS }));
  return true;
}

export const targetedFaults = {
  'figure-8'({ cluster, random }) {
    const leader = cluster.leader()?.node ?? null;
    if (leader === null || cluster.watched || cluster.checks.committed.newestConf.voters.length < 3) return false;
    new FigureEight(cluster, leader.replica, random.between(50, 300));
    // Propose more than fits into one append message if the plan makes those small.
    cluster.clients.burst(leader, 4 + random.integer(12), random.pick([300, 3000]));
    return true;
  },
  'lost-candidacy': (context) => !context.cluster.watched && lostCandidacy(context),
} satisfies Record<string, Effect>;
