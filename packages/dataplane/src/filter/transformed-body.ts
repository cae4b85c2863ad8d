/** Passes a response body through the streams of its filters, with backpressure in both directions. */
import type { Duplex } from 'node:stream';

/** A transform without an `isWorking` property counts as done after this long without output. */
const QUIET_MS = 100;

export interface BodyOutput {
  data(chunk: Buffer): void;
  end(): void;
  /** Called when the transforms can take more input. */
  drain(): void;
  error(error: unknown): void;
}

export class TransformedBody {
  readonly #transforms: readonly Duplex[];
  readonly #first: Duplex;
  readonly #last: Duplex;
  #pending: Buffer[] = [];
  #isClosed = false;

  /** `transforms` must not be empty. The output gets no calls after its `end` or `error`, or after `destroy`. */
  constructor(transforms: readonly Duplex[], output: BodyOutput) {
    this.#transforms = transforms;
    this.#first = transforms[0] as Duplex;
    this.#last = transforms.at(-1) as Duplex;
    const close = (report: () => void): void => {
      if (this.#isClosed) return;
      this.destroy();
      report();
    };
    for (const [at, transform] of transforms.entries()) {
      const next = transforms[at + 1];
      if (next !== undefined) transform.pipe(next);
      transform.on('error', (error) => close(() => output.error(error)));
      transform.on('close', () => {
        if (!transform.readableEnded) close(() => output.error(new Error('the transform closed before its end')));
      });
    }
    this.#first.on('drain', () => this.#isClosed || output.drain());
    this.#last.on('data', (chunk: Buffer | string) => {
      // An empty chunk would end a chunked body.
      if (!this.#isClosed && chunk.length > 0) output.data(typeof chunk === 'string' ? Buffer.from(chunk) : chunk);
    });
    this.#last.on('end', () => close(() => output.end()));
  }

  /** Copies the bytes. They are passed on by `flush`. */
  write(buffer: Buffer, start: number, end: number): void {
    this.#pending.push(Buffer.from(buffer.subarray(start, end)));
  }

  /** Returns false if the source should pause until `drain`. */
  flush(): boolean {
    const pending = this.#pending;
    if (pending.length === 0) return true;
    this.#pending = [];
    try {
      return this.#first.write(pending.length === 1 ? pending[0] : Buffer.concat(pending));
    } catch (error) {
      this.#first.destroy(error as Error);
      return false;
    }
  }

  end(): void {
    this.flush();
    this.#first.end();
  }

  /** Calls `done` when what was written has come out. Unlike `end`, this does not make a partial body look complete. */
  whenQuiet(done: () => void): void {
    this.flush();
    const timer = setTimeout(() => {
      if (this.#isClosed) return;
      if (
        this.#transforms.some(
          (each) => each.writableLength + each.readableLength > 0 || ('isWorking' in each && each.isWorking),
        )
      )
        timer.refresh();
      else done();
    }, QUIET_MS).unref();
    this.#last.on('data', () => timer.refresh());
  }

  pause(): void {
    this.#last.pause();
  }

  resume(): void {
    this.#last.resume();
  }

  destroy(): void {
    this.#isClosed = true;
    for (const transform of this.#transforms) transform.destroy();
  }
}
