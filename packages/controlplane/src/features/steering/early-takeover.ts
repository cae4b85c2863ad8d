/**
 * Draws the packets of the kernel engine away from a silent holder before its lease is over. The engine needs no address on an interface,
 * so announcing it is enough, and there is still only one holder.
 *
 * TCP doubles its wait after each retransmission. This is in time for the one at 0.8 s; the next holder misses even that at 1.7 s.
 */
import { LEASE_OVERDUE_LEFT_MS } from '@flotilla/shared';
import { standInValidMs } from '../../limits.ts';
import { addressLease, type ReadonlyState, standInOf, steeringOf } from '../../state-machine/index.ts';

export interface EarlyTakeoverOptions {
  readonly nodeId: string;
  readonly state: () => ReadonlyState;
  /** Resolves when the state has all that was committed before. A node that is cut off misses renewals, too, but gets no further. */
  readonly catchUp: () => Promise<void>;
  readonly nowMs: () => number;
  /** When this node last acknowledged a keep-alive for the token. A holder is not silent just because the log stalls. */
  readonly keepAliveMs: (token: number) => number;
  readonly onStandIn: (addresses: readonly string[], untilMs: number) => void;
}

interface Renewal {
  /** Differs from that of every other renewal. */
  readonly stamp: string;
  /** By this node's clock, which has heard of it later than the holder asked for it. */
  readonly overdueMs: number;
  /** suspected: it was overdue in a state that was current. */
  stage: 'awaited' | 'suspected' | 'answered';
}

export class EarlyTakeover {
  readonly #options: EarlyTakeoverOptions;
  /** The last one of each address. */
  #renewals = new Map<string, Renewal>();
  #isAsking = false;

  constructor(options: EarlyTakeoverOptions) {
    this.#options = options;
  }

  /** To be called often while the kernel of this node serves listeners. */
  async look(): Promise<void> {
    const { nowMs, catchUp, onStandIn } = this.#options;
    const askedMs = nowMs();
    if (this.#overdue(askedMs).size === 0 || this.#isAsking) return;
    this.#isAsking = true;
    const isCurrent = await catchUp().then(
      () => true,
      () => false,
    );
    this.#isAsking = false;
    if (!isCurrent) return;
    // A late answer leaves no time to act on it. The next look asks again.
    const isTimely = nowMs() - askedMs <= standInValidMs / 2;
    const silent: string[] = [];
    for (const [address, renewal] of this.#overdue(askedMs)) {
      // Not at first sight: after an election, the renewals of a healthy holder come a moment later than the answer.
      if (renewal.stage === 'awaited') renewal.stage = 'suspected';
      else if (isTimely) {
        renewal.stage = 'answered';
        silent.push(address);
      }
    }
    if (silent.length > 0) onStandIn(silent, askedMs + standInValidMs);
  }

  /** Those that this node is to stand in for, by address. */
  #overdue(atMs: number): Map<string, Renewal> {
    const { nodeId, nowMs, keepAliveMs } = this.#options;
    const state = this.#options.state();
    const before = this.#renewals;
    const overdue = new Map<string, Renewal>();
    this.#renewals = new Map();
    for (const one of steeringOf(state).addresses) {
      const lease = one.mode === 'single' ? state.leases.get(addressLease(one.address)) : undefined;
      if (lease === undefined) continue;
      const stamp = `${lease.token} ${lease.renewedMs} ${keepAliveMs(lease.token)}`;
      const known = before.get(one.address);
      const overdueMs = nowMs() + lease.ttlMs - LEASE_OVERDUE_LEFT_MS;
      const renewal: Renewal = known?.stamp === stamp ? known : { stamp, overdueMs, stage: 'awaited' };
      this.#renewals.set(one.address, renewal);
      if (renewal.stage !== 'answered' && atMs >= renewal.overdueMs && standInOf(state, one) === nodeId)
        overdue.set(one.address, renewal);
    }
    return overdue;
  }
}
