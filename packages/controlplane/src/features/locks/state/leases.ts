/**
 * Leases: the right to something that only one may have at a time, such as a virtual address. Time is log time, which never
 * runs ahead of what has passed: who renewed at a moment of its own clock keeps the lease for at least `ttlMs` from then on.
 *
 * The holder of an address also extends its lease with keep-alives, which the log does not see. Such a lease ends only when enough
 * voters have promised to acknowledge no more of them: see docs/leases.md.
 */
import type { BgpSession } from '@flotilla/shared';
import type {
  LeaseRelease,
  LeaseRenew,
  LeaseTake,
  LeaseTerms,
  LeaseVote,
  SteererLeave,
  SteererReport,
} from '../../../state/commands.ts';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { LEASE_LEAP_MS, LEASE_SLACK_MS, LEASE_SLACK_RATIO, LEASES_MAX_COUNT } from '../../../state/limits.ts';
import { recordAudit } from '../../../state/journal.ts';
import { steeringOf } from '../../configuration/state/reads.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { FormerHolder, LeaseRow } from '../../../state/rows.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { addressLease, planAddresses, singleAddresses } from '../../steering/state/address-plan.ts';

/** How long others wait for a holder that relies on `ms`. The slack covers clock drift and rounded stamps. */
export function withSlackMs(ms: number): number {
  return ms + Math.max(LEASE_SLACK_MS, Math.ceil(ms * LEASE_SLACK_RATIO));
}

/** Log time at which the last renewal in the log expires. */
export function leaseFreeMs({ renewedMs, ttlMs }: Pick<LeaseRow, 'renewedMs' | 'ttlMs'>): number {
  return renewedMs + withSlackMs(ttlMs);
}

/** Log time at which the lease ends, given the votes so far. Infinity while keep-alives may extend it without a limit. */
export function leaseEndMs(state: Pick<ReadonlyState, 'members'>, row: LeaseRow): number {
  const freeMs = leaseFreeMs(row);
  if (row.keepAlive === undefined) return freeMs;
  const { voters, votes, ackCount, limitMs } = row.keepAlive;
  if (voters.length - votes.length < ackCount) return freeMs;
  if (limitMs > 0) return Math.max(freeMs, row.renewedMs + withSlackMs(limitMs));
  // Removed voters never vote. If they are a majority, as after `flotilla recover`, the operator has declared them gone.
  for (const [, { replica }] of state.members.entries())
    if (voters.includes(replica) && !votes.includes(replica)) return Infinity;
  return freeMs;
}

/** Leases stand still while log time leaps: their holders may still be there. To be called before the time moves. */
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
  if (present !== undefined && !isFree(context, present)) {
    if (present.session === session) return ok(context, false);
    return refuse(context, 'CONFLICT', `${name} is held by ${present.holder}`);
  }
  if (present === undefined && state.leases.size >= LEASES_MAX_COUNT)
    return refuse(context, 'CONFLICT', `there are ${LEASES_MAX_COUNT} leases, which is the most`);
  grant(context, name, { holder, session, ttlMs });
  return ok(context, true, true);
}

/** The names of users' leases have no slash. */
export function isAddressLease(name: string): boolean {
  return name.includes('/');
}

/** Each by itself: what was lost is no reason to lose the others. `changed` is false where none was renewed. */
export function applyLeaseRenew(context: Context, { items }: LeaseRenew): CommandResult {
  const { state } = context;
  let changed = false;
  for (const { name, token } of items) {
    const row = state.leases.get(name);
    if (row?.token !== token) continue;
    state.leases.set(name, renewed(context, name, row));
    changed = true;
  }
  return ok(context, changed);
}

