/**
 * Backends that a pool finds by one DNS name. The leader asks, the log has the answer, so all nodes have the same set. An address
 * has the same id whenever it appears, and gets back what was set on it by hand if it does so soon.
 */
import { type DiscoverConfig, isIpv4, isIpv6, parseAddress, PRIORITY_MAX } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { recordAudit } from '../../../state/journal.ts';
import { ABSENTEE_KEPT_MS, ABSENTEES_MAX_COUNT, DISCOVERED_TOTAL_MAX_COUNT } from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { PoolRow } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState, type State } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { removeBackend, writeBackend } from '../../configuration/state/backend-rows.ts';
import { changedNames } from '../../configuration/state/changed-names.ts';
import { completePool } from '../../configuration/state/stored.ts';
import type { BackendRow, DiscoveredRow } from '../../configuration/state/tables.ts';
import { reviewBackend } from '../../health/state/voting.ts';
import type { DiscoveredItem, DiscoveryPut } from './commands.ts';
import type { DiscoveryRow } from './tables.ts';

/** Of the heaviest records, and of those without a weight: the default of backends that are configured. */
const FULL_WEIGHT = 100;

/** What decides which backends a name stands for. Where it changes, the former ones are replaced by the first answer. */
export function discoverySource({ type, name, port, family }: DiscoverConfig): string {
  return [type, name.toLowerCase(), port ?? 'any port', family].join(' ');
}

/** Cheap where there is none: it is asked of all pools again and again. */
export function readDiscover(pool: PoolRow): DiscoverConfig | null {
  return pool.discover === undefined ? null : completePool(pool, []).discover;
}

/** `10.0.0.1:80` → `10-0-0-1-80`; null where it is no IP address with a port. */
export function discoveredId(address: string): string | null {
  const parsed = parseAddress(address);
  if (parsed === null || !(isIpv4(parsed.host) || isIpv6(parsed.host))) return null;
  const host = parsed.host.toLowerCase().replaceAll(/[.:]/g, '-');
  return `${host.startsWith('-') ? '0' : ''}${host}-${parsed.port}`;
}

interface Found extends DiscoveredRow {
  readonly address: string;
  /** Of the backend: 0 for the records that are to be used first. */
  readonly rank: number;
}

/** By id. Null where an address is none. */
function foundBackends(items: readonly DiscoveredItem[], configured: readonly string[]): Map<string, Found> | null {
  const priorities = [...new Set(items.map(({ priority }) => priority))].sort((a, b) => a - b);
  const heaviest = new Map<number, number>();
  for (const { priority, weight } of items) heaviest.set(priority, Math.max(heaviest.get(priority) ?? 0, weight));
  const found = new Map<string, Found>();
  for (const { address, priority, weight } of items) {
    const id = discoveredId(address);
    if (id === null) return null;
    // Whoever configures a backend of this name knows better.
    if (configured.includes(id)) continue;
    const most = heaviest.get(priority) ?? 0;
    const share = most === 0 ? FULL_WEIGHT : Math.max(1, Math.round((weight / most) * FULL_WEIGHT));
    found.set(id, { address, priority, weight, share, rank: Math.min(priorities.indexOf(priority), PRIORITY_MAX) });
  }
  return found;
}

export function applyDiscovery(context: Context, command: DiscoveryPut): CommandResult {
  const { state, timeMs } = context;
  const { source, items, fault } = command;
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
  return replaceBackends(context, pool, { row, next: { ...row, source, fault }, found });
}

function discoveredCount({ discoveries }: State): number {
  return [...discoveries.entries()].reduce((sum, [, { backends }]) => sum + backends.length, 0);
}

interface Replacement {
  readonly row: DiscoveryRow;
  /** Without its new backends. */
  readonly next: DiscoveryRow;
  readonly found: ReadonlyMap<string, Found>;
}

