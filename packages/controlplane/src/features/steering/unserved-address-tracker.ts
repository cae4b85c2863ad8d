/**
 * Caches and logs the virtual addresses on which this node accepts no connections. `unserved-addresses.ts` computes
 * them.
 */
import type { SteeredAddress, SteeringReport } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, allocatedIp } from '../configuration/state/index.ts';
import { reportUnserved, type Unserved, unservedAddresses, withoutUnserved } from './unserved-addresses.ts';

const RECHECK_MS = 1_000;
/**
 * An allocated address is normally without listeners for a while: a provider commits it before them and removes it after
 * them, and the certificate of a Gateway may still have to be issued.
 */
const ALLOCATED_GRACE_MS = 60_000;
/**
 * The connections of a removed listener last this long, and continue if it returns, as when a Gateway's Secret is replaced.
 * A released address could come back on another node, which would reset them.
 */
const RETURN_WAIT_MS = 30_000;

interface Node {
  readonly listen: { readonly bindAddress: string };
  readonly log: Pick<Logger, 'warn'>;
}

export class UnservedAddresses {
  #reasons: Unserved = new Map();
  /** When to log each address whose reason has not been logged yet. */
  readonly #dueMs = new Map<string, number>();
  /** Until when each allocated address that has lost its listeners still counts as served. */
  #keptUntilMs: ReadonlyMap<string, number> = new Map();
  #checkedNames: ReadonlySet<string> = new Set();
  #revision = -1;
  #index = -1;
  #checkedMs = 0;

  update(state: ReadonlyState, node: Node, nowMs = performance.now()): void {
    // Throttled, because this runs on every state change. Between revisions, only providers and discovered backends can
    // change the result. A new address should be held as soon as it has its listeners, and no sooner.
    const { index, revision, logTimeMs } = state.meta;
    const mayBeServed = this.#dueMs.size > 0 && index !== this.#index;
    const { addresses } = activeSteering(state);
    const hasNew = addresses.some(({ name }) => !this.#checkedNames.has(name));
    if (hasNew || mayBeServed || revision !== this.#revision || logTimeMs - this.#checkedMs >= RECHECK_MS) {
      this.#revision = revision;
      this.#index = index;
      this.#checkedMs = logTimeMs;
      const reasons = this.#withoutKept(state, unservedAddresses(state, node.listen.bindAddress), nowMs);
      this.#checkedNames = new Set(addresses.map(({ name }) => name));
      for (const [name, reason] of reasons)
        if (this.#reasons.get(name) !== reason)
          this.#dueMs.set(name, nowMs + (allocatedIp(state, name) === undefined ? 0 : ALLOCATED_GRACE_MS));
      this.#reasons = reasons;
    }
    for (const [name, dueMs] of this.#dueMs) {
      const reason = this.#reasons.get(name);
      if (reason !== undefined && nowMs < dueMs) continue;
      this.#dueMs.delete(name);
      if (reason !== undefined) node.log.warn(`steering: ${reason}`);
    }
  }

  /** An anycast address is on all nodes, so it can be withdrawn at once and still returns to its connections. */
  #withoutKept(state: ReadonlyState, found: Unserved, nowMs: number): Unserved {
    const kept = new Map<string, number>();
    for (const { name, mode } of activeSteering(state).addresses) {
      const wasServed = this.#checkedNames.has(name) && !this.#reasons.has(name);
      if (!wasServed || !found.has(name) || mode !== 'single' || allocatedIp(state, name) === undefined) continue;
      const untilMs = this.#keptUntilMs.get(name) ?? nowMs + RETURN_WAIT_MS;
      if (nowMs < untilMs) kept.set(name, untilMs);
    }
    this.#keptUntilMs = kept;
    return new Map(found.entries().filter(([name]) => !kept.has(name)));
  }

  /** Removes or yields the unserved addresses in the list for the steering agent. */
  restrict(addresses: readonly SteeredAddress[]): SteeredAddress[] {
    return withoutUnserved(addresses, this.#reasons);
  }

  /** Marks the unserved addresses in the report to the cluster. */
  amend<R extends Pick<SteeringReport, 'addresses' | 'faults'>>(report: R): R {
    return reportUnserved(report, this.#reasons);
  }
}
