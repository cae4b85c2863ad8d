/**
 * The event loop of a node. It queues events from the network, the disk, the ticker and callers, passes them to the
 * core, and performs the resulting effects in order. Effects are performed nowhere else.
 *
 * The queue is drained once per event loop turn, so that proposals that arrive together are batched into one write.
 */
import { createCore } from '../core/raft.ts';
import type { Effect } from '../core/effects.ts';
import type { Event } from '../core/events.ts';
import type { RaftCore } from '../core/port.ts';
import type { ConfState, Entry, Index, ReplicaId, SnapshotMeta } from '../core/types.ts';
import { entryBytes } from '../codec/entries.ts';
import { DEFAULT_CORE_CONFIG } from '../core/config.ts';
import { Applier } from './applier.ts';
import { ConfHistory } from './conf-history.ts';
import { DiskWatch } from './disk-watch.ts';
import { RaftError } from './errors.ts';
import { inbound } from './inbound.ts';
import * as limits from './limits.ts';
import { Links } from './links.ts';
import type { RaftNodeEvents, RaftNodeOptions, RoleChange } from './options.ts';
import { raftError } from './pending.ts';
import type { ClusterView } from './pending.ts';
import { Persister } from './persister.ts';
import type { Persist } from './persister.ts';
import type { ApplyResult, Clock, RaftLogger, RaftMetrics } from './ports.ts';
import { Proposals } from './proposals.ts';
import { Reads } from './reads.ts';
import { Snapshots } from './snapshots.ts';
import { silentLogger, systemClock, systemRandom } from './system.ts';
import { stallLogLevel, Ticker } from './ticker.ts';
import { withClock } from './with-clock.ts';

type Emit = <K extends keyof RaftNodeEvents>(name: K, value: RaftNodeEvents[K]) => void;

/** Sequence numbers of proposals and reads start at a random value, so that they are not reused after a restart. */
const FIRST_SEQ_BOUND = 2 ** 47;

export class Runtime {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly core: RaftCore;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly applier: Applier;
  readonly snapshots: Snapshots;
  readonly disk: DiskWatch;
  readonly persister: Persister;
  readonly links: Links;
  readonly ticker: Ticker;
  role: RoleChange = { role: 'follower', term: 0, leader: null };
  /** The latest configuration that the core reported. */
  conf: ConfState;
  /** Log index from which `conf` is in effect. */
  confIndex: Index;
  /** Whether the state has been restored, so that events can be processed. */
  started = false;
  readonly #options: RaftNodeOptions;
  readonly #logger: RaftLogger;
  readonly #metrics: RaftMetrics;
  readonly #emit: Emit;
  readonly #confs: ConfHistory;
  #queue: Event[] = [];
  #draining = false;
  #scheduled = false;
  #stopped = false;

