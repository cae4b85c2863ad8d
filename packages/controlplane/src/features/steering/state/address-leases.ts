/** Grants the leases of virtual addresses, and applies the reports of the steering agents. */
import { type BgpSession, hasAnnouncedStop, LEVEL_OF } from '@flotilla/shared';
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { allocatedIp, mayHold, steeringOf } from '../../configuration/state/index.ts';
import {
  dropLease,
  grantLease,
  isLeaseExpired,
  type LeaseRow,
  notifyLease,
  type PreviousHolder,
  tokenAt,
} from '../../locks/state/index.ts';
import { addressLease, eligibleAddresses, planAddresses, singleAddresses } from './address-plan.ts';
import type { AgentLeaveCommand, AgentReportCommand } from './commands.ts';
import { inheritedHolders, isFinishing } from './previous-holder.ts';
import { hasSteadyAddresses, recordFailure } from './standings.ts';

/**
 * Records which addresses a node can hold. A new session starts without leases; those of the previous session are left
 * to expire.
 */
export function applyAgentReport(context: Context, command: AgentReportCommand): CommandResult {
  const { state, timeMs } = context;
  const { id, session, can, reasons, secretHash, foreign, bgp, unreachable, drained, pods, hasSlowDisk } = command;
  if (!state.members.has(id)) return refuse(context, 'NOT_FOUND', `there is no member ${id}`);
  const before = state.steerers.get(id);
  const sinceMs = before?.session === session ? before.sinceMs : timeMs;
  const count = command.lackingCount ?? 0;
  const lacking = count === (before?.lacking?.count ?? 0) ? before?.lacking : { count, sinceMs: timeMs };
  const row = {
    session,
    sinceMs,
    can,
    reasons,
    secretHash,
    ...(unreachable && { unreachable }),
    ...(drained && { drained }),
  };
  state.steerers.set(id, {
    ...row,
    ...(foreign && { foreign }),
    ...(bgp && { bgp }),
    ...(pods && { pods }),
    ...(hasSlowDisk && { hasSlowDisk }),
    ...(lacking && { lacking }),
  });
  recordBgpChanges(context, command, before?.bgp ?? []);
  notifyLease(context.changes, '');
  reviewAddresses(context);
  return ok(context, true);
}

/**
 * Emits events for BGP sessions that went up or down. They are not audited, because a flapping router would push
 * operators' changes out of the audit log.
 */
function recordBgpChanges(context: Context, { id, bgp = [] }: AgentReportCommand, before: readonly BgpSession[]): void {
  const { changes, index, timeMs } = context;
  for (const session of bgp) {
    const { neighbor, established, reason } = session;
    if (established === before.some((known) => known.neighbor === neighbor && known.established)) continue;
    changes.notify('bgp', { node: id, ...session });
    const summary = `BGP session with ${neighbor} ${established ? 'established' : `ended: ${reason}`}`;
    changes.events.push({ index, timeMs, kind: 'steering', target: id, summary });
  }
}

/**
 * Releases all leases of a session immediately. This is safe because its addresses have been removed from the
 * interfaces.
 */
export function applyAgentLeave(context: Context, { id, session }: AgentLeaveCommand): CommandResult {
  const { state } = context;
  if (state.steerers.get(id)?.session === session) state.steerers.delete(id);
  const held = [...state.leases.entries()].filter(([, row]) => row.session === session && row.holder === id);
  for (const [name] of held) dropLease(context, name);
  notifyLease(context.changes, '');
  reviewAddresses(context, new Map(held.map(([name, lease]) => [name, { lease, why: `the process of ${id} ended` }])));
  return ok(context, true);
}

const TOKEN_ROW = 'address-token';

/**
 * Returns the fencing token for a new lease of an address. It is the entry's own, unless an entry grants several leases:
 * keep-alives and releases identify a lease by its token alone, so each needs its own. Below level 5 they share one.
 */
function nextToken({ state, index }: Context): number {
  const own = tokenAt(state, index);
  if (clusterLevel(state) < LEVEL_OF.ownLeaseTokens) return own;
  let token = Math.max(own, (state.serials.get(TOKEN_ROW)?.value ?? 0) + 1);
  for (const [, lease] of state.leases.entries()) token = Math.max(token, lease.token + 1);
  if (token > own) state.serials.set(TOKEN_ROW, { value: token });
  return token;
}

/** How a lease ended. */
interface Ended {
  readonly lease: LeaseRow;
  readonly why: string;
  readonly isReleased?: boolean;
  readonly former?: PreviousHolder;
}

/** Whether a lease has ended because its holder failed, rather than for a planned reason or to give way to another node. */
function isFailure(state: ReadonlyState, name: string, { lease: { holder }, isReleased }: Ended): boolean {
  if (state.drains.has(holder) || hasAnnouncedStop(state.members.get(holder)) || !mayHold(state, holder, name))
    return false;
  if (isReleased !== true) return true;
  // A provider removes the listeners of an allocated address before the address, and then no node can hold it.
  const isUnused = allocatedIp(state, name) !== undefined && state.steerers.get(holder)?.can.includes(name) === false;
  return !isUnused && !isFinishing(state, holder) && !eligibleAddresses(state, holder).has(name);
}

/**
 * Removes expired leases, including those of users, and grants free addresses according to the plan. `ended` has the
 * leases that the current command ended, by name.
 */
export function reviewAddresses(context: Context, ended = new Map<string, Ended>()): void {
  const { state } = context;
  const addresses = singleAddresses(state);
  const wanted = new Set(addresses.map(({ address }) => addressLease(address)));
  for (const [name, row] of [...state.leases.entries()]) {
    if (!isLeaseExpired(context, row)) continue;
    dropLease(context, name, row);
    ended.set(name, { lease: row, why: `${row.holder} did not renew its lease` });
    // A holder that failed to renew is presumed gone, whatever its liveness status, and reports again when it is back.
    // That does not apply if the address was removed from the configuration, because such leases are never renewed.
    if (wanted.has(name) && state.steerers.get(row.holder)?.session === row.session) state.steerers.delete(row.holder);
  }
  for (const [name, { why }] of ended) if (wanted.has(name)) context.changes.notify('leaseEnds', [name, why]);
  const free = addresses.filter(({ address }) => !state.leases.has(addressLease(address)));
  if (free.length === 0) return;
  for (const { name, address } of hasSteadyAddresses(state) ? free : []) {
    const end = ended.get(addressLease(address));
    if (end !== undefined && isFailure(state, name, end)) recordFailure(context, end.lease);
  }
  const plan = planAddresses(state, ended);
  // Until its keep-alives start, a lease depends on the control threads, which are busiest when many addresses move.
  const ttlMs = Math.max(steeringOf(state).leaseMs, LEASE_DEFAULT_MS);
  for (const { name, address } of free) {
    const holder = plan.get(name) ?? null;
    const session = holder === null ? undefined : state.steerers.get(holder)?.session;
    if (holder === null || session === undefined) continue;
    const key = addressLease(address);
    const { why = 'no node had it', lease, former } = ended.get(key) ?? {};
    const previous = inheritedHolders(state, { name, holder }, lease, former);
    grantLease(context, key, { holder, session, ttlMs, ...previous }, nextToken(context));
    const summary = `holds ${address} (${name}): ${why}`;
    const { changes, index, timeMs } = context;
    // A few failovers of hundreds of allocated addresses would push operators' changes out of the audit log.
    if (allocatedIp(state, name) === undefined) recordAudit(context, holder, summary);
    else changes.events.push({ index, timeMs, kind: 'steering', target: holder, summary });
  }
}
