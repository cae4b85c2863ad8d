/**
 * The interface of all balancing algorithms: choose one index among candidates with positive integer weights.
 *
 * A chooser knows nothing about verdicts, tiers or suspect backends. `routing/backend-pool.ts` passes only eligible
 * candidates, and uses `skip` to exclude some from a single choice. `skip` is nearly always null, which is the fast
 * path.
 */

/** True for a candidate that must not be chosen this time. */
export type Skip = (index: number) => boolean;

export interface Chooser {
  /** Returns -1 if all candidates are skipped. `keyHash` is an unsigned 32-bit hash that only hashing uses. */
  choose(keyHash: number, skip: Skip | null): number;
}

/** Load of a candidate: requests in flight to it from this node, plus those that other nodes have reported. */
export type LoadOf = (index: number) => number;
