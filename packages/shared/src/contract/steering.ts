/**
 * The JSON messages between a node and its steering process. That process is separate so that it can remove the node's
 * addresses when the node dies. It makes no decisions: it applies those of the replicated state.
 *
 * Times are in milliseconds on the machine's monotonic clock, which all processes share.
 */
import type { BgpConfig, RegionConfig } from '../schema/index.ts';
import type { BgpNeighborStatus } from './bgp.ts';
import type { ClientRegion, DnsChallenge, DnsView } from '../dns/index.ts';
import type { KernelCount, FlowSyncResult, KernelService, KernelStatus } from './kernel.ts';
import type { PortsView } from './ports.ts';

/** The token for addresses that are held without a lease, because there is no quorum to grant one. */
export const ORPHAN_TOKEN = -1;

/** If only this much of a lease remains, its holder has missed at least two renewals, and early takeover may begin. */
export const LEASE_OVERDUE_LEFT_MS = 900;

/** A holder is overdue after this long without a renewal at the earliest, so short leases have no early takeover. */
export const LEASE_OVERDUE_MIN_MS = 600;

/**
 * How late the kernel may remove an expired address: it rounds its timer up by at most 250 ms, and the timer is coarse.
 */
export const ADDRESS_EXPIRY_SLACK_MS = 290;

/** The slack covers lifetimes up to this one. The kernel's timer wheel delays a longer one by up to 8/63 of its length. */
const SHORT_LIFETIME_SECONDS = 1;
const LATE_SECOND_MS = 1_140;

/** Returns the address lifetime in whole seconds, as the kernel needs it, or 0 if too little of the lease remains. */
export function addressLifetimeSeconds(untilMs: number, nowMs: number): number {
  const leftMs = untilMs - nowMs - ADDRESS_EXPIRY_SLACK_MS;
  return Math.floor(Math.max(0, Math.min(SHORT_LIFETIME_SECONDS, leftMs / 1_000), leftMs / LATE_SECOND_MS));
}

/** How much of a lease must be left for an address to get this lifetime. */
export function leaseForLifetimeMs(seconds: number): number {
  return ADDRESS_EXPIRY_SLACK_MS + seconds * (seconds > SHORT_LIFETIME_SECONDS ? LATE_SECOND_MS : 1_000);
}

/** The last moment at which `addressLifetimeSeconds` still has its current value. */
export function addressLifetimeStepMs(untilMs: number, nowMs: number): number {
  return untilMs - leaseForLifetimeMs(addressLifetimeSeconds(untilMs, nowMs));
}

export interface SteeredAddress {
  readonly name: string;
  /** The address in CIDR notation. */
  readonly address: string;
  readonly mode: 'single' | 'anycast';
  readonly interface: string | null;
  /**
   * `hold`: configure the address. `yield`: hand it over gracefully to another node. `none`: not assigned to this node.
   */
  readonly task: 'hold' | 'yield' | 'none';
  /** The fencing token of this node's lease, or 0 if it has or needs none. */
  readonly token: number;
  /** MAC address of the latest holder before this node that still serves connections to this address, or null. */
  readonly formerLink: string | null;
  /** The lease holder is unknown, so the node may take the address only if no other machine responds on it. */
  readonly isOrphan: boolean;
}

/** A peer to notify when the node dies, so that the cluster need not wait for its leases to expire. */
export interface PeerApi {
  readonly id: string;
  /** For example `http://10.0.0.2:7400`. */
  readonly url: string;
}

export interface SteeringView {
  readonly node: string;
  readonly session: string;
  readonly addresses: readonly SteeredAddress[];
  readonly peers: readonly PeerApi[];
  /** Set if leases are too short for the lifetime of an address, so that only the lease gate can enforce them. */
  readonly needsGate?: boolean;
  /** If false, the node may be partitioned from its peers. */
  readonly hasQuorum: boolean;
  /** CA certificates for the peers' APIs, in PEM format. Empty if the APIs use plain HTTP. */
  readonly ca: readonly string[];
  /** The BGP configuration with this node's neighbors, or null if the node announces nothing. */
  readonly bgp: BgpConfig | null;
  /** Listeners of the kernel engine. Their rules are loaded before any address is added. */
  readonly services: readonly KernelService[];
  /** A Unix socket with more `renewed` messages, one per line. They keep coming while the control thread is blocked. */
  readonly renewalSocket?: string;
}

