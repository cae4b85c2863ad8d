/**
 * Takes, sends and receives snapshots. The state is captured synchronously at the applied index, and everything else
 * runs in the background. At most one snapshot is saved, one is received and a few are sent at a time.
 */
import type { Effect } from '../core/effects.ts';
import type { Event } from '../core/events.ts';
import type { ConfState, Index, SnapshotMeta, Term } from '../core/types.ts';
import { RaftError } from './errors.ts';
import { LONG_BACKLOG_COUNT, LOW_SPACE_LOG_BYTES, SNAPSHOT_SENDS_MAX_COUNT } from './limits.ts';
import { raftError } from './pending.ts';
import type { Clock, InboundSnapshot, RaftLogger, RaftMetrics, StateMachine, Storage, Transport } from './ports.ts';
import { LogRetention } from './log-retention.ts';

export interface SnapshotPolicy {
  /** Take a snapshot after this many applied entries. */
  readonly everyEntries: number;
  /** Take a snapshot after this many bytes of applied entries, if that comes first. */
  readonly everyLogBytes: number;
  /** Maximum number of entries to retain before a snapshot. */
  readonly trailingEntries: number;
  /** Maximum total size of the retained entries. */
  readonly trailingBytes: number;
}

/** The position of the state machine. */
export interface Applied {
  readonly index: Index;
  readonly term: Term;
  /** Number of committed entries that are waiting to be applied. */
  readonly backlog: number;
}

export interface SnapshotsOptions {
  readonly storage: Storage;
  readonly transport: Transport;
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly logger: RaftLogger;
  readonly metrics: RaftMetrics;
  readonly policy: SnapshotPolicy;
  /** Index of the snapshot that the store holds. */
  readonly index: Index;
  readonly isLowOnSpace?: () => boolean;
  readonly enqueue: (event: Event) => void;
  /** Called if the stored snapshot cannot be read. Followers that need one are stuck until it is replaced. */
  readonly onUnreadable: () => void;
  /** Called if the local disk fails. */
  readonly onError: (error: unknown) => void;
}

