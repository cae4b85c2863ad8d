/** Tracks the latest tail batch that this node has seen through a watch, a read or its own write. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RaftLogger } from '@flotilla/raft';
import { logFailure } from '@flotilla/shared/runtime';
import type { Store, Stored } from '../port.ts';
import { RETRY_MIN_MS } from './limits.ts';
import { TAIL } from './records.ts';
import { WrongStore } from './wrong-store.ts';

export interface TailTrackerOptions {
  readonly store: Store;
  readonly logger: RaftLogger;
  /** Called when the store responds, with the time at which the request was sent. */
  readonly onResponse: (sentMs: number) => void;
  readonly onChange: () => void;
}

export class TailTracker {
  readonly #options: TailTrackerOptions;
  stored: Stored | null = null;

  constructor(options: TailTrackerOptions) {
    this.#options = options;
  }

  update(stored: Stored): void {
    if (this.stored !== null && stored.version <= this.stored.version) return;
    this.stored = stored;
    this.#options.onChange();
  }

  /** Reads the tail linearizably. Returns null if the log does not exist yet. */
  async refresh(): Promise<Stored | null> {
    const before = this.stored;
    const sentMs = performance.now();
    const found = await this.#options.store.get(TAIL);
    this.#options.onResponse(sentMs);
    if (before !== null) {
      if (found === null) throw new WrongStore('EMPTY');
      // A restore of the database rewinds versions, so a different value can have the same version.
      const isOther = found.version === before.version && !Buffer.from(found.value).equals(before.value);
      if (found.version < before.version || isOther) throw new WrongStore('OTHER_HISTORY');
    }
    if (found !== null) this.update(found);
    return found;
  }

  /** Watches the tail until the signal aborts, and reconnects after errors. */
  async watch(signal: AbortSignal): Promise<void> {
    const { store, logger, onResponse } = this.#options;
    while (!signal.aborted) {
      try {
        for await (const stored of store.watch(TAIL, this.stored?.version ?? null, signal)) {
          onResponse(performance.now());
          this.update(stored);
        }
      } catch (error) {
        logFailure(logger, error, 'cannot watch the log in the store');
      }
      await sleep(RETRY_MIN_MS * 4, undefined, { signal }).catch(() => undefined);
    }
  }
}
