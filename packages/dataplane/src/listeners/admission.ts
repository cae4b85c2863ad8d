/**
 * Enforces connection limits per listener and per client address (per /64 for IPv6).
 *
 * Each thread admits an equal share of a listener's limit, because SO_REUSEPORT spreads connections evenly. The few
 * connections of a single client are not spread evenly, so its limit cannot be divided.
 */
import type { ClientCounts, ListenerSpec } from '@flotilla/shared';

const keyOf = (listener: string, client: string): string => `listener ${listener} ${client}`;

export class Admission {
  readonly threadCount: number;
  readonly #open: Int32Array;
  readonly #threadId: number;
  readonly #listeners = new Map<string, number>();
  readonly #clients: ClientCounts;

  /** `connections` holds the node's connection count per thread. This thread's entry is reset in case it crashed. */
  constructor(connections: SharedArrayBuffer, threadId: number, clients: ClientCounts) {
    this.#clients = clients;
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

  /**
   * Admits a connection from a client. If true, call {@link leaveClient} later. Connections are counted even without a
   * limit, because one may be set while they are open.
   */
  enterClient(spec: ListenerSpec, client: string): boolean {
    const { name, maxConnectionsPerClient } = spec;
    const key = keyOf(name, client);
    if (maxConnectionsPerClient > 0) return this.#clients.enter(key, maxConnectionsPerClient);
    this.#clients.add(key);
    return true;
  }

  leaveClient(listener: string, client: string): void {
    this.#clients.leave(keyOf(listener, client));
  }

  #count(change: number): void {
    if (this.#threadId < this.#open.length) Atomics.add(this.#open, this.#threadId, change);
  }
}
