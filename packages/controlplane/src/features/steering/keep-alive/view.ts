/** Derives the input of the keep-alive protocol from the replicated state, and chooses the voters. */
import {
  LEASE_UNLOGGED_MAX_MS,
  RENEWALS_PER_LEASE_COUNT,
  RENEW_EVERY_MS,
  STORE_ABSENT_MAX_MS,
  STORE_VOTERS_MAX_COUNT,
} from '../limits.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { steeringOf } from '../../configuration/state/index.ts';
import { keepAliveLeases, type KeepAliveTerms, leaseVoters, tokenAt, withSlackMs } from '../../locks/state/index.ts';
import type { AddressLease, LeaseView } from './protocol.ts';

export interface LocalView extends Pick<LeaseView, 'isCaughtUp' | 'own'> {
  readonly nodeId: string;
  /** The voting replicas of the built-in log; null if the log is in a database. */
  readonly raftVoters: readonly string[] | null;
}

export function leaseView(state: ReadonlyState, local: LocalView): LeaseView {
  const { isCaughtUp, own } = local;
  const leases = addressLeases(state);
  const wanted = wantedTerms(state, local);
  // After `leaseMs` was raised, the shorter terms still apply until their holder has replaced them.
  const shortestMs = Math.min(wanted.ttlMs, ...leases.map(({ keepAlive }) => keepAlive?.ttlMs ?? Infinity));
  const renewEveryMs = Math.min(RENEW_EVERY_MS, shortestMs / RENEWALS_PER_LEASE_COUNT);
  const { index } = state.meta;
  return { index, reachedToken: tokenAt(state, index), isCaughtUp, leases, own, wanted, renewEveryMs };
}

function addressLeases(state: ReadonlyState): AddressLease[] {
  const { members, meta } = state;
  return keepAliveLeases(state).map(([name, { token, holder, keepAlive = null, renewedMs, ttlMs }]) => ({
    name,
    token,
    holder: members.get(holder)?.replica ?? null,
    keepAlive,
    silenceMs: withSlackMs(keepAlive?.ttlMs ?? ttlMs),
    isUnlogged: meta.logTimeMs - renewedMs > ttlMs + LEASE_UNLOGGED_MAX_MS,
  }));
}

function wantedTerms(state: ReadonlyState, { nodeId, raftVoters }: LocalView): KeepAliveTerms {
  const ttlMs = steeringOf(state).leaseMs;
  if (raftVoters !== null) {
    const voters = leaseVoters(state, raftVoters);
    return { voters, ackCount: Math.floor(voters.length / 2) + 1, ttlMs, limitMs: 0 };
  }
  const members = state.members.sortedKeys().flatMap((id) => state.members.get(id) ?? []);
  // With an external database, a single surviving node may take over. So one vote must be enough to end a lease, and
  // every voter must acknowledge a keep-alive.
  const own = members.filter(({ id }) => id === nodeId);
  const others = members.filter(({ id, alive }) => alive && id !== nodeId);
  // A lone node uses no voters. Otherwise its successor would get no vote and would have to wait for `limitMs`.
  const chosen = others.length === 0 ? [] : [...own, ...others].slice(0, STORE_VOTERS_MAX_COUNT);
  const voters = chosen.map(({ replica }) => replica);
  return { voters, ackCount: Math.max(1, voters.length), ttlMs, limitMs: ttlMs + STORE_ABSENT_MAX_MS };
}
