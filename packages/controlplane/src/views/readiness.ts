/**
 * Whether this node should get traffic, and if not why not, in words. A pure question over what the parts say; the only
 * memory is what must have happened once since the start.
 */
import type { ReadyResponse } from '@flotilla/shared';
import { type ReadonlyState, steeringOf } from '../state-machine/index.ts';

export const REMOVED =
  'removed from the cluster: stop this node. To add it again, move its data directory away and start it with FLOTILLA_JOIN=<API address of a member>';

/** By which the other nodes know it, too. */
export const WITNESS_REASON = 'witness: it votes and carries no traffic';

export interface ReadinessFacts {
  /** Linearizable once since the start. */
  readonly caughtUp: boolean;
  /** Why the other members are not found, while it has not caught up. */
  readonly notFound: () => readonly string[];
  readonly listenerFaults: readonly string[];
  /** Probed pools whose backends have no verdict yet, as `pool/backend`. */
  readonly unknownBackends: () => readonly string[];
  /** This node brings a first configuration and the cluster has none yet. */
  readonly awaitsConfig: boolean;
  readonly draining: boolean;
  readonly isolated: boolean;
  /** Null where there is a quorum. */
  readonly noQuorum: string | null;
  readonly readyWithoutQuorum: boolean;
  readonly stopping: boolean;
  /** Why its state must not be believed; '' where it may. */
  readonly quarantine: string;
  /** What it waits for whose disk is full, where another node serves better; '' otherwise. */
  readonly fullDisk: string;
  /** From the cluster: nothing else matters then. */
  readonly removed: boolean;
  readonly witness: boolean;
}

export type ReadyView = Omit<ReadyResponse, 'operational' | 'load'>;

/** A node may be in order and still have no port to which anybody could connect: who sends clients must not choose it. */
export function trafficView(view: ReadyView, listenerCount: number): ReadyResponse {
  const { ready: operational, configured } = view;
  if (!operational || listenerCount > 0) return { ...view, operational };
  return { ...view, operational, ready: false, reasons: [nothingToServe(configured)] };
}

export function nothingToServe(isConfigured: boolean): string {
  return isConfigured ? 'the configuration has no listeners' : 'the cluster has no configuration yet';
}

/** A node may be there for DNS alone. */
export function servicesCount(state: ReadonlyState | undefined): number {
  return state === undefined ? 0 : state.listeners.size + Number(steeringOf(state).dns !== null);
}

export class Readiness {
  /** First verdicts were known once: a backend that is added later must not take the whole node out. */
  #verdictsKnown = false;

  /** It has caught up and knew all first verdicts once since the start. */
  get hasBegun(): boolean {
    return this.#verdictsKnown;
  }

  reasons(facts: ReadinessFacts): string[] {
    if (facts.stopping) return ['stopping'];
    if (facts.removed) return [REMOVED];
    const { caughtUp, awaitsConfig } = facts;
    // Looked at until it was seen once: with many backends this is the costly part.
    const unknown = this.#verdictsKnown || !caughtUp || awaitsConfig ? [] : facts.unknownBackends();
    if (caughtUp && !awaitsConfig && unknown.length === 0) this.#verdictsKnown = true;
    const reasons: string[] = facts.witness ? [WITNESS_REASON] : [];
    if (facts.quarantine !== '') reasons.push(facts.quarantine);
    if (facts.fullDisk !== '') reasons.push(facts.fullDisk);
    if (!caughtUp) reasons.push('not caught up with the cluster yet', ...facts.notFound());
    else if (awaitsConfig) reasons.push('waiting for the initial configuration');
    else if (!this.#verdictsKnown) reasons.push(`waiting for the first health checks: ${summary(unknown)}`);
    reasons.push(...facts.listenerFaults);
    if (facts.draining) reasons.push('draining');
    if (facts.isolated) reasons.push('isolated: only this node sees most backends as down');
    if (facts.noQuorum !== null && !facts.readyWithoutQuorum) reasons.push(facts.noQuorum);
    return reasons;
  }
}

/** Backends that are probed but have no verdict, as `pool/backend`. */
export function unknownBackends(state: ReadonlyState): string[] {
  const unknown: string[] = [];
  for (const [key, { verdict }] of state.verdicts.entries()) {
    if (verdict !== 'unknown') continue;
    const pool = state.backends.get(key)?.pool;
    if (pool !== undefined && state.pools.get(pool)?.health.protocol !== 'none') unknown.push(key);
  }
  return unknown;
}

function summary(names: readonly string[]): string {
  const shown = names.slice(0, 3).join(', ');
  return names.length > 3 ? `${shown} and ${names.length - 3} more` : shown;
}
