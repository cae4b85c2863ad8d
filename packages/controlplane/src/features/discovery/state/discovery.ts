/**
 * Applies the results of DNS discovery to the replicated state. The leader resolves the names and commits the results,
 * so all nodes have the same backends. An address always maps to the same ID, and regains its manual overrides if it
 * reappears soon enough.
 */
import { isMarkerOf, LEVEL_OF, WAS_DRAINING } from '@flotilla/shared';
import { type DiscoverConfig, PRIORITY_MAX } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import {
  OVERRIDE_RETENTION_MS,
  RETAINED_OVERRIDES_MAX_COUNT,
  DISCOVERED_TOTAL_MAX_COUNT,
} from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { PoolRow } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState, type State } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import {
  type BackendRow,
  changedNames,
  discoveredId,
  type DiscoveredRow,
  markPool,
  readDiscover,
  removeBackend,
  writeBackend,
} from '../../configuration/state/index.ts';
import { reviewBackend } from '../../health/state/index.ts';
import type { DiscoveredItem, DiscoveryPut } from './commands.ts';
import type { DiscoveryRow, RetainedOverrideRow } from './tables.ts';

/**
 * The weight given to the heaviest records and to unweighted ones. It equals the default weight of a configured
 * backend.
 */
const FULL_WEIGHT = 100;

/**
 * Identifies the DNS query of a pool. If it changes, the first answer to the new query replaces the previous backends.
 */
export function discoverySource({ type, name, port, family }: DiscoverConfig): string {
  return [type, name.toLowerCase(), port ?? 'any port', family].join(' ');
}

/** Returns the query that found a pool's current backends. After a change of `discover`, it can be the previous one. */
export function discoveredBy(state: ReadonlyState, pool: string): Pick<DiscoverConfig, 'type' | 'name'> | undefined {
  const [type, name] = state.discoveries.get(pool)?.source.split(' ') ?? [];
  return name === undefined ? undefined : { type: type === 'srv' ? 'srv' : 'address', name };
}

interface Found extends DiscoveredRow {
  readonly address: string;
  /** The backend's priority tier, starting at 0 for the most preferred records. */
  readonly rank: number;
}

/** Returns the backends by ID, or null if any address is invalid. */
function foundBackends(items: readonly DiscoveredItem[], configured: readonly string[]): Map<string, Found> | null {
  const priorities = [...new Set(items.map(({ priority }) => priority))].sort((a, b) => a - b);
  const heaviest = new Map<number, number>();
  for (const { priority, weight } of items) heaviest.set(priority, Math.max(heaviest.get(priority) ?? 0, weight));
  const found = new Map<string, Found>();
  for (const { address, priority, weight } of items) {
    const id = discoveredId(address);
    if (id === null) return null;
    // A configured backend with the same ID takes precedence.
    if (configured.includes(id)) continue;
    const maxWeight = heaviest.get(priority) ?? 0;
    const share = maxWeight === 0 ? FULL_WEIGHT : Math.max(1, Math.round((weight / maxWeight) * FULL_WEIGHT));
    found.set(id, { address, priority, weight, share, rank: Math.min(priorities.indexOf(priority), PRIORITY_MAX) });
  }
  return found;
}

/** Whether the pool already has exactly the backends, tiers and weights that these items result in. */
export function hasDiscovered(state: ReadonlyState, pool: string, items: readonly DiscoveredItem[]): boolean {
  const found = foundBackends(items, state.pools.get(pool)?.backends ?? []);
  if (found === null || found.size !== (state.discoveries.get(pool)?.backends.length ?? 0)) return false;
  return found.entries().every(([id, backend]) => {
    const present = state.backends.get(backendKey(pool, id));
    return present !== undefined && isSame(present, { ...present.config, priority: backend.rank }, backend);
  });
}

