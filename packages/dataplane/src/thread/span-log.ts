/** Rate-limits a proxy thread's trace spans and sends them in batches to the supervisor, which exports them. */
import type { ProxyToSupervisor } from '@flotilla/shared';
import type { Spans } from '../base/context.ts';
import type { Timers } from '../base/timers.ts';
import { SPANS_PER_SECOND_COUNT } from '../limits.ts';
import { TextBatch } from './text-batch.ts';

const SECOND_MS = 1_000;

export class SpanLog implements Spans {
  readonly #timers: Timers;
  readonly #spans: TextBatch;
  #secondEndsMs = 0;
  #remaining = 0;

  constructor(timers: Timers, send: (message: ProxyToSupervisor) => void) {
    this.#timers = timers;
    this.#spans = new TextBatch(timers, (text) => send({ type: 'spans', text }));
  }

  mayBegin(): boolean {
    const { nowMs } = this.#timers;
    if (nowMs >= this.#secondEndsMs) {
      this.#secondEndsMs = nowMs + SECOND_MS;
      this.#remaining = SPANS_PER_SECOND_COUNT;
    }
    return this.#remaining-- > 0;
  }

  add(span: object): void {
    this.#spans.add(`${JSON.stringify(span)},`);
  }

  flush(): void {
    this.#spans.flush();
  }
}
