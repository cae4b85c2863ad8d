/**
 * Plans which node should hold each virtual address. The plan is a pure function of the state, so all nodes agree on it
 * without communicating. An address leaves a fit holder only for a preferred node or to even out the nodes, and only
 * for a node that is settled: see `standings.ts`.
 */
import { LEVEL_OF, type VirtualAddress } from '@flotilla/shared';
import { canonicalIp } from '@flotilla/shared/schema';
import { clusterLevel } from '../../../state/feature-level.ts';
import { LEASES_MAX_COUNT, STEER_BACK_MS, STEER_BALANCE_MS } from '../../../state/limits.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { activeSteering, mayHold } from '../../configuration/state/index.ts';
import { isIsolated, lostPoolCount } from '../../health/state/index.ts';
import type { LeaseRow } from '../../locks/state/index.ts';
import { limitToAnnouncers } from './bgp-reachability.ts';
import { excludeLacking, lackingCount } from './lacking-nodes.ts';
import { limitToPodNetwork, servedWithPods } from './pod-reachability.ts';
import { isFinishing, servingPredecessor } from './previous-holder.ts';
import { hasSteadyAddresses, heldDownMs, isNewcomer } from './standings.ts';

export type Plan = ReadonlyMap<string, string | null>;
type EndedLeases = ReadonlyMap<string, { readonly lease: LeaseRow }>;

/** Caches `addressLease`, which would otherwise take most of the time of a plan. */
const leaseNames = new Map<string, string>();

/**
 * Returns the lease name for an address. It is based on the IP address, so that renaming an address cannot give it two
 * holders.
 */
export function addressLease(address: string): string {
  const known = leaseNames.get(address);
  if (known !== undefined) return known;
  const ip = address.split('/')[0] ?? '';
  const name = `address/${canonicalIp(ip) ?? ip}`;
  if (leaseNames.size >= LEASES_MAX_COUNT) leaseNames.clear();
  leaseNames.set(address, name);
  return name;
}

export function singleAddresses(state: ReadonlyState): readonly VirtualAddress[] {
  return activeSteering(state).addresses.filter(({ mode }) => mode === 'single');
}

/** Returns the names of the addresses whose lease the node holds. */
export function heldAddresses(state: ReadonlyState, id: string): string[] {
  const held = singleAddresses(state).filter(({ address }) => state.leases.get(addressLease(address))?.holder === id);
  return held.map(({ name }) => name);
}

/**
 * Returns a live node on whose machine another program, such as Pacemaker, has the address, or null. With two owners,
 * clients would flap between them.
 */
export function foreignHolder(state: ReadonlyState, name: string): string | null {
  const hasIt = (id: string): boolean => state.steerers.get(id)?.foreign?.includes(name) === true;
  return state.steerers.sortedKeys().find((id) => hasIt(id) && state.members.get(id)?.alive === true) ?? null;
}

/**
 * Returns the planned holder by address name. It is null if no node can or should hold the address. `ended` has the
 * leases that the current command has ended, by lease name.
 */
