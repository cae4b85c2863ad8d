/** Bounds the memory and the share of the thread pool that compression takes, for all filters of one proxy thread. */
import type { DataplaneContext } from '../../base/context.ts';

export const COMPRESSORS_MAX_COUNT = 128;
/** The pool also writes the Raft log and resolves names, which must not queue behind hundreds of responses. */
const RUNNING_MAX_COUNT = 2;

type Job = () => void;

export class Capacity {
  compressorCount = 0;
  readonly #running = new Set<Job>();
  /** In order of arrival. Each compressor has at most one job. */
  readonly #waiting = new Set<Job>();

  get isFull(): boolean {
    return this.compressorCount >= COMPRESSORS_MAX_COUNT;
  }

  /** Starts a job that uses the thread pool, now or in its turn. */
  submit(job: Job): void {
    this.#waiting.add(job);
    this.#startNext();
  }

  /** Must be called when a job is complete, or no longer needed. */
  release(job: Job): void {
    this.#waiting.delete(job);
    if (this.#running.delete(job)) this.#startNext();
  }

  #startNext(): void {
    const [job] = this.#waiting;
    if (job === undefined || this.#running.size >= RUNNING_MAX_COUNT) return;
    this.#waiting.delete(job);
    this.#running.add(job);
    job();
  }
}

const capacities = new WeakMap<DataplaneContext, Capacity>();

export function capacityOf(context: DataplaneContext): Capacity {
  return capacities.getOrInsertComputed(context, () => new Capacity());
}
