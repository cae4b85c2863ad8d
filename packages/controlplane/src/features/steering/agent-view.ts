/** Derives from the replicated state what the steering agent of one node should do with each virtual address. */
import { type BgpConfig, ORPHAN_TOKEN, type SteeredAddress } from '@flotilla/shared';
import { BgpSchema, complete } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { memberCondition } from '../../state/members.ts';
import { activeSteering, mayHold } from '../configuration/state/index.ts';
import { isIsolated } from '../health/state/index.ts';
import {
  addressLease,
  announcedWithPods,
  eligibleAddresses,
  foreignHolder,
  planAddresses,
} from './state/address-plan.ts';
import { isFinishing, previousHolders, servingPredecessor } from './state/previous-holder.ts';

/**
 * The renewal status of a lease that this node holds.
 * - valid: renewed in time.
 * - overdue: not renewed, and this was noticed while the address was still on the interface.
 * - lapsed: not renewed, and this was noticed only later, for example after a pause.
 * - lost: not renewed, and a voter has reported that the lease has ended.
 */
export type LeaseStatus = 'valid' | 'overdue' | 'lapsed' | 'lost';

export interface LocalNode {
  readonly nodeId: string;
  /** Identifies this run of the node. Leases granted to an earlier run do not belong to it. */
  readonly session: string;
  /** Whether the node should receive traffic. */
  readonly ready: boolean;
  /** Whether the node reaches no pods, and has a quorum from which to learn whether others do. */
  readonly lacksPods?: boolean;
  /** Whether the node is shutting down gracefully, or was removed from the cluster. */
  readonly leaving: boolean;
  /** Whether the shutdown has reached the point at which the node accepts no new connections. */
  readonly areListenersClosing?: boolean;
  /** Tokens of released leases. They are never used again, even if the release is not committed. */
  readonly returned: ReadonlySet<number>;
  /** True if quorum has been lost for so long that this node may take unheld addresses without a lease. */
  readonly takesOrphans: boolean;
  /** Whether each lease of this node was renewed in time, by fencing token. */
  readonly leaseStatuses?: ReadonlyMap<number, LeaseStatus>;
  /** Whether the previous holder of this lease may still rely on it. */
  readonly isDelayed?: (lease: string) => boolean;
  /**
   * Set if this node does not work, but these peers do. Its state is frozen, so the plan cannot move its addresses. It
   * releases them if its proposals still reach the log. Otherwise it serves them until their leases expire.
   */
  readonly handover?: { readonly successors: readonly string[]; readonly canRelease: boolean } | undefined;
}

export function steeredAddresses(state: ReadonlyState, node: LocalNode): SteeredAddress[] {
  const { nodeId, session, returned, takesOrphans, leaseStatuses } = node;
  const { takeWithoutQuorum } = activeSteering(state);
  const plan = planAddresses(state);
  const anycast = anycastTask(state, node);
  const leftToOthers = node.lacksPods === true ? announcedWithPods(state, nodeId) : new Set();
  let eligible: ReadonlySet<string> | undefined;
  const isEligible = (name: string): boolean => (eligible ??= eligibleAddresses(state, nodeId)).has(name);
  return activeSteering(state).addresses.map(({ name, address, mode, interface: device }) => {
    const common = { name, address, mode, interface: device, formerLink: null, isOrphan: false };
    const isAllowed = mayHold(state, nodeId, name);
    // A graceful withdrawal could outlast the pod that this machine forwards to.
    if (mode === 'anycast')
      return { ...common, task: isAllowed && !leftToOthers.has(name) ? anycast : 'none', token: 0 };
    const lease = state.leases.get(addressLease(address));
    const status = lease === undefined ? undefined : leaseStatuses?.get(lease.token);
    const orphan = { ...common, task: 'hold', token: ORPHAN_TOKEN, isOrphan: true } as const;
    if (takesOrphans && isAllowed && status !== 'valid' && status !== 'lost') return orphan;
    if (lease?.holder !== nodeId || lease.session !== session) {
      if (!previousHolders(lease).some((item) => item.node === nodeId)) return { ...common, task: 'none', token: 0 };
      // A previous holder still receives the packets of its connections, and passes on those of earlier holders.
      const formerLink = servingPredecessor(state, name, lease, nodeId)?.link ?? null;
      return { ...common, formerLink, task: 'yield', token: 0 };
    }
    if (node.isDelayed?.(addressLease(address)) === true) return { ...common, task: 'none', token: 0 };
    const planned = plan.get(name) ?? (isAllowed && foreignHolder(state, name) === null ? nodeId : null);
    const next = planned !== null && isAllowed && isWronglyPresumedUnfit(state, node, name) ? nodeId : planned;
    const former = servingPredecessor(state, name, lease);
    const formerLink = former?.link ?? null;
    // Another move would delay the last requests of the previous holder.
    const postponesMove = next !== null && former !== null && isFinishing(state, former.node) && isEligible(name);
    // The node could not commit that it is leaving. Renewing the lease would keep clients from a node that accepts them.
    const blocksSuccessor =
      node.areListenersClosing === true && state.steerers.get(nodeId)?.can.includes(name) === true;
    const isReleased =
      returned.has(lease.token) || (node.handover?.canRelease === true && hasSuccessor(state, node, name));
    const task = (next === nodeId || postponesMove) && !blocksSuccessor && !isReleased ? 'hold' : 'yield';
    if (task === 'hold' && takeWithoutQuorum && (status ?? 'valid') !== 'valid') {
      // The holder cannot wait to find out whether quorum is lost, because the address would expire first. So it keeps
      // the address without a lease. When that ends, the address must be removed immediately, or it would stay for the
      // rest of that lifetime.
      return status === 'overdue' && !node.leaving ? orphan : { ...common, task: 'none', token: 0 };
    }
    return { ...common, formerLink, task, token: lease.token };
  });
}

