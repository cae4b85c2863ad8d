/** Lists the backends that this node avoids or limits, for the API and the metrics. */
import {
  type AffectedBackend,
  AVOID_REASONS,
  CONDITION,
  CONDITION_LENGTH,
  type ConditionTable,
  type Fallback,
  failsOpen,
  gradeBackend,
  isObject,
  poolFallback,
} from '@flotilla/shared';
import { type Family, family } from '../../metrics/exposition.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from '../configuration/state/index.ts';
import { backendFacts } from '../health/state/index.ts';
import type { AdaptiveBackend } from './adaptive-pools.ts';
import { conditionOf } from './condition.ts';

export function findAffected(
  table: ConditionTable,
  backends: Iterable<AdaptiveBackend>,
  nowMs: number,
): AffectedBackend[] {
  const found: AffectedBackend[] = [];
  for (const backend of backends) {
    // A calm backend costs only these two reads, and not the hash that identifies the owner of its slot.
    const start = backend.slot * CONDITION_LENGTH;
    const isOverloaded = (table.values[start + CONDITION.overloadedUntilMs] as number) > nowMs;
    if (table.values[start + CONDITION.avoided] === 0 && !isOverloaded) continue;
    const values = table.of(backend.pool, backend);
    if (values === null) continue;
    const { avoided, limit } = conditionOf(values, nowMs);
    if (avoided === null && limit === null) continue;
    const badAgoMs = avoided === null ? null : badAgoMsOf(values, nowMs);
    found.push({ pool: backend.pool, backend: backend.id, avoided, badAgoMs, limit });
  }
  return found;
}

/** Whether a backend can get requests. One that is down does only while its pool fails open. */
export function isInUse(state: ReadonlyState, { pool, backend }: Pick<AffectedBackend, 'pool' | 'backend'>): boolean {
  const factsOf = (id: string) => backendFacts(state, backendKey(pool, id));
  const serves = (fallback: Fallback): boolean => gradeBackend(factsOf(backend), fallback).keepsSessions;
  const row = state.pools.get(pool);
  if (row === undefined) return false;
  return serves('none') || serves(poolFallback(backendIds(state, row).map(factsOf), failsOpen(row)));
}

function badAgoMsOf(values: Float64Array, nowMs: number): number | null {
  const isLatestBad = values[CONDITION.passedCount] === 0;
  return isLatestBad ? Math.max(0, Math.round(nowMs - (values[CONDITION.lastBadMs] as number))) : null;
}

/** Validates the list in a peer's response. */
export function isAffectedList(list: unknown = []): boolean {
  const isItem = (item: unknown): boolean =>
    isObject(item) &&
    [item['pool'], item['backend']].every((name) => typeof name === 'string') &&
    [null, ...AVOID_REASONS].some((reason) => reason === item['avoided']) &&
    [item['badAgoMs'], item['limit']].every((value) => value === null || Number.isSafeInteger(value));
  return Array.isArray(list) && list.every(isItem);
}

export function affectedFamilies(affected: readonly AffectedBackend[]): Family[] {
  return [
    family(
      'gauge',
      'flotilla_backend_avoided',
      '1 while this node sends a backend only trial requests, because it serves worse than its peers.',
      affected.flatMap(({ pool, backend, avoided }) =>
        avoided === null ? [] : [[{ pool, backend, reason: avoided }, 1]],
      ),
    ),
    family(
      'gauge',
      'flotilla_backend_overload_limit',
      'While a backend has no free worker: the number of pending requests above which this node queues.',
      affected.flatMap(({ pool, backend, limit }) => (limit === null ? [] : [[{ pool, backend }, limit]])),
    ),
  ];
}
