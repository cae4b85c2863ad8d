/** The leader's part in leases: moves log time on as soon as one is over, so that what it guards is free at once. */
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { leaseLookMaxMs, leaseLookMinMs } from '../../limits.ts';
import { leaseEndMs, leaseFreeMs, type LeaseRow } from '../../state-machine/index.ts';

export class LeaseExpiryTimer {
  readonly #host: ClusterHost;
  readonly #log: Logger;
  #timer: NodeJS.Timeout;
  #heard = { logTimeMs: 0, atMs: 0 };
  #isClosed = false;

  constructor(host: ClusterHost, log: Logger) {
    this.#host = host;
    this.#log = log;
    this.#timer = setTimeout(() => void this.#look(), leaseLookMaxMs);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    // A lease may wait for votes after its time in the log. They are due at about the same moment, so it is polled from then on.
    const dueMs = this.#dueMs(leaseFreeMs);
    const isOver = dueMs <= 0 && this.#dueMs((row) => leaseEndMs(this.#host.state, row)) <= 0;
    if (isOver && this.#host.status().role === 'leader') {
      await this.#host.proposeOwn({ type: 'tick' }).catch((error: unknown) => {
        this.#log.debug({ reason: errorText(error) }, 'a lease is over, but this cannot be committed yet');
      });
    }
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => void this.#look(), Math.min(Math.max(dueMs, leaseLookMinMs), leaseLookMaxMs));
  }

  /** Until the first lease is over, by what this node knows of log time. */
  #dueMs(endMs: (row: LeaseRow) => number): number {
    const { state } = this.#host;
    const nowMs = performance.now();
    if (state.meta.logTimeMs !== this.#heard.logTimeMs) this.#heard = { logTimeMs: state.meta.logTimeMs, atMs: nowMs };
    const logNowMs = this.#heard.logTimeMs + nowMs - this.#heard.atMs;
    let dueMs = leaseLookMaxMs;
    for (const [, row] of state.leases.entries()) dueMs = Math.min(dueMs, endMs(row) - logNowMs);
    return dueMs;
  }
}
