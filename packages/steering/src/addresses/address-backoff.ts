/** Exponential backoff for a virtual address that the kernel refuses to add to an interface. */
import type { SystemError } from '@flotilla/native';
import { DENIED_GRACE_MS, REFUSED_MAX_MS, REFUSED_MIN_MS } from './limits.ts';

/** Errors caused by a race or a temporary resource shortage. The next pass retries without backoff. */
const TRANSIENT_ERRORS = new Set([
  'EEXIST',
  'ENODEV',
  'ENETDOWN',
  'ETIMEDOUT',
  'ENOMEM',
  'ENOBUFS',
  'EMFILE',
  'ENFILE',
]);

interface Refusal {
  readonly message: string;
  readonly linkIndex: number;
  readonly delayMs: number;
  readonly untilMs: number;
}

export class AddressBackoff {
  #refusal: Refusal | null = null;
  /** Since when the kernel has returned EACCES although the link appears to have IPv6. */
  #deniedSinceMs: number | null = null;

  /** Returns the kernel's error message while the backoff lasts, otherwise null. */
  reason(nowMs: number): string | null {
    return this.#refusal !== null && nowMs < this.#refusal.untilMs ? this.#refusal.message : null;
  }

  /** Ends the backoff if the address belongs on another interface than the one that refused it. */
  setLink(linkIndex: number | undefined): void {
    if (this.#refusal?.linkIndex !== linkIndex) this.#refusal = null;
  }

  /** Gives the next EACCES a full grace period. */
  resetGracePeriod(): void {
    this.#deniedSinceMs = null;
  }

  succeeded(): void {
    this.#deniedSinceMs = null;
    this.#refusal = null;
  }

  failed(error: SystemError, linkIndex: number, nowMs: number): void {
    this.#deniedSinceMs = error.code === 'EACCES' ? (this.#deniedSinceMs ?? nowMs) : null;
    const isInGracePeriod = this.#deniedSinceMs !== null && nowMs - this.#deniedSinceMs < DENIED_GRACE_MS;
    if (isInGracePeriod || TRANSIENT_ERRORS.has(error.code)) return;
    const delayMs = this.#refusal === null ? REFUSED_MIN_MS : Math.min(2 * this.#refusal.delayMs, REFUSED_MAX_MS);
    this.#refusal = { message: error.message, linkIndex, delayMs, untilMs: nowMs + delayMs };
  }
}
