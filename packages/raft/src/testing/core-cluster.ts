/**
 * A test cluster of bare cores, without a driver, clock or threads. The test decides which message arrives, which write
 * completes and which replica crashes. Effects are performed as effects.ts specifies, and core-checks.ts checks every
 * step.
 */
import type { CoreConfig } from '../core/config.ts';
import { createCore } from '../core/raft.ts';
import type { Effect } from '../core/effects.ts';
import type { Event } from '../core/events.ts';
import type { Message } from '../core/messages.ts';
import type { RaftCore, RecoveredState } from '../core/port.ts';
import type { Index, ReplicaId, SnapshotMeta, Term } from '../core/types.ts';
import { ClusterChecks } from './core-checks.ts';
import { chain, Disk, Replica } from './core-replica.ts';

/** A message or snapshot in flight between two replicas. */
export interface Envelope {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly content: Message | { readonly type: 'snapshot'; readonly term: Term; readonly meta: SnapshotMeta };
}

export interface ReplicaOptions {
  readonly recovered: RecoveredState;
  readonly mayVote?: boolean;
  readonly seed: number;
}

export class CoreCluster {
  readonly replicas = new Map<ReplicaId, Replica>();
  readonly checks = new ClusterChecks();
  inFlight: Envelope[] = [];
  nowMs = 0;
  /** Whether delivered entries are applied immediately. If false, the test must call `apply`. */
  eager = true;
  /** Called for every step, in order. Used for traces. */
  onStep: (id: ReplicaId, event: Event, effects: readonly Effect[]) => void = () => {};
  readonly #config: Partial<CoreConfig>;

  constructor(config: Partial<CoreConfig> = {}) {
    this.#config = config;
  }

  get(id: ReplicaId): Replica {
    const replica = this.replicas.get(id);
    if (replica === undefined) throw new Error(`no replica ${id}`);
    return replica;
  }

  add(id: ReplicaId, options: ReplicaOptions): Replica {
    const disk = new Disk(options.recovered);
    const replica = new Replica(id, disk, this.#boot(id, disk, options));
    replica.applied = disk.state.snapshot?.index ?? 0;
    replica.digest = disk.state.snapshot?.digest ?? '0';
    this.replicas.set(id, replica);
    this.step(id, this.time());
    return replica;
  }

  #boot(id: ReplicaId, disk: Disk, { mayVote = true, seed }: Omit<ReplicaOptions, 'recovered'>): RaftCore {
    const { nowMs } = this;
    const clocks = { nowMs, wallMs: nowMs };
    return createCore({
      self: id,
      config: this.#config,
      seed,
      recovered: disk.state,
      mayVote,
      deepChecks: true,
      ...clocks,
    });
  }

  /** Crashes a replica. The first `done` of its pending writes reach the disk unacknowledged; the rest are lost. */
  crash(id: ReplicaId, done = 0): void {
    const replica = this.get(id);
    for (const effect of replica.writes.slice(0, done)) if (effect.barrier !== true) replica.disk.write(effect);
    replica.up = false;
    replica.writes = [];
    replica.backlog = [];
    replica.planned = new Disk(replica.disk.state);
  }

  restart(id: ReplicaId, options: { readonly seed: number; readonly mayVote?: boolean }): void {
    const replica = this.get(id);
    replica.core = this.#boot(id, replica.disk, options);
    replica.up = true;
    replica.applied = replica.disk.state.snapshot?.index ?? 0;
    replica.digest = replica.disk.state.snapshot?.digest ?? '0';
    replica.confs = [];
    this.checks.restarted(replica);
    this.step(id, this.time());
  }

  time(): Event {
    return { type: 'time', nowMs: this.nowMs, wallMs: this.nowMs };
  }

  step(id: ReplicaId, event: Event): readonly Effect[] {
    const replica = this.get(id);
    const effects = replica.core.step(event);
    this.onStep(id, event, effects);
    for (const effect of effects) this.#perform(replica, effect);
    this.checks.afterStep(replica);
    return effects;
  }

