/** Requests the busiest clients and paths from the proxy threads of this node. */
import type { BusiestReport } from '@flotilla/shared';
import type { Publisher } from '../../publish/publisher.ts';

/** A flooded thread is slow to respond, and has the report that matters most. */
export const THREADS_TIMEOUT_MS = 1_500;

export interface Collected {
  readonly reports: readonly BusiestReport[];
  readonly missingCount: number;
}

export class ThreadReports {
  readonly #publisher: Publisher;
  readonly #receivers = new Map<number, (report: BusiestReport) => void>();
  #lastId = 0;

  constructor(publisher: Publisher) {
    this.#publisher = publisher;
    publisher.subscribe({ onBusiest: (id, report) => this.#receivers.get(id)?.(report) });
  }

  async collect(host: string | null, limit: number): Promise<Collected> {
    const id = ++this.#lastId;
    const threadsCount = this.#publisher.threads.length;
    const reports: BusiestReport[] = [];
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, threadsCount === 0 ? 0 : THREADS_TIMEOUT_MS);
    this.#receivers.set(id, (report) => {
      if (reports.push(report) === threadsCount) resolve();
    });
    this.#publisher.collectBusiest(id, host, limit);
    await promise;
    clearTimeout(timer);
    this.#receivers.delete(id);
    return { reports, missingCount: threadsCount - reports.length };
  }
}
