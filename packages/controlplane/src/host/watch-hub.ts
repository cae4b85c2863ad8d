/**
 * The recent past as events, for `GET /v1/watch`: kept in a ring so that a watcher that lost its connection, or moved to
 * another node, resumes without a gap or is told that it cannot.
 *
 * An event's id says what a watcher knows that has seen it: `12` is everything up to index 12 of the log, on every node.
 * `12.2.9f2c` is that and two events more, which only this hub can tell apart; any other goes on after 12, where it may repeat
 * them. Of the events of one index, or of several that a node applied at once, the last one has the plain id.
 */
import { randomBytes } from 'node:crypto';
import { FlotillaError, type WatchChange } from '@flotilla/shared';
import { watchBufferCount, watchClientsMax } from '../limits.ts';

export type WatchEvent = WatchChange & {
  readonly id: string;
  /** Whoever knows everything up to here has seen it. */
  readonly index: number;
};

export type Watcher = (event: WatchEvent) => void;

interface Watching {
  /** How it is told that it missed something. */
  readonly onGap: () => void;
  /** What it had seen when it came. It may know more than this node does yet. */
  readonly knownIndex: number;
}

const ID = /^(\d{1,16})(?:\.\d+\.[0-9a-f]+)?$/;
const TAG_BYTES = 2;

/** The index up to which whoever gives this id has seen everything; null where it is no id of ours. */
export function watchIndex(id: string): number | null {
  const index = Number(ID.exec(id)?.[1] ?? Number.NaN);
  return Number.isSafeInteger(index) ? index : null;
}

const newTag = (): string => randomBytes(TAG_BYTES).toString('hex');

export class WatchHub {
  /** Drawn anew whenever the past is forgotten. */
  #tag = newTag();
  readonly #ring: WatchEvent[] = [];
  readonly #watchers = new Map<Watcher, Watching>();
  /** Everything after this index is remembered. */
  #floor = 0;
  /** Everything up to here was told, and so many events more. */
  #index = 0;
  #more = 0;

  /** What happened up to here is not remembered (start, or a snapshot replaced the log): whoever watches has a gap. */
  reset(index: number): void {
    this.#tag = newTag();
    this.#ring.length = 0;
    this.#floor = index;
    this.#index = index;
    this.#more = 0;
    const gaps = [...this.#watchers.values()];
    this.#watchers.clear();
    for (const { onGap } of gaps) onGap();
  }

  /** For a watcher that came with `knownId`, null for none, and was told everything since: the id to come back with. */
  idAfter(knownId: string | null): string {
    return knownId !== null && (watchIndex(knownId) ?? 0) > this.#index ? knownId : this.#id();
  }

  #id(): string {
    return this.#more === 0 ? `${this.#index}` : `${this.#index}.${this.#more}.${this.#tag}`;
  }

  /** What the log changed up to this index since the last call; perhaps nothing. */
  applied(index: number, changes: readonly WatchChange[]): void {
    for (const [at, change] of changes.entries()) {
      if (at < changes.length - 1) this.#more += 1;
      else this.#moveTo(index);
      this.#publish({ ...change, id: this.#id(), index });
    }
    this.#moveTo(index);
  }

  /** What this node noticed by itself. `logIndex`: the end of its log, so that whoever comes from a node that was ahead is told. */
  noticed(change: WatchChange, logIndex: number): void {
    this.#more += 1;
    this.#publish({ ...change, id: this.#id(), index: Math.max(logIndex, this.#index) + 1 }, true);
  }

  #moveTo(index: number): void {
    if (index === this.#index) return;
    this.#index = index;
    this.#more = 0;
  }

  #publish(event: WatchEvent, isOwn = false): void {
    this.#ring.push(event);
    if (this.#ring.length > watchBufferCount * 2) {
      const dropped = this.#ring.splice(0, this.#ring.length - watchBufferCount);
      // One that was noticed lies ahead of what was told.
      this.#floor = Math.max(this.#floor, Math.min(this.#index, dropped.at(-1)?.index ?? 0));
    }
    for (const [watcher, { knownIndex }] of this.#watchers) if (isOwn || event.index > knownIndex) watcher(event);
  }

  /**
   * Everything after the event with this id (null: from now on), then what comes, until `onGap`: events were missed, and none
   * follow. Answers how to stop. Throws GONE where the past is forgotten and TOO_MANY where there are too many watchers.
   */
  subscribe(lastId: string | null, watcher: Watcher, onGap: () => void = () => undefined): () => void {
    if (this.#watchers.size >= watchClientsMax) throw new FlotillaError('TOO_MANY', 'too many watchers on this node');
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
