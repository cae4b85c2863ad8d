/** The commands that can end a lease early. Their hooks let a feature grant it to the next holder at once. */
import { type Context, ok } from '../../../state/context.ts';
import { callHooks } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { LeaseRelease, LeaseVote } from './commands.ts';
import { dropLease } from './leases.ts';
import type { LeaseRow } from './tables.ts';

declare module '../../../state/feature.ts' {
  interface StateHooks {
    readonly onLeaseVote?: (context: Context) => void;
    readonly onLeaseReleased?: (context: Context, command: LeaseRelease, row: LeaseRow) => void;
  }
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
  if (changed) callHooks(state, 'onLeaseVote', context);
  return ok(context, changed);
}

export function applyLeaseRelease(context: Context, command: LeaseRelease): CommandResult {
  const { name, token } = command;
  const { state } = context;
  const row = state.leases.get(name);
  if (row?.token !== token) return ok(context, false);
  dropLease(context, name);
  callHooks(state, 'onLeaseReleased', context, command, row);
  return ok(context, true);
}
