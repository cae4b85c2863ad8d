/** Identifies what a health check examines, so that results of one check never count for another. */
import { hash32, LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { PoolRow } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';

export const hasStrictObservations = (state: ReadonlyState): boolean =>
  clusterLevel(state) >= LEVEL_OF.strictObservations;

/** Leaves out timing and thresholds. Certificates and secrets appear only by name, so a renewal changes nothing. */
export function checkText({ health, upstream }: PoolRow): string {
  if (health.protocol === 'none') return '';
  const request = { ...health, intervalMs: 0, timeoutMs: 0, healthyAfter: 0, unhealthyAfter: 0, observers: '' };
  const tls = health.tls ? upstream.tls : null;
  return JSON.stringify([request, upstream.protocol, tls, health.proxyProtocol ? upstream.proxyProtocol : 'none']);
}

/** A hash of a backend's check, address and last return to service, or 0 if the backend does not exist. */
export function checkId(state: ReadonlyState, key: string): number {
  const backend = state.backends.get(key);
  const pool = state.pools.get(backend?.pool ?? '');
  if (backend === undefined || pool === undefined) return 0;
  const { address, healthPort = '' } = backend.config;
  return hash32(`${address} ${healthPort} ${checkText(pool)}${state.verdicts.get(key)?.returnIndex ?? ''}`, 0) >>> 0;
}
