/** Tracks the release that a root leads to, which is another directory after each switch of a link. */
import { realpath } from 'node:fs/promises';
import { type Disk, DiskOverloaded } from './disk.ts';

/** How long the result for a path is used without accessing the disk again. */
export const FRESH_MS = 1_000;
/** Bounds the requests that wait for a root on a disk that hangs. */
const WAITING_MAX_COUNT = 16_384;

export class Root {
  readonly #path: string;
  readonly #disk: Disk;
  readonly #clock: { readonly nowMs: number };
  /** Null if the root does not exist or cannot be accessed. */
  #realPath: string | null = null;
  #waitingCount = 0;
  #expiresMs = -Infinity;
  #running: Promise<string> | null = null;
  #next: Promise<string> | null = null;

  constructor(path: string, disk: Disk, clock: { readonly nowMs: number }) {
    this.#path = path;
    this.#disk = disk;
    this.#clock = clock;
  }

  /** A missing root counts too, because a link may be removed before its successor is created. */
  get mayBeSwitched(): boolean {
    return this.#realPath !== this.#path;
  }

  /** Returns the release without waiting if it was resolved recently. */
  recent(): string | Promise<string> {
    return this.#clock.nowMs < this.#expiresMs ? (this.#realPath ?? this.#path) : this.current();
  }

  /** Sees every switch before the call. A running access may have missed one, so its callers share the next. */
  current(): Promise<string> {
    if (this.#running === null) return this.#resolve();
    if (++this.#waitingCount > WAITING_MAX_COUNT) return Promise.reject(new DiskOverloaded());
    return (this.#next ??= this.#running.finally(() => (this.#next = null)).then(() => this.#resolve()));
  }

  #resolve(): Promise<string> {
    this.#waitingCount = 0;
    return (this.#running ??= this.#disk
      .admit(async () => {
        // Opening a file below the root fails in the same way, and reports the cause.
        this.#realPath = await realpath(this.#path).catch(() => null);
        this.#expiresMs = this.#clock.nowMs + FRESH_MS;
        return this.#realPath ?? this.#path;
      })
      .finally(() => (this.#running = null)));
  }
}
