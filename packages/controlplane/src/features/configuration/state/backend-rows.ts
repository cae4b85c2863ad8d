/** Writes and removes backend rows, and assigns each backend a slot in the nodes' shared memory. */
import { BACKEND_SLOTS_MAX, isInService, type StoredBackend } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { emptyDerived, type SlotOwner, slotOwner } from '../../../state/derived.ts';
import { callHooks } from '../../../state/feature.ts';
import type { State } from '../../../state/state.ts';
import type { BackendRow } from './tables.ts';

/**
 * Returns an existing backend's row with a new configuration. Resets the slow start time if the backend starts
 * accepting traffic.
 */
function updatedRow(before: BackendRow, config: StoredBackend, timeMs: number): BackendRow {
  const { pool, slot, enabledSinceMs, discovered } = before;
  const becameActive = isInService(config) && !isInService(before.config);
  const row = { pool, config, slot, enabledSinceMs: becameActive ? timeMs : enabledSinceMs };
  return discovered === undefined ? row : { ...row, discovered };
}

/** Creates or updates a backend. Returns true if its health verdict must be recomputed. */
export function writeBackend(context: Context, key: string, config: StoredBackend, isPoolNew = false): boolean {
  const { state, timeMs, changes } = context;
  const pool = key.slice(0, key.indexOf('/'));
  const before = state.backends.get(key);
  const row =
    before === undefined
      ? { pool, config, slot: takeSlot(state, slotOwner(pool, config.id)), enabledSinceMs: timeMs }
      : updatedRow(before, config, timeMs);
  state.backends.set(key, row);
  changes.backend(key, pool, config.id);
  const hasMoved = before?.config.address !== config.address || before.config.healthPort !== config.healthPort;
  if (hasMoved || before.config.state !== config.state)
    callHooks(state, 'onBackendChanged', context, key, { before: before?.config, after: config, hasMoved, isPoolNew });
  return hasMoved;
}

export function removeBackend({ state }: Context, key: string): void {
  const row = state.backends.get(key);
  if (row === undefined) return;
  callHooks(state, 'onBackendRemoved', state, key, row.slot);
  state.backends.delete(key);
}

/** Allocates slots round-robin, so that a freed slot is reused as late as possible. */
function takeSlot(state: State, owner: SlotOwner): number {
  const { usedSlots, slotOwners } = state.derived;
  // There are fewer backends than slots, so if none is free, some must be waiting for reuse.
  if (!usedSlots.includes(0)) callHooks(state, 'onSlotsExhausted', state);
  let slot = state.meta.slotCursor;
  while (usedSlots[slot] === 1) slot = (slot + 1) % BACKEND_SLOTS_MAX;
  usedSlots[slot] = 1;
  slotOwners[slot] = owner;
  state.meta.slotCursor = (slot + 1) % BACKEND_SLOTS_MAX;
  return slot;
}

/** Recomputes from the tables which slots the backends use. */
export function rebuildSlots(state: State): void {
  const { usedSlots, slotOwners } = emptyDerived();
  for (const [, row] of state.backends.entries()) {
    usedSlots[row.slot] = 1;
    slotOwners[row.slot] = slotOwner(row.pool, row.config.id);
  }
  state.derived.usedSlots = usedSlots;
  state.derived.slotOwners = slotOwners;
}
