/**
 * Decides which backends of an adaptive pool this node avoids. A backend is compared with the others of its priority, so
 * nobody is blamed for what all have in common, and avoidance never sends traffic to a backup.
 */
import { type AvoidReason, type BackendEvent } from '@flotilla/shared';
import {
  badCountOf,
  compareWithPeers,
  type Evidence,
  isDoubtful,
  isWorthLeaving,
  recentRatio,
  trailingOnes,
} from '../balancing/peer-comparison.ts';
import type { PoolProfile } from '../balancing/pool-profile.ts';
import type { Backend, Pool } from './table.ts';

/** A comparison reads the records of at most this many peers. */
const PEERS_MAX_COUNT = 16;
/** While requests wait for the other backends, those count as failing this share, so only a worse backend stays out. */
const OVERLOADED_RATIO = 0.4;
/** After this many failures in a row, the next one counts as certain. */
const CERTAIN_COUNT = 3;

export interface AvoidanceHost {
  readonly pool: Pool;
  readonly profile: PoolProfile;
  /** True if requests have to wait long for the backends that are not avoided. */
  readonly isOverloaded: boolean;
  report(event: BackendEvent): void;
}

interface Fault extends Evidence {
  readonly reason: AvoidReason;
}

/** Returns why a backend that is not avoided yet should be, or null. */
export function findFault(host: AvoidanceHost, backend: Backend, reason: AvoidReason, nowMs: number): Fault | null {
  const { record } = backend.runtime;
  const own = record.history(reason);
  if (record.isAvoided || !isDoubtful(own)) return null;
  if (reason === 'slow' && !record.isLatenessLasting(nowMs)) return null;
  const peers = peersOf(host.pool, backend);
  const histories = peers.map(({ runtime }) => runtime.record.history(reason));
  const evidence = compareWithPeers(own, histories, host.profile.background(reason, badCountOf(own), nowMs));
  return evidence !== null && arePeersBetter(host, backend, reason, peers) ? { ...evidence, reason } : null;
}

export function avoidIfWorse(host: AvoidanceHost, backend: Backend, reason: AvoidReason, nowMs: number): void {
  const fault = findFault(host, backend, reason, nowMs);
  if (fault === null) return;
  backend.runtime.record.avoid(reason, nowMs);
  host.report({ pool: backend.pool, backend: backend.id, event: 'avoided', ...fault });
}

/** Ends an avoidance that no longer helps, because the peers have got worse, or too few of them are left. */
export function reviewAvoidance(host: AvoidanceHost, backend: Backend, nowMs: number): void {
  const { record } = backend.runtime;
  const reason = record.avoidReason(nowMs);
  if (reason === null || arePeersBetter(host, backend, reason, peersOf(host.pool, backend))) return;
  record.pardon();
  host.report({ pool: backend.pool, backend: backend.id, event: 'pardoned' });
}

/** Both kinds of bad attempts count against the peers, because the traffic of an avoided backend can overload them. */
function arePeersBetter(
  host: AvoidanceHost,
  backend: Backend,
  reason: AvoidReason,
  peers: readonly Backend[],
): boolean {
  // In an overload, the limit of a slow backend gives it as much as it can serve.
  if (reason === 'slow' && host.isOverloaded) return false;
  const own = backend.runtime.record.history(reason);
  const ratioOf = (kind: AvoidReason): number => recentRatio(peers.map(({ runtime }) => runtime.record.history(kind)));
  // A late response is still better than a certain failure.
  const alwaysFails = reason === 'errors' && trailingOnes(own.bits) >= CERTAIN_COUNT;
  const delayRatio = alwaysFails ? 0 : Math.max(ratioOf('slow'), host.isOverloaded ? OVERLOADED_RATIO : 0);
  if (!isWorthLeaving(own, Math.max(ratioOf('errors'), delayRatio))) return false;
  const others = host.pool.equalsOf(backend).filter(({ runtime }) => runtime !== backend.runtime);
  const avoidedCount = others.filter(({ runtime }) => runtime.record.isAvoided).length + 1;
  return 2 * avoidedCount <= others.length + 1;
}

/** Returns an even sample of the other backends that get their share. */
function peersOf(pool: Pool, backend: Backend): Backend[] {
  const equals = pool.equalsOf(backend);
  const step = Math.ceil(equals.length / PEERS_MAX_COUNT);
  const peers: Backend[] = [];
  for (let index = backend.slot % step; index < equals.length; index += step) {
    const peer = equals[index] as Backend;
    if (peer.runtime !== backend.runtime && !peer.runtime.record.isAvoided) peers.push(peer);
  }
  return peers;
}
