/** The rows of backends: written, taken away, and given their places in the shared memory of the nodes. */
import { BACKEND_SLOTS_MAX, type StoredBackend } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { emptyDerived, type SlotOwner, slotOwner } from '../../../state/derived.ts';
import type { State } from '../../../state/state.ts';
import { forgetBackend } from '../../health/state/observations.ts';
import { UNKNOWN_VERDICT } from '../../health/state/verdict-rule.ts';
import { releaseAllSlots, restSlot } from '../../sessions/state/pinning.ts';
import type { BackendRow } from './tables.ts';

function takesWork(config: StoredBackend): boolean {
  return config.state === 'enabled' && config.weight > 0;
}

/** The row of a backend that was there before, with another configuration. */
export function numbersRow(before: BackendRow, config: StoredBackend, timeMs: number): BackendRow {
  const { pool, slot, enabledSinceMs, discovered } = before;
  const woken = takesWork(config) && !takesWork(before.config);
  const row = { pool, config, slot, enabledSinceMs: woken ? timeMs : enabledSinceMs };
  return discovered === undefined ? row : { ...row, discovered };
}

/** True where its verdict must be found anew. */
export function writeBackend(context: Context, key: string, config: StoredBackend): boolean {
  const { state, timeMs, changes } = context;
  const pool = key.slice(0, key.indexOf('/'));
  const before = state.backends.get(key);
  const row =
    before === undefined
      ? { pool, config, slot: takeSlot(state, slotOwner(pool, config.id)), enabledSinceMs: timeMs }
      : numbersRow(before, config, timeMs);
  state.backends.set(key, row);
  changes.backend(key, pool, config.id);
  if (before !== undefined && before.config.address === config.address) return false;
  if (before !== undefined) forgetBackend(state, key);
  const reason = before === undefined ? 'new' : 'its address is new';
  state.verdicts.set(key, { ...UNKNOWN_VERDICT, sinceMs: timeMs, reason });
  state.derived.timed.delete(key);
  return true;
}

export function removeBackend({ state }: Context, key: string): void {
  const row = state.backends.get(key);
  if (row === undefined) return;
  restSlot(state, row.slot);
  forgetBackend(state, key);
  state.derived.timed.delete(key);
  state.verdicts.delete(key);
  state.backends.delete(key);
}

/** The next free slot after the one given last, so that one that was freed rests as long as can be. */
function takeSlot(state: State, owner: SlotOwner): number {
  const { usedSlots, slotOwners } = state.derived;
  // There are fewer backends than slots: one of those that rest is free then.
  if (!usedSlots.includes(0)) releaseAllSlots(state, state.meta.logTimeMs);
  let slot = state.meta.slotCursor;
  while (usedSlots[slot] === 1) slot = (slot + 1) % BACKEND_SLOTS_MAX;
  usedSlots[slot] = 1;
  slotOwners[slot] = owner;
  state.meta.slotCursor = (slot + 1) % BACKEND_SLOTS_MAX;
  return slot;
}

/** Recomputes from the tables which slots are in use, and by which backends. */
export function rebuildSlots(state: State): void {
  const { usedSlots, slotOwners } = emptyDerived();
  for (const [, row] of state.backends.entries()) {
    usedSlots[row.slot] = 1;
    slotOwners[row.slot] = slotOwner(row.pool, row.config.id);
  }
  for (const [, row] of state.restingSlots.entries()) usedSlots[row.slot] = 1;
  state.derived.usedSlots = usedSlots;
  state.derived.slotOwners = slotOwners;
}
