/** The log commands of the lock service. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { KeepAliveTerms, LeaseRow } from './tables.ts';

/** Acquires a user lock if it is free. The fencing token is derived from the index of the log entry. */
export interface LeaseTake extends Envelope, Pick<LeaseRow, 'holder' | 'session' | 'ttlMs'> {
  readonly type: 'lease.take';
  readonly name: string;
}

/** Renews all of a holder's leases. Holders propose it well before `ttlMs` elapses. */
export interface LeaseRenew extends Envelope {
  readonly type: 'lease.renew';
  readonly items: readonly Pick<LeaseRelease, 'name' | 'token'>[];
  /** Renews address leases for at least this long, even if `leaseMs` is shorter. Needs feature level 7. */
  readonly minTtlMs?: number;
}

/**
 * Sets the keep-alive terms and renews the leases. Skips a lease if its terms have changed since `epoch` (0 if it had
 * none).
 */
export interface LeaseTerms extends Envelope {
  readonly type: 'lease.terms';
  readonly terms: KeepAliveTerms;
  readonly items: readonly { readonly name: string; readonly token: number; readonly epoch: number }[];
}

/** The voter has acknowledged no keep-alive for a whole lease time, and will acknowledge none in this round. */
export interface LeaseVote extends Envelope {
  readonly type: 'lease.vote';
  readonly voter: string;
  readonly items: readonly { readonly name: string; readonly round: number }[];
}

export interface LeaseRelease extends Envelope {
  readonly type: 'lease.release';
  readonly name: string;
  readonly token: number;
  /** For an address lease: the MAC address at which the releasing node still serves existing connections. */
  readonly link?: string;
}

export type LocksFeatureCommand = LeaseTake | LeaseRenew | LeaseTerms | LeaseVote | LeaseRelease;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly locks: LocksFeatureCommand;
  }
}
