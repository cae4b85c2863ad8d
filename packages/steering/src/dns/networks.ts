/**
 * Counts what client networks do, in a table of fixed size. Somebody who sends queries in the name of others must not make this
 * server flood them, so beyond its share a network is sent to TCP, where nobody can speak for others.
 */
import { randomInt } from 'node:crypto';
import { addressBytes } from '@flotilla/shared/runtime';
import { NETWORKS_COUNT } from './limits.ts';

const SEED_MAX = 2 ** 31;
/** A /56 is what one customer gets. */
const V6_NETWORK_BYTES = 7;
const SECOND_MS = 1_000;

export class NetworkCounts {
  /** Nobody can tell who shares a counter with whom. */
  readonly #seed = randomInt(SEED_MAX);
  readonly #counts = new Uint32Array(NETWORKS_COUNT);
  #windowMs = 0;

  /** Its number in this second, from 1. */
  count(address: string, nowMs: number): number {
    if (nowMs - this.#windowMs >= SECOND_MS) {
      this.#windowMs = nowMs;
      this.#counts.fill(0);
    }
    const place = this.#place(address);
    const count = (this.#counts[place] ?? 0) + 1;
    this.#counts[place] = count;
    return count;
  }

  /** FNV-1a. */
  #place(address: string): number {
    let hash = this.#seed;
    const mix = (value: number): void => {
      hash = Math.imul(hash ^ value, 0x01000193);
    };
    const network = networkOf(address);
    for (let at = 0; at < network.length; at++) mix(network.charCodeAt(at));
    return (hash ^ (hash >>> 16)) & (NETWORKS_COUNT - 1);
  }
}

/** The /24 of an IPv4 address, the /56 of an IPv6 address, as text. */
export function networkOf(address: string): string {
  const last = address.lastIndexOf('.');
  if (last !== -1) return address.slice(address.lastIndexOf(':') + 1, last);
  return addressBytes(address).toString('latin1', 0, V6_NETWORK_BYTES);
}
