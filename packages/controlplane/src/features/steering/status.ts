/**
 * Builds the steering status for the API: which node holds each virtual address and why, and which nodes could hold it.
 */
import type { AddressPlacement, ApiResponse, SteeringNode } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, mayHold } from '../configuration/state/index.ts';
import type { PreviousHolder } from '../locks/state/index.ts';
import { rangeUsage } from '../providers/state/index.ts';
import { NO_OVERLAY } from './dns/endpoints.ts';
import { dnsNames } from './dns/name-status.ts';
import { addressLease, announcedWithPods, foreignHolder, planAddresses } from './state/address-plan.ts';
import { heldDownMs } from './state/standings.ts';
import type { SteeringAgentRow } from './state/tables.ts';

const NO_PODS_REASON =
  'reaches no pods, so nodes that do get their addresses. Check the network plug-in on its machine, and that NetworkPolicies admit it';

export type SteeringStatus = Omit<ApiResponse<'GET /v1/steering'>, 'sessions'>;

export function steeringStatus(state: ReadonlyState, overlay = NO_OVERLAY): SteeringStatus {
  return {
    leaseMs: activeSteering(state).leaseMs,
    addresses: addressPlacements(state),
    ranges: rangeUsage(state),
    dns: dnsNames(state, overlay),
    nodes: [...state.steerers.entries()]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([id, row]) => agentView(state, id, row)),
  };
}

export function addressPlacements(state: ReadonlyState): AddressPlacement[] {
  const { addresses } = activeSteering(state);
  const plan = planAddresses(state);
  const placements = addresses.map(({ name, address, mode, prefer }): AddressPlacement => {
    if (mode === 'anycast') return anycastView(state, { name, address });
    const lease = state.leases.get(addressLease(address));
    const next = plan.get(name) ?? null;
    const holder = lease?.holder ?? null;
    return {
      name,
      address,
      mode,
      holders: holder === null ? [] : [holder],
      since: lease?.grantedMs ?? null,
      token: lease?.token ?? null,
      movingTo: next === holder ? null : next,
      former: lease?.former?.node === holder ? null : previousHolderOf(state, lease?.former),
      reason: reasonOf(state, { name, holder, next, prefer }),
    };
  });
  return placements.map((item) => withProblem(state, item));
}

function withProblem(state: ReadonlyState, placement: AddressPlacement): AddressPlacement {
  const { name, address, holders } = placement;
  // A node keeps the lease of an address that it cannot hold if no other node can hold it either.
  if (holders.some((id) => state.steerers.get(id)?.can.includes(name) === true)) return placement;
  const machine = foreignHolder(state, name);
  if (machine === null) return { ...placement, isUnserved: true };
  const fix = [
    `It does not fail over. If you added it by hand, run on ${machine}: sudo ip address del ${address} dev INTERFACE`,
    'Otherwise take it away from that program. A node then takes it within seconds, and its open connections break.',
  ];
  return { ...placement, fix: fix.join('\n') };
}

/** Shows the BGP sessions of an unresponsive node as down, because its last report is stale. */
function agentView(state: ReadonlyState, id: string, row: SteeringAgentRow): SteeringNode {
  const { can, pods, bgp = [] } = row;
  const reasons = pods === 'unreached' ? [...row.reasons, NO_PODS_REASON] : row.reasons;
  const { alive = false, aliveSinceMs: since = 0 } = state.members.get(id) ?? {};
  const down = { established: false, since, reason: 'the node does not respond' };
  const { unreachable = [], lacking } = row;
  const handicaps = {
    ...(unreachable.length > 0 && { unreachable }),
    ...(lacking?.count && { lackingCount: lacking.count }),
  };
  if (alive) return { id, can, reasons, bgp, ...handicaps };
  return { id, can, reasons: [down.reason], bgp: bgp.map((item) => ({ ...item, ...down })) };
}

function previousHolderOf(state: ReadonlyState, former: PreviousHolder | undefined): string | null {
  return former !== undefined && state.members.get(former.node)?.alive === true ? former.node : null;
}

function anycastView(state: ReadonlyState, item: Pick<AddressPlacement, 'name' | 'address'>): AddressPlacement {
  const holders = state.steerers.sortedKeys().filter((id) => {
    if (state.steerers.get(id)?.pods === 'unreached' && announcedWithPods(state, id).has(item.name)) return false;
    const member = state.members.get(id);
    const can = state.steerers.get(id)?.can.includes(item.name) === true && mayHold(state, id, item.name);
    return can && member?.ready === true && member.alive && !state.drains.has(id);
  });
  const reason = holders.length > 0 ? 'on all ready nodes' : noneReason(state, item.name);
  return { ...item, mode: 'anycast', holders, since: null, token: null, movingTo: null, former: null, reason };
}

function reasonOf(
  state: ReadonlyState,
  {
    name,
    holder,
    next,
    prefer,
  }: { name: string; holder: string | null; next: string | null; prefer: readonly string[] },
): string {
  if (next === null) return noneReason(state, name);
  if (next !== holder) return `moving to ${next}`;
  const rank = prefer.indexOf(next);
  if (prefer.length === 0) return 'distributed evenly';
  if (rank === 0) return 'preferred node';
  const heldDown = prefer
    .slice(0, rank === -1 ? undefined : rank)
    .find((id) => state.members.get(id)?.alive === true && heldDownMs(state, id) > 0);
  if (heldDown !== undefined)
    return `${heldDown} has failed recently, and must be fit for ${Math.ceil(heldDownMs(state, heldDown) / 1_000)} s more`;
  return rank === -1 ? 'no preferred node is available' : `preferred node ${rank + 1} of ${prefer.length}`;
}

function noneReason(state: ReadonlyState, name: string): string {
  const node = foreignHolder(state, name);
  if (node !== null) return `another program has it on the machine of ${node}`;
  if (state.steerers.size === 0) return 'no node has reported yet that it can hold addresses';
  if (!state.members.sortedKeys().some((id) => mayHold(state, id, name)))
    return 'no node can forward its traffic: see the Events of its Service';
  const able = state.steerers.sortedKeys().filter((id) => state.steerers.get(id)?.can.includes(name) === true);
  return able.length === 0
    ? "no node can hold it: see each node's problems"
    : `none of the nodes that can hold it is available`;
}
