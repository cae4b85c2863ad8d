/** The commands that can end a lease early. If it guarded a virtual address, steering grants it to the next holder at once. */
import { type Context, ok } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import { reviewAddresses } from '../../steering/state/address-leases.ts';
import type { LeaseRelease, LeaseVote } from './commands.ts';
import { dropLease } from './leases.ts';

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
  dropLease(context, name);
  const former = link === undefined ? {} : { former: { node: row.holder, link } };
  reviewAddresses(context, new Map([[name, { why: `${row.holder} gave it back`, ...former }]]));
  return ok(context, true);
}
