/** Decides which renewals also go through the log, and for how long. Pure, so that the simulation can use it. */
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { RENEW_EVERY_MS, STORE_ABSENT_MAX_MS } from '../limits.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { steeringOf } from '../../configuration/state/index.ts';

/** A keep-alive is missing after this many intervals. */
export const MISSED_RATIO = 1.5;

const HOLDERS_PER_INTERVAL_COUNT = 5;
/** Shorter than the default lease, which therefore does not expire in the log between two renewals. */
const LOG_RENEWAL_MAX_MS = 1_000;

/** The interval of renewals in the log while keep-alives work. Every node applies them, so many holders send fewer. */
export function logRenewalEveryMs(state: ReadonlyState): number {
  if (state.members.size <= HOLDERS_PER_INTERVAL_COUNT) return RENEW_EVERY_MS;
  const holders = new Set<string>();
  for (const [, { holder, keepAlive }] of state.leases.entries()) if (keepAlive !== undefined) holders.add(holder);
  const intervals = Math.max(1, Math.ceil(holders.size / HOLDERS_PER_INTERVAL_COUNT));
  return Math.min(LOG_RENEWAL_MAX_MS, intervals * RENEW_EVERY_MS);
}

export interface LastRenewals {
  /** When a renewal in the log was last proposed. */
  readonly proposedMs: number;
  /** When keep-alives last extended the lease. */
  readonly keptAliveMs: number;
}

/**
 * Each renewal in the log is a synced write on every node, so short leases get no more of them than long ones. The
 * exception is a lease that keep-alives do not extend: a new one, or one whose datagrams are blocked.
 */
export function isLogRenewalDue(
  { proposedMs, keptAliveMs }: LastRenewals,
  everyMs: number,
  nowMs: number,
  logEveryMs: number,
): boolean {
  return nowMs - proposedMs > logEveryMs - everyMs || nowMs - keptAliveMs > MISSED_RATIO * everyMs;
}

/**
 * Whether the keep-alive sent at `sentMs` has failed. The time since the last success is not enough to decide that,
 * because it also grows if the holder's timer is late.
 */
export function isKeepAliveMissed(
  { keptAliveMs }: LastRenewals,
  sentMs: number,
  everyMs: number,
  nowMs: number,
): boolean {
  return keptAliveMs < sentMs && nowMs - keptAliveMs > MISSED_RATIO * everyMs;
}

/**
 * Returns the additional fields of a renewal that replaces a missed keep-alive. With a database, one unresponsive voter
 * makes all keep-alives fail, and commits are too uneven to sustain a short lease, so it gets the default length.
 */
export function fallbackFields(state: ReadonlyState, hasStore: boolean): { readonly minTtlMs?: number } {
  const isShort = steeringOf(state).leaseMs < LEASE_DEFAULT_MS;
  return hasStore && isShort ? { minTtlMs: LEASE_DEFAULT_MS } : {};
}

/**
 * Returns the new start of the limit on keep-alives after the database has stored a renewal. A node whose disk hangs
 * cannot see whether the lease still existed then. The renewal therefore counts only if it was stored well before the
 * previous limit: until then only votes can end the lease, and those also end the acknowledgements.
 */
export function loggedAfterStoreMs(loggedMs: number, proposedMs: number, nowMs: number): number {
  return nowMs - loggedMs < STORE_ABSENT_MAX_MS / 2 ? Math.max(loggedMs, proposedMs) : loggedMs;
}
