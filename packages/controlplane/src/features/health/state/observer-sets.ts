/**
 * Chooses the observers of each backend and machine in a cluster of more than five members.
 *
 * Keys are hashed into shards, and each shard ranks the eligible nodes by rendezvous hashing. A node that comes or goes
 * therefore changes one observer of its own shards only, and the ranking does not grow with the number of backends.
 * The choice decides which observations are stored, so changing it needs a feature level.
 */
import { combine32, hash32, isSocketAddress, LEVEL_OF } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import type { ObserverSets } from '../../../state/derived.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { servedVoter } from './verdict-rule.ts';

export const OBSERVERS_MAX_COUNT = 5;
/** Less than a majority, so that the network of one zone cannot decide a verdict. */
const PER_ZONE_COUNT = 2;
const SHARDS_COUNT = 1_024;
/** A large cluster commits as many observer heartbeats per second as a cluster of this size. */
const HEARTBEAT_NODES_COUNT = 3;

interface Candidate {
  readonly id: string;
  readonly zone: string | undefined;
  readonly hash: number;
}

function isLarge(state: ReadonlyState): boolean {
  return state.members.size > OBSERVERS_MAX_COUNT && clusterLevel(state) >= LEVEL_OF.observerSets;
}

/** The factor for the interval and timeout of observer heartbeats. Dead nodes are detected by the leader instead. */
export function heartbeatScale(state: ReadonlyState): number {
  return isLarge(state) ? Math.ceil(state.members.size / HEARTBEAT_NODES_COUNT) : 1;
}

/**
 * Call this when a result has changed to `ok`. The observers that have not reported the same get the interval and timeout
 * of a small cluster for their next heartbeat, so that nodes which cannot report do not block a verdict for minutes.
 */
export function requestHeartbeats({ state, timeMs }: Context, key: string, ok: boolean): void {
  const results: readonly { node: string; ok: boolean }[] =
    state.observations.get(key) ?? state.machines.get(key)?.observations ?? [];
  for (const node of observersOf(state, key)) {
    const row = state.observers.get(node);
    if (row?.heartbeatScale === undefined || results.some((each) => each.node === node && each.ok === ok)) continue;
    const { heartbeatScale: _scale, ...rest } = row;
    state.observers.set(node, { ...rest, heardMs: timeMs });
  }
}

/** Returns the current object if the choice is unchanged. `voters` must be sorted. */
export function nextObserverSets(state: ReadonlyState, voters: ReadonlySet<string>): ObserverSets | null {
  if (!isLarge(state)) return null;
  const candidates = Array.from(voters, (id) => ({ id, zone: state.members.get(id)?.zone, hash: hash32(id, 0) }));
  const signature = JSON.stringify(candidates);
  if (state.derived.observerSets?.signature === signature) return state.derived.observerSets;
  const shards = new Map<number, ReadonlySet<string>>();
  const ofShard = (shard: number): ReadonlySet<string> => choose(candidates, shard);
  return { signature, of: (key) => shards.getOrInsertComputed((hash32(key, 0) >>> 0) % SHARDS_COUNT, ofShard) };
}

function choose(candidates: readonly Candidate[], shard: number): Set<string> {
  const ranked = candidates
    .map(({ id, zone, hash }) => ({ id, zone, score: combine32(hash, shard) >>> 2 }))
    .sort((a, b) => b.score - a.score);
  const chosen = new Set<string>();
  const counts = new Map<string | undefined, number>();
  // The limit per zone rises only if the other zones have too few nodes.
  for (let limit = PER_ZONE_COUNT; limit <= OBSERVERS_MAX_COUNT; limit++) {
    for (const { id, zone } of ranked) {
      const count = counts.get(zone) ?? 0;
      if (chosen.has(id) || (zone !== undefined && count >= limit)) continue;
      counts.set(zone, count + 1);
      if (chosen.add(id).size === OBSERVERS_MAX_COUNT) return chosen;
    }
  }
  return chosen;
}

/**
 * Null if every node observes the backend: in a small cluster, for a Unix socket, which differs on each node, and with
 * the policies `any` and `all`, under which the result of any single node can decide.
 */
export function chosenFor(state: ReadonlyState, key: string): ReadonlySet<string> | null {
  const sets = state.derived.observerSets;
  if (sets === null) return null;
  const backend = state.backends.get(key);
  if (backend === undefined) return sets.of(key);
  const isMajority = state.pools.get(backend.pool)?.health.observers === 'majority';
  return isMajority && !isSocketAddress(backend.config.address) ? sets.of(key) : null;
}

/** The nodes whose results decide about a backend (`pool/id`) or a machine. */
export function observersOf(state: ReadonlyState, key: string): ReadonlySet<string> {
  return chosenFor(state, key) ?? state.derived.voters;
}

/** Whether the observers know that a backend is only busy, so that a timeout of its check is no failure. */
export function isOnlyBusy(state: ReadonlyState, key: string): boolean {
  return servedVoter(state.observations.get(key) ?? [], observersOf(state, key)) !== undefined;
}

/** Whether the state stores the node's results for a backend or machine. */
export function observes(state: ReadonlyState, node: string, key: string): boolean {
  return chosenFor(state, key)?.has(node) ?? true;
}
