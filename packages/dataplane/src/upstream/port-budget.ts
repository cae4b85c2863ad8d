/**
 * Decides which backend connections may end normally, which keeps their local port in TIME_WAIT for a minute.
 *
 * The alternative, a reset after the FIN, is a last resort. Not even a response proves that a backend has read the
 * request body, and some systems, such as Windows, discard unread data on a reset.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

const TIME_WAIT_MS = 60_000;
const DEFAULT_PORTS_COUNT = 28_232;
/** The ports of two periods can be in TIME_WAIT together, and a node can have more proxy threads than cores. */
const BUDGET_RATIO = 1 / 8;

function localPortsCount(): number {
  try {
    const [first, last] = readFileSync('/proc/sys/net/ipv4/ip_local_port_range', 'latin1').split(/\s+/);
    return Number(last) - Number(first) + 1;
  } catch {
    return DEFAULT_PORTS_COUNT;
  }
}

/** One proxy thread's share of the local ports. Each destination has its own supply, whichever pools use it. */
export class PortBudget {
  readonly #counts = new Map<string, number>();
  #maxCount = 0;
  #periodEndMs = 0;

  /** Counts a new connection, and returns whether its port may stay in TIME_WAIT. */
  take(destination: string, nowMs: number): boolean {
    if (nowMs >= this.#periodEndMs) {
      this.#counts.clear();
      this.#maxCount = (localPortsCount() * BUDGET_RATIO) / availableParallelism();
      this.#periodEndMs = nowMs + TIME_WAIT_MS;
    }
    const count = this.#counts.get(destination) ?? 0;
    this.#counts.set(destination, count + 1);
    return count < this.#maxCount;
  }
}
