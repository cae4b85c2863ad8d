/**
 * Keeps a virtual address from outlasting its lease. The kernel removes the address when its lifetime ends, even if
 * this process hangs. Lifetimes are whole seconds, so the lease gate (`lease-gate.ts`) enforces a shorter remainder.
 */
import { ADDRESS_EXPIRY_SLACK_MS, addressLifetimeSeconds, addressLifetimeStepMs } from '@flotilla/shared';
import { type DesiredAddress, lifetimeSeconds } from '../system/plan.ts';
import {
  EXTEND_AT_ONCE_GAIN_MS,
  EXTEND_LEAD_MS,
  GATED_EXTEND_LEAD_MS,
  GATED_MARGIN_MS,
  LEASE_MARGIN_MS,
} from './limits.ts';

interface LeaseObservation {
  readonly nowMs: number;
  /** Whether the kernel has the address as this node added it. */
  readonly isPresent: boolean;
  readonly wantsHold: boolean;
  /** Undefined if this node has no lease for the address, or has not renewed it yet. */
  readonly leaseEndMs: number | undefined;
  readonly hasGate: boolean;
}

export class AddressLifetime {
  /** The latest expiry among the leases under which the address has been held without a gap. */
  #validUntilMs: number | null = null;
  /** Whether `#validUntilMs` may come from the lease of a previous token. */
  #isBridging = false;
  /** When the address lifetime that was last set in the kernel expires. */
  #expiresMs = -Infinity;
  /** Whether the lifetime that was last set relied on the lease gate. */
  #isGated = false;
  #hasGate = false;
  #isPresent = false;
  #nowMs = 0;

  /**
   * The previous token's lease only covers the gap until the first renewal. It must not re-add an address that is gone.
   */
  tokenChanged(): void {
    this.#isBridging = true;
  }

  observe({ nowMs, isPresent, wantsHold, leaseEndMs, hasGate }: LeaseObservation): void {
    this.#nowMs = nowMs;
    this.#isPresent = isPresent;
    this.#hasGate = hasGate;
    if (!isPresent && (!wantsHold || this.#isBridging)) {
      this.#validUntilMs = null;
      this.#isBridging = false;
    }
    if (leaseEndMs !== undefined && (wantsHold || isPresent)) {
      this.#validUntilMs = Math.max(this.#validUntilMs ?? 0, leaseEndMs);
    }
  }

  /** Whether the end of a lease is known. It may have passed. */
  get hasLeaseEnd(): boolean {
    return this.#validUntilMs !== null;
  }

  /** When this process must remove the address, unless the lease is renewed. */
  get deadlineMs(): number {
    return (this.#validUntilMs ?? Infinity) - (this.gatedUntilMs === null ? LEASE_MARGIN_MS : GATED_MARGIN_MS);
  }

  /** The end of the lease if the address's lifetime outlasts it, so that the gate must enforce it. Otherwise null. */
  get gatedUntilMs(): number | null {
    const untilMs = this.#validUntilMs ?? 0;
    const outlasts = this.#isGated && this.#isPresent && this.#expiresMs + ADDRESS_EXPIRY_SLACK_MS > untilMs;
    return outlasts ? untilMs : null;
  }

  /**
   * When the gate must close, or null. It also backs up a lifetime that ends in time, because the kernel removes an
   * address up to a second late if another one was added or removed just before.
   */
  get coveredUntilMs(): number | null {
    return this.#hasGate && this.#isPresent ? this.#validUntilMs : this.gatedUntilMs;
  }

  /**
   * When to extend the address lifetime next. The kernel counts whole seconds, so a lifetime reaches furthest if it is
   * set just before it would have to be a second shorter. A partitioned holder then serves until shortly before its
   * successor takes over. Relying on the gate is a last resort, because a lifetime also survives a firewall reload.
   */
  get extensionMs(): number {
    return Math.min(this.#ungatedExtensionMs, this.#hasGate ? this.#expiresMs - GATED_EXTEND_LEAD_MS : Infinity);
  }

  get #ungatedExtensionMs(): number {
    const untilMs = this.#validUntilMs ?? 0;
    const lifetimeMs = addressLifetimeSeconds(untilMs, this.#nowMs) * 1_000;
    if (lifetimeMs === 0) return Infinity;
    if (this.#nowMs + lifetimeMs - this.#expiresMs > EXTEND_AT_ONCE_GAIN_MS) return this.#nowMs;
    const bestMs = addressLifetimeStepMs(untilMs, this.#nowMs) - EXTEND_LEAD_MS;
    return bestMs + lifetimeMs > this.#expiresMs + EXTEND_LEAD_MS ? bestMs : Infinity;
  }

  get isOverdue(): boolean {
    return this.#nowMs >= this.deadlineMs;
  }

  /** Returns the lifetime to request in this pass. `isOnLink` is false if the address has yet to be added. */
  desired(isOnLink: boolean): Pick<DesiredAddress, 'extendToMs' | 'isGated'> {
    const untilMs = this.#validUntilMs ?? 0;
    const hasLifetime = addressLifetimeSeconds(untilMs, this.#nowMs) > 0;
    const isGated = !hasLifetime && this.#hasGate && this.hasLeaseEnd;
    const isDue = (hasLifetime || isGated) && (!isOnLink || this.#nowMs >= this.extensionMs);
    return { extendToMs: isDue ? untilMs : null, isGated };
  }

  /** Records that the kernel has accepted the lifetime of this address. */
  applied(address: DesiredAddress): void {
    this.#expiresMs = this.#nowMs + lifetimeSeconds(address, this.#nowMs) * 1_000;
    this.#isGated = address.isGated ?? false;
  }
}
