/**
 * Counts DNS queries per client network in a fixed-size table, for response rate limiting. This prevents reflection
 * attacks with spoofed source addresses: a network above its limit is redirected to TCP, which cannot be spoofed.
 */
import { randomInt } from 'node:crypto';
import { addressBytes } from '@flotilla/shared';
import { NETWORKS_COUNT } from './limits.ts';

const SEED_MAX = 2 ** 31;
const V4_NETWORK_BYTES = 3;
/** IPv6 clients are grouped by /56, the usual allocation for one customer. */
const V6_NETWORK_BYTES = 7;
const SECOND_MS = 1_000;

export class NetworkCounts {
  /** A random seed, so that an attacker cannot predict which networks share a counter. */
  readonly #seed = randomInt(SEED_MAX);
  readonly #counts = new Uint32Array(NETWORKS_COUNT);
  #windowMs = 0;

  /** Counts a query from a 4-byte or 16-byte address. Returns the count of its network in the current second. */
  count(address: Buffer, nowMs: number): number {
    if (nowMs - this.#windowMs >= SECOND_MS) {
      this.#windowMs = nowMs;
      this.#counts.fill(0);
    }
    const slot = this.#slotOf(address);
    const count = (this.#counts[slot] ?? 0) + 1;
    this.#counts[slot] = count;
    return count;
  }

  /** Hashes the client's network to a counter with FNV-1a. */
  #slotOf(address: Buffer): number {
    const length = address.length === 4 ? V4_NETWORK_BYTES : V6_NETWORK_BYTES;
    let hash = this.#seed;
    for (let at = 0; at < length; at++) hash = Math.imul(hash ^ (address[at] ?? 0), 0x01000193);
    return (hash ^ (hash >>> 16)) & (NETWORKS_COUNT - 1);
  }
}

/** The /24 of an IPv4 address, the /56 of an IPv6 address, as text. */
export function networkOf(address: string): string {
  const last = address.lastIndexOf('.');
  if (last !== -1) return address.slice(address.lastIndexOf(':') + 1, last);
  return addressBytes(address).toString('latin1', 0, V6_NETWORK_BYTES);
}
