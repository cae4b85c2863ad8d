/**
 * Leases grant exclusive use of a resource such as a virtual address. They expire in log time, which never runs faster
 * than real time, so a holder keeps its lease for at least `ttlMs` after it sent a renewal.
 *
 * The holder of an address also extends its lease with keep-alives, which bypass the log. Such a lease ends only when
 * enough voters have promised to acknowledge no more of them: see steering/keep-alive/README.md.
 */
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import {
  LEASE_LEAP_MS,
  LEASE_SLACK_MS,
  LEASE_SLACK_RATIO,
  LEASES_MAX_COUNT,
  SHORT_LEASE_SLACK_MS,
} from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { steeringOf } from '../../configuration/state/index.ts';
import type { LeaseRenew, LeaseTake, LeaseTerms } from './commands.ts';
import type { LeaseRow } from './tables.ts';
import { tokenAt } from './tokens.ts';

/** How long others wait for a holder that relies on `ms`. The slack covers clock drift and rounded stamps. */
export function withSlackMs(ms: number): number {
  if (ms < LEASE_DEFAULT_MS) return ms + SHORT_LEASE_SLACK_MS;
  return ms + Math.max(LEASE_SLACK_MS, Math.ceil(ms * LEASE_SLACK_RATIO));
}

/** Log time at which the last renewal in the log expires. */
export function leaseFreeMs({ renewedMs, ttlMs }: Pick<LeaseRow, 'renewedMs' | 'ttlMs'>): number {
  return renewedMs + withSlackMs(ttlMs);
}

/**
 * Log time at which the lease ends, given the votes so far. Infinity while keep-alives can extend it without a limit.
 */
export function leaseEndMs(state: Pick<ReadonlyState, 'members'>, row: LeaseRow): number {
  const freeMs = leaseFreeMs(row);
  if (row.keepAlive === undefined) return freeMs;
  const { voters, votes, ackCount, limitMs } = row.keepAlive;
  if (voters.length - votes.length < ackCount) return freeMs;
  if (limitMs > 0) return Math.max(freeMs, row.renewedMs + withSlackMs(limitMs));
  // Removed voters never vote. If they are a majority, as after `flotilla recover`, the operator has declared them
  // gone.
  for (const [, { replica }] of state.members.entries())
    if (voters.includes(replica) && !votes.includes(replica)) return Infinity;
  return freeMs;
}

/**
 * Extends all leases by the size of a jump in log time, because their holders may still be active. Must be called
 * before log time advances.
 */
export function holdLeases(state: State, nextMs: number): void {
  const leapMs = nextMs - state.meta.logTimeMs;
  if (leapMs <= LEASE_LEAP_MS || state.leases.size === 0) return;
  for (const [name, row] of [...state.leases.entries()])
    state.leases.set(name, { ...row, renewedMs: row.renewedMs + leapMs });
}

export function applyLeaseTake(context: Context, command: LeaseTake): CommandResult {
  const { state } = context;
  const { name, holder, session, ttlMs } = command;
  if (isAddressLease(name)) return refuse(context, 'BAD_REQUEST', `the lease ${name} belongs to the cluster`);
  const present = state.leases.get(name);
  if (present !== undefined && !isLeaseExpired(context, present)) {
    if (present.session === session) return ok(context, false);
    return refuse(context, 'CONFLICT', `${name} is held by ${present.holder}`);
  }
  if (present === undefined && state.leases.size >= LEASES_MAX_COUNT)
    return refuse(context, 'CONFLICT', `there are ${LEASES_MAX_COUNT} leases, which is the most`);
  if (present !== undefined) noteEnd(context, name, present);
  grantLease(context, name, { holder, session, ttlMs });
  return ok(context, true, true);
}

/** Distinguishes address leases from user locks, whose names cannot contain a slash. */
export function isAddressLease(name: string): boolean {
  return name.includes('/');
}

/** Renews each lease independently, skipping those that were lost. `changed` is false if none was renewed. */
export function applyLeaseRenew(context: Context, { items, minTtlMs }: LeaseRenew): CommandResult {
  const { state } = context;
  let changed = false;
  for (const { name, token } of items) {
    const row = state.leases.get(name);
    if (row?.token !== token) continue;
    state.leases.set(name, renewed(context, name, row, minTtlMs));
    changed = true;
  }
  return ok(context, changed);
}

function renewed({ state, index, timeMs, changes }: Context, name: string, row: LeaseRow, minTtlMs = 0): LeaseRow {
  // A shorter renewal, or a reduced `leaseMs`, must not end the lease earlier than the holder was promised.
  const leftMs = row.renewedMs + row.ttlMs - timeMs;
  const ttlMs = isAddressLease(name) ? Math.max(steeringOf(state).leaseMs, leftMs, minTtlMs) : row.ttlMs;
  changes.notify('leaseEvents', { type: 'renewed', name, validForMs: withSlackMs(ttlMs) });
  const nextRound = row.keepAlive && { keepAlive: { ...row.keepAlive, round: index, votes: [] } };
  return { ...row, ttlMs, renewedMs: timeMs, ...nextRound };
}

export function applyLeaseTerms(context: Context, { terms, items }: LeaseTerms): CommandResult {
  const { state, index } = context;
  const { voters, ackCount, ttlMs, limitMs } = terms;
  const keepAlive = { voters, ackCount, ttlMs, limitMs, epoch: index, round: index, votes: [] };
  let changed = false;
  for (const { name, token, epoch } of items) {
    const row = state.leases.get(name);
    if (!isAddressLease(name) || row?.token !== token || (row.keepAlive?.epoch ?? 0) !== epoch) continue;
    const next = renewed(context, name, row);
    // The new voters know nothing of keep-alives under the previous terms, so log time has to cover those.
    state.leases.set(name, { ...next, ttlMs: Math.max(next.ttlMs, row.keepAlive?.ttlMs ?? 0), keepAlive });
    changed = true;
  }
  return ok(context, changed);
}

export function grantLease(
  context: Context,
  name: string,
  row: Pick<LeaseRow, 'holder' | 'session' | 'ttlMs' | 'former' | 'earlier'>,
  token = tokenAt(context.state, context.index),
): void {
  const { state, timeMs, changes } = context;
  const { former, ...rest } = row;
  const times = { token, grantedMs: timeMs, renewedMs: timeMs };
  state.leases.set(name, { ...rest, ...times, ...(former === undefined ? {} : { former }) });
  changes.notify('leaseEvents', { type: 'renewed', name, validForMs: withSlackMs(row.ttlMs) });
  notifyLease(changes, name);
}

/** Removes a lease. Pass its row as `expired` unless the holder has given it up. */
export function dropLease(context: Context, name: string, expired?: LeaseRow): void {
  noteEnd(context, name, expired);
  context.state.leases.delete(name);
  notifyLease(context.changes, name);
}

function noteEnd({ state, changes }: Context, name: string, expired: LeaseRow | undefined): void {
  const validForMs = expired === undefined ? 0 : leaseEndMs(state, expired) - expired.renewedMs;
  changes.notify('leaseEvents', { type: 'ended', name, validForMs });
}

export function isLeaseExpired({ state, timeMs }: Context, row: LeaseRow): boolean {
  return timeMs >= leaseEndMs(state, row);
}

/** Reports a changed lease. `name` is '' if the set of nodes that can hold addresses changed. */
export function notifyLease(changes: Context['changes'], name: string): void {
  changes.notify('leases', name);
  changes.touch();
}