export function applyDiscovery(context: Context, command: DiscoveryPut): CommandResult {
  const { state, timeMs } = context;
  const { source, items, fault, absenceMs } = command;
  const pool = state.pools.get(command.pool);
  const discover = pool === undefined ? null : readDiscover(pool);
  if (pool === undefined || discover === null || discoverySource(discover) !== source)
    return refuse(context, 'CONFLICT', `pool ${command.pool} does not discover backends by "${source}"`);
  const before = state.discoveries.get(pool.name);
  const row: DiscoveryRow = before ?? { source, backends: [], fault: '', sinceMs: timeMs };
  if (items === undefined) {
    if (row.fault === fault && before !== undefined) return ok(context, false);
    state.discoveries.set(pool.name, { ...row, fault, sinceMs: timeMs });
    return ok(context, true);
  }
  const found = foundBackends(items, pool.backends);
  if (found === null) return refuse(context, 'BAD_REQUEST', 'an address is not IP:PORT');
  if (discoveredCount(state) - row.backends.length + found.size > DISCOVERED_TOTAL_MAX_COUNT)
    return refuse(context, 'CONFLICT', `all pools together can discover ${DISCOVERED_TOTAL_MAX_COUNT} backends`);
  const next = { source, backends: row.backends, fault, sinceMs: row.sinceMs, ...(absenceMs && { absenceMs }) };
  return replaceBackends(context, pool, { row, next, found });
}

function discoveredCount({ discoveries }: State): number {
  return [...discoveries.entries()].reduce((sum, [, { backends }]) => sum + backends.length, 0);
}

interface Replacement {
  readonly row: DiscoveryRow;
  /** The new row, except for its list of backends. */
  readonly next: DiscoveryRow;
  readonly found: ReadonlyMap<string, Found>;
}

function replaceBackends(context: Context, pool: PoolRow, { row, next, found }: Replacement): CommandResult {
  const { state, timeMs, changes } = context;
  const ids = [...found.keys()].sort(byCodeUnit);
  const removed = row.backends.filter((id) => !found.has(id));
  for (const id of removed) removeDiscovered(context, backendKey(pool.name, id));
  const added: string[] = [];
  let isChanged = removed.length > 0;
  for (const id of ids) {
    const key = backendKey(pool.name, id);
    const present = state.backends.get(key);
    if (!writeDiscovered(context, key, id, found.get(id) as Found)) continue;
    isChanged = true;
    if (present === undefined) added.push(id);
    // Weight changes are published incrementally. A new backend or priority requires the pool to be recompiled.
    if (present?.config.priority !== state.backends.get(key)?.config.priority) markPool(context, pool.name);
  }
  const isSame =
    !isChanged && row.source === next.source && row.fault === next.fault && row.absenceMs === next.absenceMs;
  if (isSame && state.discoveries.has(pool.name)) return ok(context, false);
  state.discoveries.set(pool.name, { ...next, backends: ids, sinceMs: timeMs });
  // The default TLS server name depends on the source, even if the addresses are the same.
  if (row.source !== next.source) markPool(context, pool.name);
  for (const id of added) reviewBackend(context, backendKey(pool.name, id));
  if (removed.length + added.length > 0) {
    const names = { added, removed };
    markPool(context, pool.name);
    changes.notify('discovered', { pool: pool.name, ...names });
    recordAudit(context, `pool ${pool.name}`, `${changedNames('backend', names)} by DNS`);
  }
  return ok(context, true);
}

/** Adds or updates a discovered backend. Returns true if anything changed. */
function writeDiscovered(context: Context, key: string, id: string, found: Found): boolean {
  const { state } = context;
  const { address, priority, weight, share, rank } = found;
  const present = state.backends.get(key);
  const retained = present === undefined ? retainedOverrides(state, key) : undefined;
  const overrides = present === undefined ? retained : overridesOf(present);
  const config = {
    id,
    address,
    weight: overrides?.weight ?? share,
    state: overrides?.state ?? 'enabled',
    priority: rank,
    tags: {},
  } as const;
  const discovered = { priority, weight, share };
  if (present !== undefined && isSame(present, config, discovered)) return false;
  state.absentees.delete(key);
  writeBackend(context, key, config);
  const row = state.backends.get(key) as BackendRow;
  state.backends.set(key, { ...row, enabledSinceMs: retained?.markedMs ?? row.enabledSinceMs, discovered });
  return true;
}

