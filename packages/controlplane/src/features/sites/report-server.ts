/** The control thread's handle to the thread that serves the report. */
import { isDeepStrictEqual } from 'node:util';
import { Worker } from 'node:worker_threads';
import { errorText } from '@flotilla/shared';
import type { Gossip } from './message.ts';
import type { ReportListen, ToReportThread } from './report-thread.ts';

const THREAD = new URL('report-thread.ts', import.meta.url);
const YOUNG_GENERATION_MB = 2;

export class ReportServer {
  /** Why the port is not open, or an empty text. */
  error = '';
  readonly #served = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  #worker: Worker | null = null;
  #listen: ReportListen | null = null;
  readonly #onReader: (site: string) => void;

  /** `onReader` is called for each request that names its site. */
  constructor(onReader: (site: string) => void) {
    this.#onReader = onReader;
  }

  /** The number of messages that were served. It wraps around. */
  get servedCount(): number {
    return Atomics.load(this.#served, 0);
  }

  /** Replaces the message. It also starts the thread and opens the port if necessary, so it must be called periodically. */
  publish(listen: ReportListen, gossip: Gossip): void {
    const change = isDeepStrictEqual(listen, this.#listen) ? {} : { listen };
    this.#listen = listen;
    const message: ToReportThread = { ...change, gossip: JSON.stringify(gossip), builtNs: process.hrtime.bigint() };
    (this.#worker ??= this.#start()).postMessage(message);
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
  }

  #start(): Worker {
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB };
    const onResult = (error: string): void => {
      this.error = error;
      if (error !== '') this.#listen = null;
    };
    return new Worker(THREAD, { name: 'site-report', workerData: this.#served, resourceLimits })
      .on('message', (message: string | { reader: string }) =>
        typeof message === 'string' ? onResult(message) : this.#onReader(message.reader),
      )
      .on('error', (error) => {
        this.#worker = null;
        onResult(errorText(error));
      });
  }
}