  constructor(options: RaftNodeOptions, self: ReplicaId, emit: Emit) {
    const { recovered, storage, transport, stateMachine } = options;
    this.#options = options;
    this.#emit = emit;
    this.self = self;
    this.clock = options.clock ?? systemClock;
    this.#logger = options.logger ?? silentLogger;
    this.#metrics = options.metrics ?? {};
    const random = options.random ?? systemRandom;
    const shared = { storage, clock: this.clock, metrics: this.#metrics, logger: this.#logger };
    const config = { ...DEFAULT_CORE_CONFIG, ...limits.CORE_CONFIG, ...options.core };
    const snapshot = recovered.snapshot;
    this.conf = snapshot?.conf ?? recovered.initialConf;
    this.confIndex = snapshot?.index ?? 0;
    this.#confs = new ConfHistory(snapshot?.index ?? 0, this.conf);
    this.core = createCore({
      self,
      seed: random.integer(2 ** 32),
      recovered: { ...recovered, conf: recovered.initialConf },
      isEssential: (data) => stateMachine.isEssential?.(data) ?? false,
      mayVote: recovered.faults.length === 0,
      nowMs: this.clock.nowMs(),
      wallMs: this.clock.wallMs(),
      config,
    });
    this.proposals = new Proposals({
      self,
      firstSeq: 1 + random.integer(FIRST_SEQ_BOUND),
      commitSeconds: this.#metrics.commitSeconds,
    });
    this.reads = new Reads(1 + random.integer(FIRST_SEQ_BOUND));
    this.links = new Links(self, { everyMs: config.heartbeatMs, missed: this.#metrics.heartbeatsMissed });
    const onError = (error: unknown): void => this.fail(error);
    this.persister = new Persister({ ...shared, onDurable: (effects) => this.#durable(effects), onError });
    this.snapshots = new Snapshots({
      ...shared,
      transport,
      stateMachine,
      policy: { ...limits.SNAPSHOT_POLICY, ...options.snapshots },
      index: snapshot?.index ?? 0,
      onUnreadable: () => void (this.#stopped || this.saveSnapshot()),
      isLowOnSpace: () => this.disk.state.full,
      enqueue: (event) => {
        this.enqueue(event);
        if (event.type === 'snapshot-saved') this.#emit('snapshot', event.meta);
      },
      onError,
    });
    this.applier = new Applier({
      ...shared,
      stateMachine,
      digestEvery: options.digestEvery ?? limits.DIGEST_EVERY_COUNT,
      onEntries: (entries, results) => this.#appliedEntries(entries, results),
      onApplied: (index, digest) => this.#applied(index, digest),
      restore: (meta) => this.snapshots.restore(meta),
      isReplacing: () => this.persister.installs,
      onRestored: (meta) => this.#restored(meta),
      onError,
    });
    this.disk = new DiskWatch({
      ...shared,
      stallMs: options.diskStallMs ?? config.electionMaxMs,
      minFreeBytes: options.minFreeBytes ?? limits.FREE_SPACE_MIN_BYTES,
    });
    this.ticker = new Ticker(this.clock, config.heartbeatMs, {
      onArmed: (inMs) => transport.expectTurn?.(inMs),
      onStall: (gapMs) => this.#stalled(gapMs),
      onTime: () => {
        this.#queue.push({ type: 'time', nowMs: this.clock.nowMs(), wallMs: this.clock.wallMs() });
        this.#drain();
      },
      idleUntilMs: () => this.#idleUntilMs(),
      onHousekeeping: (nowMs) => this.#housekeeping(nowMs),
    });
  }

  get view(): ClusterView {
    const { role, links, conf, started } = this;
    return { leader: role.leader, quorumReachable: links.reachesQuorum(conf), opening: !started };
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /**
   * Restores the snapshot, then starts processing events. Otherwise the log would be applied to an empty state.
   * Meanwhile callers wait until their deadlines, and peers are rejected.
   */
  async start(): Promise<void> {
    const { transport, recovered } = this.#options;
    transport.muteStallHeartbeats?.(true);
    this.ticker.start();
    if (recovered.snapshot !== null) {
      await this.snapshots.restore(recovered.snapshot);
      this.applier.beginAfter(recovered.snapshot);
    }
    if (this.#stopped) throw raftError('STOPPED', null);
    this.started = true;
    this.enqueue({ type: 'time', nowMs: this.clock.nowMs(), wallMs: this.clock.wallMs() });
    await transport.start(inbound(this));
  }

  enqueue(event: Event): void {
    this.#queue.push(event);
    this.schedule();
  }

  /** Schedules a drain of the queue after the I/O of this event loop turn. */
  schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.clock.immediate(() => {
      this.#scheduled = false;
      this.#drain();
    });
  }

  /** Stops permanently and fails all pending requests. `RaftNode.close` closes the store. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.transport.muteStallHeartbeats?.(true);
    this.ticker.stop();
    this.applier.stop();
    this.proposals.stop();
    this.reads.stop();
    this.#queue = [];
  }

  /** Stops the node after a fatal error and emits `halt`. */
  fail(error: unknown): void {
    if (this.#stopped) return;
    this.stop();
    const known = error instanceof RaftError;
    const raftError = known ? error : new RaftError('STOPPED', `raft stopped: ${String(error)}`, { cause: error });
    this.#logger.error({ code: raftError.code, reason: raftError.message }, 'raft stopped');
    void this.#options.transport.close().catch((failure: unknown) => {
      this.#logger.warn({ reason: String(failure) }, 'cannot close the transport');
    });
    this.#emit('halt', raftError);
  }

  saveSnapshot(): Promise<void> {
    const { index, term } = this.applier;
    return this.snapshots.save(index, term, this.#confs.at(index));
  }

  #drain(): void {
    if (this.#draining || this.#stopped || !this.started) return;
    this.#draining = true;
    let applied = false;
    try {
      while (!this.#stopped) {
        if (this.#queue.length === 0) this.#collect();
        if (this.#queue.length === 0) {
          // Apply last, so that no message is delayed, and only one slice, so that I/O runs before the next.
          if (applied || !this.applier.run()) break;
          applied = true;
        }
        const events = this.#queue;
        this.#queue = [];
        for (const event of events) {
          if (this.#stopped) return;
          this.#perform(this.core.step(event));
        }
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.#draining = false;
      this.ticker.update();
    }
  }

  /** Turns submitted proposals and reads into events. */
  #collect(): void {
    const nowMs = this.clock.nowMs();
    if (this.proposals.ready) {
      const wallMs = this.clock.wallMs();
      const { proposals, changes } = this.proposals.take(this.role.role === 'leader', this.role.term);
      if (proposals.length > 0) this.#queue.push({ type: 'propose', nowMs, wallMs, proposals });
      for (const { seq, change } of changes) this.#queue.push({ type: 'propose-conf', nowMs, wallMs, seq, change });
    }
    const seq = this.reads.take(nowMs);
    if (seq !== null) this.#queue.push({ type: 'read-index', nowMs, seq });
  }

  #perform(effects: readonly Effect[]): void {
    for (const effect of effects) {
      switch (effect.type) {
        case 'persist':
          this.persister.add(effect);
          break;
        case 'send':
          this.#send(effect);
          break;
        case 'send-snapshot':
          this.snapshots.send(effect);
          break;
        case 'apply':
          this.applier.add(effect.entries);
          break;
        case 'restore':
          this.applier.restore(effect.meta);
          break;
        case 'proposed':
          this.proposals.outcomes(effect.outcomes, this.clock.nowMs(), this.view);
          break;
        case 'read-ready':
          this.reads.ready(effect.seq, effect.index, this.applier.index);
          break;
        case 'read-failed':
          this.reads.failed({ ...effect, nowMs: this.clock.nowMs(), view: this.view });
          break;
        case 'role':
          this.#roleChanged(effect);
          break;
        case 'conf':
          this.conf = effect.conf;
          this.confIndex = effect.index;
          this.#confs.set(effect.index, effect.conf);
          this.#emit('conf', { index: effect.index, conf: effect.conf });
          break;
        case 'diverged':
          this.#logger.error({ ...effect }, 'the state of a replica differs at the same index');
          this.#emit('diverged', effect);
          break;
        case 'wake-at':
          this.ticker.wakeAt(effect.atMs);
          break;
        case 'halt':
          this.fail(new RaftError('STOPPED', `invariant broken: ${effect.reason}`));
          return;
      }
    }
  }

  /** Sends a message. Forwarded proposals that were definitely not sent are scheduled for a retry. */
  #send(effect: Extract<Effect, { type: 'send' }>): void {
    const { to, message, lane } = effect;
    const wasSent = this.#options.transport.send(to, withClock(message, this.clock), lane);
    if (message.type === 'forward') {
      const seqs = message.proposals.map(({ seq }) => seq);
      this.proposals.forwarded(seqs, message.term, wasSent, this.clock.nowMs());
    } else if (message.type === 'forward-conf') {
      this.proposals.forwarded([message.seq], message.term, wasSent, this.clock.nowMs());
    }
  }

  #durable(effects: readonly Persist[]): void {
    try {
      for (const effect of effects) {
        if (this.#stopped) return;
        this.#perform(effect.release);
        this.#queue.push({ type: 'persisted', nowMs: this.clock.nowMs(), io: effect.io });
      }
    } catch (error) {
      this.fail(error);
    }
    this.#drain();
  }

  #roleChanged({ role, term, leader }: RoleChange): void {
    const before = this.role;
    this.role = { role, term, leader };
    // Heartbeats from a leader that has stepped down would keep its followers from electing another.
    this.#options.transport.muteStallHeartbeats?.(leader === null);
    if (leader !== before.leader) {
      this.#metrics.leaderChange?.();
      this.#logger.info({ role, term, leader }, leader === null ? 'no leader' : 'leader known');
    }
    if (leader !== null) {
      this.proposals.retry(this.clock.nowMs(), true);
      this.reads.sweep(this.clock.nowMs(), true, this.view);
      this.schedule();
    }
    this.#emit('role', this.role);
  }

  #appliedEntries(entries: readonly Entry[], results: readonly ApplyResult[]): void {
    const nowMs = this.clock.nowMs();
    let bytes = 0;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      bytes += entryBytes(entry);
      this.proposals.applied(entry, results[i], nowMs);
    }
    this.snapshots.recordApplied(entries.at(-1)?.index ?? 0, bytes);
  }

  #applied(index: number, digest: string): void {
    const last = this.#queue.at(-1);
    const event: Event = { type: 'applied', nowMs: this.clock.nowMs(), wallMs: this.clock.wallMs(), index, digest };
    if (last?.type === 'applied' && last.digest === '') this.#queue[this.#queue.length - 1] = event;
    else this.#queue.push(event);
    this.schedule();
    this.reads.applied(index);
    this.#emit('applied', index);
    if (digest !== '') this.#emit('checkpoint', { index, digest });
    const { term, backlog } = this.applier;
    this.snapshots.maybeSave({ index, term, backlog }, () => this.#confs.at(index));
  }

  #restored(meta: SnapshotMeta): void {
    this.#logger.info({ index: meta.index }, 'state replaced by a snapshot');
    this.snapshots.installed(meta.index);
    this.proposals.skippedTo(meta.term);
  }

  #stalled(gapMs: number): void {
    this.#metrics.stallMs?.(gapMs);
    this.#logger[stallLogLevel(gapMs, process.uptime() * 1000)]({ gapMs: Math.round(gapMs) }, 'the event loop stalled');
    if (!this.started) return;
    this.enqueue({ type: 'stall', nowMs: this.clock.nowMs(), gapMs });
  }

  /** Must cover everything that `#housekeeping` checks. */
  #idleUntilMs(): number {
    const isIdle = this.started && this.proposals.count === 0 && this.reads.count === 0 && !this.persister.isWriting;
    return isIdle ? this.disk.idleUntilMs : -Infinity;
  }

  #housekeeping(nowMs: number): void {
    this.proposals.retry(nowMs, false);
    this.proposals.expire(nowMs, this.view);
    this.reads.sweep(nowMs, false, this.view);
    if (!this.started) return;
    const disk = this.disk.check(nowMs, this.persister.overdueMs(nowMs, this.ticker.blocked), this.persister.isWriting);
    if (disk) this.#queue.push({ type: 'disk', nowMs, ...disk });
    this.#drain();
  }
}
