/**
 * The open streams of a connection, in an array sorted by ID.
 *
 * A Map is avoided for the garbage collection reason given in `base/roster.ts`. There are rarely more than 100 streams.
 */

interface Numbered {
  readonly id: number;
}

export class OpenStreams<T extends Numbered> {
  #open: T[] = [];

  get size(): number {
    return this.#open.length;
  }

  /** Adds a stream, whose ID must be greater than all earlier ones. */
  add(stream: T): void {
    this.#open.push(stream);
  }

  get(id: number): T | undefined {
    const stream = this.#open[this.#lowerBound(id)];
    return stream?.id === id ? stream : undefined;
  }

  /** Returns false if the stream was not in the list. */
  remove(stream: T): boolean {
    const index = this.#lowerBound(stream.id);
    if (this.#open[index] !== stream) return false;
    // `splice` would allocate an array.
    const open = this.#open;
    for (let at = index + 1; at < open.length; at++) open[at - 1] = open[at] as T;
    open.pop();
    return true;
  }

  /** Returns a copy, so that streams can be closed during iteration. */
  all(): T[] {
    return [...this.#open];
  }

  clear(): void {
    this.#open = [];
  }

  /** Returns the index of the first stream whose ID is at least `id`. */
  #lowerBound(id: number): number {
    let from = 0;
    let to = this.#open.length;
    while (from < to) {
      const middle = (from + to) >> 1;
      if ((this.#open[middle] as T).id < id) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}
