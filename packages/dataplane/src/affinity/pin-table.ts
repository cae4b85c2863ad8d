/**
 * The pin table interface, which maps a source address, header value or application cookie to a backend.
 *
 * Lookups are synchronous, so a request never waits for a pin. The in-memory implementation is local to one thread.
 * Without shared pins, threads and nodes still agree while the pool is unchanged, because the first choice is
 * deterministic.
 */

export interface PinTable {
  /** Returns the ID of the pinned backend, or null. `nowMs` is log time. */
  get(pool: string, key: string, nowMs: number): string | null;
  /** Whether the last result of `get` was a pin that other nodes cannot see yet. */
  readonly unconfirmed: boolean;
  /** False while this node cannot commit anything, so that no verdict will confirm its own health checks. */
  readonly hasQuorum?: boolean;
  /** Creates, moves or extends a pin. */
  set(pin: Pin, nowMs: number): void;
}

export interface Pin {
  readonly pool: string;
  readonly key: string;
  readonly backendId: string;
  readonly ttlMs: number;
  /** False if every node would choose the same backend without the pin. Such pins may be dropped under load. */
  readonly isNeeded?: boolean;
  /** True if the backend created the session or took it over, so that the pin replaces any other. */
  readonly replaces?: boolean;
  /** True if the previous backend is out of service. The cluster rejects that if it knows that one to be healthy. */
  readonly isMoved?: boolean;
}

interface Entry {
  backendId: string;
  expiresMs: number;
}

export class MemoryPinTable implements PinTable {
  readonly unconfirmed = false;
  readonly #entries = new Map<string, Entry>();
  readonly #maxCount: number;

  /** When the table is full, the least recently set pins are evicted. */
  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(pool: string, key: string, nowMs: number): string | null {
    const entry = this.#entries.get(keyOf(pool, key));
    return entry === undefined || entry.expiresMs <= nowMs ? null : entry.backendId;
  }

  set({ pool, key, backendId, ttlMs }: Pin, nowMs: number): void {
    const mapKey = keyOf(pool, key);
    const existing = this.#entries.get(mapKey);
    // Most requests only extend the pin. Skip that until a quarter of the TTL has elapsed.
    if (existing?.backendId === backendId && existing.expiresMs - nowMs > ttlMs * 0.75) return;
    this.#entries.delete(mapKey);
    this.#entries.set(mapKey, { backendId, expiresMs: nowMs + ttlMs });
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.#maxCount) break;
      this.#entries.delete(oldest);
    }
  }
}

function keyOf(pool: string, key: string): string {
  return `${pool}\0${key}`;
}
