/**
 * An arbiter's record of who has the permits. A node without an entry, in the group or not, counts with its fixed share.
 * Permits count as taken when they are granted, but as free only when their node has reported that.
 */
import type { Notice } from './lasting-loans.ts';
import { type Claim, FALLBACK_MS, fixedShare } from './protocol.ts';

interface Holding {
  readonly limit: number;
  readonly count: number;
}

/** What a node lacked of its shares when it joined, by slot. A surplus is negative. */
interface Arrival {
  readonly origin: string;
  readonly untilMs: number;
  readonly missing: ReadonlyMap<number, number>;
}

const NO_HOLDINGS: ReadonlyMap<string, Holding> = new Map();

export class Ledger {
  /** The slots whose balance may have changed. The arbiter empties this set. */
  readonly changed = new Set<number>();
  readonly #holders: readonly string[];
  readonly #limitOf: (slot: number) => number | undefined;
  readonly #holdings = new Map<number, Map<string, Holding>>();
  readonly #slotsOf = new Map<string, Set<number>>();
  /** By node. What remains after a node has left has a key of its own, so that its next arrival does not replace it. */
  readonly #arrivals = new Map<string | symbol, Arrival>();
  /** When the loans of the nodes that have left end. */
  readonly #departures = new Map<string, number>();
  #lastingLoans: readonly (readonly [string, Notice])[] = [];

  constructor(holders: readonly string[], limitOf: (slot: number) => number | undefined) {
    this.#holders = holders;
    this.#limitOf = limitOf;
  }

  get isWithholding(): boolean {
    return this.#arrivals.size > 0;
  }

  /** Whether permits are held back for a limited time, because nodes outside the group may have them. */
  get isRecovering(): boolean {
    return (
      this.isWithholding || this.#lastingLoans.length > 0 || this.#departures.keys().some((id) => this.hasEntries(id))
    );
  }

  get isEmpty(): boolean {
    return this.#holdings.size + this.#arrivals.size === 0;
  }

  hasEntries(id: string): boolean {
    return (this.#slotsOf.get(id)?.size ?? 0) > 0;
  }

  holdings(slot: number): ReadonlyMap<string, Holding> {
    return this.#holdings.get(slot) ?? NO_HOLDINGS;
  }

  /** Another node may know a backend before the arbiter does. */
  limit(slot: number): number {
    return this.#limitOf(slot) ?? this.holdings(slot).values().next().value?.limit ?? 0;
  }

  share(id: string, slot: number): number {
    return fixedShare(this.limit(slot), slot, id, this.#holders);
  }

  count(id: string, slot: number): number {
    return this.holdings(slot).get(id)?.count ?? this.share(id, slot);
  }

  /** Returns the permits that no node is known to have. The result is negative if the limit is exceeded. */
  balance(slot: number): number {
    let balance = 0;
    for (const [id, { count }] of this.holdings(slot)) balance += this.share(id, slot) - count;
    return balance;
  }

  /**
   * Returns the balance without the permits that may be in use outside the group. A node that joins with less than its
   * share has lent the rest, so that is withheld, unless the borrower has joined from the same previous arbiter too.
   */
  grantable(slot: number): number {
    let balance = this.balance(slot);
    for (const [id, { counts }] of this.#lastingLoans)
      balance -= Math.max(0, (counts.get(slot) ?? 0) - this.count(id, slot));
    if (balance <= 0 || !this.isWithholding) return balance;
    const byOrigin = new Map<string, number>();
    for (const { origin, missing } of this.#arrivals.values())
      byOrigin.set(origin, (byOrigin.get(origin) ?? 0) + (missing.get(slot) ?? 0));
    return byOrigin.values().reduce((left, missing) => left - Math.max(0, missing), balance);
  }

  record(id: string, [slot, limit, count]: Claim): void {
    const holdings = this.#holdings.getOrInsertComputed(slot, () => new Map());
    const slots = this.#slotsOf.getOrInsertComputed(id, () => new Set());
    if (limit === 0 || (limit === this.limit(slot) && count === this.share(id, slot))) {
      holdings.delete(id);
      slots.delete(slot);
    } else {
      holdings.set(id, { limit, count });
      slots.add(slot);
    }
    if (holdings.size === 0) this.#holdings.delete(slot);
    if (slots.size === 0) this.#slotsOf.delete(id);
    this.changed.add(slot);
  }

  grant(id: string, slot: number, count: number): void {
    this.record(id, [slot, this.holdings(slot).get(id)?.limit ?? this.limit(slot), this.count(id, slot) + count]);
  }

  /** Sets the long-lived connections of the nodes outside the group. */
  setLastingLoans(loans: readonly (readonly [string, Notice])[]): void {
    for (const [, notice] of this.#lastingLoans)
      if (!loans.some(([, other]) => other === notice)) for (const slot of notice.counts.keys()) this.changed.add(slot);
    this.#lastingLoans = loans;
  }

  onLimitsChanged(): void {
    for (const [slot, holdings] of this.#holdings)
      for (const [id, { limit, count }] of holdings) this.record(id, [slot, limit, count]);
  }

  join(id: string, origin: string, claims: readonly Claim[], nowMs: number): void {
    this.#forget(id);
    for (const claim of claims) this.record(id, claim);
    // A node that has exactly its share claims nothing, but must be cut too if the others exceed the limit.
    for (const slot of this.#holdings.keys()) this.changed.add(slot);
    const missing = new Map(claims.map(([slot, , count]) => [slot, this.share(id, slot) - count]));
    if (missing.size > 0) this.#arrivals.set(id, { origin, missing, untilMs: nowMs + FALLBACK_MS });
  }

  /** The node's share is reserved for it at once, but what it has borrowed stays taken for a while. */
  leave(id: string, nowMs: number): void {
    this.#withholdReplaced(id);
    this.#endArrival(id);
    for (const slot of this.#slotsOf.get(id) ?? [])
      if (this.count(id, slot) <= this.share(id, slot)) this.record(id, [slot, 0, 0]);
    this.#departures.set(id, nowMs + FALLBACK_MS);
  }

  /** Must be called only if no node outside the group can have borrowed permits. */
  stopWithholding(): void {
    for (const id of this.#arrivals.keys()) this.#endArrival(id);
  }

  expire(nowMs: number): void {
    for (const [id, { untilMs }] of this.#arrivals) if (nowMs >= untilMs) this.#endArrival(id);
    for (const [id, untilMs] of this.#departures) if (nowMs >= untilMs) this.#forget(id);
  }

  /**
   * The reserved share of a node that leaves covers what it had lent before it joined, but only as far as it still lacks
   * those permits. It takes along those that the group has granted it in their place, so as many stay withheld.
   */
  #withholdReplaced(id: string): void {
    const arrival = this.#arrivals.get(id);
    if (arrival === undefined) return;
    const missing = new Map<number, number>();
    for (const [slot, lent] of arrival.missing) {
      const replaced = lent - Math.max(0, this.share(id, slot) - this.count(id, slot));
      if (replaced > 0) missing.set(slot, replaced);
    }
    if (missing.size > 0) this.#arrivals.set(Symbol(id), { ...arrival, missing });
  }

  #endArrival(id: string | symbol): void {
    for (const slot of this.#arrivals.get(id)?.missing.keys() ?? []) this.changed.add(slot);
    this.#arrivals.delete(id);
  }

  #forget(id: string): void {
    this.#departures.delete(id);
    for (const slot of this.#slotsOf.get(id) ?? []) this.record(id, [slot, 0, 0]);
  }
}
