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
  /** Tracked separately, because reads still succeed if the store is full, throttles writes or denies them. */
  #heartbeatError: string | null = null;
  /** Why the store rejected a batch. Null once the log has grown again. */
  appendError: string | null = null;

  constructor(logger: RaftLogger) {
    this.#logger = logger;
  }

  /** A human-readable error, or null if the store is usable. */
  get text(): string | null {
    return this.error ?? this.#heartbeatError ?? this.appendError;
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

  /** Records the result of a heartbeat. `error` is null if it succeeded. */
  wrote(error: unknown): void {
    const reason = error === null ? null : errorText(error);
    const isFull = error instanceof StoreError && error.kind === 'full';
    if (reason !== null && this.#heartbeatError === null)
      this.#logger.warn({ reason }, isFull ? 'the store is full' : 'cannot exchange heartbeats through the store');
    if (reason === null && this.#heartbeatError !== null) this.#logger.info({}, 'the store accepts heartbeats again');
    this.#heartbeatError = reason;
  }
}
