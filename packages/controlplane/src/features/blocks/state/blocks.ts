/** Adds, lifts and expires blocks. */
import { BLOCKS_MAX_COUNT, networkText, parseNetwork } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { AUDIT_MAX_COUNT } from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { BlockAdd, BlockLift } from './commands.ts';
import type { BlockRow } from './tables.ts';

/** Deleting expired blocks scans the whole table. It can be rare, because an expired block already has no effect. */
const SWEEP_EVERY_MS = 60_000;
const AUDITED_ADDRESSES_COUNT = 10;
const UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };

/** Returns the block with exactly this key, unless it has expired. */
export function liveBlock({ blocks, meta }: ReadonlyState, address: string): BlockRow | undefined {
  const row = blocks.get(address);
  return row !== undefined && row.untilMs > meta.logTimeMs ? row : undefined;
}

export function applyBlockAdd(context: Context, { addresses, ttlMs, reason }: BlockAdd): CommandResult {
  const { state, timeMs, author } = context;
  const invalid = addresses.find((address) => !isCanonical(address));
  if (invalid !== undefined)
    return refuse(context, 'BAD_REQUEST', `${JSON.stringify(invalid)} is not an address or network in canonical form`);
  const row = { sinceMs: timeMs, untilMs: Math.ceil((timeMs + ttlMs) / 1_000) * 1_000, reason, author };
  const changed = [...new Set(addresses)].filter((address) => (state.blocks.get(address)?.untilMs ?? 0) < row.untilMs);
  if (changed.length === 0) return ok(context, false);
  if (state.blocks.size + changed.filter((address) => !state.blocks.has(address)).length > BLOCKS_MAX_COUNT) {
    const expired = expiredKeys(state, timeMs);
    const liveCount = state.blocks.size - expired.length;
    const newCount = changed.filter((address) => liveBlock(state, address) === undefined).length;
    if (liveCount + newCount > BLOCKS_MAX_COUNT) {
      const message = `the cluster has ${liveCount} blocks, and ${newCount} more would exceed the limit of ${BLOCKS_MAX_COUNT}; lift some, or block networks instead of addresses`;
      return refuse(context, 'CONFLICT', message);
    }
    for (const address of expired) state.blocks.delete(address);
  }
  for (const address of changed) state.blocks.set(address, row);
  return record(context, changed, `blocked ${listText(changed)} for ${ttlText(ttlMs)}${reason && `: ${reason}`}`);
}

export function applyBlockLift(context: Context, { addresses }: BlockLift): CommandResult {
  const { state } = context;
  const lifted = [...new Set(addresses)].filter((address) => liveBlock(state, address) !== undefined);
  if (lifted.length === 0) return ok(context, false);
  for (const address of lifted) state.blocks.delete(address);
  return record(context, lifted, `unblocked ${listText(lifted)}`);
}

export function sweepBlocks(state: State, nextMs: number): void {
  if (state.blocks.size === 0) return;
  if (Math.floor(nextMs / SWEEP_EVERY_MS) === Math.floor(state.meta.logTimeMs / SWEEP_EVERY_MS)) return;
  for (const address of expiredKeys(state, nextMs)) state.blocks.delete(address);
}

function expiredKeys({ blocks }: State, nowMs: number): string[] {
  const keys: string[] = [];
  for (const [address, { untilMs }] of blocks.entries()) if (untilMs <= nowMs) keys.push(address);
  return keys;
}

function isCanonical(address: string): boolean {
  const network = parseNetwork(address);
  return network !== null && networkText(network) === address;
}

function record(context: Context, addresses: readonly string[], summary: string): CommandResult {
  const { state, index, timeMs, author, source, action } = context;
  const { blockAudit, meta } = state;
  context.changes.notify('blocks', addresses);
  const row = { index, timeMs, author, source, action, target: 'blocks', summary, revision: meta.revision };
  blockAudit.set(String(index), row);
  if (blockAudit.size > AUDIT_MAX_COUNT) blockAudit.deleteOldest();
  return ok(context, true);
}

/** The audit trail stores this text. */
export function listText(names: readonly string[], maxCount = AUDITED_ADDRESSES_COUNT): string {
  const moreCount = names.length - maxCount;
  return names.slice(0, maxCount).join(', ') + (moreCount > 0 ? ` and ${moreCount} more` : '');
}

function ttlText(ttlMs: number): string {
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, ms]) => ttlMs % ms === 0) ?? ['ms', 1];
  return `${ttlMs / unitMs}${unit}`;
}