/** The frozen state may lack the report of a peer that has only just returned. That peer is assumed to be capable. */
function hasSuccessor(state: ReadonlyState, { handover }: LocalNode, address: string): boolean {
  return (handover?.successors ?? []).some(
    (id) => state.steerers.get(id)?.can.includes(address) !== false && mayHold(state, id, address),
  );
}

/** Returns the node's leases, except those that it has released or leaves to a working peer. */
export function renewableLeases(state: ReadonlyState, node: LocalNode): OwnLease[] {
  const handedOver = activeSteering(state).addresses.filter(({ name }) => hasSuccessor(state, node, name));
  const ending = new Set(handedOver.map(({ address }) => addressLease(address)));
  return ownLeases(state, node).filter(({ name, token }) => !node.returned.has(token) && !ending.has(name));
}

/**
 * Whether a node is ready although its row is not, which is no reason to move its address. The leader declares a node
 * dead whose control thread was blocked for seconds, even if its keep-alives and its traffic continued. And in a new
 * cluster, all nodes become ready at once, but their reports are committed one by one.
 */
function isWronglyPresumedUnfit(state: ReadonlyState, node: LocalNode, address: string): boolean {
  const report = state.steerers.get(node.nodeId);
  const isFit = report?.can.includes(address) === true && report.unreachable?.includes(address) !== true;
  return memberCondition(state, node.nodeId) !== 'ready' && isFit && anycastTask(state, node) === 'hold';
}

/**
 * A node that is draining or stopping withdraws its anycast addresses gracefully. One that must not receive traffic
 * withdraws them immediately.
 */
export function anycastTask(state: ReadonlyState, { nodeId, ready, leaving }: LocalNode): SteeredAddress['task'] {
  if (!isTrusted(state, nodeId)) return 'none';
  if (leaving || state.drains.has(nodeId)) return 'yield';
  return ready ? 'hold' : 'none';
}

/**
 * Returns false if the node is fenced because its state diverged, or isolated because its health checks disagree with
 * the other nodes'.
 */
export function isTrusted(state: ReadonlyState, nodeId: string): boolean {
  return state.drains.get(nodeId)?.fence === undefined && !isIsolated(state, nodeId);
}

/** Returns the BGP configuration with only this node's neighbors, or null if it has none. */
export function steeredBgp(state: ReadonlyState, nodeId: string): BgpConfig | null {
  const { bgp } = activeSteering(state);
  if (bgp === null) return null;
  const neighbors = bgp.neighbors.filter(({ nodes }) => nodes.length === 0 || nodes.includes(nodeId));
  return neighbors.length === 0 ? null : complete(BgpSchema, { ...bgp, neighbors });
}

export interface OwnLease {
  readonly name: string;
  readonly token: number;
  readonly ttlMs: number;
}

/**
 * Returns the leases that this run of the node holds for configured addresses. Leases of removed addresses are left to
 * expire.
 */
export function ownLeases(
  state: ReadonlyState,
  { nodeId, session }: Pick<LocalNode, 'nodeId' | 'session'>,
): readonly OwnLease[] {
  return activeSteering(state).addresses.flatMap(({ address, mode }) => {
    const name = addressLease(address);
    const row = mode === 'single' ? state.leases.get(name) : undefined;
    return row?.holder === nodeId && row.session === session ? [{ name, token: row.token, ttlMs: row.ttlMs }] : [];
  });
}

/**
 * Returns the leases that an applied renewal has extended and how long the holder may rely on them, or null if none was
 * renewed. The time counts from before the proposal, because other nodes start counting later. It uses the lease's
 * current TTL, which a configuration change may have altered in the meantime.
 */
export function renewedUntil(
  state: ReadonlyState,
  node: Pick<LocalNode, 'nodeId' | 'session'>,
  { requested, atMs }: { readonly requested: readonly number[]; readonly atMs: number },
): { readonly tokens: readonly number[]; readonly untilMs: number } | null {
  const held = ownLeases(state, node).filter(({ token }) => requested.includes(token));
  if (held.length === 0) return null;
  return { tokens: held.map(({ token }) => token), untilMs: atMs + Math.min(...held.map(({ ttlMs }) => ttlMs)) };
}
