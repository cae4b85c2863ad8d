/**
 * Which node is to hold which virtual address: a pure function of the state, so that all nodes agree without a word. Addresses
 * with a preference follow it; the others are spread evenly and stay where they are as long as they can.
 */
import type { VirtualAddress } from '@flotilla/shared';
import { canonicalIp } from '@flotilla/shared/schema';
import { STEER_BACK_MS } from '../../../state/limits.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { steeringOf } from '../../configuration/state/reads.ts';
import { isIsolated } from '../../health/state/reads.ts';
import type { LeaseRow } from '../../locks/state/tables.ts';
import { limitToAnnouncers } from './bgp-reachability.ts';
import { lostPoolCount } from './unreachable-pools.ts';

export type Plan = ReadonlyMap<string, string | null>;

/** The right to an address is the address's, whatever it is called: a new name must not let two nodes have it. */
export function addressLease(address: string): string {
  const ip = address.split('/')[0] ?? '';
  return `address/${canonicalIp(ip) ?? ip}`;
}

export function singleAddresses(state: ReadonlyState): readonly VirtualAddress[] {
  return steeringOf(state).addresses.filter(({ mode }) => mode === 'single');
}

/** Names of the addresses that a node has the right to. */
export function heldAddresses(state: ReadonlyState, id: string): string[] {
  const held = singleAddresses(state).filter(({ address }) => state.leases.get(addressLease(address))?.holder === id);
  return held.map(({ name }) => name);
}

/** The node on whose machine another program has the address, such as Pacemaker. Two owners would draw clients to and fro. */
export function foreignPlace(state: ReadonlyState, name: string): string | null {
  const hasIt = (id: string): boolean => state.steerers.get(id)?.foreign?.includes(name) === true;
  return state.steerers.sortedKeys().find((id) => hasIt(id) && state.members.get(id)?.alive === true) ?? null;
}

/** Holder by name of the address; null where nobody can have it, or is to have it. */
export function planAddresses(state: ReadonlyState): Plan {
  const addresses = singleAddresses(state);
  const plan = new Map<string, string | null>();
  if (addresses.length === 0) return plan;
  const nodes = limitToAnnouncers(state, candidates(state));
  const free: VirtualAddress[] = [];
  for (const one of addresses) {
    if (foreignPlace(state, one.name) !== null) {
      plan.set(one.name, null);
      continue;
    }
    const holder = holderOf(state, one);
    const able = nodes.filter(({ can }) => can.has(one.name));
    const preferred = one.prefer.flatMap((id) => able.find((node) => node.id === id && isSettled(node, holder)) ?? []);
    const kept = able.find(({ id }) => id === holder);
    const next = preferred[0] ?? kept;
    if (next === undefined) free.push(one);
    else plan.set(one.name, next.id);
  }
  for (const one of free) plan.set(one.name, leastLoaded(plan, nodes, one)?.id ?? lastResort(state, one));
  spread(addresses, nodes, plan, state);
  return plan;
}

/** The one node that may draw the packets for an address to itself while its holder is silent. */
export function standInOf(state: ReadonlyState, { name, address, prefer }: VirtualAddress): string | null {
  if (foreignPlace(state, name) !== null) return null;
  const holder = state.leases.get(addressLease(address))?.holder;
  const able = candidates(state).flatMap(({ id, can }) => (id !== holder && can.has(name) ? [id] : []));
  return prefer.find((id) => able.includes(id)) ?? able[0] ?? null;
}

interface Candidate {
  readonly id: string;
  readonly can: ReadonlySet<string>;
  /** Here for long enough to get addresses back that others hold. */
  readonly settled: boolean;
}

/** The ready nodes that reach the most pools, by name. */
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
    return [{ id, can: new Set(row.can), settled: logTimeMs - row.sinceMs >= STEER_BACK_MS }];
  });
  const suspected = new Set(ready.flatMap(({ id }) => state.steerers.get(id)?.unreachable ?? []));
  for (const one of singleAddresses(state)) if (suspected.has(one.name)) excludeUnreachable(state, ready, one);
  return ready;
}

