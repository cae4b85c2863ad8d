/**
 * The part of `EventEmitter` that wires need. That class creates a hash table for each object, which is a noticeable
 * part of the cost of a short connection. A wire has only a few listeners, so a list is searched faster.
 */

type Listener = (value: never) => void;

interface Entry {
  readonly event: string;
  readonly listener: Listener;
  readonly isOnce: boolean;
}

export class WireEmitter {
  /** Removing an entry replaces the list, so that an `emit` in progress is not affected. */
  #entries: Entry[] = [];

  on(event: string, listener: Listener): this {
    this.#entries.push({ event, listener, isOnce: false });
    return this;
  }

  once(event: string, listener: Listener): this {
    this.#entries.push({ event, listener, isOnce: true });
    return this;
  }

  off(event: string, listener: Listener): this {
    this.#entries = this.#entries.filter((entry) => entry.event !== event || entry.listener !== listener);
    return this;
  }

  /** `events.once` needs this name. */
  removeListener(event: string, listener: Listener): this {
    return this.off(event, listener);
  }

  removeAllListeners(event: string): void {
    this.#entries = this.#entries.filter((entry) => entry.event !== event);
  }

  emit(event: string, value?: unknown): void {
    const entries = this.#entries;
    for (let at = 0, count = entries.length; at < count; at++) {
      const entry = entries[at] as Entry;
      if (entry.event !== event) continue;
      if (entry.isOnce) this.off(event, entry.listener);
      entry.listener(value as never);
    }
  }
}
