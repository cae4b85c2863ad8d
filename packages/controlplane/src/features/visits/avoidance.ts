/**
 * Remembers the addresses that clients cannot reach on this node, for which it is then the last choice. That ends only
 * with evidence of a repair, or the address would move back and forth.
 */
import type { Path } from './targets.ts';

const CHECK_EVERY_MS = 10_000;

interface Mark {
  readonly path: Path;
  /** Whether the port was also closed at this node's own address. Only then does an open port there show a repair. */
  hasFailed: boolean;
  checkMs: number;
}

export class Avoidance {
  /** By the name of the address. */
  readonly #marks = new Map<string, Mark>();

  get paths(): Path[] {
    return Array.from(this.#marks.values(), ({ path }) => path);
  }

  add(path: Path, hasFailed = false): void {
    this.#marks.getOrInsert(path.name, { path, hasFailed, checkMs: 0 });
  }

  remove(isObsolete: (path: Path) => boolean): void {
    for (const [name, { path }] of this.#marks) if (isObsolete(path)) this.#marks.delete(name);
  }

  /** Returns the paths whose port another node should now visit at this node's own address. */
  takeDue(nowMs: number): Path[] {
    const due = [...this.#marks.values()].filter(({ checkMs }) => checkMs <= nowMs);
    for (const mark of due) mark.checkMs = nowMs + CHECK_EVERY_MS;
    return due.map(({ path }) => path);
  }

  noteCheck({ name, key }: Path, isOpen: boolean): void {
    const mark = this.#marks.get(name);
    if (mark?.path.key !== key) return;
    if (isOpen && mark.hasFailed) this.#marks.delete(name);
    mark.hasFailed ||= !isOpen;
  }
}
