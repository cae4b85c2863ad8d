/**
 * Sockets to backends that get no new datagrams. They stay open briefly, so that queued datagrams are still sent and
 * late replies and ICMP errors still arrive.
 */
import type { Timers } from '../../base/timers.ts';
import { UDP_LINGER_MS } from '../limits.ts';
import type { UdpBudget } from './udp-budget.ts';
import type { UdpUpstream } from './udp-upstream.ts';

export class LingeringSockets {
  readonly #timers: Timers;
  readonly #budget: UdpBudget;
  readonly #sockets = new Set<UdpUpstream>();

  constructor(timers: Timers, budget: UdpBudget) {
    this.#timers = timers;
    this.#budget = budget;
  }

  /** Closes the socket after `UDP_LINGER_MS`. The budget may evict it earlier. */
  add(upstream: UdpUpstream): void {
    this.#budget.markUsed(upstream, true);
    this.#sockets.add(upstream);
    this.#timers.after(UDP_LINGER_MS, () => {
      this.#sockets.delete(upstream);
      upstream.close();
    });
  }

  closeAll(): void {
    for (const upstream of this.#sockets) upstream.close();
  }
}
