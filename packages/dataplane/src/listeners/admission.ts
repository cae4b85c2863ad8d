/**
 * Enforces connection limits per listener and per client address (per /64 for IPv6).
 *
 * Configured limits apply per node. Each thread admits an equal share of a listener's limit, because SO_REUSEPORT
 * spreads connections evenly. The few connections of a single client are not spread evenly, so each thread admits the
 * full client limit. With N threads, a client can open up to N times its limit and is never refused below it.
 */

export class Admission {
  readonly threadCount: number;
  readonly #open: Int32Array;
  readonly #threadId: number;
  readonly #listeners = new Map<string, number>();
  readonly #clients = new Map<string, Map<string, number>>();

  /** `connections` holds the node's connection count per thread. This thread's entry is reset in case it crashed. */
  constructor(connections: SharedArrayBuffer, threadId: number) {
    this.#open = new Int32Array(connections);
    this.threadCount = Math.max(1, this.#open.length);
    this.#threadId = threadId;
    if (threadId < this.#open.length) Atomics.store(this.#open, threadId, 0);
  }

  /** Returns this thread's share of a per-node limit. A limit of 0 means unlimited. */
  share(limit: number): number {
    return limit > 0 ? Math.ceil(limit / this.threadCount) : Infinity;
  }

  /** Admits a connection to a listener. A `limit` of 0 means unlimited. If true, call {@link leaveListener} later. */
  enterListener(listener: string, limit: number): boolean {
    const open = this.#listeners.get(listener) ?? 0;
    if (open >= this.share(limit)) return false;
    this.#listeners.set(listener, open + 1);
    this.#count(1);
    return true;
  }

  leaveListener(listener: string): void {
    this.#listeners.set(listener, Math.max(0, (this.#listeners.get(listener) ?? 0) - 1));
    this.#count(-1);
  }

  /** Admits a connection from a client. A `limit` of 0 means unlimited. If true, call {@link leaveClient} later. */
  enterClient(listener: string, client: string, limit: number): boolean {
    let clients = this.#clients.get(listener);
    if (clients === undefined) this.#clients.set(listener, (clients = new Map<string, number>()));
    const open = clients.get(client) ?? 0;
    if (limit > 0 && open >= limit) return false;
    clients.set(client, open + 1);
    return true;
  }

  leaveClient(listener: string, client: string): void {
    const clients = this.#clients.get(listener);
    if (clients === undefined) return;
    const open = clients.get(client) ?? 0;
    // Remove clients without connections, or the map would grow without bound.
    if (open > 1) clients.set(client, open - 1);
    else if (clients.delete(client) && clients.size === 0) this.#clients.delete(listener);
  }

  #count(change: number): void {
    if (this.#threadId < this.#open.length) Atomics.add(this.#open, this.#threadId, change);
  }
}
