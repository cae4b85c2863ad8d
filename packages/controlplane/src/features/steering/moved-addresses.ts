/**
 * Decides when the HTTP clients of an address that has left this node must connect again. A keep-alive connection
 * that stayed here would depend on the forwarding of other nodes for as long as it is used.
 */
import type { SteeredAddress } from '@flotilla/shared';
import { virtualIp } from '@flotilla/shared/schema';

/** Delays after a move. The second one is for clients that connected here before they heard of the new holder. */
const DELAYS_MS = [0, 3_000];

export class MovedAddresses {
  /** The remaining times for each IP address of which this node is the previous holder. */
  #dueMs = new Map<string, readonly number[]>();

  /** Returns the IP addresses whose clients must be told now. */
  due(addresses: readonly SteeredAddress[], nowMs: number): string[] {
    const moved = addresses.filter(({ mode, task, token }) => mode === 'single' && task === 'yield' && token === 0);
    const times = moved
      .map(virtualIp)
      .map((ip) => ({ ip, all: this.#dueMs.get(ip) ?? DELAYS_MS.map((ms) => nowMs + ms) }));
    this.#dueMs = new Map(times.map(({ ip, all }) => [ip, all.filter((ms) => ms > nowMs)]));
    return times.flatMap(({ ip, all }) => (all.some((ms) => ms <= nowMs) ? [ip] : []));
  }
}
