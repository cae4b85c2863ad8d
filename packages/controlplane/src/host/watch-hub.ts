/**
 * Buffers recent events for `GET /v1/watch`, so that a watcher that reconnects to any node either resumes without a gap
 * or gets an error.
 *
 * An event ID is a resume position. `12` means everything up to log index 12, and is valid on every node. `12.2.9f2c`
 * means index 12 plus two more events of the hub tagged `9f2c`. Any other hub resumes after index 12 and may repeat
 * those two. In each applied batch, only the last event has a plain ID.
 */
import { randomBytes } from 'node:crypto';
import { FlotillaError, type WatchChange } from '@flotilla/shared';
import { WATCH_BUFFER_COUNT, WATCH_CLIENTS_MAX } from '../limits.ts';

export type WatchEvent = WatchChange & {
  readonly id: string;
  /** A watcher that is up to date with this log index has seen the event. */
  readonly index: number;
  /** Applies unless `data` has a more exact time. */
  readonly timeMs: number;
};

export type Watcher = (event: WatchEvent) => void;

interface Subscription {
  /** Called if the watcher has missed events. */
  readonly onGap: () => void;
  /** The log index from which the watcher resumed. It may be ahead of this node. */
  readonly knownIndex: number;
}

const ID = /^(\d{1,16})(?:\.\d+\.[0-9a-f]+)?$/;
const TAG_BYTES = 2;

/** Returns the log index in an event ID, or null if the ID is malformed. */
export function watchIndex(id: string): number | null {
  const index = Number(ID.exec(id)?.[1] ?? Number.NaN);
  return Number.isSafeInteger(index) ? index : null;
}

const newTag = (): string => randomBytes(TAG_BYTES).toString('hex');

export class WatchHub {
  /** Identifies this hub's event sequence. Regenerated on every reset. */
  #tag = newTag();
  readonly #ring: WatchEvent[] = [];
  readonly #watchers = new Map<Watcher, Subscription>();
  /** All events after this log index are still buffered. */
  #floor = 0;
  /** The current position: the last published log index, and the number of events published after it. */
  #index = 0;
  #extraCount = 0;

  /**
   * Discards the history up to `index`, at startup or after a snapshot is installed. All current watchers are notified
   * of a gap and removed.
   */
  reset(index: number): void {
    this.#tag = newTag();
    this.#ring.length = 0;
    this.#floor = index;
    this.#index = index;
    this.#extraCount = 0;
    const gaps = [...this.#watchers.values()];
    this.#watchers.clear();
    for (const { onGap } of gaps) onGap();
  }

  /**
   * Returns the resume ID for a watcher that subscribed with `knownId` (null if none) and has received all events
   * since.
   */
  idAfter(knownId: string | null): string {
    return knownId !== null && (watchIndex(knownId) ?? 0) > this.#index ? knownId : this.#id();
  }

  #id(): string {
    return this.#extraCount === 0 ? `${this.#index}` : `${this.#index}.${this.#extraCount}.${this.#tag}`;
  }

  /** Publishes the changes, if any, made by the log entries up to `index`. */
  applied(index: number, changes: readonly WatchChange[], timeMs = Date.now()): void {
    for (const [at, change] of changes.entries()) {
      if (at < changes.length - 1) this.#extraCount += 1;
      else this.#moveTo(index);
      this.#publish({ ...change, id: this.#id(), index, timeMs });
    }
    this.#moveTo(index);
  }

  /**
   * Publishes a local event that is not in the log. `logIndex` is the end of this node's log, so that watchers resuming
   * from a node that was ahead still receive it.
   */
  noticed(change: WatchChange, logIndex: number): void {
    this.#extraCount += 1;
    this.#publish({ ...change, id: this.#id(), index: Math.max(logIndex, this.#index) + 1, timeMs: Date.now() }, true);
  }

  #moveTo(index: number): void {
    if (index === this.#index) return;
    this.#index = index;
    this.#extraCount = 0;
  }

  #publish(event: WatchEvent, isOwn = false): void {
    this.#ring.push(event);
    if (this.#ring.length > WATCH_BUFFER_COUNT * 2) {
      const dropped = this.#ring.splice(0, this.#ring.length - WATCH_BUFFER_COUNT);
      // A local event's index can be ahead of the applied index, so cap the floor.
      this.#floor = Math.max(this.#floor, Math.min(this.#index, dropped.at(-1)?.index ?? 0));
    }
    for (const [watcher, { knownIndex }] of this.#watchers) if (isOwn || event.index > knownIndex) watcher(event);
  }

  /**
   * Delivers all events after `lastId` (null: only new ones). If events are missed, calls `onGap` and stops. Returns a
   * function that unsubscribes. Throws GONE if the events are no longer buffered, and TOO_MANY if the watcher limit is
   * reached.
   */
  subscribe(lastId: string | null, watcher: Watcher, onGap: () => void = () => undefined): () => void {
    if (this.#watchers.size >= WATCH_CLIENTS_MAX) throw new FlotillaError('TOO_MANY', 'too many watchers on this node');
    const knownIndex = lastId === null ? 0 : (watchIndex(lastId) ?? 0);
    if (lastId !== null) for (const event of this.#after(lastId, knownIndex)) watcher(event);
    this.#watchers.set(watcher, { onGap, knownIndex });
    return () => this.#watchers.delete(watcher);
  }

  #after(lastId: string, knownIndex: number): readonly WatchEvent[] {
    const at = this.#ring.findLastIndex(({ id }) => id === lastId);
    if (at !== -1) return this.#ring.slice(at + 1);
    if (knownIndex < this.#floor)
      throw new FlotillaError('GONE', `events before revision ${this.#floor} are no longer stored`, {
        details: [{ path: 'from', message: String(this.#floor) }],
      });
    return this.#ring.filter(({ index }) => index > knownIndex);
  }
}
