/** Batches text for another thread, because posting one message per request would be too expensive. */
import type { Timer, Timers } from '../base/timers.ts';
import { TEXT_BATCH_CHARS, TEXT_BATCH_FLUSH_MS } from '../listeners/limits.ts';

export class TextBatch {
  readonly #timers: Timers;
  readonly #send: (text: string) => void;
  #text = '';
  #flush: Timer | null = null;

  constructor(timers: Timers, send: (text: string) => void) {
    this.#timers = timers;
    this.#send = send;
  }

  add(text: string): void {
    const isFirst = this.#text === '';
    this.#text += text;
    if (this.#text.length >= TEXT_BATCH_CHARS) this.flush();
    else if (isFirst && this.#flush === null) this.#flush = this.#timers.after(TEXT_BATCH_FLUSH_MS, () => this.flush());
    else if (isFirst && this.#flush !== null) this.#timers.restart(this.#flush, TEXT_BATCH_FLUSH_MS);
  }

  flush(): void {
    if (this.#text === '') return;
    const text = this.#text;
    this.#text = '';
    this.#send(text);
  }
}