function renewed({ state, index, timeMs }: Context, name: string, row: LeaseRow): LeaseRow {
  // A shorter time than before must not end it earlier than the holder was told.
  const leftMs = row.renewedMs + row.ttlMs - timeMs;
  const ttlMs = isAddressLease(name) ? Math.max(steeringOf(state).leaseMs, leftMs) : row.ttlMs;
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

export function applyLeaseVote(context: Context, { voter, items }: LeaseVote): CommandResult {
  const { state } = context;
  let changed = false;
  for (const { name, round } of items) {
    const row = state.leases.get(name);
    if (row?.keepAlive?.round !== round) continue;
    const { voters, votes } = row.keepAlive;
    if (!voters.includes(voter) || votes.includes(voter)) continue;
    state.leases.set(name, { ...row, keepAlive: { ...row.keepAlive, votes: [...votes, voter] } });
    changed = true;
  }
  if (changed) reviewAddresses(context);
  return ok(context, changed);
}

export function applyLeaseRelease(context: Context, { name, token, link }: LeaseRelease): CommandResult {
  const { state } = context;
  const row = state.leases.get(name);
  if (row?.token !== token) return ok(context, false);
  drop(context, name);
  const former = link === undefined ? {} : { former: { node: row.holder, link } };
  reviewAddresses(context, new Map([[name, { why: `${row.holder} gave it back`, ...former }]]));
  return ok(context, true);
}

/** A node says which addresses it can hold. A new session of it holds nothing yet: what the former one had ends by itself. */
export function applySteererReport(context: Context, command: SteererReport): CommandResult {
  const { state, timeMs } = context;
  const { id, session, can, reasons, secretHash, foreign, bgp, unreachable, drained } = command;
  if (!state.members.has(id)) return refuse(context, 'NOT_FOUND', `there is no member ${id}`);
  const before = state.steerers.get(id);
  const sinceMs = before?.session === session ? before.sinceMs : timeMs;
  const row = {
    session,
    sinceMs,
    can,
    reasons,
    secretHash,
    ...(unreachable && { unreachable }),
    ...(drained && { drained }),
  };
  state.steerers.set(id, { ...row, ...(foreign && { foreign }), ...(bgp && { bgp }) });
  noteSessions(context, command, before?.bgp ?? []);
  context.changes.leases.add('');
  reviewAddresses(context);
  return ok(context, true);
}

/** Not in the audit trail: a router that comes and goes would push out what people did. */
function noteSessions(context: Context, { id, bgp = [] }: SteererReport, before: readonly BgpSession[]): void {
  const { changes, index, timeMs } = context;
  for (const one of bgp) {
    const { neighbor, established, reason } = one;
    if (established === before.some((known) => known.neighbor === neighbor && known.established)) continue;
    changes.bgp.push({ node: id, ...one });
    const summary = `BGP session with ${neighbor} ${established ? 'established' : `ended: ${reason}`}`;
    changes.happened.push({ index, timeMs, kind: 'steering', target: id, summary });
  }
}

/** All that a session holds is free at once: it is off its interfaces. */
export function applySteererLeave(context: Context, { id, session }: SteererLeave): CommandResult {
  const { state } = context;
  if (state.steerers.get(id)?.session === session) state.steerers.delete(id);
  const held = [...state.leases.entries()].filter(([, row]) => row.session === session && row.holder === id);
  for (const [name] of held) drop(context, name);
  context.changes.leases.add('');
  reviewAddresses(context, new Map(held.map(([name]) => [name, { why: `the process of ${id} ended` }])));
  return ok(context, true);
}

/** How a lease ended. */
interface Ended {
  readonly why: string;
  readonly former?: FormerHolder;
}

/** Gives free addresses to whom the plan names, and forgets leases of users that are over. `ended`: by this command, by name. */
export function reviewAddresses(context: Context, ended = new Map<string, Ended>()): void {
  const { state } = context;
  const addresses = singleAddresses(state);
  const wanted = new Set(addresses.map(({ address }) => addressLease(address)));
  for (const [name, row] of [...state.leases.entries()]) {
    if (!isFree(context, row)) continue;
    drop(context, name);
    ended.set(name, { why: `${row.holder} did not renew its lease` });
    // It did not renew, so it is not there, whatever else is known of it. It reports again when it is. Nobody renews what was
    // taken out of the configuration.
    if (wanted.has(name) && state.steerers.get(row.holder)?.session === row.session) state.steerers.delete(row.holder);
  }
  const free = addresses.filter(({ address }) => !state.leases.has(addressLease(address)));
  if (free.length === 0) return;
  const plan = planAddresses(state);
  const { leaseMs: ttlMs } = steeringOf(state);
  for (const { name, address } of free) {
    const holder = plan.get(name) ?? null;
    const session = holder === null ? undefined : state.steerers.get(holder)?.session;
    if (holder === null || session === undefined) continue;
    const key = addressLease(address);
    const { why, ...before } = ended.get(key) ?? { why: 'no node had it' };
    grant(context, key, { holder, session, ttlMs, ...before });
    recordAudit(context, holder, `holds ${address} (${name}): ${why}`);
  }
}

function grant(context: Context, name: string, row: Pick<LeaseRow, 'holder' | 'session' | 'ttlMs' | 'former'>): void {
  const { state, index, timeMs, changes } = context;
  const { former, ...rest } = row;
  const times = { token: index, grantedMs: timeMs, renewedMs: timeMs };
  state.leases.set(name, { ...rest, ...times, ...(former === undefined ? {} : { former }) });
  changes.leases.add(name);
}

function drop({ state, changes }: Context, name: string): void {
  state.leases.delete(name);
  changes.leases.add(name);
}

function isFree({ state, timeMs }: Context, row: LeaseRow): boolean {
  return timeMs >= leaseEndMs(state, row);
}
