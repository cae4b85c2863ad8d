/**
 * Finds the pools that one node cannot reach although others can. The verdicts hide this: they follow the majority, so that node keeps
 * sending requests that fail. It is narrower than isolation (voting.ts), which needs most backends of all pools and takes a node out
 * of service; this only decides which node should hold virtual addresses.
 */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../../../state/feature-level.ts';
import { ISOLATION_DELAY_MAX_MS, ISOLATION_DELAY_MIN_MS, ISOLATION_SLACK_MS } from '../../../state/limits.ts';
import type { PoolRow } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { backendIds } from '../../configuration/state/index.ts';

export function lostPoolCount(state: ReadonlyState, node: string): number {
  if (clusterLevel(state) < LEVEL_OF.lostPools) return 0;
  const reported = state.observers.get(node)?.reach?.lostPoolCount;
  return reported ?? (state.derived.observerSets === null ? observedLossCount(state, node) : 0);
}

/** Counts the pools that a node cannot reach, from its stored check results. Only a small cluster stores them all. */
export function observedLossCount(state: ReadonlyState, node: string): number {
  // Every plan of the addresses calls this, so it must not scan all pools.
  const pools = new Set(
    [...state.derived.contested].map((key) => state.pools.get(state.backends.get(key)?.pool ?? '')),
  );
  return [...pools].filter((pool) => pool !== undefined && hasLost(state, node, pool)).length;
}

/**
 * Returns true if the node's checks fail for every backend that is in service, while another node's checks pass for at
 * least one, and both have lasted for longer than checks at different moments explain.
 */
function hasLost(state: ReadonlyState, node: string, pool: PoolRow): boolean {
  const { protocol, intervalMs, timeoutMs } = pool.health;
  if (protocol === 'none') return false;
  // If a backend has failed or recovered before this time, all nodes that reach it have noticed.
  const settledMs = state.meta.logTimeMs - detectionLagMs(intervalMs + timeoutMs);
  const allowsForRecovery = clusterLevel(state) >= LEVEL_OF.recoveryLag;
  let isDisputed = false;
  for (const id of backendIds(state, pool)) {
    const key = backendKey(pool.name, id);
    if (state.verdicts.get(key)?.verdict !== 'up' || state.backends.get(key)?.config.state !== 'enabled') continue;
    const observations = state.observations.get(key) ?? [];
    const own = observations.find((observation) => observation.node === node);
    if (own === undefined || own.ok || own.isRecovering === true || own.sinceMs > settledMs) return false;
    // A backend that has only just recovered neither proves a loss nor ends one.
    isDisputed ||= observations.some(({ ok, sinceMs }) => ok && (sinceMs <= settledMs || !allowsForRecovery));
  }
  return isDisputed;
}

/** How much later another node may notice a change. `checkMs` is the interval plus the timeout of the check. */
export function detectionLagMs(checkMs: number): number {
  return Math.min(Math.max(checkMs + ISOLATION_SLACK_MS, ISOLATION_DELAY_MIN_MS), ISOLATION_DELAY_MAX_MS);
}
