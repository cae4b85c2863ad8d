/** Relates the voters of address leases to the voters of the built-in log. steering/keep-alive/README.md has the argument. */
import type { ReadonlyState } from '../../../state/state.ts';
import { isAddressLease } from './leases.ts';
import type { LeaseRow } from './tables.ts';

/**
 * Returns the leases that have keep-alive terms or will get them. The protocol identifies leases by token, so those that
 * were granted with a shared token below feature level 5 are renewed only through the log.
 */
export function keepAliveLeases({ leases }: Pick<ReadonlyState, 'leases'>): (readonly [string, LeaseRow])[] {
  const all = [...leases.entries()].filter(([name]) => isAddressLease(name));
  const byToken = Map.groupBy(all, ([, { token }]) => token);
  return all.filter(([, { token, keepAlive }]) => keepAlive !== undefined || byToken.get(token)?.length === 1);
}

/** Returns the voters that a holder names in its terms: those of the log that have announced themselves. */
export function leaseVoters({ members }: Pick<ReadonlyState, 'members'>, raftVoters: readonly string[]): string[] {
  const replicas = members.sortedKeys().flatMap((id) => members.get(id)?.replica ?? []);
  return replicas.filter((replica) => raftVoters.includes(replica));
}

/**
 * Whether the terms of every lease name the current voters. Only then may the leader add or remove a voter on its own,
 * and only one. Otherwise previous voters could extend a lease behind a partition, and a quorum could not end it.
 */
export function leasesFollowVoters(
  state: Pick<ReadonlyState, 'leases' | 'members'>,
  raftVoters: readonly string[],
): boolean {
  const voters = leaseVoters(state, raftVoters).join();
  return keepAliveLeases(state).every(([, { keepAlive }]) => keepAlive?.voters.join() === voters);
}
