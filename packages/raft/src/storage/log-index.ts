/**
 * In-memory index of the log blocks, with the first index, last index and last term of each. It uses two arrays of
 * numbers because there can be one block per entry, and that many objects would block the event loop during garbage
 * collection.
 */
import type { Index, Term } from '../core/types.ts';

export interface BlockSpan {
  readonly first: Index;
  readonly last: Index;
  readonly lastTerm: Term;
}

export class LogIndex {
  /** First index of each block. The blocks are contiguous. */
  #firsts: Index[] = [];
  /** Term of the last entry of each block. */
  #lastTerms: Term[] = [];
  /** Last index of the last block. */
  #end: Index = 0;

  get last(): BlockSpan | undefined {
    return this.#firsts.length === 0 ? undefined : this.#at(this.#firsts.length - 1);
  }

  push({ first, last, lastTerm }: BlockSpan): void {
    if (this.#firsts.length > 0 && first !== this.#end + 1) {
      throw new Error(`block ${first} does not follow ${this.#end}`);
    }
    this.#firsts.push(first);
    this.#lastTerms.push(lastTerm);
    this.#end = last;
  }

  /** Removes and returns all blocks that end at or after `index`. The first of them may start before it. */
  popFrom(index: Index): BlockSpan[] {
    let keep = this.#firsts.length;
    while (keep > 0 && this.#lastOf(keep - 1) >= index) keep--;
    const popped = this.#spans(keep, this.#firsts.length);
    this.#end = (popped[0]?.first ?? this.#end + 1) - 1;
    this.#firsts.length = keep;
    this.#lastTerms.length = keep;
    return popped;
  }

  /** Returns up to `maxCount` of the oldest blocks that end at or before `index`. */
  upTo(index: Index, maxCount: number): readonly BlockSpan[] {
    let count = 0;
    while (count < maxCount && count < this.#firsts.length && this.#lastOf(count) <= index) count++;
    return this.#spans(0, count);
  }

  /** Removes the blocks that end at or before `index`. */
  shiftTo(index: Index): void {
    let drop = 0;
    while (drop < this.#firsts.length && this.#lastOf(drop) <= index) drop++;
    this.#firsts.splice(0, drop);
    this.#lastTerms.splice(0, drop);
  }

  /** The block that holds this index. */
  find(index: Index): BlockSpan | undefined {
    let low = 0;
    let high = this.#firsts.length - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      if (index < (this.#firsts[middle] as Index)) high = middle - 1;
      else if (index > this.#lastOf(middle)) low = middle + 1;
      else return this.#at(middle);
    }
    return undefined;
  }

  #lastOf(number: number): Index {
    return (this.#firsts[number + 1] ?? this.#end + 1) - 1;
  }

  #at(number: number): BlockSpan {
    const lastTerm = this.#lastTerms[number] as Term;
    return { first: this.#firsts[number] as Index, last: this.#lastOf(number), lastTerm };
  }

  #spans(from: number, to: number): BlockSpan[] {
    return Array.from({ length: to - from }, (_, at) => this.#at(from + at));
  }
}
