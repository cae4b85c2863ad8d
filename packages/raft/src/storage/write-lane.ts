/**
 * Serializes writes to LevelDB, so that only one synced batch is in flight. LevelDB may commit concurrent batches in
 * any order, which would corrupt the log. Appends have priority over queued snapshot chunks.
 *
 * After the first error nothing more is written, because the state of the disk is unknown.
 */
import { RaftError } from '../driver/errors.ts';
import type { Database, Operation } from './host.ts';

interface Job {
  readonly operations: Operation[];
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

export class WriteLane {
  readonly #database: Database;
  readonly #urgent: Job[] = [];
  readonly #background: Job[] = [];
  #writing = false;
  #failed: RaftError | null = null;
  #idle: (() => void)[] = [];
  /** The size of all values written so far. */
  writtenBytes = 0;
  finishedCount = 0;

  constructor(database: Database) {
    this.#database = database;
  }

  write(operations: Operation[], priority: 'urgent' | 'background'): Promise<void> {
    return new Promise((resolve, reject) => {
      (priority === 'urgent' ? this.#urgent : this.#background).push({ operations, resolve, reject });
      if (!this.#writing) this.#next();
    });
  }

  /** Resolves when no write is in flight or queued. */
  async idle(): Promise<void> {
    if (!this.#writing) return;
    await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  #next(): void {
    const job = this.#urgent.shift() ?? this.#background.shift();
    if (job === undefined) {
      for (const resolve of this.#idle.splice(0)) resolve();
      return;
    }
    if (this.#failed) {
      job.reject(this.#failed);
      this.#next();
      return;
    }
    if (this.#writing) throw new Error('two batches in flight');
    this.#writing = true;
    for (const operation of job.operations) if (operation.type === 'put') this.writtenBytes += operation.value.length;
    this.#database.batch(job.operations, { sync: true }).then(
      () => {
        this.#writing = false;
        this.finishedCount++;
        job.resolve();
        this.#next();
      },
      (error: unknown) => {
        this.#writing = false;
        this.#failed = new RaftError('DISK', `cannot write the store: ${String(error)}`, { cause: error });
        job.reject(this.#failed);
        this.#next();
      },
    );
  }
}
