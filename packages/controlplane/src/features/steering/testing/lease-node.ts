/**
 * One run of a node in a `LeaseWorld`. It drives the real holder, voter and state machine as the threads of a node
 * would.
 */
import { RENEWALS_MAX, RENEW_EVERY_MS } from '../limits.ts';
import { ClusterStateMachine } from '../../../state-machine/index.ts';
import { TEST_PINS_MAX_COUNT, type TestCommand } from '../../../state-machine/testing/log.ts';
import { Holder } from '../keep-alive/holder.ts';
import type { KeepAlive } from '../keep-alive/protocol.ts';
import { fallbackFields, isKeepAliveMissed, isLogRenewalDue, loggedAfterStoreMs } from '../keep-alive/schedule.ts';
import { leaseView } from '../keep-alive/view.ts';
import { Voter } from '../keep-alive/voter.ts';
import { ownLeases, renewedUntil, steeredAddresses } from '../agent-view.ts';
import { ADDRESS, LEASE, type LeaseWorld } from './lease-world.ts';

const BATCH_MS = 400;

export class LeaseNode {
  readonly replica: string;
  readonly nodeId: string;
  readonly session: string;
  isRunning = true;
  /** The token of the lease that the node last relied on, and the world time until which it does so. */
  token = 0;
  reliesUntilMs = 0;
  /** World times until which the node is paused, applies no entries, and cannot get proposals through, respectively. */
  pausedUntilMs = 0;
  behindUntilMs = 0;
  mutedUntilMs = 0;
  readonly #world: LeaseWorld<LeaseNode>;
  readonly #machine: ClusterStateMachine;
  readonly #holder: Holder;
  readonly #voter: Voter;
  readonly #clockRate: number;
  readonly #clockOffsetMs: number;
  /** The last index that was committed before this run started. */
  readonly #startIndex: number;
  readonly #released = new Set<number>();
  readonly #loggedMs = new Map<number, number>();
  readonly #awaited: (() => void)[] = [];
  #renewingUntilMs: number[] = [];
  #isApplying = false;
  #batchDueMs = 0;
  #sentMs = -Infinity;
  #everyMs = RENEW_EVERY_MS;
  readonly #last = { proposedMs: -Infinity, keptAliveMs: -Infinity };

