/**
 * A proxy thread's pin table. It combines the cluster's committed pins and the node's pending pins, both in shared
 * memory, with local pins that this thread has chosen but has not yet seen committed.
 *
 * They take precedence in that order, except that a learned or moved pin applies at once. Local pins are proposed to the
 * control thread in batches, and requests do not wait for the commit.
 */
import {
  encodeKey,
  type FoundPin,
  newPinKey,
  type PendingPinsView,
  PIN_MERGE_FLAGS,
  PIN_MOVED,
  PIN_NEEDED,
  PIN_PROPOSAL_WORDS,
  PIN_REPLACES,
  PinReader,
} from '@flotilla/shared';
import type { PickContext, Pool } from '../routing/table.ts';
import type { Pin, PinTable } from './pin-table.ts';

/** Maximum number of local pins. The oldest are evicted first. */
const LOCAL_MAX_COUNT = 65_536;
/** Maximum total length of the keys of local pins. Clients control the keys, and a header can be kilobytes long. */
const LOCAL_KEYS_MAX_CHARS = 8_388_608;
/** How long proposals are collected before a batch is sent. */
const BATCH_MS = 4;
const BATCH_MAX_COUNT = 2_048;
/** If a pin is still uncommitted after this long, the session's next request proposes it again. */
const PROPOSE_AGAIN_MS = 1_000;
/** A committed pin is extended once this fraction of its TTL has elapsed. */
const REFRESH_RATIO = 0.25;
/** How often local pins are checked against the committed table, and how many per pass. */
const CONFIRM_MS = 100;
const CONFIRM_COUNT = 2_048;
const SECOND_MS = 1_000;

/** Placeholder for `pickByKey`, which needs no data from the request. */
const EMPTY_REQUEST: PickContext = { clientIp: '', path: '', query: '', header: () => undefined, tried: [] };

interface LocalPin {
  readonly pool: string;
  readonly key: string;
  readonly backendId: string;
  readonly isNeeded: boolean;
  readonly replaces: boolean;
  readonly isMoved: boolean;
  /** Both times are log time. */
  readonly proposedMs: number;
  readonly expiresMs: number;
}

export interface SharedPinOptions {
  readonly pool: (name: string) => Pool | undefined;
  readonly logNowMs: () => number;
  readonly propose: (words: Int32Array, skipped: number) => void;
}

export class SharedPinTable implements PinTable {
  readonly #options: SharedPinOptions;
  readonly #local = new Map<string, LocalPin>();
  #localKeyChars = 0;
  readonly #key = newPinKey();
  #reader: PinReader | null = null;
  #pending: PinReader | null = null;
  #view: PendingPinsView | null = null;
  /** Cache of backend IDs by slot. Entries may be stale. */
  readonly #ids: string[] = [];
  readonly #batch = new Int32Array(BATCH_MAX_COUNT * PIN_PROPOSAL_WORDS);
  #batched = 0;
  #skipped = 0;
  #flush: NodeJS.Timeout | null = null;
  #confirming: IterableIterator<[string, LocalPin]> | null = null;
  /** Runs only while there are local pins. */
  #confirm: NodeJS.Timeout | null = null;
  unconfirmed = false;

  constructor(options: SharedPinOptions) {
    this.#options = options;
  }

  /** Switches to the committed table in `memory`. */
  attach(memory: SharedArrayBuffer | null): void {
    this.#reader = memory === null ? null : new PinReader(memory);
  }

  attachPending(view: PendingPinsView): void {
    // A restarted control thread has no table, and only the proxy threads still hold that of its predecessor.
    if (view.memory === null && this.#pending !== null && this.#pending.count > 0) {
      const words: number[] = [];
      this.#pending.salvage((key, slot, flags) => words.push(...key, slot | PIN_NEEDED | (flags & PIN_MERGE_FLAGS)));
      this.#options.propose(Int32Array.from(words), 0);
    }
    this.#view = view;
    this.#pending = view.memory === null ? null : new PinReader(view.memory);
  }

