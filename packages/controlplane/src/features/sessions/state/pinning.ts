/**
 * Creates, refreshes, moves and expires pins.
 *
 * The first committed pin wins. A session moves to another backend only if its current one can no longer serve it and
 * the pool is not strict. Pins expire in log time. Readers ignore an expired pin immediately, and a later tick removes
 * it when it sweeps the pin's partition, so that no tick has to scan the whole table.
 *
 * With `pinMerging`, a learned pin wins over an earlier one, as does a moved pin unless the cluster knows better.
 * Sweeping pauses after an outage, and a full table makes room for the smaller pools.
 */
import {
  encodeDisplayKey,
  gradeBackend,
  hashWords,
  learnsSessions,
  LEVEL_OF,
  newPinKey,
  PIN_MERGE_FLAGS,
  PIN_MOVED,
  poolFallback,
  type StoredPin,
} from '@flotilla/shared';
import { POOLS_MAX_COUNT } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { SlotOwner } from '../../../state/derived.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import { PIN_PARTITIONS_COUNT, PIN_SWEEP_PARTITIONS_COUNT, TICK_GAP_MS } from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { PoolRow } from '../../../state/rows.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { backendIds } from '../../configuration/state/index.ts';
import { replicatedFacts, shedsSessions } from '../../health/state/index.ts';
import type { PinsClear, PinsDelete, PinsPut } from './commands.ts';
import { PIN_WORDS } from './pin-codec.ts';

/** How long nodes have after an outage to extend the pins of the sessions that they served during it. */
export const MERGE_GRACE_MS = 15_000;
const SECOND_MS = 1_000;
/** A pin is refreshed once this fraction of its TTL has elapsed. */
const REFRESH_RATIO = 0.25;
const SWEPT = 'swept';
const key = newPinKey();

/** Converts log time to the whole seconds that the pin table stores. */
export function pinSeconds(timeMs: number): number {
  return Math.floor(timeMs / SECOND_MS);
}

export function applyPinsPut(context: Context, { items }: PinsPut): CommandResult {
  const isMerging = clusterLevel(context.state) >= LEVEL_OF.pinMerging;
  let changed = false;
  let isNew = false;
  for (let at = 0; at < items.length; at += PIN_WORDS) {
    key.pool = items[at] ?? 0;
    for (let word = 0; word < 4; word++) key.words[word] = items[at + 1 + word] ?? 0;
    key.hash = hashWords(key);
    if (!pin(context, items[at + 5] ?? -1, isMerging)) continue;
    changed = true;
    isNew ||= context.state.pins.get(key)?.revision === context.index;
  }
  if (isNew) context.changes.notify('pinned', true);
  return ok(context, changed);
}

/** Pins the session in the module-level `key` to the slot in `word`. Returns true if the table changed. */
function pin({ state, timeMs, index }: Context, word: number, isMerging: boolean): boolean {
  const slot = isMerging ? word & ~PIN_MERGE_FLAGS : word;
  const owner = ownerOf(state, slot, key.pool);
  const pool = owner === null ? undefined : state.pools.get(owner.pool);
  const ttlMs = pool === undefined ? 0 : pinTtlMs(pool);
  if (pool === undefined || ttlMs === 0) return false;
  if (isMerging && learnsSessions(pool.affinity)) recordCookiePool(state, pool.name, index);
  const nowS = pinSeconds(timeMs);
  const fresh = { backend: slot, expiresS: pinSeconds(timeMs + ttlMs + SECOND_MS - 1), revision: index };
  const before = state.pins.get(key);
  if (before === null && isMerging) state.pins.makeRoom(key);
  if (before === null || before.expiresS <= nowS) return state.pins.set(key, fresh);
  if (before.backend === slot) {
    // Most proposals only refresh a pin. Skip the write until enough of the TTL has elapsed.
    if ((before.expiresS - nowS) * SECOND_MS > ttlMs * (1 - REFRESH_RATIO)) return false;
    return state.pins.set(key, { ...fresh, revision: before.revision });
  }
  const holder = ownerOf(state, before.backend, key.pool);
  if (holder === null) return state.pins.set(key, fresh);
  const writtenMs = (before.expiresS - 1) * SECOND_MS - ttlMs;
  const replaces = slot !== word && ((word & PIN_MOVED) === 0 || mayHaveFailed(state, holder, writtenMs, timeMs));
  return (replaces || isDisplaced(state, holder, pool)) && state.pins.set(key, fresh);
}