  constructor(world: LeaseWorld<LeaseNode>, replica: string) {
    this.#world = world;
    this.replica = replica;
    this.nodeId = replica.split('#')[0] ?? '';
    this.session = `run-${world.runs.length}`;
    this.#clockRate = world.random.pick([0.9995, 1, 1.0005]);
    this.#clockOffsetMs = world.random.integer(0, 1_000_000);
    this.#startIndex = world.log.state.meta.index;
    // After a restart, the disk may lack entries that the node had applied. Most runs reuse the previous state instead,
    // which saves a replay.
    const previous = world.runs.findLast((run) => run.replica === replica);
    const isReused = previous !== undefined && world.random.integer(0, 3) > 0;
    this.#machine = isReused ? previous.#machine : new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
    if (!isReused) this.#machine.apply(world.log.entries.slice(0, -world.random.integer(1, 10)));
    const propose = (command: TestCommand): void => this.#propose(command);
    this.#voter = new Voter(replica, this.#clockMs, { propose });
    this.#holder = new Holder(replica, {
      propose,
      send: (voters, message) => this.#send(voters, message),
      renewed: (tokens, untilMs) => {
        this.#last.keptAliveMs = this.#clockMs;
        this.#rely(tokens, untilMs);
      },
    });
  }

  start(): this {
    const { runs, random } = this.#world;
    runs.push(this);
    this.logGrew();
    this.#world.after(random.integer(0, 100), () => this.#tick());
    return this;
  }

  get #clockMs(): number {
    return this.#clockOffsetMs + this.#world.nowMs * this.#clockRate;
  }

  whenAwake(run: () => void): void {
    if (!this.isRunning) return;
    const waitMs = this.pausedUntilMs - this.#world.nowMs;
    if (waitMs > 0) this.#world.after(waitMs + this.#world.random.integer(0, 3), () => this.whenAwake(run));
    else run();
  }

  /** A non-voter receives entries in batches, unless it waits for its own proposal. */
  logGrew(): void {
    const world = this.#world;
    if (world.voterChanges.at(-1)?.voters.includes(this.replica) !== false) return this.#apply();
    if (world.nowMs < this.#batchDueMs) return;
    this.#batchDueMs = world.nowMs + BATCH_MS;
    world.after(BATCH_MS, () => this.#apply());
  }

  #apply(): void {
    if (this.#isApplying) return;
    this.#isApplying = true;
    const world = this.#world;
    world.after(world.delayMs(300), () =>
      this.whenAwake(() => {
        this.#isApplying = false;
        if (world.nowMs < this.behindUntilMs) return;
        this.#machine.apply(world.log.entries.slice(this.#machine.state.meta.index));
        for (const onApplied of this.#awaited.splice(0)) onApplied();
        // A lease that was just granted is renewed at once.
        if (this.#renewable().some(({ token }) => !this.#loggedMs.has(token))) this.#renew();
      }),
    );
  }

  #tick(): void {
    this.whenAwake(() => {
      this.#report();
      this.#yield();
      this.#renew();
      this.#sentMs = this.#clockMs;
      this.#world.after(this.#everyMs, () => this.#tick());
    });
  }

  #report(): void {
    const { nodeId: id, session } = this;
    const { members, steerers } = this.#machine.state;
    if (members.get(id)?.replica === this.replica && steerers.get(id)?.session !== session)
      this.#propose({ type: 'steerer.report', id, session, can: [ADDRESS.name], reasons: [], secretHash: 'aa' });
  }

  #yield(): void {
    const { nodeId, session } = this;
    const node = { nodeId, session, returned: this.#released, ready: true, leaving: false, takesOrphans: false };
    const [address] = steeredAddresses(this.#machine.state, node);
    if (address?.task !== 'yield' || address.token === 0) return;
    this.reliesUntilMs = 0;
    this.#released.add(address.token);
    this.#propose({ type: 'lease.release', name: LEASE, token: address.token, link: '' });
  }

  #renewable() {
    return ownLeases(this.#machine.state, this).filter(({ token }) => !this.#released.has(token));
  }

  #renew(): void {
    const { state } = this.#machine;
    const { hasStore, nowMs } = this.#world;
    const leases = this.#renewable();
    for (const { token } of leases.filter((lease) => !this.#loggedMs.has(lease.token))) {
      this.#loggedMs.set(token, -Infinity);
      this.#last.keptAliveMs = -Infinity;
    }
    const view = leaseView(state, {
      nodeId: this.nodeId,
      raftVoters: hasStore ? null : this.#world.votersAt(state),
      isCaughtUp: state.meta.index >= this.#startIndex,
      own: leases.map(({ token }) => ({ token, loggedMs: this.#loggedMs.get(token) ?? -Infinity })),
    });
    const atMs = this.#clockMs;
    this.#everyMs = view.renewEveryMs;
    this.#voter.update(view, atMs);
    this.#holder.update(view);
    this.#holder.renew(atMs);
    this.#vote();
    this.#renewingUntilMs = this.#renewingUntilMs.filter((untilMs) => untilMs > nowMs);
    const [lease] = leases;
    if (lease === undefined || this.#renewingUntilMs.length >= RENEWALS_MAX) return;
    if (!isLogRenewalDue(this.#last, this.#everyMs, atMs, this.#world.logEveryMs)) return;
    this.#last.proposedMs = atMs;
    const { name, token, ttlMs } = lease;
    const isMissed = isKeepAliveMissed(this.#last, this.#sentMs, this.#everyMs, atMs);
    const fallback = isMissed ? fallbackFields(state, hasStore) : undefined;
    this.#renewingUntilMs.push(nowMs + Math.max(ttlMs, fallback?.minTtlMs ?? 0));
    const onStored = (): void =>
      void this.#loggedMs.set(token, loggedAfterStoreMs(this.#loggedMs.get(token) ?? -Infinity, atMs, this.#clockMs));
    const onApplied = (): void => {
      this.#renewingUntilMs.shift();
      const renewed = renewedUntil(this.#machine.state, this, { requested: [token], atMs });
      if (renewed === null) return;
      this.#loggedMs.set(token, Math.max(atMs, this.#loggedMs.get(token) ?? -Infinity));
      this.#rely(renewed.tokens, renewed.untilMs);
    };
    this.#propose({ type: 'lease.renew', items: [{ name, token }], ...fallback }, onApplied, onStored);
  }

  #vote(): void {
    const waitMs = this.#voter.vote(this.#clockMs) - this.#clockMs;
    if (waitMs < this.#everyMs) this.#world.after(Math.ceil(waitMs) + 1, () => this.whenAwake(() => this.#vote()));
  }

  #propose(command: TestCommand, onApplied?: () => void, onStored?: () => void): void {
    const world = this.#world;
    const onCommit = (): void => {
      if (world.hasStore) onStored?.();
      if (onApplied !== undefined) this.#awaited.push(onApplied);
      if (this.isRunning) this.#apply();
    };
    const waitMs = this.mutedUntilMs - world.nowMs;
    if (waitMs <= 0) world.propose(command, onCommit);
    else if (world.isUnreliable && world.random.integer(0, 3) === 0)
      world.after(waitMs, () => world.propose(command, onCommit));
  }

  #send(voters: readonly string[], message: KeepAlive): void {
    const world = this.#world;
    for (const to of voters) {
      if (to === this.replica)
        this.#holder.acknowledged(this.#voter.acknowledge(message, this.#clockMs), this.#clockMs);
      else
        world.transmit(this.replica, to, (node) => {
          const ack = node.#voter.acknowledge(message, node.#clockMs);
          world.transmit(to, this.replica, (holder) => holder.#holder.acknowledged(ack, holder.#clockMs));
        });
    }
  }

  #rely([token = 0]: readonly number[], untilMs: number): void {
    const realMs = (untilMs - this.#clockOffsetMs) / this.#clockRate;
    if (this.#released.has(token) || realMs <= this.reliesUntilMs) return;
    this.token = token;
    this.reliesUntilMs = realMs;
  }
}