  get hasQuorum(): boolean {
    return this.#view?.hasQuorum ?? true;
  }

  get(pool: string, key: string, nowMs: number): string | null {
    // A pin leaves the pending table after it was committed, so the opposite order of lookups could miss it.
    const pending = this.#pendingPin(pool, key);
    const stored = this.#committed(pool, key, 0);
    const storedId = stored === null ? null : this.#idOf(pool, stored.backend);
    const committedId = stored !== null && stored.expiresS * SECOND_MS > nowMs ? storedId : null;
    const applies = pending !== null && (committedId === null || (pending.revision & PIN_REPLACES) !== 0);
    let id = (applies ? this.#idOf(pool, pending.backend) : null) ?? committedId;
    const local = this.#localPin(pool, key, nowMs);
    if (local !== null && (id === null || isReplacing(local, nowMs))) id = local.backendId;
    if (this.#view?.isExpiryPaused === true) id ??= storedId;
    this.unconfirmed = id !== null && id !== storedId;
    return id;
  }

  set(pin: Pin, nowMs: number): void {
    const { pool, key, backendId, ttlMs, isNeeded = true } = pin;
    const slot = this.#options.pool(pool)?.backend(backendId)?.slot;
    if (slot === undefined) return;
    const committed = this.#committed(pool, key, nowMs);
    const isSame = committed?.backend === slot && pin.replaces !== true;
    if (isSame && committed.expiresS * SECOND_MS - nowMs > ttlMs * (1 - REFRESH_RATIO)) return;
    const mapKey = mapKeyOf(pool, key);
    const local = this.#local.get(mapKey);
    const isRepeated = local?.backendId === backendId;
    const replaces = pin.replaces === true || (isRepeated && local.replaces && committed === null);
    const isMoved = (pin.replaces === true ? pin : local)?.isMoved === true;
    const isKnown = isRepeated && (local.isNeeded || !isNeeded) && (local.replaces || !replaces);
    if (isKnown && nowMs - local.proposedMs < PROPOSE_AGAIN_MS) return;
    if (local !== undefined) this.#remove(mapKey, local);
    this.#local.set(mapKey, {
      pool,
      key,
      backendId,
      isNeeded,
      replaces,
      isMoved,
      proposedMs: nowMs,
      expiresMs: nowMs + ttlMs,
    });
    this.#localKeyChars += key.length;
    this.#confirm ??= setInterval(() => this.confirm(), CONFIRM_MS).unref();
    if (this.#local.size > LOCAL_MAX_COUNT || this.#localKeyChars > LOCAL_KEYS_MAX_CHARS) this.#evictOldest();
    this.#propose(pool, key, slot | this.#mergeFlags(replaces, isMoved) | (isNeeded ? PIN_NEEDED : 0));
  }

  #mergeFlags(replaces: boolean, isMoved: boolean): number {
    if (!replaces) return 0;
    return isMoved ? PIN_REPLACES | PIN_MOVED : PIN_REPLACES;
  }