/** Returns the hold of the deployment that has set the state of a backend. Older versions keep it in a lease. */
function findMarker(state: State, target: string, enabledSinceMs: number): { wasDraining: boolean } | undefined {
  const hold = callHooks(state, 'holdOfBackend', state, target).find((each) => each?.enabledSince === enabledSinceMs);
  if (hold !== undefined) return hold;
  const lease = [...state.leases.entries()].find(([name, { holder }]) =>
    isMarkerOf(name, holder, { target, enabledSinceMs }),
  );
  return lease && { wasDraining: lease[1].holder.includes(WAS_DRAINING) };
}

/** A deployment cannot enable a backend that is absent, so the state that it has set ends when it removes its marker. */
function retainedOverrides(state: State, key: string): RetainedOverrideRow | undefined {
  const retained = state.absentees.get(key);
  if (retained?.markedMs === undefined || findMarker(state, key, retained.markedMs) !== undefined) return retained;
  return { weight: retained.weight, state: retained.wasDraining ? 'draining' : 'enabled', sinceMs: retained.sinceMs };
}

function isSame({ config, discovered }: BackendRow, next: BackendRow['config'], fromDns: DiscoveredRow): boolean {
  return (
    config.weight === next.weight &&
    config.priority === next.priority &&
    discovered?.priority === fromDns.priority &&
    discovered.weight === fromDns.weight &&
    discovered.share === fromDns.share
  );
}

/** Returns the operator's overrides. The weight is null if it equals the one derived from DNS. */
function overridesOf({ config, discovered }: BackendRow): Pick<RetainedOverrideRow, 'weight' | 'state'> {
  return { weight: config.weight === discovered?.share ? null : config.weight, state: config.state };
}

/** Removes a backend that is no longer in DNS, and retains its overrides in case it comes back. */
function removeDiscovered(context: Context, key: string): void {
  const { state, timeMs } = context;
  const row = state.backends.get(key);
  if (row === undefined) return;
  const overrides = overridesOf(row);
  if (overrides.weight !== null || overrides.state !== 'enabled') {
    const mayBeMarked = clusterLevel(state) >= LEVEL_OF.deployedAbsentees && overrides.state !== 'enabled';
    const marker = mayBeMarked ? findMarker(state, key, row.enabledSinceMs) : undefined;
    state.absentees.set(key, {
      ...overrides,
      ...(marker !== undefined && { markedMs: row.enabledSinceMs }),
      ...(marker?.wasDraining === true && { wasDraining: true }),
      sinceMs: timeMs,
    });
    if (state.absentees.size > RETAINED_OVERRIDES_MAX_COUNT) state.absentees.deleteOldest();
  }
  removeBackend(context, key);
}

export function expireRetainedOverrides({ state, timeMs }: Context): void {
  for (;;) {
    const key = state.absentees.oldestKey();
    if (key === undefined || timeMs - (state.absentees.get(key)?.sinceMs ?? 0) <= OVERRIDE_RETENTION_MS) return;
    state.absentees.deleteOldest();
  }
}

/**
 * Reconciles discovered backends after a pool's configuration has changed. They are removed if `discover` is gone, and
 * a backend that is now configured no longer counts as discovered.
 */
export function reconcileDiscoveredBackends(context: Context, name: string): void {
  const { state } = context;
  const row = state.discoveries.get(name);
  const pool = state.pools.get(name);
  if (pool === undefined || readDiscover(pool) === null) {
    for (const id of row?.backends ?? [])
      if (pool?.backends.includes(id) !== true) removeBackend(context, backendKey(name, id));
    for (const key of [...state.absentees.keys()]) if (key.startsWith(`${name}/`)) state.absentees.delete(key);
    state.discoveries.delete(name);
  }
  if (row === undefined || pool === undefined) return;
  const taken = row.backends.filter((id) => pool.backends.includes(id));
  if (taken.length === 0) return;
  for (const id of taken) {
    const { discovered: _discovered, ...configured } = state.backends.get(backendKey(name, id)) as BackendRow;
    state.backends.set(backendKey(name, id), configured);
  }
  if (state.discoveries.has(name))
    state.discoveries.set(name, { ...row, backends: row.backends.filter((id) => !taken.includes(id)) });
}
