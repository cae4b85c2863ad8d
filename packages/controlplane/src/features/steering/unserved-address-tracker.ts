/**
 * Caches and logs the virtual addresses on which this node accepts no connections. `unserved-addresses.ts` computes
 * them.
 */
import type { SteeredAddress, SteeringReport } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { reportUnserved, type Unserved, unservedAddresses, withoutUnserved } from './unserved-addresses.ts';

const RECHECK_MS = 1_000;

export class UnservedAddresses {
  #reasons: Unserved = new Map();
  #revision = -1;
  #checkedMs = 0;

  update(
    state: ReadonlyState,
    node: { readonly listen: { readonly bindAddress: string }; readonly log: Logger },
  ): void {
    // Throttled, because this runs on every state change. Between revisions, only discovered backends of the kernel
    // engine can change the result.
    const { revision, logTimeMs } = state.meta;
    if (revision === this.#revision && logTimeMs - this.#checkedMs < RECHECK_MS) return;
    this.#revision = revision;
    this.#checkedMs = logTimeMs;
    const reasons = unservedAddresses(state, node.listen.bindAddress);
    for (const [name, reason] of reasons) if (this.#reasons.get(name) !== reason) node.log.warn(`steering: ${reason}`);
    this.#reasons = reasons;
  }

  /** Removes or yields the unserved addresses in the list for the steering agent. */
  restrict(addresses: readonly SteeredAddress[]): SteeredAddress[] {
    return withoutUnserved(addresses, this.#reasons);
  }

  /** Marks the unserved addresses in the report to the cluster. */
  amend(report: SteeringReport): SteeringReport {
    return reportUnserved(report, this.#reasons);
  }
}
