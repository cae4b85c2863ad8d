/**
 * This node's part of each cluster-wide connection limit, by backend slot. The control thread sets the caps, and the
 * proxy threads record how many connections they wanted. For limits of any scope, it also orders their queues.
 */
import { QUOTA_LEASE_MS, type QuotaShares } from './shares.ts';

/** After losing contact, a node that has lent its share waits this long, so that the borrowers notice the loss too. */
export const LOAN_RECALL_MS = 2.5 * QUOTA_LEASE_MS;

/** The limit from which the cap was derived. The cap is invalid for any other limit. */
const LIMIT = 0;
const CAP = 1;
const WANTED = 2;
const TICKET = 3;
const SLOT_WORDS = 4;

export function connectionTableBytes(slotsCount: number): number {
  return slotsCount * SLOT_WORDS * Int32Array.BYTES_PER_ELEMENT;
}

/** The connections that a node may always use. The slot decides which nodes get the remainder of the division. */
export function fixedShare(limit: number, slot: number, rank: number, membersCount: number): number {
  return Math.floor(limit / membersCount) + ((rank + slot) % membersCount < limit % membersCount ? 1 : 0);
}

export class ConnectionTable {
  readonly #words: Int32Array;
  readonly #shares: QuotaShares;

  constructor(memory: SharedArrayBuffer, offset: number, slotsCount: number, shares: QuotaShares) {
    this.#words = new Int32Array(memory, offset, slotsCount * SLOT_WORDS);
    this.#shares = shares;
  }

  /** Returns whether this node may open one more connection, and records the demand. */
  hasRoom(slot: number, limit: number, inFlight: number, nowMs: number): boolean {
    const shares = this.#shares;
    if (shares.membersCount === 1) return inFlight < limit;
    const overdueMs = nowMs - shares.leaseEndMs;
    const fixed = fixedShare(limit, slot, shares.rank, shares.membersCount);
    const granted = overdueMs < LOAN_RECALL_MS ? this.cap(slot, limit) : fixed;
    const hasRoom = inFlight < (overdueMs < 0 ? granted : Math.min(granted, fixed));
    // The length of the queues is not known, so a node without room wants everything.
    const wanted = hasRoom ? inFlight + 1 : limit;
    if (wanted > (this.#words[slot * SLOT_WORDS + WANTED] as number)) this.#words[slot * SLOT_WORDS + WANTED] = wanted;
    if (!hasRoom) shares.urge();
    return hasRoom;
  }

  cap(slot: number, limit: number): number {
    const at = slot * SLOT_WORDS;
    if (Atomics.load(this.#words, at + LIMIT) === limit) return Atomics.load(this.#words, at + CAP);
    return fixedShare(limit, slot, this.#shares.rank, this.#shares.membersCount);
  }

  share(slot: number): number {
    return this.#words[slot * SLOT_WORDS + CAP] ?? 0;
  }

  setCap(slot: number, limit: number, cap: number): void {
    Atomics.store(this.#words, slot * SLOT_WORDS + CAP, cap);
    Atomics.store(this.#words, slot * SLOT_WORDS + LIMIT, limit);
  }

  /** Returns the ticket of the waiting request that gets the next connection, or 0. */
  ticket(slot: number): number {
    return Atomics.load(this.#words, slot * SLOT_WORDS + TICKET);
  }

  replaceTicket(slot: number, expected: number, ticket: number): void {
    Atomics.compareExchange(this.#words, slot * SLOT_WORDS + TICKET, expected, ticket);
  }

  /** Resolves at the next `notifyRelease` of any thread, or earlier. */
  async released(slot: number): Promise<void> {
    await Atomics.waitAsync(this.#words, slot * SLOT_WORDS + TICKET, this.ticket(slot)).value;
  }

  notifyRelease(slot: number): void {
    Atomics.notify(this.#words, slot * SLOT_WORDS + TICKET);
  }

  /** Returns the highest demand since the previous call. */
  takeWanted(slot: number): number {
    const at = slot * SLOT_WORDS + WANTED;
    return this.#words[at] === 0 ? 0 : Atomics.exchange(this.#words, at, 0);
  }
}
