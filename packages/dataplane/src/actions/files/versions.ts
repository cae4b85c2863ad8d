/** Remembers the entity tags of files and the content of small ones, for as long as `stat` reports no change. */
import { createHash, type Hash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import type { MemoryBudget } from '../../base/memory-budget.ts';
import type { OpenFile } from './open.ts';

const VERSIONS_MAX_COUNT = 16_384;
const CONTENT_MAX_BYTES = 2 * 2 ** 20;
const CONTENTS_TOTAL_MAX_BYTES = 32 * 2 ** 20;
/** Up to this size, content is sent in one write with the head. */
const TEXT_MAX_BYTES = 16_384;
/** Timestamps are coarse, so a file that was written this recently can change again without a trace. */
const SETTLE_MS = 2_000;
const TAG_CHARS = 32;

/** One state of one file. */
export interface Version {
  readonly sizeBytes: number;
  /** In whole seconds, like an HTTP date. */
  readonly modifiedMs: number;
  readonly modifiedText: string;
  /** Derived from the content alone, so that all nodes agree. Null until the whole file has been read. */
  tag: string | null;
  /** Set while the tag is computed. */
  tagging: Promise<void> | null;
  /** A byte string or a buffer, or null if the content is not in memory. */
  content: string | Buffer | null;
}

export const identityOf = ({ dev, ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  `${dev}:${ino}:${size}:${mtimeNs}:${ctimeNs}`;

export const startTag = (): Hash => createHash('sha256');
export const finishTag = (hash: Hash): string => `"${hash.digest('hex').slice(0, TAG_CHARS)}"`;

/** Both collections have the least recently used item first. */
export class Versions {
  readonly #byIdentity = new Map<string, Version>();
  readonly #inMemory = new Set<Version>();
  readonly #budget: MemoryBudget;
  #memoryBytes = 0;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  of(stats: BigIntStats): Version {
    const nowMs = Date.now();
    const isSettled = Math.abs(nowMs - Number(stats.ctimeMs)) > SETTLE_MS;
    // A file that has not settled is read again in each period.
    const key = `${identityOf(stats)}:${isSettled ? '' : Math.floor(nowMs / 1_000)}`;
    const version = this.#byIdentity.get(key) ?? newVersion(stats, nowMs);
    this.#byIdentity.delete(key);
    this.#byIdentity.set(key, version);
    for (const [oldKey, old] of this.#byIdentity) {
      if (this.#byIdentity.size <= VERSIONS_MAX_COUNT) break;
      this.#byIdentity.delete(oldKey);
      this.#dropContent(old);
    }
    return version;
  }

  /** Reads the content into memory, unless it is large or changes meanwhile. */
  async load(version: Version, { handle, stats }: OpenFile): Promise<void> {
    const { sizeBytes } = version;
    if (this.#inMemory.delete(version)) return void this.#inMemory.add(version);
    if (sizeBytes > (this.#budget.pressure === 'none' ? CONTENT_MAX_BYTES : TEXT_MAX_BYTES)) return;
    const bytes = Buffer.allocUnsafeSlow(sizeBytes);
    const { bytesRead } = await handle.read(bytes, 0, sizeBytes, 0);
    if (bytesRead < sizeBytes || identityOf(await handle.stat({ bigint: true })) !== identityOf(stats)) return;
    if (version.content !== null) return;
    version.tag ??= finishTag(startTag().update(bytes));
    version.content = sizeBytes <= TEXT_MAX_BYTES ? bytes.toString('latin1') : bytes;
    this.#inMemory.add(version);
    this.#memoryBytes += sizeBytes;
    const maxBytes = this.#budget.fit(CONTENTS_TOTAL_MAX_BYTES);
    for (const old of this.#inMemory) {
      if (this.#memoryBytes <= maxBytes && this.#inMemory.size <= VERSIONS_MAX_COUNT) break;
      this.#dropContent(old);
    }
  }

  #dropContent(version: Version): void {
    if (this.#inMemory.delete(version)) this.#memoryBytes -= version.sizeBytes;
    version.content = null;
  }
}

function newVersion({ size, mtimeMs }: BigIntStats, nowMs: number): Version {
  // Last-Modified must not be in the future (RFC 9110 §8.8.2.1).
  const modifiedMs = Math.floor(Math.min(Number(mtimeMs), nowMs) / 1_000) * 1_000;
  const modifiedText = new Date(modifiedMs).toUTCString();
  return { sizeBytes: Number(size), modifiedMs, modifiedText, tag: null, tagging: null, content: null };
}
