/** Remembers and logs the virtual addresses on which this node accepts nothing. The decision is in `unserved-addresses.ts`. */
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
    // This is called for every change of the state. Only discovered backends of the kernel engine matter without a new revision.
    const { revision, logTimeMs } = state.meta;
    if (revision === this.#revision && logTimeMs - this.#checkedMs < RECHECK_MS) return;
    this.#revision = revision;
    this.#checkedMs = logTimeMs;
    const reasons = unservedAddresses(state, node.listen.bindAddress);
    for (const [name, reason] of reasons) if (this.#reasons.get(name) !== reason) node.log.warn(`steering: ${reason}`);
    this.#reasons = reasons;
  }

  /** For the steering process. */
  restrict(addresses: readonly SteeredAddress[]): SteeredAddress[] {
    return withoutUnserved(addresses, this.#reasons);
  }

  /** For the other nodes. */
  amend(report: SteeringReport): SteeringReport {
    return reportUnserved(report, this.#reasons);
  }
}
