/** Tracks whether the store is usable, and logs each change once. */
import type { RaftLogger } from '@flotilla/raft';
import { errorText } from '@flotilla/shared';
import { StoreError } from '../port.ts';
import { WrongStore } from './wrong-store.ts';

export class StoreHealth {
  readonly #logger: RaftLogger;
  /** Why the log cannot be read; null if it can. */
  error: string | null = 'no response yet';
  /** Whether the store's log is known to continue this node's log. */
  acceptsLog = false;
  /** Tracked separately, because reads still succeed while the store is full. */
  #full: string | null = null;

  constructor(logger: RaftLogger) {
    this.#logger = logger;
  }

  /** A human-readable error, or null if the store is usable. */
  get text(): string | null {
    return this.error ?? this.#full;
  }

  caughtUp(): void {
    if (this.error !== null) this.#logger.info({}, 'connected to the store');
    this.error = null;
    this.acceptsLog = true;
  }

  failed(error: unknown): void {
    if (error instanceof StoreError && error.kind === 'full') return this.wrote(error);
    const reason = errorText(error);
    if (reason !== this.error) this.#logger.warn({ reason }, 'cannot use the store');
    this.error = reason;
    if (error instanceof WrongStore) this.acceptsLog = false;
  }

  /** `refusal` is null if the write succeeded. */
  wrote(refusal: StoreError | null): void {
    if (refusal !== null && this.#full === null) this.#logger.warn({ reason: refusal.message }, 'the store is full');
    if (refusal === null && this.#full !== null) this.#logger.info({}, 'the store has space again');
    this.#full = refusal?.message ?? null;
  }
}
