/**
 * Assigns hash buckets to backends. A connection's bucket is a hash of the client's address and port. The tables are
 * deterministic, so all nodes agree. The buckets of an unavailable backend go to other backends until it returns, and
 * no other bucket moves.
 */
import { type KernelBackend, maglevTable } from '@flotilla/shared';
import { BUCKETS_COUNT } from './limits.ts';

const NO_SLOT = -1;

/** Tables that map each bucket to a backend slot, or to -1 if there is none. */
export interface Buckets {
  /** The table for new connections. */
  readonly fresh: Int32Array;
  /** The table for established connections that have no entry in the flow table. */
  readonly open: Int32Array;
  /** The table from before the recent changes, which older connections may still follow. */
  readonly previous: Int32Array;
  /**
   * Set if the client's port was recently added to the hash or removed from it, which can move any connection. It gives
   * the hash that selects the bucket in `open`.
   */
  readonly rehash?: { readonly isBySource: boolean };
}

/** Computes the bucket tables. `previous`: the table of established connections, or null for the configured one. */
export function bucketsOf(backends: readonly KernelBackend[], previous: Int32Array | null): Buckets {
  const bySlot = new Map(backends.map((backend) => [backend.slot, backend]));
  const all = configuredTable(backends);
  const available = configuredTable(backends.filter(({ takesNew }) => takesNew));
  const fresh = all.map((slot, bucket) =>
    bySlot.get(slot)?.takesNew === true ? slot : (available[bucket] ?? NO_SLOT),
  );
  const before = previous ?? all;
  const open = before.map((slot, bucket) => (bySlot.get(slot)?.keepsOpen === true ? slot : (fresh[bucket] ?? NO_SLOT)));
  return { fresh, open, previous: before };
}

/** Builds a weighted Maglev table of the backends with the lowest priority number, regardless of their health. */
export function configuredTable(backends: readonly KernelBackend[]): Int32Array {
  const weighted = backends.filter(({ weight }) => weight > 0);
  const first = weighted.reduce((least, { priority }) => Math.min(least, priority), Infinity);
  const tier = weighted.filter(({ priority }) => priority === first).toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const ids = tier.map(({ id }) => id);
  const weights = tier.map(({ weight }) => weight);
  return maglevTable(ids, weights, BUCKETS_COUNT).map((at) => tier[at]?.slot ?? NO_SLOT);
}

export function isSameTable(a: Int32Array, b: Int32Array): boolean {
  return a.every((slot, bucket) => slot === b[bucket]);
}
