/** Whether the store can be used, and why not. It logs each change once. */
import type { RaftLogger } from '@flotilla/raft';
import { errorText } from '@flotilla/shared';
import { StoreError } from '../port.ts';
import { WrongStore } from './wrong-store.ts';

export class StoreHealth {
  readonly #logger: RaftLogger;
  /** Why the log cannot be read; null if it can. */
  fault: string | null = 'no response yet';
  /** The log in the store has been found to continue this node's, and nothing has contradicted that since. */
  acceptsLog = false;
  /** Kept apart, because reads succeed meanwhile. */
  #full: string | null = null;

  constructor(logger: RaftLogger) {
    this.#logger = logger;
  }

  /** For people; null if the store can be used. */
  get text(): string | null {
    return this.fault ?? this.#full;
  }

  caughtUp(): void {
    if (this.fault !== null) this.#logger.info({}, 'in touch with the store');
    this.fault = null;
    this.acceptsLog = true;
  }

  failed(error: unknown): void {
    if (error instanceof StoreError && error.fault === 'full') return this.wrote(error);
    const reason = errorText(error);
    if (reason !== this.fault) this.#logger.warn({ reason }, 'cannot use the store');
    this.fault = reason;
    if (error instanceof WrongStore) this.acceptsLog = false;
  }

  /** `refusal` is null if the write succeeded. */
  wrote(refusal: StoreError | null): void {
    if (refusal !== null && this.#full === null) this.#logger.warn({ reason: refusal.message }, 'the store is full');
    if (refusal === null && this.#full !== null) this.#logger.info({}, 'the store has space again');
    this.#full = refusal?.message ?? null;
  }
}
