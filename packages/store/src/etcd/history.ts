/**
 * etcd keeps every value that ever was until somebody compacts its history, or until its quota is used up. Compaction applies to all
 * applications in the database, and current versions allow it only to root.
 */
import type { ServiceError } from '@grpc/grpc-js';
import { StoreError, type TidyRequest } from '../port.ts';
import type { Calls } from './calls.ts';
import { OUT_OF_RANGE } from './errors.ts';
import { HISTORY_MS, HISTORY_WARN_MS } from './limits.ts';
import * as messages from './messages.ts';
import { METHODS } from './messages.ts';
import type { EtcdOptions } from './options.ts';

const REMEDY =
  'so it will fill its quota and refuse writes. Start etcd with --auto-compaction-retention=1h, or add ?compact=on to the store address if its user may compact';

export class History {
  readonly #calls: Calls;
  readonly #options: EtcdOptions;
  /** Revisions of the whole database that are not known to be compacted, oldest first. */
  #revisions: { readonly revision: number; readonly atMs: number }[] = [];

  constructor(calls: Calls, options: EtcdOptions) {
    this.#calls = calls;
    this.#options = options;
  }

  /** Returns a warning if nobody compacts. */
  async tidy({ isLeader, compactsByDefault, nowMs }: TidyRequest): Promise<string | null> {
    const olderThan = (ms: number) => this.#revisions.findLast(({ atMs }) => nowMs - atMs >= ms);
    const [old, veryOld] = [olderThan(HISTORY_MS), olderThan(HISTORY_WARN_MS)];
    this.#revisions = this.#revisions.filter(({ atMs }) => atMs >= (veryOld?.atMs ?? -Infinity));
    const answer = await this.#calls.call(METHODS.range, messages.oneKey(this.#key));
    this.#revisions.push({ revision: messages.revisionOf(answer), atMs: nowMs });
    if (old === undefined) return null;
    const { keepsHistory = !compactsByDefault } = this.#options;
    if (isLeader && !keepsHistory) await this.#compact(old.revision);
    if (await this.#has(1)) return `the history of etcd has never been compacted, ${REMEDY}`;
    if (veryOld !== undefined && (await this.#has(veryOld.revision)))
      return `the history of etcd has not been compacted for a day, ${REMEDY}`;
    return null;
  }

  /** Any will do: only revisions count. */
  get #key(): string {
    return `${this.#options.prefix}none`;
  }

  async #compact(revision: number): Promise<void> {
    await this.#calls.call(METHODS.compact, messages.upTo(revision)).catch((error: unknown) => {
      // Somebody else was quicker, or this user may not: the warning then says what to do.
      if (!isCompacted(error) && !(error instanceof StoreError && error.fault === 'refused')) throw error;
    });
  }

  async #has(revision: number): Promise<boolean> {
    try {
      await this.#calls.call(METHODS.range, messages.oneKeyAt(this.#key, revision));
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