export class Snapshots {
  readonly #options: SnapshotsOptions;
  readonly #retention: LogRetention;
  #index: Index;
  #bytesSince = 0;
  #saving: Promise<void> | null = null;
  #restoring: Promise<void> | null = null;
  #receiving = false;
  #sends = 0;
  #stopped = false;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.#retention = new LogRetention(options.policy.trailingEntries, options.policy.trailingBytes);
    this.#index = options.index;
  }

  get #logCapBytes(): number {
    return this.#options.isLowOnSpace?.() ? LOW_SPACE_LOG_BYTES : Infinity;
  }

  /** Records that `bytes` of entries up to `index` were applied. They count toward the next snapshot. */
  recordApplied(index: Index, bytes: number): void {
    this.#bytesSince += bytes;
    this.#retention.recordApplied(index, bytes);
  }

  /** Restores the state machine from a snapshot and verifies its digest. Aborted by `stop`. */
  restore(meta: SnapshotMeta): Promise<void> {
    const restoring = this.#restore(meta);
    // The caller gets any error. This promise only lets `stop` wait for the restore.
    this.#restoring = restoring.catch(() => undefined);
    return restoring;
  }

  async #restore(meta: SnapshotMeta): Promise<void> {
    const { stateMachine } = this.#options;
    await stateMachine.restore(meta, this.#chunks(meta));
    const digest = stateMachine.digest();
    if (digest !== meta.digest) {
      throw new RaftError('DAMAGED', `snapshot ${meta.index} restored to digest ${digest}, should be ${meta.digest}`);
    }
  }

  async *#chunks(meta: SnapshotMeta): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.#options.storage.readSnapshot(meta)) {
      if (this.#stopped) throw raftError('STOPPED', null);
      yield chunk;
    }
  }

  /** Restarts the snapshot interval after a restore. */
  installed(index: Index): void {
    this.#index = Math.max(this.#index, index);
    this.#bytesSince = 0;
  }

  /**
   * Takes a snapshot if one is due. Must be called synchronously after `index` was applied. During a long backlog, one
   * is due when as many entries were applied as remain. This takes few snapshots, and a crash loses at most half of the
   * work.
   */
  maybeSave({ index, term, backlog }: Applied, conf: () => ConfState): void {
    const { everyEntries, everyLogBytes } = this.#options.policy;
    const dueCount = backlog < LONG_BACKLOG_COUNT ? everyEntries : Math.max(everyEntries, backlog);
    if (index - this.#index < dueCount && this.#bytesSince < Math.min(everyLogBytes, this.#logCapBytes)) return;
    void this.save(index, term, conf());
  }

  /** Takes a snapshot now, or waits for the one in progress. Never rejects: disk errors go to `onError`. */
  async save(index: Index, term: Term, conf: ConfState): Promise<void> {
    if (this.#saving) return this.#saving;
    if (this.#stopped || index <= this.#index) return;
    const { storage, stateMachine, clock, logger, metrics, enqueue, onError } = this.#options;
    const startedMs = clock.nowMs();
    const captured = stateMachine.capture();
    const compactTo = this.#retention.compactTo(index, this.#logCapBytes);
    const meta = { index, term, conf, digest: captured.digest, sizeBytes: captured.sizeBytes };
    this.#index = index;
    this.#bytesSince = 0;
    this.#saving = storage.saveSnapshot(meta, captured.chunks, compactTo).then(
      (saved) => {
        this.#saving = null;
        const seconds = (clock.nowMs() - startedMs) / 1000;
        metrics.snapshotSaved?.(seconds, saved.sizeBytes);
        logger.info({ index, sizeBytes: saved.sizeBytes, seconds }, 'snapshot saved');
        // If a newer snapshot was installed meanwhile, it stays current. The core knows it but may not have applied it.
        if (this.#stopped || saved.index !== index) return;
        enqueue({ type: 'snapshot-saved', nowMs: clock.nowMs(), meta: saved, compactTo });
      },
      (error: unknown) => {
        this.#saving = null;
        if (!this.#stopped) onError(error);
      },
    );
    return this.#saving;
  }

  send(effect: Extract<Effect, { type: 'send-snapshot' }>): void {
    const { to, term, meta } = effect;
    const { transport, clock, logger, metrics, enqueue } = this.#options;
    const done = (ok: boolean): void => {
      metrics.snapshotTransferred?.('out', ok);
      if (!this.#stopped) enqueue({ type: 'snapshot-sent', nowMs: clock.nowMs(), to, index: meta.index, ok });
    };
    if (this.#sends >= SNAPSHOT_SENDS_MAX_COUNT) {
      clock.immediate(() => done(false));
      return;
    }
    this.#sends++;
    logger.info({ to, index: meta.index, sizeBytes: meta.sizeBytes }, 'sending a snapshot');
    transport
      .sendSnapshot(to, term, meta, (offsetBytes) => this.#chunksToSend(meta, offsetBytes))
      .then(
        () => {
          this.#sends--;
          done(true);
        },
        (error: unknown) => {
          this.#sends--;
          logger.warn(
            { to, index: meta.index, reason: String(error) },
            'snapshot was not delivered; it will be resumed',
          );
          done(false);
        },
      );
  }

  async *#chunksToSend(meta: SnapshotMeta, offsetBytes: number): AsyncGenerator<Uint8Array> {
    const { storage, logger, onUnreadable } = this.#options;
    try {
      yield* storage.readSnapshot(meta, offsetBytes);
    } catch (error) {
      const isReplaced = error instanceof RaftError && error.code === 'TIMEOUT';
      if (isReplaced || this.#stopped) throw error;
      logger.error({ reason: String(error) }, 'cannot read the stored snapshot; taking a new one. Check this disk');
      onUnreadable();
      throw error;
    }
  }

  /** Stores a snapshot streamed by a peer. Rejects to refuse it. */
  async receive(inbound: InboundSnapshot): Promise<void> {
    if (this.#stopped) throw new RaftError('STOPPED', 'this node is stopping');
    if (this.#receiving) throw new RaftError('OVERLOADED', 'another snapshot is being received');
    const { storage, clock, logger, metrics, enqueue, onError } = this.#options;
    const { from, term, meta } = inbound;
    this.#receiving = true;
    let ok = false;
    try {
      const sink = await storage.receiveSnapshot(meta);
      logger.info({ from, index: meta.index, sizeBytes: meta.sizeBytes, at: sink.offsetBytes }, 'receiving a snapshot');
      inbound.resumeAt(sink.offsetBytes);
      for await (const chunk of inbound.chunks) await sink.write(chunk);
      await sink.finish();
      ok = true;
    } catch (error) {
      // Halt on a local disk error. Otherwise this member would stay alive, reject every snapshot and never catch up.
      if (error instanceof RaftError && error.code === 'DISK' && !this.#stopped) onError(error);
      throw error;
    } finally {
      this.#receiving = false;
      metrics.snapshotTransferred?.('in', ok);
    }
    if (!this.#stopped) enqueue({ type: 'snapshot-received', nowMs: clock.nowMs(), from, term, meta });
  }

  /** Waits for the save in progress, aborts any restore and starts no more. Nothing reads the store afterwards. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#restoring;
    await this.#saving;
  }
}