  #perform(replica: Replica, effect: Effect): void {
    switch (effect.type) {
      case 'persist':
        this.checks.planned(replica, effect);
        replica.planned.write(effect);
        replica.writes.push(effect);
        return;
      case 'send':
        this.checks.sent(replica, effect.message, effect.to);
        this.inFlight.push({ from: replica.id, to: effect.to, content: effect.message });
        return;
      case 'send-snapshot': {
        const content = { type: 'snapshot', term: effect.term, meta: effect.meta } as const;
        this.inFlight.push({ from: replica.id, to: effect.to, content });
        return;
      }
      case 'apply':
        this.checks.delivered(this.replicas, replica, effect.entries);
        replica.backlog.push([...effect.entries]);
        if (this.eager) this.apply(replica.id);
        return;
      case 'restore':
        replica.backlog.push(effect.meta);
        if (this.eager) this.apply(replica.id);
        return;
      case 'conf':
        replica.confs.push(effect);
        return;
      case 'wake-at':
        replica.wakeAtMs = effect.atMs;
        return;
      case 'halt':
        throw new Error(`${replica.id} halted: ${effect.reason}`);
      case 'read-ready':
        this.checks.readReady(replica, effect.seq, effect.index);
        return;
      case 'role':
        this.checks.roleChanged(replica, effect);
        return;
      case 'proposed':
      case 'read-failed':
      case 'diverged':
        return;
    }
  }

  /** Finishes the oldest write of a replica. */
  write(id: ReplicaId): boolean {
    const replica = this.get(id);
    const effect = replica.writes.shift();
    if (effect === undefined) return false;
    if (effect.barrier !== true) replica.disk.write(effect);
    for (const released of effect.release) this.#perform(replica, released);
    this.step(id, { type: 'persisted', nowMs: this.nowMs, io: effect.io });
    return true;
  }

  /** Applies the oldest delivered batch or snapshot of a replica. */
  apply(id: ReplicaId): boolean {
    const replica = this.get(id);
    const next = replica.backlog.shift();
    if (next === undefined) return false;
    if ('conf' in next) {
      replica.digest = next.digest;
      replica.applied = next.index;
    } else {
      for (const entry of next) replica.digest = chain(replica.digest, entry);
      replica.applied = next.at(-1)?.index ?? replica.applied;
    }
    const { applied: index, digest } = replica;
    this.checks.applied(replica);
    this.step(id, { type: 'applied', nowMs: this.nowMs, wallMs: this.nowMs, index, digest });
    return true;
  }

  deliver(envelope: Envelope): void {
    const { from, to, content } = envelope;
    const target = this.replicas.get(to);
    const { nowMs } = this;
    if (target === undefined || !target.up) return this.lose(envelope);
    if (content.type !== 'snapshot') {
      this.step(to, { type: 'receive', nowMs, wallMs: nowMs, from, message: content });
      return;
    }
    const { term, meta } = content;
    this.step(to, { type: 'snapshot-received', nowMs, from, term, meta });
    this.#reportSnapshot(envelope, meta.index, true);
  }

  /** Drops a message silently. The sender of a snapshot is notified, since a stream reports its failure. */
  lose(envelope: Envelope): void {
    if (envelope.content.type === 'snapshot') this.#reportSnapshot(envelope, envelope.content.meta.index, false);
  }

  #reportSnapshot({ from, to }: Envelope, index: Index, ok: boolean): void {
    if (this.get(from).up) this.step(from, { type: 'snapshot-sent', nowMs: this.nowMs, to, index, ok });
  }

  /** Saves a snapshot at a replica's applied index and retains `trailing` entries before it. */
  snapshot(id: ReplicaId, trailing: number): void {
    const replica = this.get(id);
    const { applied: index, digest } = replica;
    const term = replica.disk.termAt(index);
    if (term === undefined || index <= (replica.disk.state.snapshot?.index ?? 0)) return;
    const meta: SnapshotMeta = { index, term, conf: replica.confAt(index), digest, sizeBytes: digest.length };
    const compactTo = Math.max(1, index + 1 - trailing);
    replica.disk.saveSnapshot(meta, compactTo);
    replica.planned.saveSnapshot(meta, compactTo);
    this.step(id, { type: 'snapshot-saved', nowMs: this.nowMs, meta, compactTo });
  }

  /** Delivers messages and completes writes until nothing is in flight. Time does not advance. */
  settle(filter: (envelope: Envelope) => boolean = () => true): void {
    for (let rounds = 0; rounds < 10_000; rounds += 1) {
      const due = this.inFlight.filter(filter);
      this.inFlight = this.inFlight.filter((envelope) => !due.includes(envelope));
      for (const envelope of due) this.deliver(envelope);
      let wrote = false;
      for (const [id, replica] of this.replicas) if (replica.up && this.write(id)) wrote = true;
      for (const [id, replica] of this.replicas) if (replica.up && this.apply(id)) wrote = true;
      if (due.length === 0 && !wrote) return;
    }
    throw new Error('the cluster does not settle');
  }

  /** Advances time to `toMs` and wakes each replica whose timer is due. */
  wake(toMs: number): void {
    this.nowMs = toMs;
    for (const [id, replica] of this.replicas) if (replica.up && replica.wakeAtMs <= toMs) this.step(id, this.time());
  }
}