export type ToSteering =
  /** The complete view, sent on every change. */
  | { readonly type: 'view'; readonly view: SteeringView }
  /** The ports of the virtual addresses, sent on every change and before the view. The response is `ports-applied`. */
  | { readonly type: 'ports'; readonly id: number; readonly ports: PortsView }
  /** The complete DNS data, sent on every change. Null if there are no zones. */
  | { readonly type: 'dns'; readonly dns: DnsView | null }
  /** The regions of clients. They can be large, so they are sent only if they change, and before the `dns` that needs them. */
  | { readonly type: 'regions'; readonly regions: readonly RegionConfig[] }
  /** Requests the region of an IP address. The response is `located`. */
  | { readonly type: 'locate'; readonly id: number; readonly address: string }
  /** All pending dns-01 challenges, sent on every change. The response is `challenges-served`. */
  | { readonly type: 'challenges'; readonly id: number; readonly challenges: readonly DnsChallenge[] }
  /** The leases with these tokens are valid until `untilMs`. */
  | { readonly type: 'renewed'; readonly tokens: readonly number[]; readonly untilMs: number }
  /**
   * Early takeover for the kernel engine: attract the traffic of an unresponsive holder, which may be back after
   * `untilMs`.
   */
  | { readonly type: 'stand-in'; readonly addresses: readonly string[]; readonly untilMs: number }
  /** A peer requests the flow table of a listener. The response is `recalled`. */
  | { readonly type: 'recall'; readonly id: number; readonly service: string }
  /** The response to `ask`. */
  | { readonly type: 'answer'; readonly id: number; readonly memory: FlowSyncResult }
  /** Listeners are closing. New connections to a released address must retry, so that they reach its new holder. */
  | { readonly type: 'closing' }
  /** The proxy has closed all connections. The response is `flushed`. */
  | { readonly type: 'flush' }
  /** The node is stopping: remove all addresses and rules, then exit. */
  | { readonly type: 'stop' };

/** Another machine that claims an address. */
export interface AddressRival {
  readonly mac: string;
  /** True if it uses or announces the address. Otherwise it only replies to ARP requests, which a router may do too. */
  readonly isActive: boolean;
}

/** The status of a virtual address on this node. */
export interface AddressStatus {
  readonly name: string;
  readonly address: string;
  readonly held: boolean;
  readonly interface: string | null;
  /** Another program has configured the address on this machine, so no node may take it. */
  readonly foreign: boolean;
  /** The interface is up, but receives nothing from the address's network, or no BGP session supports its family. */
  readonly isUnreachable?: boolean;
  /** This node was the previous holder, and has no connections through the address any more. */
  readonly isDrained?: boolean;
  readonly rival?: AddressRival;
  /** Why this node cannot hold the address. Empty if it can. */
  readonly fault: string;
}

/** The steering process's report of this machine's capabilities and current state. */
export interface SteeringReport {
  readonly type: 'status';
  /** Set by the node in place of a process that does not respond. Its leases must not be renewed. */
  readonly isUnresponsive?: true;
  readonly addresses: readonly AddressStatus[];
  /** Human-readable descriptions of the prerequisites that this machine lacks. */
  readonly faults: readonly string[];
  /** SHA-256 of the secret that authenticates the process when it reports that its node has died. */
  readonly secretHash: string;
  readonly neighbors: readonly BgpNeighborStatus[];
  readonly services: readonly KernelStatus[];
  /** Traffic counters, at most a few seconds old. */
  readonly counts: readonly KernelCount[];
  /** DNS response counters by result, at most one second old. */
  readonly responses: Readonly<Record<string, number>>;
  /** Set if the DNS server could not bind its port on any address. */
  readonly isDnsDown?: true;
}

export type FromSteering =
  | SteeringReport
  /** The DNS server has these challenges, and listens on all addresses that it can bind. */
  | { readonly type: 'challenges-served'; readonly id: number }
  | { readonly type: 'located'; readonly id: number; readonly region: ClientRegion | null }
  /** The rules for these ports are loaded, or have failed. Without `canDivert`, listeners must bind their own ports. */
  | { readonly type: 'ports-applied'; readonly id: number; readonly canDivert: boolean }
  /** Requests a listener's flow table from another node. */
  | { readonly type: 'ask'; readonly id: number; readonly node: string; readonly service: string }
  | { readonly type: 'recalled'; readonly id: number; readonly memory: FlowSyncResult }
  /** The response to `closing`: this machine no longer accepts new connections. */
  | { readonly type: 'closed' }
  /** Clients have acknowledged all data of the closed connections to virtual addresses. */
  | { readonly type: 'flushed' }
  /** The address of this lease has been removed from the interface. */
  | { readonly type: 'released'; readonly token: number; readonly link: string };

/** A node's handle to its steering process. */
export interface SteeringPort {
  send(message: ToSteering): void;
  /**
   * Stops the process. Returns true if it cleaned up completely; otherwise the kernel removes addresses when their
   * leases expire.
   */
  close(): Promise<boolean>;
}

export type StartSteering = (onMessage: (message: FromSteering) => void) => SteeringPort;
