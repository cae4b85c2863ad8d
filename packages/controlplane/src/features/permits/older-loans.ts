/**
 * Nodes before feature level 8 may have borrowed a node's share before it was upgraded, and their connections can last
 * for hours. Arbiters withhold that many permits.
 */
import { fixedShare, type Membership } from './protocol.ts';

/** A busy peer misses some calls without closing any connection. A dead one misses this many within a second or two. */
const MISSED_MAX_COUNT = 4;

type BySlot = ReadonlyMap<number, number>;

export class OlderLoans {
  /** The connections that the older nodes together have beyond their shares. */
  counts: BySlot = new Map();
  readonly #usage = new Map<string, BySlot>();
  readonly #missedCounts = new Map<string, number>();
  /** The peers from whose usage the loans were computed. */
  #peers = '';

  /** Takes a peer's connections, or null if it did not reply. */
  update(peer: string, usage: BySlot | null, nodes: Membership, limitOf: (slot: number) => number | undefined): void {
    const { holders, users } = nodes;
    const missedCount = usage === null ? (this.#missedCounts.get(peer) ?? 0) + 1 : 0;
    this.#missedCounts.set(peer, missedCount);
    if (missedCount >= MISSED_MAX_COUNT || users.includes(peer)) this.#usage.delete(peer);
    else if (usage !== null) this.#usage.set(peer, usage);
    const older = holders.filter((id) => this.#usage.has(id) && !users.includes(id));
    // The reported usage also counts waiting requests, so it overestimates the loans. Older nodes cannot borrow any
    // more, so the lowest value that has been seen is the best estimate.
    const before = older.join() === this.#peers ? this.counts : null;
    const loans = new Map<number, number>();
    for (const slot of before?.keys() ?? new Set(this.#usage.values().flatMap((each) => each.keys()))) {
      const limit = limitOf(slot) ?? Infinity;
      let count = 0;
      for (const id of older) count += (this.#usage.get(id)?.get(slot) ?? 0) - fixedShare(limit, slot, id, holders);
      if (count > 0) loans.set(slot, Math.min(count, before?.get(slot) ?? count));
    }
    this.#peers = older.join();
    this.counts = loans;
  }
}
