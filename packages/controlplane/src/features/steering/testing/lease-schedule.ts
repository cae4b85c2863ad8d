/** One random schedule of faults in a `LeaseWorld`, followed by the checks of liveness. */
import { addressLifetimeSeconds } from '@flotilla/shared';
import { LEASE_MIN_MS } from '@flotilla/shared/schema';
import { FEATURE_LEVEL } from '../../../limits.ts';
import { RENEW_EVERY_MS, STORE_ABSENT_MAX_MS } from '../limits.ts';
import { withSlackMs } from '../../locks/state/leases.ts';
import { LeaseNode } from './lease-node.ts';
import { ADDRESS, SeededRandom, LeaseWorld } from './lease-world.ts';

const FAULTS_MS = 30_000;
const LEASE_MS = 1_500;
const LONG_LEASE_MS = 6_000;

class Schedule {
  readonly world: LeaseWorld<LeaseNode>;
  /** The usual lease of this schedule. The cluster refuses a short one until it is upgraded. */
  readonly #leaseMs: number;
  readonly #random: SeededRandom;
  #replicaCount = 0;
  /** A node that was removed from the cluster but is still running. */
  #removed: LeaseNode | null = null;
  #nextRemovalMs = 0;
  #isUpgraded = false;

  constructor(seed: number, hasStore: boolean, leaseMs: number) {
    this.#leaseMs = leaseMs;
    const random = (this.#random = new SeededRandom(seed));
    const level = random.pick([4, 5, FEATURE_LEVEL]);
    this.world = new LeaseWorld(random, { level, hasStore });
    for (let count = random.pick(hasStore ? [1, 2, 2, 3] : [2, 3, 3, 3, 5]); count > 0; count--)
      this.#join(null, level);
    this.world.commit({ type: 'features.raise', level });
    this.#configure(LEASE_MS);
    this.world.lead();
  }

  /** Injects faults for a while. Each schedule uses a random subset of them, which makes rare combinations more likely. */
  injectFaults(): void {
    const { world } = this;
    const random = this.#random;
    const faults = this.#faults().filter(() => random.integer(0, 2) > 0);
    const upgradeMs = random.integer(0, FAULTS_MS / 4);
    while (world.nowMs < FAULTS_MS) {
      world.run(random.pick([10, 100, 400, 1_500]));
      if (world.nowMs >= upgradeMs) this.#upgrade();
      const node = random.pick([world.holder, undefined]) ?? random.pick<LeaseNode | undefined>(world.running);
      const untilMs = world.nowMs + random.integer(0, random.pick([this.#scaled(2_000), 4_000, 12_000]));
      if (node?.isRunning === true && faults.length > 0) random.pick(faults)(node, untilMs);
    }
  }

  /** Ends all faults, and waits until their effects are over. */
  heal(): void {
    const { world } = this;
    this.#upgrade();
    world.isUnreliable = false;
    world.stalledUntilMs = 0;
    world.cutUntilMs.clear();
    for (const node of world.running) {
      if (world.isMember(node)) node.behindUntilMs = node.mutedUntilMs = 0;
      else node.isRunning = false;
    }
    const pausesMs = world.running.map(({ pausedUntilMs }) => pausedUntilMs - world.nowMs);
    world.run(Math.max(4_000, ...pausesMs));
    this.#configure(this.#leaseMs);
    for (const [id] of world.log.state.members.entries())
      world.commit({ type: 'member.status', id, ready: true, reasons: [] });
    world.run(2 * LONG_LEASE_MS);
    if (world.holder === undefined && world.hasStore) world.run(STORE_ABSENT_MAX_MS);
  }

  #faults(): ((node: LeaseNode, untilMs: number) => void)[] {
    const { world } = this;
    const random = this.#random;
    const cut = (from: LeaseNode, to: LeaseNode, untilMs: number) =>
      world.cutUntilMs.set(`${from.replica} ${to.replica}`, untilMs);
    const cutFromLog = (node: LeaseNode, untilMs: number) => (node.mutedUntilMs = node.behindUntilMs = untilMs);
    return [
      (node) => this.#restart(node, random.pick([0, 0, 100, 3_000])),
      () => {
        for (const node of world.running) if (node !== world.holder) this.#restart(node, 0);
      },
      (node, untilMs) => (node.pausedUntilMs = untilMs),
      (node, untilMs) => (node.behindUntilMs = untilMs),
      (node, untilMs) => (node.mutedUntilMs = untilMs),
      cutFromLog,
      (node, untilMs) => cutFromLog(world.holder ?? node, untilMs),
      (node, untilMs) => cut(node, random.pick(world.running), untilMs),
      (node, untilMs) => {
        for (const other of world.running)
          cut(node, other, Math.min(untilMs, world.nowMs + this.#scaled(random.integer(1_200, 2_200))));
      },
      (_, untilMs) => (world.stalledUntilMs = Math.min(untilMs, world.nowMs + 3_000)),
      () => (world.isUnreliable = !world.isUnreliable),
      () => (world.pace = random.pick([0.9995, 1, 1.0005])),
      // After a restart of all nodes, log time starts from a wall clock that may be hours ahead.
      () => world.log.pass(random.pick([2_100, 10_000, 3_600_000])),
      () =>
        this.#configure(
          random.pick([this.#leaseMs, this.#leaseMs, LEASE_MIN_MS, LEASE_MS, LONG_LEASE_MS]),
          random.integer(0, 5) > 0,
        ),
      ({ nodeId: id }) => world.propose({ type: 'member.status', id, ready: random.integer(0, 2) > 0, reasons: [] }),
      () => void (world.log.state.members.size < 5 && this.#join(null, FEATURE_LEVEL)),
      (node) => this.#remove(node),
      (node, untilMs) => this.#splitOff(node, untilMs),
      () => world.holder && this.#stagger(world.holder),
      () => world.holder && this.#shorten(world.holder),
      () => world.hasStore && random.integer(0, 3) === 0 && this.#loseStore(),
    ];
  }

  /** Converts a duration that suits the default lease into one that suits the lease of this schedule. */
  #scaled(ms: number): number {
    return Math.round((ms * withSlackMs(this.#leaseMs)) / withSlackMs(LEASE_MS));
  }

  #configure(leaseMs: number, hasAddress = true): void {
    const steering = { leaseMs, addresses: hasAddress ? [ADDRESS] : [] };
    this.world.commit({ type: 'config.replace', document: { steering } });
  }

  #join(id: string | null, level: number): void {
    const count = ++this.#replicaCount;
    const replica = `${id ?? `n${count}`}#${count}`;
    this.world.announce(replica, level);
    new LeaseNode(this.world, replica).start();
  }

  #upgrade(): void {
    const { state } = this.world.log;
    if (this.#isUpgraded) return;
    this.#isUpgraded = true;
    for (const [, { replica }] of [...state.members.entries()]) this.world.announce(replica, FEATURE_LEVEL);
    this.world.commit({ type: 'features.raise', level: FEATURE_LEVEL });
    this.#configure(this.#leaseMs);
  }

  #restart(node: LeaseNode, afterMs: number): void {
    node.isRunning = false;
    if (!this.world.isMember(node)) return;
    this.world.after(afterMs, () => {
      const next = new LeaseNode(this.world, node.replica).start();
      next.behindUntilMs = this.#random.pick([0, node.behindUntilMs]);
    });
  }

  /**
   * Removes a node but leaves it running. With the built-in log, the operator stops it before removing the next one.
   */
  #remove(node: LeaseNode): void {
    const { world } = this;
    if (!this.world.isMember(node)) return;
    if (world.hasStore) {
      // A new machine takes the name of one that seems to be dead.
      node.mutedUntilMs = node.behindUntilMs = Infinity;
      world.after(STORE_ABSENT_MAX_MS / 2, () => (node.isRunning = false));
      return this.#join(node.nodeId, FEATURE_LEVEL);
    }
    if (this.#removed !== null) {
      this.#removed.isRunning = false;
      this.#removed = null;
      this.#nextRemovalMs = world.nowMs + LONG_LEASE_MS;
    } else if (world.log.state.members.size > 2 && world.nowMs >= this.#nextRemovalMs) {
      this.#removed = node;
      world.commit({ type: 'member.remove', id: node.nodeId });
    }
  }

  /**
   * Partitions the holder from half of the voters until they vote, then reconnects them and partitions it from the
   * other half.
   */
  #stagger(holder: LeaseNode): void {
    const { world } = this;
    const others = world.running.filter((node) => node !== holder);
    const early = others.splice(0, Math.ceil(others.length / 2));
    const cut = (nodes: readonly LeaseNode[], forMs: number): void => {
      holder.mutedUntilMs = Math.max(holder.mutedUntilMs, world.nowMs + forMs);
      for (const { replica } of nodes) world.cutUntilMs.set(`${holder.replica} ${replica}`, world.nowMs + forMs);
    };
    cut(early, this.#scaled(1_900));
    world.run(this.#scaled(1_850));
    const between = this.#random.pick(['nothing', 'restart', 'renewal']);
    if (between === 'restart') for (const node of early) if (node.isRunning) this.#restart(node, 0);
    if (between === 'renewal') world.run(this.#scaled(600));
    cut(others, this.#scaled(2_500));
    world.run(this.#scaled(2_000));
  }

  /** Renews a long lease by keep-alives alone, then commits shorter terms, either normally or as a late duplicate. */
  #shorten(holder: LeaseNode): void {
    const { world } = this;
    this.#configure(LONG_LEASE_MS);
    world.run(600);
    holder.mutedUntilMs = Math.max(holder.mutedUntilMs, world.nowMs + 1_000);
    const late = world.proposedTerms.findLast(({ terms }) => terms.ttlMs === this.#leaseMs);
    if (late !== undefined && this.#random.integer(0, 1) === 0) {
      holder.mutedUntilMs = holder.behindUntilMs = Math.max(holder.behindUntilMs, world.nowMs + 8_000);
      world.commit(late);
    } else {
      this.#configure(this.#leaseMs);
    }
    world.run(1_000 + this.#random.integer(0, 300));
    holder.pausedUntilMs = world.nowMs + LONG_LEASE_MS;
    world.run(LONG_LEASE_MS);
  }

  /** Cuts all nodes off from the database, and adds a new node that can reach it. */
  #loseStore(): void {
    const { world } = this;
    for (const node of world.running) {
      node.mutedUntilMs = world.nowMs + STORE_ABSENT_MAX_MS + 3_000;
      // The database then stores renewals of a holder that has not yet seen the end of its lease.
      node.behindUntilMs = node.mutedUntilMs + 2_000;
    }
    this.#join(null, FEATURE_LEVEL);
    world.run(STORE_ABSENT_MAX_MS + 5_000);
  }

  /** Grows the cluster, and stops the node from applying the log at about the time that it proposes new terms. */
  #splitOff(node: LeaseNode, untilMs: number): void {
    const { world } = this;
    const others = world.running.filter((other) => other !== node);
    while (world.log.state.members.size < 5) this.#join(null, FEATURE_LEVEL);
    world.after(this.#random.integer(0, 300), () => {
      node.behindUntilMs = Math.max(node.behindUntilMs, untilMs);
      world.after(RENEW_EVERY_MS, () => (node.mutedUntilMs = Math.max(node.mutedUntilMs, untilMs)));
      const reachable = this.#random.pick(others);
      for (const other of world.running)
        if (other !== reachable) world.cutUntilMs.set(`${node.replica} ${other.replica}`, untilMs);
    });
  }
}

/** With a database, a paused peer makes all keep-alives fail. The lease must then survive a slow commit. */
function checkPausedPeer(world: LeaseWorld<LeaseNode>, holder: LeaseNode): void {
  const peer = world.running.find((node) => node !== holder && world.isMember(node));
  if (!world.hasStore || peer === undefined) return;
  peer.pausedUntilMs = world.nowMs + 1_200;
  world.after(300, () => (world.stalledUntilMs = world.nowMs + 700));
  if (world.run(2_000, () => world.nowMs >= holder.reliesUntilMs))
    throw new Error('the lease lapses while a peer is paused');
}

/** Throws if a check fails. Returns the number of runs that held the address during the faults. */
export function playSchedule(seed: number, hasStore: boolean, leaseMs: number): number {
  const schedule = new Schedule(seed, hasStore, leaseMs);
  const { world } = schedule;
  schedule.injectFaults();
  const holderCount = world.runs.filter(({ token }) => token !== 0).length;
  schedule.heal();
  const { holder } = world;
  if (holder === undefined) throw new Error('no node holds the address after the faults');
  if (world.log.state.members.size === 1) return holderCount;

  checkPausedPeer(world, holder);

  world.stalledUntilMs = world.nowMs + 5_000;
  // As in the kernel, the address gets the whole seconds that are left of the lease.
  let addressEndMs = world.nowMs + 1_000;
  const isLapsing = (): boolean => {
    // The lease gate follows a short lease to the millisecond.
    if (leaseMs < LEASE_MS) return world.nowMs >= holder.reliesUntilMs;
    const lifetimeMs = addressLifetimeSeconds(holder.reliesUntilMs, world.nowMs) * 1_000;
    if (world.nowMs > addressEndMs) return true;
    if (lifetimeMs > 0) addressEndMs = world.nowMs + lifetimeMs;
    return false;
  };
  if (world.run(7_000, isLapsing)) throw new Error('the lease lapses while the log stalls');

  // With a database, the last node takes over from all the others.
  const survivor = world.running.findLast((node) => node !== holder && world.isMember(node));
  for (const node of world.running) if (node === holder || (hasStore && node !== survivor)) node.isRunning = false;
  const dead = [...world.log.state.members.keys()].filter((id) => !world.running.some(({ nodeId }) => nodeId === id));
  world.commit({ type: 'member.liveness', items: dead.map((id) => ({ id, alive: false })) });
  const isReplaced = (): boolean => world.holder?.isRunning === true;
  if (!world.run(withSlackMs(leaseMs) + 50, isReplaced)) throw new Error('no node takes over in time');
  return holderCount;
}
