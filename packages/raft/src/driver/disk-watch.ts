/**
 * Monitors the disk for stalled writes and low free space, and reports changes. A leader with a stalled disk must stop
 * sending heartbeats, and the last free space is reserved for essential proposals.
 */
import { HangDetector } from './hang-detector.ts';
import { FREE_SPACE_CHECK_EVERY_MS } from './limits.ts';
import type { RaftLogger, Storage } from './ports.ts';

export interface DiskState {
  readonly stalled: boolean;
  readonly full: boolean;
}

export class DiskWatch {
  readonly #storage: Storage;
  readonly #logger: RaftLogger;
  readonly #stallMs: number;
  readonly #minFreeBytes: number;
  readonly #hang = new HangDetector();
  #stalled = false;
  #full = false;
  #reported: DiskState = { stalled: false, full: false };
  #checkAtMs = 0;
  #checking = false;

  constructor(options: {
    readonly storage: Storage;
    readonly logger: RaftLogger;
    readonly stallMs: number;
    readonly minFreeBytes: number;
  }) {
    this.#storage = options.storage;
    this.#logger = options.logger;
    this.#stallMs = options.stallMs;
    this.#minFreeBytes = options.minFreeBytes;
  }

  get state(): DiskState {
    return this.#reported;
  }

  get isHung(): boolean {
    return this.#hang.isHung;
  }

  /** Until this time, `check` has nothing to do unless a write is in flight. */
  get idleUntilMs(): number {
    const mayChange = this.#checking || this.isHung || this.#stalled || this.#full !== this.#reported.full;
    return mayChange ? -Infinity : this.#checkAtMs;
  }

  /** Returns the disk state if it has changed since the last report, otherwise null. */
  check(nowMs: number, overdueMs: number, isWriting: boolean): DiskState | null {
    this.#hang.check(isWriting ? overdueMs : null, this.#storage.finishedWritesCount ?? 0);
    this.#stalled = overdueMs > this.#stallMs;
    if (nowMs >= this.#checkAtMs && !this.#checking) {
      this.#checkAtMs = nowMs + FREE_SPACE_CHECK_EVERY_MS;
      void this.#measure();
    }
    if (this.#stalled === this.#reported.stalled && this.#full === this.#reported.full) return null;
    if (this.#stalled !== this.#reported.stalled) {
      this.#logger.warn({ overdueMs }, this.#stalled ? 'the disk does not respond' : 'the disk responds again');
    }
    this.#reported = { stalled: this.#stalled, full: this.#full };
    return this.#reported;
  }

  async #measure(): Promise<void> {
    this.#checking = true;
    try {
      const freeBytes = await this.#storage.freeBytes();
      const full = freeBytes < this.#minFreeBytes * (this.#full ? 2 : 1);
      if (full !== this.#full) {
        this.#full = full;
        const text = full
          ? 'the disk is nearly full; accepting only essential writes'
          : 'the disk has enough free space again';
        this.#logger.warn({ freeBytes, minFreeBytes: this.#minFreeBytes }, text);
      }
    } catch (error) {
      this.#logger.warn({ reason: String(error) }, 'cannot determine the free disk space');
    } finally {
      this.#checking = false;
    }
  }
}