export function recordCookiePool({ cookiePools }: State, name: string, index: number): void {
  if (cookiePools.has(name)) return;
  cookiePools.set(name, { index });
  if (cookiePools.size > POOLS_MAX_COUNT) cookiePools.deleteOldest();
}

function isDisplaced(state: ReadonlyState, holder: SlotOwner, pool: PoolRow): boolean {
  return pool.affinity?.strict !== true && !mayServe(state, holder, pool);
}

/**
 * True if the cluster has seen the backend fail since `sinceMs`, or has just had an outage and cannot tell. Otherwise
 * the node that moved a session was cut off, and the others may have kept serving the session from this backend.
 */
function mayHaveFailed(state: ReadonlyState, holder: SlotOwner, sinceMs: number, nowMs: number): boolean {
  if (isSweepPaused(state) || nowMs - state.meta.tickMs > TICK_GAP_MS) return true;
  const row = state.verdicts.get(holder.key);
  return row !== undefined && Math.max(row.lastDownMs, row.lastEjectedMs) > sinceMs;
}

/** Deletes one session, identified by its key or by the hashed form of a long key. */
export function applyPinsDelete(context: Context, command: PinsDelete): CommandResult {
  encodeDisplayKey(command.pool, command.session, key);
  if (!context.state.pins.delete(key)) {
    return refuse(context, 'NOT_FOUND', `${command.session} is not pinned in pool ${command.pool}`);
  }
  context.changes.notify('unpinned', { pool: command.pool, key: command.session });
  recordAudit(context, `session ${command.pool}/${command.session}`, 'unpinned');
  return ok(context, true);
}

/** Deletes the sessions of a pool, or of one of its backends, in one partition of the key space. */
export function applyPinsClear(context: Context, command: PinsClear): CommandResult {
  const { state } = context;
  const pool = state.pools.get(command.pool);
  if (pool === undefined) return refuse(context, 'NOT_FOUND', `there is no pool ${command.pool}`);
  encodeDisplayKey(command.pool, '', key);
  const { pool: hash } = key;
  const { backend } = command;
  const slot = backend === undefined ? null : state.backends.get(`${command.pool}/${backend}`)?.slot;
  if (slot === undefined) return refuse(context, 'NOT_FOUND', `there is no backend ${command.pool}/${backend}`);
  const removed = state.pins.sweep(
    command.partition,
    (stored) => stored.pool === hash && (slot === null || stored.backend === slot),
  );
  if (command.partition === 0)
    recordAudit(context, `sessions of ${command.pool}${slot === null ? '' : `/${backend}`}`, 'unpinned');
  return ok(context, removed > 0);
}

/**
 * Runs on each tick. Removes dead pins from the next partitions, and frees the slots that no pin references any more.
 */
export function sweepPins({ state, timeMs }: Context, isAfterGap: boolean): void {
  if (state.pins.size === 0) {
    state.pinSweeps.delete(SWEPT);
    return releaseSlots(state, Infinity);
  }
  const nowS = pinSeconds(timeMs);
  const swept = state.pinSweeps.get(SWEPT)?.count ?? 0;
  if (isAfterGap && clusterLevel(state) >= LEVEL_OF.pinMerging)
    state.pinSweeps.set(SWEPT, { count: swept, pausedUntilMs: timeMs + MERGE_GRACE_MS });
  if (isSweepPaused(state)) return;
  const next = swept + PIN_SWEEP_PARTITIONS_COUNT;
  for (let at = swept; at < next; at++) {
    state.pins.sweep(at % PIN_PARTITIONS_COUNT, (stored) => isDead(state, stored, nowS));
  }
  state.pinSweeps.set(SWEPT, { count: next });
  releaseSlots(state, next);
}