export function planAddresses(state: ReadonlyState, ended?: EndedLeases): Plan {
  const addresses = singleAddresses(state);
  const plan = new Map<string, string | null>();
  if (addresses.length === 0) return plan;
  const nodes = fittest(state);
  const free: VirtualAddress[] = [];
  const predecessors = predecessorsOf(state, ended);
  for (const vip of addresses) {
    if (foreignHolder(state, vip.name) !== null) {
      plan.set(vip.name, null);
      continue;
    }
    const holder = holderOf(state, vip);
    const capable = nodes.filter(({ can }) => can.has(vip.name));
    const kept = capable.find(({ id }) => id === holder);
    const prefer = kept === undefined ? vip.prefer : worthMoving(state, vip, predecessors.get(vip.name));
    const preferred = prefer.flatMap((id) => capable.find((node) => node.id === id && isSettled(node, holder)) ?? []);
    const predecessor = capable.find(({ id }) => id === predecessors.get(vip.name));
    // A planned stop must cut no connections, so it overrides a hold-down. A failure does not, or two unsteady nodes
    // would pass the address back and forth.
    const lease = latestLease(state, vip, ended);
    const isPlanned = kept === undefined && lease !== undefined && isFinishing(state, lease.holder);
    const order =
      predecessor?.isHeldDown === true
        ? [isPlanned ? predecessor : undefined, preferred[0], kept]
        : [preferred[0], kept, predecessor];
    const next = order.find((node) => node !== undefined);
    if (next === undefined) free.push(vip);
    else plan.set(vip.name, next.id);
  }
  const counts = loads(plan, nodes);
  for (const vip of free) {
    const id = leastLoaded(counts, nodes, vip)?.id ?? lastResort(state, vip);
    plan.set(vip.name, id);
    if (id !== null) counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  spread(state, nodes, plan, predecessors);
  return plan;
}

/**
 * Returns the preferred nodes for which an address leaves a fit holder. A previous holder that is held down will get it
 * back, so a detour through a less preferred node would only put its connections at risk.
 */
function worthMoving(state: ReadonlyState, { prefer }: VirtualAddress, predecessor?: string): readonly string[] {
  const rank = predecessor !== undefined && heldDownMs(state, predecessor) > 0 ? prefer.indexOf(predecessor) : -1;
  return rank === -1 ? prefer : prefer.slice(0, rank);
}

/** Returns the previous holders that still have connections, by address name. */
function predecessorsOf(state: ReadonlyState, ended: EndedLeases | undefined): Map<string, string> {
  const predecessors = new Map<string, string>();
  if (!hasSteadyAddresses(state)) return predecessors;
  for (const vip of singleAddresses(state)) {
    const former = servingPredecessor(state, vip.name, latestLease(state, vip, ended));
    if (former !== null) predecessors.set(vip.name, former.node);
  }
  return predecessors;
}

function latestLease(state: ReadonlyState, { address }: VirtualAddress, ended?: EndedLeases): LeaseRow | undefined {
  const key = addressLease(address);
  return state.leases.get(key) ?? ended?.get(key)?.lease;
}

/**
 * Returns the only node that may take over an address early while its holder is unresponsive, or null if there is none.
 * Voters of the lease come first, because other nodes receive no keep-alives and see renewals late.
 */
export function earlyTakeoverNode(state: ReadonlyState, { name, address, prefer }: VirtualAddress): string | null {
  if (foreignHolder(state, name) !== null) return null;
  const { holder, keepAlive } = state.leases.get(addressLease(address)) ?? {};
  const others = candidates(state).filter(({ id }) => id !== holder);
  const capable = limitToPodNetwork(state, others).flatMap(({ id, can }) => (can.has(name) ? [id] : []));
  const voters = capable.filter((id) => keepAlive?.voters.includes(state.members.get(id)?.replica ?? '') === true);
  const best = voters.length > 0 && clusterLevel(state) >= LEVEL_OF.standbyAmongVoters ? voters : capable;
  return prefer.find((id) => best.includes(id)) ?? best[0] ?? null;
}

/** Returns the names of the addresses for which the node is as fit as any other, apart from preference and balance. */
export function eligibleAddresses(state: ReadonlyState, id: string): ReadonlySet<string> {
  return fittest(state).find((node) => node.id === id)?.can ?? new Set();
}

/** Returns the other ready nodes that are not a last choice for the address. */
export function standbysOf(state: ReadonlyState, name: string, holder: string): string[] {
  return readyNodes(state).flatMap(({ id, can }) => (id !== holder && can.has(name) ? id : []));
}

/** Whether another live node reports that the address cannot be reached on it. */
export function isAvoidedByOthers({ steerers, members }: ReadonlyState, name: string, nodeId: string): boolean {
  const avoids = (id: string): boolean => steerers.get(id)?.unreachable?.includes(name) === true;
  return steerers.sortedKeys().some((id) => id !== nodeId && avoids(id) && members.get(id)?.alive === true);
}

/** Returns the nodes that are as fit as any other for at least one address. */
export function fitNodes(state: ReadonlyState): ReadonlySet<string> {
  return new Set(fittest(state).flatMap(({ id, can }) => (can.size > 0 ? [id] : [])));
}

/** Returns the addresses that a node which reaches no pods need not announce, because a better node does. */
export function announcedWithPods(state: ReadonlyState, without: string): ReadonlySet<string> {
  const announces = (id: string): boolean =>
    activeSteering(state).bgp === null || state.steerers.get(id)?.bgp?.some(({ established }) => established) === true;
  const others = readyNodes(state).filter(({ id }) => id !== without && announces(id));
  return servedWithPods(state, others);
}

/** BGP comes first, because a node without a session would get no traffic for its pods. */
function fittest(state: ReadonlyState): Candidate[] {
  return limitToPodNetwork(state, limitToAnnouncers(state, candidates(state)));
}

interface Candidate {
  readonly id: string;
  readonly can: ReadonlySet<string>;
  /** True once the node has been up long enough to take addresses from other holders. */
  readonly settled: boolean;
  /** True if the node has failed recently or has a slow disk, so that it gets only addresses that no other can hold. */
  readonly isHeldDown: boolean;
}

/** Returns the ready nodes that can reach the most pools, sorted by ID. */
function candidates(state: ReadonlyState): Candidate[] {
  const nodes = readyNodes(state).filter(({ can }) => can.size > 0);
  const lost = nodes.map(({ id }) => lostPoolCount(state, id));
  const fewest = Math.min(...lost);
  return nodes.filter((_, at) => lost[at] === fewest);
}

function readyNodes(state: ReadonlyState): Candidate[] {
  const { logTimeMs } = state.meta;
  const ready = state.steerers.sortedKeys().flatMap((id) => {
    const member = state.members.get(id);
    const row = state.steerers.get(id);
    if (row === undefined || member?.ready !== true || !member.alive) return [];
    if (state.drains.has(id) || isIsolated(state, id)) return [];
    const can = new Set(row.can.filter((name) => mayHold(state, id, name)));
    const isHeldDown = heldDownMs(state, id) > 0 || row.hasSlowDisk === true;
    return [{ id, can, settled: logTimeMs - row.sinceMs >= STEER_BACK_MS, isHeldDown }];
  });
  const suspected = new Set(ready.flatMap(({ id }) => state.steerers.get(id)?.unreachable ?? []));
  for (const vip of singleAddresses(state)) if (suspected.has(vip.name)) excludeUnreachable(state, ready, vip);
  if (ready.some(({ id }) => lackingCount(state, id) > 0))
    for (const vip of singleAddresses(state))
      excludeLacking(state, ready, { name: vip.name, holder: holderOf(state, vip) });
  return ready;
}

/**
 * Excludes nodes that have lost the network of an address. If all have, there is no way to tell whose link is broken,
 * so the holder keeps it.
 */
function excludeUnreachable(
  state: ReadonlyState,
  nodes: readonly { id: string; can: Set<string> }[],
  vip: VirtualAddress,
): void {
  const capable = nodes.filter(({ can }) => can.has(vip.name));
  const reachable = capable.filter(({ id }) => state.steerers.get(id)?.unreachable?.includes(vip.name) !== true);
  const remaining = reachable.length > 0 ? reachable : capable.filter(({ id }) => id === holderOf(state, vip));
  if (remaining.length > 0) for (const node of capable) if (!remaining.includes(node)) node.can.delete(vip.name);
}

/** Whether a node may receive an address. One that has just started may take an unheld one, but none from others. */
function isSettled({ id, settled, isHeldDown }: Candidate, holder: string | null): boolean {
  return holder === id || (!isHeldDown && (settled || holder === null));
}

function holderOf(state: ReadonlyState, { address }: VirtualAddress): string | null {
  const lease = state.leases.get(addressLease(address));
  return lease === undefined || isExpired(lease, state.meta.logTimeMs) ? null : lease.holder;
}

/**
 * Whether a lease has expired in log time. Always false for one that keep-alives extend, because they bypass the log.
 */
function isExpired({ renewedMs, ttlMs, keepAlive }: LeaseRow, logTimeMs: number): boolean {
  return keepAlive === undefined && logTimeMs - renewedMs >= ttlMs;
}

function loads(plan: Plan, nodes: readonly Candidate[]): Map<string, number> {
  const counts = new Map(nodes.map(({ id }) => [id, 0]));
  for (const id of plan.values()) if (id !== null && counts.has(id)) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}

/** A node that is held down comes last. */
function leastLoaded(
  counts: ReadonlyMap<string, number>,
  nodes: readonly Candidate[],
  { name }: VirtualAddress,
): Candidate | undefined {
  const capable = nodes.filter(({ can }) => can.has(name));
  const steady = capable.filter(({ isHeldDown }) => !isHeldDown);
  return (steady.length > 0 ? steady : capable).sort(
    (a, b) => (counts.get(a.id) ?? 0) - (counts.get(b.id) ?? 0) || byCodeUnit(a.id, b.id),
  )[0];
}

/**
 * Picks a holder if no node is ready, preferring the current one. An error response from a live node is better than a
 * timeout.
 */
function lastResort(state: ReadonlyState, vip: VirtualAddress): string | null {
  const isCapable = (id: string) =>
    state.members.get(id)?.alive === true &&
    state.steerers.get(id)?.can.includes(vip.name) === true &&
    mayHold(state, id, vip.name);
  const holder = holderOf(state, vip);
  if (holder !== null && isCapable(holder) && state.drains.get(holder)?.fence === undefined) return holder;
  return state.steerers.sortedKeys().find((id) => isCapable(id) && !state.drains.has(id)) ?? null;
}

/**
 * Moves addresses without a preference until no node has two more than another node that could take one. Each move
 * reduces the imbalance, so the loop terminates. Planning again after the moves gives the same result.
 *
 * An even load is not worth a longer path for open connections, so an address whose previous holder has connections
 * moves only back to that node. Nor is it worth disturbing an established placement, as when other addresses are
 * removed: either the address or its new holder must be new.
 */
function spread(
  state: ReadonlyState,
  nodes: readonly Candidate[],
  plan: Map<string, string | null>,
  predecessors: ReadonlyMap<string, string>,
): void {
  const addresses = singleAddresses(state);
  const counts = loads(hasSteadyAddresses(state) ? onceSettled(addresses, nodes, plan) : plan, nodes);
  const loadOf = (id: string): number => counts.get(id) ?? 0;
  // Moving the address with the newest lease disturbs the fewest clients. It is usually one that was just added.
  const grantedMsOf = ({ address }: VirtualAddress): number =>
    state.leases.get(addressLease(address))?.grantedMs ?? Number.MAX_SAFE_INTEGER;
  const ordered =
    clusterLevel(state) >= LEVEL_OF.newestAddressMoves
      ? addresses.toSorted((a, b) => grantedMsOf(b) - grantedMsOf(a))
      : addresses;
  const newcomers = hasSteadyAddresses(state) ? nodes.filter(({ id }) => isNewcomer(state, id)) : nodes;
  const movable = ordered.flatMap((vip) => {
    const holder = holderOf(state, vip);
    const isNew = state.meta.logTimeMs - grantedMsOf(vip) < STEER_BALANCE_MS;
    const capable = (isNew ? nodes : newcomers).filter(
      (node) =>
        node.can.has(vip.name) && isSettled(node, holder) && (predecessors.get(vip.name) ?? node.id) === node.id,
    );
    return vip.prefer.length > 0 ? [] : [{ name: vip.name, able: capable }];
  });
  for (let isMoved = true; isMoved; ) {
    isMoved = false;
    for (const { name, able: capable } of movable) {
      const from = plan.get(name) ?? null;
      const to = capable.toSorted((a, b) => loadOf(a.id) - loadOf(b.id) || byCodeUnit(a.id, b.id))[0];
      if (from === null || !counts.has(from) || to === undefined || loadOf(from) - loadOf(to.id) < 2) continue;
      plan.set(name, to.id);
      counts.set(from, loadOf(from) - 1);
      counts.set(to.id, loadOf(to.id) + 1);
      isMoved = true;
    }
  }
}

/**
 * Returns the plan for the time when the preferred nodes that have just started are settled. If their addresses counted
 * for the current holder, that would begin to release another one, only to get it back a moment later.
 */
function onceSettled(addresses: readonly VirtualAddress[], nodes: readonly Candidate[], plan: Plan): Plan {
  const entries = addresses.map(({ name, prefer }) => {
    const holder = plan.get(name) ?? null;
    const takes = (id: string): boolean =>
      id === holder || nodes.some((node) => node.id === id && node.can.has(name) && !node.isHeldDown);
    return [name, holder === null ? null : (prefer.find(takes) ?? holder)] as const;
  });
  return new Map(entries);
}
