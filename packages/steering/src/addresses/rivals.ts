/**
 * Notices that another machine claims an IPv4 address which this node holds. It may do so by itself, or in reply to a
 * probe (RFC 5227), which changes no neighbor's cache.
 */
import type { AddressRival } from '@flotilla/shared';
import type { ArpSender } from './frames.ts';

const PROBE_EVERY_MS = 5_000;
const PROBED_MAX_COUNT = 8;
/** The previous holder may still announce an address just after a move. */
const MOVED_MS = 5_000;
/** A claim must be repeated after this long, and is over once several probes have got no reply. */
const CONFIRMED_MS = 4_000;
const GONE_MS = 35_000;

interface Claim {
  readonly firstMs: number;
  lastMs: number;
  rival: AddressRival;
}

export class Rivals {
  #heldSinceMs = new Map<string, number>();
  readonly #claims = new Map<string, Claim>();
  #probedMs = -Infinity;
  #turn = 0;

  of(ip: string): AddressRival | null {
    const claim = this.#claims.get(ip);
    return claim !== undefined && claim.lastMs - claim.firstMs >= CONFIRMED_MS ? claim.rival : null;
  }

  /** `senders` are the ARP messages of other machines since the previous call. */
  observe(held: readonly string[], senders: readonly ArpSender[], nowMs: number): void {
    this.#heldSinceMs = new Map(held.map((ip) => [ip, this.#heldSinceMs.get(ip) ?? nowMs]));
    for (const [ip, { lastMs }] of this.#claims)
      if (!this.#heldSinceMs.has(ip) || nowMs - lastMs > GONE_MS) this.#claims.delete(ip);
    for (const { ip, mac, isRequest } of senders) {
      if (nowMs - (this.#heldSinceMs.get(ip) ?? nowMs) < MOVED_MS) continue;
      const claim = this.#claims.getOrInsert(ip, { firstMs: nowMs, lastMs: nowMs, rival: { mac, isActive: false } });
      claim.lastMs = nowMs;
      // A router with proxy ARP replies for addresses that it does not have, but sends no requests from them.
      if (isRequest) claim.rival = { mac, isActive: true };
    }
  }

  /** Returns the addresses to probe now: the claimed ones, and some others in turn. */
  takeProbes(nowMs: number): string[] {
    if (nowMs - this.#probedMs < PROBE_EVERY_MS) return [];
    this.#probedMs = nowMs;
    const held = [...this.#heldSinceMs.keys()];
    const inTurn = held.slice(0, PROBED_MAX_COUNT).map(() => held[this.#turn++ % held.length] ?? '');
    return [...new Set([...this.#claims.keys(), ...inTurn])];
  }
}
