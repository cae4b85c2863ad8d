/**
 * Records one line per event, and a hash over all lines. Two runs are identical if their hashes are equal.
 *
 *   <time in µs> <kind> <source> <details…>
 *
 * The kinds are: start, stop, pause, resume (processes); open, role, conf, commit, restore, halt (Raft nodes); send,
 * lose (messages); disk (the keys of a durable batch); fault (injected faults); call, return (clients); and phase.
 * The README of this package shows an example.
 */
import { createHash } from 'node:crypto';
import type { Hash } from 'node:crypto';
import type { World } from './world.ts';

export class Trace {
  readonly #world: World;
  readonly #hash: Hash = createHash('sha256');
  readonly #keep: number;
  #lines: string[] = [];
  count = 0;

  /** `keep` is the number of most recent lines to retain in memory. */
  constructor(world: World, keep: number) {
    this.#world = world;
    this.#keep = keep;
  }

  line(kind: string, source: string, details: string): void {
    const text = `${Math.round(this.#world.nowMs * 1000)} ${kind} ${source} ${details}`;
    this.count += 1;
    this.#hash.update(text);
    if (this.#keep === 0) return;
    this.#lines.push(text);
    if (this.#lines.length >= 2 * this.#keep) this.#lines = this.#lines.slice(-this.#keep);
  }

  get last(): readonly string[] {
    return this.#lines.slice(-this.#keep);
  }

  /** Returns the hash of all lines so far. */
  digest(): string {
    return this.#hash.copy().digest('hex').slice(0, 16);
  }
}
