/**
 * The leader's task for the reports of nodes that are down or cannot read their source. If another node reads the same
 * source, the whole report is withdrawn. Otherwise its routes stay, and an endpoint stays only while nothing suggests
 * that its address has a new owner. It drains while its pool has a confirmed one.
 * A node that recovers submits its resources again.
 */
import { isDeepStrictEqual } from 'node:util';
import { isInService } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { markAdmitted } from '../../host/admitted.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { discoveredId, readBackend } from '../configuration/state/index.ts';
import { BATCH_MAX_COUNT } from './limits.ts';
import { endpointClaims, endpointsOf, hasOrigin, isCurrent, nodeReports } from './node-reports.ts';
import { REMOVAL_ORDER } from './pending-changes.ts';
import { REPLACED, type Source, type Submission } from './state/commands.ts';
import { isSameSource, readSubmissions } from './state/reads.ts';
import { sourceKey, sourceOf } from './state/reports.ts';
import type { ResourceKey } from './state/resources.ts';

/** Proposes at most one batch, so that the next round decides from the state at that time. */
export async function withdrawStaleReports(host: ClusterHost, log: Logger): Promise<void> {
  const { state } = host;
  const { current = [], stale = [] } = Object.groupBy(nodeReports(state), (report) =>
    isCurrent(state, report) ? 'current' : 'stale',
  );
  for (const report of stale) {
    const source = sourceOf(report);
    const isSuperseded = current.some((other) => hasOrigin(other, report.listing?.origin));
    const remove = isSuperseded ? keysForRemoval(state, source).slice(0, BATCH_MAX_COUNT) : [];
    const put = isSuperseded ? [] : prunedEndpoints(state, source, current).slice(0, BATCH_MAX_COUNT);
    if (put.length + remove.length === 0) continue;
    await host.proposeOwn(markAdmitted({ type: 'provider.update', ...source, put, remove }));
    return log.info({ provider: source.provider, member: source.node }, 'withdrew resources of an outdated report');
  }
}

/** Each resource comes before those that it refers to. */
export function keysForRemoval(state: ReadonlyState, source: Source): ResourceKey[] {
  return readSubmissions(state, source).toSorted(
    (a, b) => REMOVAL_ORDER.indexOf(a.kind) - REMOVAL_ORDER.indexOf(b.kind),
  );
}

/** Returns the lists of `source` that change, because an endpoint is replaced or no check vouches for it. */
function prunedEndpoints(state: ReadonlyState, source: Source, current: readonly Source[]): Submission[] {
  const pools = [...state.endpoints.keys()];
  const keys = new Set(current.map(sourceKey));
  const claims = pools.flatMap((pool) => endpointClaims(state, pool)).filter((claim) => keys.has(sourceKey(claim)));
  const reported = new Set(claims.flatMap(endpointsOf).map(({ address }) => address));
  return pools.flatMap((name): Submission[] => {
    const claim = endpointClaims(state, name).find((other) => isSameSource(other, source));
    if (claim === undefined) return [];
    const before = endpointsOf(claim);
    const isReplaced = endpointClaims(state, name)
      .filter((other) => keys.has(sourceKey(other)))
      .flatMap(endpointsOf)
      .some(({ address }) => isUsable(state, name, address));
    const kept = before.filter(({ address }) => !reported.has(address) && passesChecks(state, name, address));
    // Removing a replaced endpoint would end its sticky sessions and kernel connections whenever its node restarts.
    const wanted = isReplaced ? ('terminating' as const) : ('ready' as const);
    const isForced = isReplaced || claim.fingerprint === REPLACED;
    const value = isForced ? kept.map((endpoint) => ({ ...endpoint, state: wanted })) : kept;
    // Without its fingerprint, the provider submits the resource again.
    return isDeepStrictEqual(value, before)
      ? []
      : [{ kind: 'endpoints', name, object: claim.object, value, fingerprint: isReplaced ? REPLACED : '' }];
  });
}

function passesChecks(state: ReadonlyState, pool: string, address: string): boolean {
  if (state.pools.get(pool)?.health.protocol === 'none') return false;
  return state.verdicts.get(backendKey(pool, discoveredId(address) ?? ''))?.verdict !== 'down';
}

function isUsable(state: ReadonlyState, pool: string, address: string): boolean {
  const id = discoveredId(address) ?? '';
  const backend = readBackend(state, pool, id);
  return backend !== undefined && isInService(backend) && state.verdicts.get(backendKey(pool, id))?.verdict === 'up';
}
