/**
 * Decides whether this node should receive traffic, and gives the reasons if not. The only state it keeps is whether
 * the startup conditions have been met once.
 */
import {
  DRAINING_REASON,
  type ReadyResponse,
  REMOVED_REASON,
  STALLED_REASON,
  STOPPING_REASON,
  WITNESS_REASON,
} from '@flotilla/shared';
import { forwardedAddresses, steeringOf } from '../features/configuration/state/index.ts';
import { isReturningMaster, observersOf } from '../features/health/state/index.ts';
import type { ReadonlyState } from '../state-machine/index.ts';

export const REMOVED = `${REMOVED_REASON}: stop this node. To add it again, move its data directory away and start it with FLOTILLA_JOIN=<API address of a member>`;

export interface ReadinessFacts {
  /** True once a linearizable read has succeeded since the start. */
  readonly caughtUp: boolean;
  /** The member table has this replica. A new replica adds itself just after it has caught up. */
  readonly isListed: boolean;
  /** The reasons why peers are unreachable. Used until the node has caught up. */
  readonly notFound: () => readonly string[];
  readonly listenerErrors: readonly string[];
  /** The probed backends that have no verdict yet, as `pool/backend`. */
  readonly unknownBackends: () => readonly string[];
  /** This node has an initial configuration to propose, and the cluster has none yet. */
  readonly awaitsConfig: boolean;
  readonly draining: boolean;
  readonly isolated: boolean;
  /** The reason why there is no quorum, or null if there is one. */
  readonly noQuorum: string | null;
  readonly readyWithoutQuorum: boolean;
  readonly stopping: boolean;
  /** The reason why this node's state cannot be trusted, or ''. */
  readonly quarantine: string;
  /** The full-disk message if the disk is full and a peer can serve instead, otherwise ''. */
  readonly fullDisk: string;
  /** The disk hangs, and a peer can serve instead. */
  readonly stalled: boolean;
  /** The node was removed from the cluster. This overrides the other reasons. */
  readonly removed: boolean;
  readonly witness: boolean;
}

export type ReadyView = Omit<ReadyResponse, 'operational' | 'load'>;

/** Reports an operational node without listeners as not ready, so that load balancers send it no clients. */
export function trafficView(view: ReadyView, listenerCount: number): ReadyResponse {
  const { ready: operational, configured } = view;
  if (!operational || listenerCount > 0) return { ...view, operational };
  return { ...view, operational, ready: false, reasons: [nothingToServe(configured)] };
}

export function nothingToServe(isConfigured: boolean): string {
  return isConfigured ? 'the configuration has no listeners' : 'the cluster has no configuration yet';
}

/** Counts the listeners, the DNS server and the forwarded addresses, since a node may serve only one of these. */
export function servicesCount(state: ReadonlyState | undefined): number {
  if (state === undefined) return 0;
  return state.listeners.size + Number(steeringOf(state).dns !== null) + forwardedAddresses(state).size;
}

export class Readiness {
  /** Set once all backends have had a verdict, so that a backend added later does not make the node unready. */
  #verdictsKnown = false;

  /** True once the node has caught up and all backends have had a verdict. */
  get hasBegun(): boolean {
    return this.#verdictsKnown;
  }

  reasons(facts: ReadinessFacts): string[] {
    if (facts.stopping) return [STOPPING_REASON];
    if (facts.removed) return [REMOVED];
    const { awaitsConfig } = facts;
    // Clients expect a ready node in the member list. After startup, a missing entry must not stop traffic.
    const caughtUp = facts.caughtUp && (facts.isListed || this.#verdictsKnown);
    // Scanning many backends is expensive, so skip it once all verdicts have been known.
    const unknown = this.#verdictsKnown || !caughtUp || awaitsConfig ? [] : facts.unknownBackends();
    if (caughtUp && !awaitsConfig && unknown.length === 0) this.#verdictsKnown = true;
    const reasons: string[] = facts.witness ? [WITNESS_REASON] : [];
    if (facts.stalled) reasons.push(STALLED_REASON);
    if (facts.quarantine !== '') reasons.push(facts.quarantine);
    if (facts.fullDisk !== '') reasons.push(facts.fullDisk);
    if (!caughtUp) reasons.push('not caught up with the cluster yet', ...facts.notFound());
    else if (awaitsConfig) reasons.push('waiting for the initial configuration');
    else if (!this.#verdictsKnown) reasons.push(`waiting for the first health checks: ${summary(unknown)}`);
    reasons.push(...facts.listenerErrors);
    if (facts.draining) reasons.push(DRAINING_REASON);
    if (facts.isolated) reasons.push('isolated: only this node sees most backends as down');
    if (facts.noQuorum !== null && !facts.readyWithoutQuorum) reasons.push(facts.noQuorum);
    return reasons;
  }
}

/** Backends that are probed but have no verdict, as `pool/backend`. A tie does not count, because it may never end. */
export function unknownBackends(state: ReadonlyState): string[] {
  const unknown: string[] = [];
  for (const [key, { verdict }] of state.verdicts.entries()) {
    // The checks of a returning master can take minutes, and routing already handles it safely.
    if (verdict !== 'unknown' || isReturningMaster(state, key)) continue;
    const results = state.observations.get(key);
    const voters = observersOf(state, key).values();
    if (results !== undefined && voters.every((voter) => results.some(({ node }) => node === voter))) continue;
    const pool = state.backends.get(key)?.pool;
    if (pool !== undefined && state.pools.get(pool)?.health.protocol !== 'none') unknown.push(key);
  }
  return unknown;
}

function summary(names: readonly string[]): string {
  const shown = names.slice(0, 3).join(', ');
  return names.length > 3 ? `${shown} and ${names.length - 3} more` : shown;
}