function replaceBackends(context: Context, pool: PoolRow, { row, next, found }: Replacement): CommandResult {
  const { state, timeMs, changes } = context;
  const ids = [...found.keys()].sort(byCodeUnit);
  const removed = row.backends.filter((id) => !found.has(id));
  for (const id of removed) dismiss(context, backendKey(pool.name, id));
  const added: string[] = [];
  let isChanged = removed.length > 0;
  for (const id of ids) {
    const key = backendKey(pool.name, id);
    const present = state.backends.get(key);
    if (!write(context, key, id, found.get(id) as Found)) continue;
    isChanged = true;
    if (present === undefined) added.push(key);
    // Weights travel alone; what else there is needs a new picture of the whole.
    if (present?.config.priority !== state.backends.get(key)?.config.priority) markPool(context, pool.name);
  }
  const isSame = !isChanged && row.source === next.source && row.fault === next.fault;
  if (isSame && state.discoveries.has(pool.name)) return ok(context, false);
  state.discoveries.set(pool.name, { ...next, backends: ids, sinceMs: timeMs });
  for (const key of added) reviewBackend(context, key);
  if (removed.length + added.length > 0) {
    const names = { added: added.map(idOf), removed };
    markPool(context, pool.name);
    changes.discovered.push({ pool: pool.name, ...names });
    recordAudit(context, `pool ${pool.name}`, `${changedNames('backend', names)} by DNS`);
  }
  return ok(context, true);
}

function idOf(key: string): string {
  return key.slice(key.indexOf('/') + 1);
}

/** True where anything of it is new. */
function write(context: Context, key: string, id: string, found: Found): boolean {
  const { state } = context;
  const { address, priority, weight, share, rank } = found;
  const present = state.backends.get(key);
  const given = present === undefined ? state.absentees.get(key) : byHand(present);
  const config = {
    id,
    address,
    weight: given?.weight ?? share,
    state: given?.state ?? 'enabled',
    priority: rank,
    tags: {},
  } as const;
  const discovered = { priority, weight, share };
  if (present !== undefined && isSame(present, config, discovered)) return false;
  state.absentees.delete(key);
  writeBackend(context, key, config);
  state.backends.set(key, { ...(state.backends.get(key) as BackendRow), discovered });
  return true;
}

function isSame({ config, discovered }: BackendRow, next: BackendRow['config'], says: DiscoveredRow): boolean {
  return (
    config.weight === next.weight &&
    config.priority === next.priority &&
    discovered?.priority === says.priority &&
    discovered.weight === says.weight &&
    discovered.share === says.share
  );
}

/** What somebody has set, beside what DNS says. */
function byHand({ config, discovered }: BackendRow): { weight: number | null; state: BackendRow['config']['state'] } {
  return { weight: config.weight === discovered?.share ? null : config.weight, state: config.state };
}

/** DNS no longer names it. */
function dismiss(context: Context, key: string): void {
  const { state, timeMs } = context;
  const row = state.backends.get(key);
  if (row === undefined) return;
  const given = byHand(row);
  if (given.weight !== null || given.state !== 'enabled') {
    state.absentees.set(key, { ...given, sinceMs: timeMs });
    if (state.absentees.size > ABSENTEES_MAX_COUNT) state.absentees.deleteOldest();
  }
  removeBackend(context, key);
}

export function expireAbsentees({ state, timeMs }: Context): void {
  for (;;) {
    const key = state.absentees.oldestKey();
    if (key === undefined || timeMs - (state.absentees.get(key)?.sinceMs ?? 0) <= ABSENTEE_KEPT_MS) return;
    state.absentees.deleteOldest();
  }
}

/** The configuration of a pool has changed: backends go with their `discover`, and one that is configured by now is discovered no more. */
export function followPool(context: Context, name: string): void {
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

/** The backend is not in the document, so only its numbers can be changed. */
export function isDiscovered(state: ReadonlyState, key: string): boolean {
  return state.backends.get(key)?.discovered !== undefined;
}

function markPool({ changes }: Context, name: string): void {
  changes.config = true;
  changes.items.pools.add(name);
}
