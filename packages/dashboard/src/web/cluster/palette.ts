/**
 * Assigns colors to backends or nodes. A hash of the name would give equal colors to some backends of even a small
 * pool, and a position in a list would change with the list. So each name gets a free color once, and keeps it.
 */

/** Each color for the light and the dark theme. The first ones differ most, also for people with color blindness. */
export const PALETTE = [
  ['#2f6fed', '#4a90ff'],
  ['#d97706', '#f7a233'],
  ['#0d9468', '#2fd0a0'],
  ['#c92bb0', '#f070dc'],
  ['#7c4a1e', '#a9774e'],
  ['#5b21b6', '#955ae8'],
  ['#1a9fd0', '#8ce4fa'],
  ['#8a9600', '#d5e84a'],
  ['#e5384d', '#f2505a'],
  ['#173f6b', '#b4aaf8'],
  ['#14532d', '#3f9636'],
  ['#8a0f4a', '#ffcdd2'],
] as const;

/** This many names that no longer exist keep their colors, because they stay in the charts and may return. */
const DEPARTED_KEPT_COUNT = 200;
/** Clusters up to this size get all colors at once, by name, so that they look the same in every browser. */
const ASSIGNED_AT_ONCE_COUNT = PALETTE.length;

/** Pseudo-groups that count all existing and all departed names. A pool's name cannot contain a slash. */
const [ALL, DEPARTED] = ['/all', '/departed'];

/** Returns the pool of a key `pool/backend`. All nodes are in one group. */
const groupOf = (key: string): string => key.slice(0, Math.max(0, key.indexOf('/')));

export class ColorAssignment {
  /** The index in the palette for each key, oldest first. */
  #slots = new Map<string, number>();
  #existing = new Set<string>();
  /** How often each color is used in each group. */
  readonly #uses = new Map<string, number[]>();
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Returns the index of a key's color. A new key avoids the colors of its pool, then those of the keys `beside` it. */
  slotOf(key: string, beside: readonly string[] = []): number {
    const known = this.#slots.get(key);
    if (known !== undefined) return known;
    const taken = new Set(beside.map((other) => this.#slots.get(other)));
    const costs: ((slot: number) => number)[] = [
      (slot) => Math.min(1, this.#usesOf(groupOf(key), slot)),
      (slot) => Number(taken.has(slot)),
      ...[groupOf(key), ALL, DEPARTED].map((group) => (slot: number) => this.#usesOf(group, slot)),
    ];
    const [slot = 0] = costs.reduce(cheapest, [...PALETTE.keys()]);
    this.#slots.set(key, slot);
    this.#count([groupOf(key), ALL], slot);
    this.#onChange();
    return slot;
  }

  /** Sets the keys that exist now. The colors of all others become available again. */
  setExisting(keys: readonly string[]): void {
    if (keys.length === this.#existing.size && keys.every((key) => this.#existing.has(key))) return;
    this.#existing = new Set(keys);
    const departed = [...this.#slots.keys()].filter((key) => !this.#existing.has(key));
    for (const key of departed.slice(0, -DEPARTED_KEPT_COUNT)) this.#slots.delete(key);
    this.#recount();
    if (keys.length <= ASSIGNED_AT_ONCE_COUNT) for (const key of keys.toSorted()) this.slotOf(key);
  }

  serialize(): string {
    return JSON.stringify([...this.#slots]);
  }

  /** Adopts the result of `serialize`. Anything else is ignored. */
  restore(text: string | null): void {
    this.#slots = new Map([...this.#slots, ...parseSlots(text)]);
    this.#recount();
  }

  #recount(): void {
    this.#uses.clear();
    for (const [key, slot] of this.#slots)
      this.#count(this.#existing.has(key) ? [groupOf(key), ALL] : [DEPARTED], slot);
  }

  #count(groups: readonly string[], slot: number): void {
    for (const group of groups) {
      const uses = this.#uses.get(group) ?? PALETTE.map(() => 0);
      this.#uses.set(group, uses.with(slot, this.#usesOf(group, slot) + 1));
    }
  }

  #usesOf(group: string, slot: number): number {
    return this.#uses.get(group)?.[slot] ?? 0;
  }
}

function cheapest(slots: number[], costOf: (slot: number) => number): number[] {
  const least = Math.min(...slots.map(costOf));
  return slots.filter((slot) => costOf(slot) === least);
}

function parseSlots(text: string | null): [string, number][] {
  const isEntry = (entry: unknown): entry is [string, number] =>
    Array.isArray(entry) && typeof entry[0] === 'string' && Number.isInteger(entry[1]) && entry[1] in PALETTE;
  try {
    const entries: unknown = JSON.parse(text ?? '[]');
    return Array.isArray(entries) ? entries.filter(isEntry) : [];
  } catch {
    // The stored color assignments are not valid JSON, so start without any.
    return [];
  }
}