/** If all nodes have lost the network of an address, nothing shows whose port is dead, so it stays with its holder. */
function excludeUnreachable(
  state: ReadonlyState,
  nodes: readonly { id: string; can: Set<string> }[],
  one: VirtualAddress,
): void {
  const able = nodes.filter(({ can }) => can.has(one.name));
  const reachable = able.filter(({ id }) => state.steerers.get(id)?.unreachable?.includes(one.name) !== true);
  const remaining = reachable.length > 0 ? reachable : able.filter(({ id }) => id === holderOf(state, one));
  if (remaining.length > 0) for (const node of able) if (!remaining.includes(node)) node.can.delete(one.name);
}

/** A node that comes and goes must not pull addresses to and fro. One that nobody holds goes to whoever is there. */
function isSettled({ id, settled }: Candidate, holder: string | null): boolean {
  return settled || holder === null || holder === id;
}

function holderOf(state: ReadonlyState, { address }: VirtualAddress): string | null {
  const lease = state.leases.get(addressLease(address));
  return lease === undefined || isOver(lease, state.meta.logTimeMs) ? null : lease.holder;
}

/** Log time says nothing about a lease that keep-alives extend. */
function isOver({ renewedMs, ttlMs, keepAlive }: LeaseRow, logTimeMs: number): boolean {
  return keepAlive === undefined && logTimeMs - renewedMs >= ttlMs;
}

function loads(plan: Plan, nodes: readonly Candidate[]): Map<string, number> {
  const counts = new Map(nodes.map(({ id }) => [id, 0]));
  for (const id of plan.values()) if (id !== null && counts.has(id)) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}

function leastLoaded(plan: Plan, nodes: readonly Candidate[], { name }: VirtualAddress): Candidate | undefined {
  const counts = loads(plan, nodes);
  const able = nodes.filter(({ can }) => can.has(name));
  return able.sort((a, b) => (counts.get(a.id) ?? 0) - (counts.get(b.id) ?? 0) || byCodeUnit(a.id, b.id))[0];
}

/** No node is ready. One that is there answers with a reason, which is better than silence; whoever holds it keeps it. */
function lastResort(state: ReadonlyState, one: VirtualAddress): string | null {
  const there = (id: string) =>
    state.members.get(id)?.alive === true && state.steerers.get(id)?.can.includes(one.name) === true;
  const holder = holderOf(state, one);
  if (holder !== null && there(holder) && state.drains.get(holder)?.fence === undefined) return holder;
  return state.steerers.sortedKeys().find((id) => there(id) && !state.drains.has(id)) ?? null;
}

/**
 * Moves addresses without a preference until no node has two more than another one that could take one. Each move makes the loads
 * more alike, so it ends; and the same plan comes out when it is followed.
 */
function spread(
  addresses: readonly VirtualAddress[],
  nodes: readonly Candidate[],
  plan: Map<string, string | null>,
  state: ReadonlyState,
): void {
  const counts = loads(plan, nodes);
  const loadOf = (id: string): number => counts.get(id) ?? 0;
  const movable = addresses.flatMap((one) => {
    const holder = holderOf(state, one);
    const able = nodes.filter((node) => node.can.has(one.name) && isSettled(node, holder));
    return one.prefer.length > 0 ? [] : [{ name: one.name, able }];
  });
  for (let isMoved = true; isMoved; ) {
    isMoved = false;
    for (const { name, able } of movable) {
      const from = plan.get(name) ?? null;
      const to = able.toSorted((a, b) => loadOf(a.id) - loadOf(b.id) || byCodeUnit(a.id, b.id))[0];
      if (from === null || !counts.has(from) || to === undefined || loadOf(from) - loadOf(to.id) < 2) continue;
      plan.set(name, to.id);
      counts.set(from, loadOf(from) - 1);
      counts.set(to.id, loadOf(to.id) + 1);
      isMoved = true;
    }
  }
}
