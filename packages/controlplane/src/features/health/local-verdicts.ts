/**
 * Decides which backends this node uses. The cluster's verdict applies while the observers reach a decision and can
 * commit it. Otherwise, and always for a Unix socket, the node's own check applies in both directions.
 */
import {
  awaitsCheck,
  type DownVerdict,
  downVerdict,
  isHealthy,
  isInService,
  isSocketAddress,
  type RoutedVerdict,
} from '@flotilla/shared';
import { backendKey, type PoolRow, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from '../configuration/state/index.ts';
import { hasForeignObservers } from './bridge-addresses.ts';
import type { Prober } from './prober.ts';
import { servedVerdict } from './state/backend-facts.ts';
import { lostBackends } from './state/machines.ts';
import { isOnlyBusy, observersOf } from './state/observer-sets.ts';
import type { VerdictRow } from './state/tables.ts';
import { decide, tally } from './state/verdict-rule.ts';

export interface LocalFacts {
  readonly state: ReadonlyState;
  /** True if the verdicts may be outdated, because the cluster cannot commit or has only just recovered. */
  readonly isAlone: boolean;
  /** The results of this node's own checks. */
  readonly checks: Pick<Prober, 'opinion' | 'isKnownDown' | 'joining'>;
  /** Whether this node reaches the machine of a provided endpoint, if it knows. */
  readonly reachesMachine: (machine: string) => boolean | undefined;
  readonly isEjectedHere: (key: string) => boolean;
}

export interface LocalVerdict {
  readonly id: string;
  /** The verdict in the routing snapshot. */
  readonly routed: RoutedVerdict;
  /** `held` is a hold-down of a backend whose checks pass. */
  readonly here: RoutedVerdict | 'held';
  /** True if the backend's state and weight allow new requests. */
  readonly isEnabled: boolean;
}

export const isUsable = (verdict: LocalVerdict['here']): boolean => verdict !== 'held' && isHealthy(verdict);
export const isDown = (verdict: LocalVerdict['here']): verdict is DownVerdict =>
  verdict === 'down' || verdict === 'busy';

export function localVerdicts(facts: LocalFacts, pool: PoolRow): LocalVerdict[] {
  const { state, checks } = facts;
  const verdicts: LocalVerdict[] = [];
  const lost = new Set(state.machines.size === 0 ? [] : lostBackends(state, pool.name, (name) => isDead(facts, name)));
  for (const id of backendIds(state, pool)) {
    const key = backendKey(pool.name, id);
    const config = state.backends.get(key)?.config;
    const row = state.verdicts.get(key);
    if (config === undefined || row === undefined) continue;
    const isSocket = isSocketAddress(config.address);
    const own = ownVerdict(facts, pool.name, id);
    const routed = servedVerdict(row, pool.health, isSocket);
    const result = isSocket
      ? socketVerdict(facts, pool, id)
      : checkedVerdict(facts, pool, { key, row, own, isLost: lost.has(id) });
    const checked = own === undefined && awaitsCheck(routed) && isUsable(result) ? routed : result;
    verdicts.push({
      id,
      routed,
      here: isUsable(checked) && facts.isEjectedHere(key) ? 'ejected' : checked,
      isEnabled: isInService(config),
    });
  }
  const works = ({ id, here, isEnabled }: LocalVerdict): boolean =>
    isEnabled && isUsable(here) && checks.opinion(pool.name, id)?.ok !== false;
  if (verdicts.some(works)) return verdicts;
  // A node that reaches neither its peers nor any backend has probably lost its own network. It keeps the cluster's
  // verdicts, so that it serves as soon as the network returns. A backend that has responded with a failure stays down.
  if (facts.isAlone && verdicts.every(({ here, isEnabled }) => !isEnabled || isDown(here)))
    return verdicts.map((item) =>
      isUsable(item.routed) && checks.opinion(pool.name, item.id)?.isUnreachable
        ? { ...item, here: item.routed }
        : item,
    );
  // A backend that is unreliable but passes its checks is better than none, as is a socket that is up on another node.
  const isPromising = ({ here, routed }: LocalVerdict): boolean =>
    here === 'held' || here === 'ejected' || (here !== 'unproven' && awaitsCheck(here) && isUsable(routed));
  return verdicts.map((item) => (item.isEnabled && isPromising(item) ? { ...item, here: 'up' } : item));
}

/** Whether a backend was last known to be down. For a Unix socket, the node's own earlier result also counts. */
export function wasDown(state: ReadonlyState, key: string, nodeId: string, hadFailed: boolean): boolean {
  if (state.verdicts.get(key)?.probe === 'down') return true;
  if (!isSocketAddress(state.backends.get(key)?.config.address ?? '')) return false;
  return hadFailed || (state.observations.get(key) ?? []).some(({ node, ok }) => node === nodeId && !ok);
}

/** Whether a TCP backend is up in a large cluster, in which nodes take over its checks from each other. */
export function wasUp(state: ReadonlyState, key: string): boolean {
  if (state.derived.observerSets === null || state.verdicts.get(key)?.probe !== 'up') return false;
  return !isSocketAddress(state.backends.get(key)?.config.address ?? '');
}

/** Whether a TCP backend is in a pool without any backend that is up. */
export function isInDeadPool(state: ReadonlyState, pool: string, id: string): boolean {
  const row = state.pools.get(pool);
  if (row === undefined || isSocketAddress(state.backends.get(backendKey(pool, id))?.config.address ?? ''))
    return false;
  return backendIds(state, row).every((each) => state.verdicts.get(backendKey(pool, each))?.probe !== 'up');
}

type OwnVerdict = 'up' | DownVerdict | undefined;

function ownVerdict({ state, isAlone, checks }: LocalFacts, pool: string, id: string): OwnVerdict {
  const { ok, isLate, failure } = checks.opinion(pool, id) ?? {};
  if (ok === undefined) return undefined;
  // Without a quorum, the node that has reported the backend as busy could not withdraw that.
  const isExcused = !ok && !isAlone && isLate === true && isOnlyBusy(state, backendKey(pool, id));
  return ok || isExcused ? 'up' : downVerdict(failure);
}

function socketVerdict(facts: LocalFacts, { name: pool, health }: PoolRow, id: string): LocalVerdict['here'] {
  const { checks } = facts;
  if (health.role !== undefined) return ownVerdict(facts, pool, id) ?? 'unproven';
  // A pass on another node makes the verdict `up`, but that node has checked a different server.
  return ownVerdict(facts, pool, id) ?? checks.joining(pool, id) ?? (checks.isKnownDown(pool, id) ? 'down' : 'up');
}

/** A machine that has never been up does not count as dead, because a firewall may be dropping the probes. */
function isDead({ state, isAlone, reachesMachine }: LocalFacts, machine: string): boolean {
  const row = state.machines.get(machine);
  if (row === undefined || row.verdict === 'unknown') return false;
  const isUp = row.verdict === 'up';
  const voters = observersOf(state, machine);
  const support = row.observations.filter(({ node, ok }) => voters.has(node) && ok === isUp);
  const isDecided = !isAlone && 2 * support.length > voters.size;
  return !(isDecided ? isUp : (reachesMachine(machine) ?? isUp));
}

function checkedVerdict(
  { state, isAlone }: LocalFacts,
  { health }: PoolRow,
  { key, row, own, isLost }: { key: string; row: VerdictRow; own: OwnVerdict; isLost: boolean },
): LocalVerdict['here'] {
  if (isLost) return 'down';
  let result = row.probe === 'down' ? downVerdict(row.failure) : row.probe;
  if (own !== undefined && result !== own) {
    const voters = observersOf(state, key);
    const isDecided = !isAlone && decide(health.observers, tally(state.observations.get(key) ?? [], voters)) !== null;
    if (!isDecided || hasForeignObservers(state, key)) result = own;
  }
  // Log time stands still without a quorum, so the cluster's hold-downs and ejections would never end.
  if (result !== 'up' || isAlone) return result;
  const { logTimeMs } = state.meta;
  if (row.holdUntilMs > logTimeMs && health.protocol !== 'none') return 'held';
  return row.ejectedUntilMs > logTimeMs ? 'ejected' : 'up';
}
