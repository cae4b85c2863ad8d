/**
 * An unordered collection for short-lived items: an array in which each item stores its own index.
 *
 * A Set is avoided on purpose. Under high churn, V8 rehashes it repeatedly, and each old hash table references its
 * successor and its items. Once one of those tables is promoted to the old generation, all later items survive, and are
 * copied, until the next full garbage collection.
 */

/** An item that can be stored in a {@link Roster}. */
export interface RosterItem {
  /** The item's index in the roster, or -1 if it is not in one. */
  position: number;
}

export class Roster<T extends RosterItem> {
  readonly #items: T[] = [];

  get count(): number {
    return this.#items.length;
  }

  add(item: T): void {
    item.position = this.#items.length;
    this.#items.push(item);
  }

  /** Returns false if the item was not in this roster. */
  remove(item: T): boolean {
    const { position } = item;
    if (this.#items[position] !== item) return false;
    item.position = -1;
    const last = this.#items.pop();
    if (last === undefined || last === item) return true;
    this.#items[position] = last;
    last.position = position;
    return true;
  }

  /** Returns an unordered copy of the items, so that the caller can remove items while iterating. */
  all(): T[] {
    return [...this.#items];
  }
}
