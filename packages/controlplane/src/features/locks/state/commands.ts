/** The log commands of the lock service. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { KeepAliveTerms, LeaseRow } from './tables.ts';

/** Succeeds where nobody has the lease; the token is the index of the entry. For users' own locks. */
export interface LeaseTake extends Envelope, Pick<LeaseRow, 'holder' | 'session' | 'ttlMs'> {
  readonly type: 'lease.take';
  readonly name: string;
}

/** Proposed by holders long before `ttlMs` is over, for all that they hold. */
export interface LeaseRenew extends Envelope {
  readonly type: 'lease.renew';
  readonly items: readonly Pick<LeaseRelease, 'name' | 'token'>[];
}

/** Sets the terms for keep-alives, and renews the leases. Skips leases whose terms are no longer those of `epoch` (0: none). */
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
  /** Of an address: the hardware address behind which connections made through it are still served. */
  readonly link?: string;
}

export type LocksFeatureCommand = LeaseTake | LeaseRenew | LeaseTerms | LeaseVote | LeaseRelease;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly locks: LocksFeatureCommand;
  }
}
