/**
 * Early takeover: diverts kernel engine traffic from an unresponsive holder before its lease expires. The engine does
 * not need the address on an interface, so announcing it is enough, and there is still only one holder.
 *
 * TCP doubles its timeout after each retransmission. An early takeover is in time for the retransmission at 0.8 s,
 * whereas a regular failover misses even the one at 1.7 s.
 */
import { LEASE_OVERDUE_LEFT_MS, LEASE_OVERDUE_MIN_MS } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { logRenewalEveryMs } from './keep-alive/schedule.ts';
import { EARLY_TAKEOVER_VALID_MS, RENEW_EVERY_MS } from './limits.ts';
import { addressLease, earlyTakeoverNode } from './state/address-plan.ts';

export interface EarlyTakeoverOptions {
  readonly nodeId: string;
  readonly state: () => ReadonlyState;
  /**
   * Resolves once the state includes everything committed before the call. A partitioned node also sees no renewals,
   * but this call fails there.
   */
  readonly catchUp: () => Promise<void>;
  readonly nowMs: () => number;
  /**
   * When this node last acknowledged a keep-alive for the token. A stalled log alone does not mean that the holder is
   * unresponsive.
   */
  readonly keepAliveMs: (token: number) => number;
  readonly onTakeover: (addresses: readonly string[], untilMs: number) => void;
}

interface Renewal {
  /** Uniquely identifies the renewal. */
  readonly stamp: string;
  /**
   * When the next renewal is overdue, on this node's clock. It counts from when this node saw the renewal, which is
   * after the holder sent it.
   */
  readonly overdueMs: number;
  /** `suspected` means that the renewal was still overdue after a linearizable read. */
  stage: 'awaited' | 'suspected' | 'taken-over';
}

export class EarlyTakeover {
  readonly #options: EarlyTakeoverOptions;
  /** The latest renewal of each address. */
  #renewals = new Map<string, Renewal>();
  #isReading = false;

  constructor(options: EarlyTakeoverOptions) {
    this.#options = options;
  }

  /**
   * Starts an early takeover if one is due. Must be called frequently while this node's kernel engine serves listeners.
   */
  async check(): Promise<void> {
    const { nowMs, catchUp, onTakeover } = this.#options;
    const readStartedMs = nowMs();
    if (this.#overdue(readStartedMs).size === 0 || this.#isReading) return;
    this.#isReading = true;
    const isCurrent = await catchUp().then(
      () => true,
      () => false,
    );
    this.#isReading = false;
    if (!isCurrent) return;
    // A slow read leaves no time to act on its result. The next check reads again.
    const isTimely = nowMs() - readStartedMs <= EARLY_TAKEOVER_VALID_MS / 2;
    const unresponsive: string[] = [];
    for (const [address, renewal] of this.#overdue(readStartedMs)) {
      // Wait for a second check: after an election, the renewals of a healthy holder arrive just after the read
      // completes.
      if (renewal.stage === 'awaited') renewal.stage = 'suspected';
      else if (isTimely) {
        renewal.stage = 'taken-over';
        unresponsive.push(address);
      }
    }
    if (unresponsive.length > 0) onTakeover(unresponsive, readStartedMs + EARLY_TAKEOVER_VALID_MS);
  }

  /** Returns the overdue renewals of the addresses that this node should take over early, keyed by address. */
  #overdue(atMs: number): Map<string, Renewal> {
    const { nodeId, nowMs, keepAliveMs } = this.#options;
    const state = this.#options.state();
    const logDelayMs = logRenewalEveryMs(state) - RENEW_EVERY_MS;
    const before = this.#renewals;
    const overdue = new Map<string, Renewal>();
    this.#renewals = new Map();
    for (const virtualAddress of activeSteering(state).addresses) {
      const lease =
        virtualAddress.mode === 'single' ? state.leases.get(addressLease(virtualAddress.address)) : undefined;
      if (lease === undefined) continue;
      const stamp = `${lease.token} ${lease.renewedMs} ${keepAliveMs(lease.token)}`;
      const known = before.get(virtualAddress.address);
      // A node that receives no keep-alives depends on the renewals in the log, which are rarer with many holders.
      const delayMs = nowMs() - keepAliveMs(lease.token) < LEASE_OVERDUE_MIN_MS ? 0 : logDelayMs;
      const overdueMs = nowMs() + delayMs + Math.max(LEASE_OVERDUE_MIN_MS, lease.ttlMs - LEASE_OVERDUE_LEFT_MS);
      const renewal: Renewal = known?.stamp === stamp ? known : { stamp, overdueMs, stage: 'awaited' };
      this.#renewals.set(virtualAddress.address, renewal);
      if (
        renewal.stage !== 'taken-over' &&
        atMs >= renewal.overdueMs &&
        earlyTakeoverNode(state, virtualAddress) === nodeId
      )
        overdue.set(virtualAddress.address, renewal);
    }
    return overdue;
  }
}