  /**
   * Removes local pins that a committed pin has superseded, so that they cannot outlive its deletion. If an
   * optional pin was dropped under load and the default choice has since changed, proposes it again as needed, before
   * other nodes pin the session elsewhere.
   */
  confirm(): void {
    if (this.#local.size === 0) return this.#stopConfirming();
    if (this.#reader === null) return;
    const nowMs = this.#options.logNowMs();
    this.#confirming ??= this.#local.entries();
    for (let left = CONFIRM_COUNT; left > 0; left--) {
      const next = this.#confirming.next();
      if (next.done === true) {
        this.#confirming = null;
        return;
      }
      const [mapKey, local] = next.value;
      if (local.expiresMs <= nowMs || this.#isSuperseded(local, nowMs)) this.#remove(mapKey, local);
      else if (!local.isNeeded && this.#hasChoiceChanged(local))
        this.set({ ...local, ttlMs: local.expiresMs - nowMs, isNeeded: true }, nowMs);
    }
  }

  close(): void {
    this.#stopConfirming();
    if (this.#flush !== null) clearTimeout(this.#flush);
  }

  /** The number of local pins that have not yet been seen in the committed table. */
  get localCount(): number {
    return this.#local.size;
  }

  #pendingPin(pool: string, key: string): FoundPin | null {
    return this.#pending === null || this.#pending.count === 0 ? null : this.#pending.get(pool, key, -1);
  }

  #localPin(pool: string, key: string, nowMs: number): LocalPin | null {
    if (this.#local.size === 0) return null;
    const mapKey = mapKeyOf(pool, key);
    const local = this.#local.get(mapKey);
    if (local === undefined) return null;
    if (local.expiresMs > nowMs) return local;
    this.#remove(mapKey, local);
    return null;
  }

  #isSuperseded(local: LocalPin, nowMs: number): boolean {
    const committed = this.#committed(local.pool, local.key, nowMs);
    if (committed === null) return false;
    if (this.#idOf(local.pool, committed.backend) !== local.backendId) return !isReplacing(local, nowMs);
    // A local pin that extends a committed one is needed until the extension is committed too.
    return local.expiresMs - committed.expiresS * SECOND_MS < (local.expiresMs - local.proposedMs) * REFRESH_RATIO;
  }

  #stopConfirming(): void {
    if (this.#confirm !== null) clearInterval(this.#confirm);
    this.#confirm = null;
  }

  #hasChoiceChanged({ pool: name, key, backendId }: LocalPin): boolean {
    const pool = this.#options.pool(name);
    const backend = pool?.backend(backendId) ?? null;
    if (pool === undefined || backend === null || !pool.servesPinned(backend)) return false;
    return pool.pickByKey(key, EMPTY_REQUEST)?.id !== backendId;
  }

  #committed(pool: string, key: string, nowMs: number): FoundPin | null {
    return this.#reader?.get(pool, key, Math.floor(nowMs / SECOND_MS)) ?? null;
  }

  #idOf(poolName: string, slot: number): string | null {
    const pool = this.#options.pool(poolName);
    if (pool === undefined) return null;
    const cachedId = this.#ids[slot];
    if (cachedId !== undefined && pool.backend(cachedId)?.slot === slot) return cachedId;
    const found = pool.backends.find((backend) => backend.slot === slot);
    if (found === undefined) return null;
    this.#ids[slot] = found.id;
    return found.id;
  }

  #remove(mapKey: string, local: LocalPin): void {
    this.#local.delete(mapKey);
    this.#localKeyChars -= local.key.length;
  }

  #evictOldest(): void {
    for (const [mapKey, local] of this.#local) {
      if (this.#local.size <= LOCAL_MAX_COUNT && this.#localKeyChars <= LOCAL_KEYS_MAX_CHARS) return;
      this.#remove(mapKey, local);
    }
  }

  #propose(pool: string, key: string, slot: number): void {
    if (this.#batched === this.#batch.length) {
      this.#skipped += 1;
      return;
    }
    encodeKey(pool, key, this.#key);
    this.#batch[this.#batched] = this.#key.pool;
    this.#batch.set(this.#key.words, this.#batched + 1);
    this.#batch[this.#batched + PIN_PROPOSAL_WORDS - 1] = slot;
    this.#batched += PIN_PROPOSAL_WORDS;
    this.#flush ??= setTimeout(() => this.#send(), BATCH_MS);
  }

  #send(): void {
    this.#flush = null;
    this.#options.propose(this.#batch.slice(0, this.#batched), this.#skipped);
    this.#batched = 0;
    this.#skipped = 0;
  }
}

/** A learned or moved pin overrides the shared tables only until the control thread has had time to store it. */
function isReplacing({ replaces, proposedMs }: LocalPin, nowMs: number): boolean {
  return replaces && nowMs - proposedMs < PROPOSE_AGAIN_MS;
}

function mapKeyOf(pool: string, key: string): string {
  return `${pool}\0${key}`;
}
