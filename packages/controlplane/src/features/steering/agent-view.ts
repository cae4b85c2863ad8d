/** What the replicated state means for the addresses of one node. */
import { type BgpConfig, ORPHAN_TOKEN, type SteeredAddress } from '@flotilla/shared';
import { BgpSchema, complete } from '@flotilla/shared/schema';
import {
  addressLease,
  foreignPlace,
  isIsolated,
  planAddresses,
  type ReadonlyState,
  steeringOf,
} from '../../state-machine/index.ts';

/**
 * valid: renewed in time. overdue: not renewed, which was noticed while the address was still there. lapsed: noticed later, as after
 * a pause. lost: not renewed, and a voter knows that the lease is over.
 */
export type Standing = 'valid' | 'overdue' | 'lapsed' | 'lost';

export interface Steered {
  readonly nodeId: string;
  /** Of this run of the node: leases of an earlier one are not its own. */
  readonly session: string;
  /** Whether it should get traffic. */
  readonly ready: boolean;
  /** It stops, in order. */
  readonly leaving: boolean;
  /** Tokens of leases that were given back: whatever comes of that, they are not used again. */
  readonly returned: ReadonlySet<number>;
  /** A majority has been lost for so long that this node may take what nobody holds. */
  readonly takesOrphans: boolean;
  /** Whether each lease of this node was renewed in time, by fencing token. */
  readonly standings?: ReadonlyMap<number, Standing>;
}

export function steeredAddresses(state: ReadonlyState, steered: Steered): SteeredAddress[] {
  const { nodeId, session, returned, takesOrphans, standings } = steered;
  const { takeWithoutQuorum } = steeringOf(state);
  const plan = planAddresses(state);
  const anycast = anycastTask(state, steered);
  return steeringOf(state).addresses.map(({ name, address, mode, interface: device }) => {
    const common = { name, address, mode, interface: device, formerLink: null, isOrphan: false };
    if (mode === 'anycast') return { ...common, task: anycast, token: 0 };
    const lease = state.leases.get(addressLease(address));
    const standing = lease === undefined ? undefined : standings?.get(lease.token);
    const orphan = { ...common, task: 'hold', token: ORPHAN_TOKEN, isOrphan: true } as const;
    if (takesOrphans && standing !== 'valid' && standing !== 'lost') return orphan;
    if (lease?.holder !== nodeId || lease.session !== session) {
      // Connections that were made through this node are still passed on to it.
      const isFormer = lease?.former?.node === nodeId;
      return { ...common, task: isFormer ? 'yield' : 'none', token: 0 };
    }
    const next = plan.get(name) ?? (foreignPlace(state, name) === null ? nodeId : null);
    const { former } = lease;
    // An address can return to the node that gave it back, if the plan has changed meanwhile.
    const isServing = former !== undefined && former.node !== nodeId && hasConnections(state, former.node, name);
    const formerLink = isServing && former.link !== '' ? former.link : null;
    const task = next === nodeId && !returned.has(lease.token) ? 'hold' : 'yield';
    if (task === 'hold' && takeWithoutQuorum && (standing ?? 'valid') !== 'valid') {
      // A holder cannot wait to find out whether the majority is gone: by then its clients have been without the address.
      // Once that ends, the address must go at once. It would otherwise stay for the time that it had as an orphan.
      return standing === 'overdue' && !steered.leaving ? orphan : { ...common, task: 'none', token: 0 };
    }
    return { ...common, formerLink, task, token: lease.token };
  });
}

/** Whether the previous holder of an address may still have connections through it. */
function hasConnections(state: ReadonlyState, id: string, address: string): boolean {
  const report = state.steerers.get(id);
  return state.members.get(id)?.alive === true && report !== undefined && report.drained?.includes(address) !== true;
}

/** A node that is emptied in order gives its addresses back in steps; one that must not get traffic, at once. */
export function anycastTask(state: ReadonlyState, { nodeId, ready, leaving }: Steered): SteeredAddress['task'] {
  if (!isTrusted(state, nodeId)) return 'none';
  if (leaving || state.drains.has(nodeId)) return 'yield';
  return ready ? 'hold' : 'none';
}

/** False where a node's state differs from the others', or what it sees of the backends. */
export function isTrusted(state: ReadonlyState, nodeId: string): boolean {
  return state.drains.get(nodeId)?.fence === undefined && !isIsolated(state, nodeId);
}

/** With the routers that this node connects to; null: none. */
export function steeredBgp(state: ReadonlyState, nodeId: string): BgpConfig | null {
  const { bgp } = steeringOf(state);
  if (bgp === null) return null;
  const neighbors = bgp.neighbors.filter(({ nodes }) => nodes.length === 0 || nodes.includes(nodeId));
  return neighbors.length === 0 ? null : complete(BgpSchema, { ...bgp, neighbors });
}

export interface OwnLease {
  readonly name: string;
  readonly token: number;
  readonly ttlMs: number;
}

/** Leases of configured addresses that this run of the node has. Others end by themselves. */
export function ownLeases(
  state: ReadonlyState,
  { nodeId, session }: Pick<Steered, 'nodeId' | 'session'>,
): readonly OwnLease[] {
  return steeringOf(state).addresses.flatMap(({ address, mode }) => {
    const name = addressLease(address);
    const row = mode === 'single' ? state.leases.get(name) : undefined;
    return row?.holder === nodeId && row.session === session ? [{ name, token: row.token, ttlMs: row.ttlMs }] : [];
  });
}

/**
 * What a holder may rely on after a renewal was applied here: until when, counted from before it was asked for, since others count
 * from later. By the time that the lease has now: the configuration may have changed it meanwhile. Null: nothing was renewed.
 */
export function renewedUntil(
  state: ReadonlyState,
  steered: Pick<Steered, 'nodeId' | 'session'>,
  { asked, atMs }: { readonly asked: readonly number[]; readonly atMs: number },
): { readonly tokens: readonly number[]; readonly untilMs: number } | null {
  const held = ownLeases(state, steered).filter(({ token }) => asked.includes(token));
  if (held.length === 0) return null;
  return { tokens: held.map(({ token }) => token), untilMs: atMs + Math.min(...held.map(({ ttlMs }) => ttlMs)) };
}
