/**
 * Compacts etcd's history, or warns if it grows. etcd keeps every revision until it is compacted or its quota is
 * exhausted. Compaction affects all applications in the database, and current versions allow it only for root.
 */
import type { ServiceError } from '@grpc/grpc-js';
import { StoreError, type TidyRequest } from '../port.ts';
import { COMPACT, RANGE } from './api.ts';
import type { Calls } from './calls.ts';
import { OUT_OF_RANGE } from './errors.ts';
import { HISTORY_MS, HISTORY_WARN_MS } from './limits.ts';
import type { EtcdOptions } from './options.ts';

const ADVICE =
  'so it can fill its quota and refuse writes. Start etcd with --auto-compaction-retention=1h, or add ?compact=on to the store address if its user may compact';

export class History {
  readonly #calls: Calls;
  readonly #options: EtcdOptions;
  /** Revisions of the whole database that are not known to be compacted, oldest first. */
  #revisions: { readonly revision: number; readonly atMs: number }[] = [];

  constructor(calls: Calls, options: EtcdOptions) {
    this.#calls = calls;
    this.#options = options;
  }

  /** Compacts if this node is responsible for it. Returns a warning if the history is not being compacted. */
  async tidy({ isLeader, compactsByDefault, nowMs }: TidyRequest): Promise<string | null> {
    const olderThan = (ms: number) => this.#revisions.findLast(({ atMs }) => nowMs - atMs >= ms);
    const [old, veryOld] = [olderThan(HISTORY_MS), olderThan(HISTORY_WARN_MS)];
    this.#revisions = this.#revisions.filter(({ atMs }) => atMs >= (veryOld?.atMs ?? -Infinity));
    const response = await this.#calls.call(RANGE, { key: this.#key });
    this.#revisions.push({ revision: response.header.revision, atMs: nowMs });
    if (old === undefined) return null;
    const { keepsHistory = !compactsByDefault } = this.#options;
    if (isLeader && !keepsHistory) await this.#compact(old.revision);
    // A history that has never been compacted proves nothing: etcd first compacts after a whole retention period.
    if (veryOld !== undefined && (await this.#has(veryOld.revision)))
      return `etcd keeps more than a day of history, ${ADVICE}`;
    return null;
  }

  /** An arbitrary key, because only the revision in the response matters. */
  get #key(): string {
    return `${this.#options.prefix}none`;
  }

  async #compact(revision: number): Promise<void> {
    await this.#calls.call(COMPACT, { revision }).catch((error: unknown) => {
      // Ignore a revision that is already compacted, and a missing permission, which leads to a warning later.
      if (!isCompacted(error) && !(error instanceof StoreError && error.kind === 'refused')) throw error;
    });
  }

  async #has(revision: number): Promise<boolean> {
    try {
      await this.#calls.call(RANGE, { key: this.#key, revision });
      return true;
    } catch (error) {
      if (isCompacted(error)) return false;
      throw error;
    }
  }
}

function isCompacted(error: unknown): boolean {
  return ((error as StoreError).cause as ServiceError | undefined)?.code === OUT_OF_RANGE;
}
