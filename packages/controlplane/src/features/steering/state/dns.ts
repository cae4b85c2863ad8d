/** What DNS needs of the state: one serial for all nodes, and the time for which resolvers keep what they were told. */
import type { ChangeSet } from '../../../state/change-set.ts';
import { DNS_MARGIN_MS, WITHDRAWAL_MARGIN_MS } from '../../../state/limits.ts';
import { readSettings, steeringOf } from '../../configuration/state/reads.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';

const ROW = 'dns';
const SERIALS = 2 ** 32;

/** To be called after each command. Between two changes all answers are the same, and so is the serial. */
export function followSerial(state: State, changes: ChangeSet): void {
  const changed = changes.takeTouched();
  if (!changed || steeringOf(state).dns === null) return;
  const before = state.serials.get(ROW)?.value ?? 0;
  // As is the custom, it begins with the time, so that it also grows where a cluster is built anew.
  state.serials.set(ROW, { value: Math.max(before + 1, Math.floor(state.meta.logTimeMs / 1_000)) });
}

export function dnsSerial(state: ReadonlyState): number {
  return (state.serials.get(ROW)?.value ?? 0) % SERIALS;
}

/** How long clients can still be sent to a node that has just left the answers; 0: no name has the addresses of nodes. */
export function resolversKeepMs(state: ReadonlyState): number {
  const zones = steeringOf(state).dns?.zones ?? [];
  const kept = zones.filter(({ records }) => records.some(({ nodes }) => nodes));
  return kept.length === 0 ? 0 : Math.max(...kept.map(({ ttlSeconds }) => ttlSeconds)) * 1_000 + DNS_MARGIN_MS;
}

/** How long routers can still send clients to a node that drains. */
export function routersKeepMs(state: ReadonlyState): number {
  const { bgp } = steeringOf(state);
  return bgp === null ? 0 : bgp.gracefulShutdownMs + WITHDRAWAL_MARGIN_MS;
}

/** Time from the start of a drain to the first connection that is closed, where nobody asks for another one. */
export function propagationMs(state: ReadonlyState): number {
  return Math.max(readSettings(state).drainPropagationMs, resolversKeepMs(state), routersKeepMs(state));
}