export function isSweepPaused({ pinSweeps, meta }: ReadonlyState): boolean {
  return meta.logTimeMs < (pinSweeps.get(SWEPT)?.pausedUntilMs ?? 0);
}

/** Returns the affinity that applies to a pin, or null if its backend was removed or its pool has none. */
export function pinAffinity(state: ReadonlyState, slot: number, pool: number): PoolRow['affinity'] {
  const owner = ownerOf(state as State, slot, pool);
  return owner === null ? null : (state.pools.get(owner.pool)?.affinity ?? null);
}

/**
 * Retires the slot of a removed backend. Its pins become invalid, and the slot is not reused until they have been
 * swept.
 */
export function retireSlot(state: State, slot: number): void {
  state.derived.slotOwners[slot] = undefined;
  if (state.pins.size === 0) state.derived.usedSlots[slot] = 0;
  else state.restingSlots.set(String(slot), { slot, sweptCount: state.pinSweeps.get(SWEPT)?.count ?? 0 });
}

/** Frees all retired slots at the cost of a full table scan. Used if no free slot is left. */
export function releaseAllSlots(state: State, timeMs: number): void {
  const nowS = pinSeconds(timeMs);
  for (let at = 0; at < PIN_PARTITIONS_COUNT; at++) state.pins.sweep(at, (stored) => isDead(state, stored, nowS));
  releaseSlots(state, Infinity);
}

function releaseSlots(state: State, sweptCount: number): void {
  for (;;) {
    const oldest = state.restingSlots.oldestKey();
    const row = oldest === undefined ? undefined : state.restingSlots.get(oldest);
    if (oldest === undefined || row === undefined || row.sweptCount + PIN_PARTITIONS_COUNT > sweptCount) return;
    state.restingSlots.delete(oldest);
    state.derived.usedSlots[row.slot] = 0;
  }
}

/** Returns the backend in a slot, or null if the slot is unused or belongs to another pool. */
export function ownerOf(state: Pick<State, 'derived'>, slot: number, pool: number): SlotOwner | null {
  const owner = state.derived.slotOwners[slot];
  return owner?.poolHash === pool ? owner : null;
}

/** The TTL of the pool's pins, or 0 if the pool does not use the pin table. */
function pinTtlMs({ affinity }: PoolRow): number {
  return affinity === null || affinity.type === 'cookie' ? 0 : affinity.ttlMs;
}

function isDead(state: State, stored: StoredPin, nowS: number): boolean {
  if (stored.expiresS <= nowS) return true;
  const owner = ownerOf(state, stored.backend, stored.pool);
  const pool = owner === null ? undefined : state.pools.get(owner.pool);
  return pool === undefined || pinTtlMs(pool) === 0;
}

/** Whether a backend may keep its pinned sessions, as a draining one does unless it is about to exit. */
function mayServe(state: ReadonlyState, owner: SlotOwner, pool: PoolRow): boolean {
  const facts = { ...replicatedFacts(state, owner.key), shedsSessions: shedsSessions(state, owner.key) };
  if (gradeBackend(facts).keepsSessions) return true;
  // Reading the whole pool for each pin is expensive, so it is done only if a fallback could apply to this backend.
  if (!gradeBackend(facts, poolFallback([], pool.failOpen)).keepsSessions) return false;
  const ids = backendIds(state, pool);
  const factsOf = (id: string) => replicatedFacts(state, `${pool.name}/${id}`);
  if (ids.some((id) => gradeBackend(factsOf(id)).takesNew)) return false;
  return gradeBackend(facts, poolFallback(ids.map(factsOf), pool.failOpen)).keepsSessions;
}
