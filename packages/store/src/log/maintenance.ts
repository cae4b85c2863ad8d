/** Store maintenance: saving snapshots, compacting the log and the database history, and updating the owner record. */
import type { RaftLogger, RaftNodeOptions, SnapshotMeta } from '@flotilla/raft';
import { errorText } from '@flotilla/shared';
import { type Store, TIDY_EVERY_MS } from '../port.ts';
import { TRAILING_ENTRIES_COUNT, TRAILING_MAX_BYTES, RETRY_MAX_MS } from './limits.ts';
import type { Ownership } from './ownership.ts';
import { Retention } from './retention.ts';
import { removeSurplus, writeSnapshot } from './snapshots.ts';

export interface MaintenanceOptions extends Pick<RaftNodeOptions, 'storage' | 'snapshots'> {
  readonly store: Store;
  readonly clusterId: string;
  readonly ownership: Ownership;
  readonly logger: RaftLogger;
}

export class Maintenance {
  readonly retention = new Retention();
  /** A human-readable reason why the database will run out of space, or null. */
  warning: string | null = null;
  readonly #options: MaintenanceOptions;
  #last = { atMs: -Infinity, isLeader: false };
  #saving: Promise<void> = Promise.resolve();

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  /** Runs maintenance every few minutes, and when the node becomes the leader or gets another secret. Call it at any rate. */
  runIfDue(isLeader: boolean): void {
    const { store, logger, ownership } = this.#options;
    const nowMs = performance.now();
    const everyMs = isLeader && !ownership.isUpToDate ? RETRY_MAX_MS : TIDY_EVERY_MS;
    if (nowMs - this.#last.atMs < everyMs && (this.#last.isLeader || !isLeader)) return;
    this.#last = { atMs: nowMs, isLeader };
    this.#tidy(isLeader, nowMs).catch((error: unknown) =>
      logger.warn({ reason: errorText(error) }, `maintenance of ${store.name} failed`),
    );
  }

  /** Queues a snapshot for upload to the store. Only the leader calls this. */
  save(meta: SnapshotMeta): void {
    const { store, storage, clusterId, logger, snapshots } = this.#options;
    this.#saving = this.#saving.then(async () => {
      const startedMs = performance.now();
      try {
        const trailing = snapshots?.trailingEntries ?? TRAILING_ENTRIES_COUNT;
        const own = { cluster: clusterId, meta, chunks: storage.readSnapshot(meta), trailing };
        if (!(await writeSnapshot(store, own))) return;
        const surplus = this.retention.surplus(
          meta.index,
          Math.min(snapshots?.trailingBytes ?? Infinity, TRAILING_MAX_BYTES),
        );
        await removeSurplus(store, surplus);
        this.retention.removed(surplus);
        const seconds = (performance.now() - startedMs) / 1000;
        logger.info({ index: meta.index, sizeBytes: meta.sizeBytes, seconds }, 'snapshot written to the store');
      } catch (error) {
        logger.warn(
          { reason: errorText(error) },
          'cannot write the snapshot to the store; will try again with the next one',
        );
      }
    });
  }

  async #tidy(isLeader: boolean, nowMs: number): Promise<void> {
    const { store, ownership, clusterId, logger } = this.#options;
    const compactsByDefault = isLeader && (await ownership.update(clusterId));
    const warning = (await store.tidy?.({ isLeader, compactsByDefault, nowMs })) ?? null;
    if (warning !== null && this.warning === null) logger.warn({}, warning);
    this.warning = warning;
  }
}
