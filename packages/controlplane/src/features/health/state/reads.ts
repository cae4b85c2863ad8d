/** Reads backend health and observer status from the replicated state. */
import type { BackendHealth } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { backendIds, servedNames } from '../../configuration/state/index.ts';
import type { Reach } from './commands.ts';
import { observersOf } from './observer-sets.ts';
import type { Observation } from './tables.ts';

export type HealthItem = Omit<BackendHealth, 'state' | 'avoidedHere'>;

/** Returns the stored health of all backends, in configuration order. */
export function readHealth(state: ReadonlyState): HealthItem[] {
  return servedNames(state, 'pools').flatMap((pool) => {
    const row = state.pools.get(pool);
    return row === undefined ? [] : backendIds(state, row).flatMap((id) => readBackendHealth(state, pool, id) ?? []);
  });
}

function readBackendHealth(state: ReadonlyState, pool: string, id: string): HealthItem | undefined {
  const key = backendKey(pool, id);
  const row = state.verdicts.get(key);
  if (row === undefined) return undefined;
  const observers = (state.observations.get(key) ?? []).map((observation) => observerItem(state, observation));
  const isChosen = state.derived.observerSets !== null && state.pools.get(pool)?.health.protocol !== 'none';
  const awaited = isChosen ? [...observersOf(state, key).difference(new Set(observers.map(({ node }) => node)))] : [];
  return {
    pool,
    backend: id,
    verdict: row.verdict,
    ...(row.failure !== undefined && { failure: row.failure }),
    since: row.sinceMs,
    reason: row.reason,
    holdUntilMs: row.holdUntilMs,
    flapCount: row.flapCount,
    ejectedUntilMs: row.ejectedUntilMs,
    observers,
    ...(awaited.length > 0 && { awaited }),
  };
}

function observerItem(state: ReadonlyState, observation: Observation): HealthItem['observers'][number] {
  const why = noVoteReason(state, observation.node);
  const { node, ok, atMs, latencyMs, detail, failure } = observation;
  return { node, ok, at: atMs, latencyMs, detail, ...(failure !== undefined && { failure }), counts: why === '', why };
}

/** Returns the reason why a node cannot vote on health, or '' if it can. */
export function noVoteReason(state: ReadonlyState, node: string): string {
  const member = state.members.get(node);
  if (member === undefined) return 'not a member';
  if (!member.alive) return 'not alive';
  if (state.drains.has(node)) return 'draining';
  const observer = state.observers.get(node);
  if (observer?.isolated === true) return 'isolated: alone in seeing most backends down';
  if (observer?.fresh !== true) return 'silent';
  return '';
}

/** Until a node's first summary, a suspicion from the time when the cluster was small still applies. */
export function storedReach(state: ReadonlyState, node: string): Reach {
  const row = state.observers.get(node);
  return row?.reach ?? { isSuspect: (row?.suspectSinceMs ?? 0) > 0, lostPoolCount: 0 };
}

/** Whether the node is an isolated observer. Such a node must take itself out of rotation. */
export function isIsolated(state: ReadonlyState, node: string): boolean {
  return state.observers.get(node)?.isolated === true;
}
