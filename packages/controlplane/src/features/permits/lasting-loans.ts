/**
 * A lease ends the use of borrowed permits for new requests, but does not close connections. A node therefore notifies
 * its peers of borrowed permits that carry long-lived connections. If it loses contact, these are taken back later than
 * others, so that a blocked control thread does not cause an excess that lasts for hours.
 */
import { PERMIT_RECOVERY_MAX_MS } from '@flotilla/shared';
import type { Amount } from './protocol.ts';
import type { Stock } from './stock.ts';

/** Connections count as long-lived if their node has opened none to the backend for this long. */
const LASTING_MS = 1_000;
const NOTICE_MS = 1_000;
const NOTICE_SLOTS_MAX_COUNT = 256;

export interface Notice {
  readonly atMs: number;
  /** All connections of the peer, by slot. */
  readonly counts: ReadonlyMap<number, number>;
}

export class LastingLoans {
  /** The valid notice of each peer. */
  readonly notices = new Map<string, Notice>();
  readonly #stock: Stock;
  #sentCount = 0;
  #sendAtMs = 0;

  constructor(stock: Stock) {
    this.#stock = stock;
  }

  /** Returns this node's notice if one is due. An empty one withdraws the previous one. */
  takeOwn(nowMs: number): Amount[] | null {
    const { deviating, table } = this.#stock;
    if (nowMs < this.#sendAtMs && deviating.size > 0) return null;
    const counts: Amount[] = [];
    for (const { slot, share } of deviating) {
      const count = this.#stock.openCount(slot);
      if (count > share && table.sinceUseMs(slot, nowMs) > LASTING_MS) counts.push([slot, count]);
    }
    const isDue = counts.length + this.#sentCount > 0;
    this.#sentCount = counts.length;
    this.#sendAtMs = nowMs + NOTICE_MS;
    return isDue ? counts.slice(0, NOTICE_SLOTS_MAX_COUNT) : null;
  }

  set(peer: string, counts: readonly Amount[], nowMs: number): void {
    const { notices } = this;
    const slots = new Set([...(notices.get(peer)?.counts.keys() ?? []), ...counts.map(([slot]) => slot)]);
    if (counts.length > 0) notices.set(peer, { atMs: nowMs, counts: new Map(counts) });
    else notices.delete(peer);
    for (const slot of slots) {
      if (!this.#stock.entries.has(slot)) continue;
      let untilMs = 0;
      for (const notice of notices.values())
        if (notice.counts.has(slot)) untilMs = Math.max(untilMs, notice.atMs + PERMIT_RECOVERY_MAX_MS);
      this.#stock.table.set(slot, 'lentUntilSeconds', Math.floor(untilMs / 1_000));
    }
  }

  /** If the link of a responsive peer closes, its process has most likely ended, and its connections with it. */
  onClose(peer: string, nowMs: number): void {
    if (nowMs - (this.notices.get(peer)?.atMs ?? -Infinity) < 2 * NOTICE_MS) this.set(peer, [], nowMs);
  }

  expire(users: readonly string[], nowMs: number): void {
    for (const [peer, { atMs }] of this.notices)
      if (nowMs - atMs >= PERMIT_RECOVERY_MAX_MS || !users.includes(peer)) this.set(peer, [], nowMs);
  }
}
