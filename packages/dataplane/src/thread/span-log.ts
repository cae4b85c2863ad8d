/** Rate-limits a proxy thread's trace spans and sends them in batches to the supervisor, which exports them. */
import type { ProxyToSupervisor } from '@flotilla/shared';
import type { Spans } from '../base/context.ts';
import { PerSecond } from '../base/per-second.ts';
import type { Timers } from '../base/timers.ts';
import { SPANS_PER_SECOND_COUNT } from '../limits.ts';
import { TextBatch } from './text-batch.ts';

export class SpanLog implements Spans {
  readonly #limit: PerSecond;
  readonly #spans: TextBatch;

  constructor(timers: Timers, send: (message: ProxyToSupervisor) => void) {
    this.#limit = new PerSecond(SPANS_PER_SECOND_COUNT, () => timers.nowMs);
    this.#spans = new TextBatch(timers, (text) => send({ type: 'spans', text }));
  }

  mayBegin(): boolean {
    return this.#limit.take();
  }

  add(span: object): void {
    this.#spans.add(`${JSON.stringify(span)},`);
  }

  flush(): void {
    this.#spans.flush();
  }
}
