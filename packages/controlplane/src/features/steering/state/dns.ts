/**
 * The DNS values derived from the replicated state: the cluster-wide SOA serial, and how long resolvers and routers
 * keep sending clients to a node.
 */
import type { ChangeSet } from '../../../state/change-set.ts';
import { DNS_MARGIN_MS, WITHDRAWAL_MARGIN_MS } from '../../../state/limits.ts';
import { readSettings, steeringOf } from '../../configuration/state/reads.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';

const ROW = 'dns';
const SERIALS = 2 ** 32;

/**
 * Increments the serial if the command may have changed DNS answers, so that equal serials imply equal answers. Must be
 * called after each command.
 */
export function updateSerial(state: State, changes: ChangeSet): void {
  const changed = changes.takeTouched();
  if (!changed || steeringOf(state).dns === null) return;
  const before = state.serials.get(ROW)?.value ?? 0;
  // By convention the serial is at least the Unix time, so it also increases if the cluster is rebuilt.
  state.serials.set(ROW, { value: Math.max(before + 1, Math.floor(state.meta.logTimeMs / 1_000)) });
}

export function dnsSerial(state: ReadonlyState): number {
  return (state.serials.get(ROW)?.value ?? 0) % SERIALS;
}

/**
 * How long resolvers may still send clients to a node after its removal from DNS answers. Returns 0 if no record points
 * to nodes.
 */
export function dnsPropagationMs(state: ReadonlyState): number {
  const zones = steeringOf(state).dns?.zones ?? [];
  const nodeZones = zones.filter(({ records }) => records.some(({ nodes }) => nodes));
  return nodeZones.length === 0
    ? 0
    : Math.max(...nodeZones.map(({ ttlSeconds }) => ttlSeconds)) * 1_000 + DNS_MARGIN_MS;
}

/** How long routers can still send clients to a node that drains. */
export function bgpPropagationMs(state: ReadonlyState): number {
  const { bgp } = steeringOf(state);
  return bgp === null ? 0 : bgp.gracefulShutdownMs + WITHDRAWAL_MARGIN_MS;
}

/** The default delay between the start of a drain and the closing of the first connection. */
export function propagationMs(state: ReadonlyState): number {
  return Math.max(readSettings(state).drainPropagationMs, dnsPropagationMs(state), bgpPropagationMs(state));
}
