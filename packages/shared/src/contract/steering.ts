/**
 * What a node and the process that steers clients to it say to one another, as JSON. The process runs beside the node, so that it
 * can take the node's addresses away when the node dies. It decides nothing: the replicated state does, through these messages.
 *
 * Times are milliseconds of the machine's monotonic clock, which all processes share.
 */
import type { BgpConfig } from '../schema/steering-bgp.ts';
import type { BgpNeighborStatus } from './bgp.ts';
import type { DnsView } from './dns.ts';
import type { KernelCount, KernelRecall, KernelService, KernelStatus } from './kernel.ts';

/** Token of addresses that are taken without a lease, because there is no majority to grant one. */
export const ORPHAN_TOKEN = -1;

/** With so little left of a lease, its holder has missed two renewals or more, and another node may stand in. */
export const LEASE_OVERDUE_LEFT_MS = 900;

/** The kernel removes an address up to this much too late: it rounds its timer up by at most 250 ms, and the timer is coarse. */
const ADDRESS_EXPIRY_SLACK_MS = 290;

/** The kernel counts lifetimes in whole seconds. 0: too little of the lease is left to add or extend an address. */
export function addressLifetimeSeconds(untilMs: number, nowMs: number): number {
  return Math.max(0, Math.floor((untilMs - nowMs - ADDRESS_EXPIRY_SLACK_MS) / 1_000));
}

/** The last moment at which `addressLifetimeSeconds` still has its current value. */
export function addressLifetimeStepMs(untilMs: number, nowMs: number): number {
  return untilMs - ADDRESS_EXPIRY_SLACK_MS - addressLifetimeSeconds(untilMs, nowMs) * 1_000;
}

export interface SteeredAddress {
  readonly name: string;
  /** With the prefix length of its network. */
  readonly address: string;
  readonly mode: 'single' | 'anycast';
  readonly interface: string | null;
  /** hold: have it; yield: give it back in order, another node is to have it; none: it is not this node's. */
  readonly task: 'hold' | 'yield' | 'none';
  /** Fencing token of this node's lease; 0: none, or none needed. */
  readonly token: number;
  /** Hardware address of the node that gave it back and still serves connections made through it; null: none. */
  readonly formerLink: string | null;
  /** Nobody can say who has the right to it: take it only where no other machine answers on it. */
  readonly isOrphan: boolean;
}

/** Where a node's death is told, so that others need not wait for its leases to end. */
export interface PeerApi {
  readonly id: string;
  /** `http://10.0.0.2:7400` */
  readonly url: string;
}

export interface SteeringView {
  readonly node: string;
  readonly session: string;
  readonly addresses: readonly SteeredAddress[];
  readonly peers: readonly PeerApi[];
  /** Without it, the node may be cut off from its peers. */
  readonly hasQuorum: boolean;
  /** Authorities of the nodes' APIs, as PEM; none: the APIs speak http. */
  readonly ca: readonly string[];
  /** With the routers that this node announces anycast addresses to; null: it announces nothing. */
  readonly bgp: BgpConfig | null;
  /** Served by the kernel; loaded before an address is held. */
  readonly services: readonly KernelService[];
  /** A Unix socket with more `renewed` messages, one per line. They keep coming while the control thread is blocked. */
  readonly renewalSocket?: string;
}

export type ToSteering =
  /** Whole, each time that something changed. */
  | { readonly type: 'view'; readonly view: SteeringView }
  /** Whole, each time that something changed; null: no zones. */
  | { readonly type: 'dns'; readonly dns: DnsView | null }
  /** The leases with these tokens hold until then. */
  | { readonly type: 'renewed'; readonly tokens: readonly number[]; readonly untilMs: number }
  /** The holder of these is silent: draw their packets here, for the kernel engine. Later than `untilMs`, it may be back. */
  | { readonly type: 'stand-in'; readonly addresses: readonly string[]; readonly untilMs: number }
  /** Another node wants to know what is remembered of a listener's connections; `recalled` answers. */
  | { readonly type: 'recall'; readonly id: number; readonly service: string }
  /** To `ask`. */
  | { readonly type: 'answer'; readonly id: number; readonly memory: KernelRecall }
  /** Listeners close now: who still begins a connection to an address that was given back is to try again, at its new holder. */
  | { readonly type: 'closing' }
  /** The node ends: take everything back and end, too. */
  | { readonly type: 'stop' };

/** Where an address stands on this node. */
export interface AddressStatus {
  readonly name: string;
  readonly address: string;
  readonly held: boolean;
  readonly interface: string | null;
  /** Another program has it on this machine: no node is to take it. */
  readonly foreign: boolean;
  /** The interface is up, but no longer receives anything from the network of the address. */
  readonly isUnreachable?: boolean;
  /** This node was the previous holder, and has no connections through the address any more. */
  readonly isDrained?: boolean;
  /** What keeps this node from holding it; '' where nothing does. */
  readonly fault: string;
}

/** What this machine can do, and where everything stands. */
export interface SteeringReport {
  readonly type: 'status';
  readonly addresses: readonly AddressStatus[];
  /** What is missing on this machine, for people. */
  readonly faults: readonly string[];
  /** SHA-256 of the secret by which the process speaks for a dead node. */
  readonly secretHash: string;
  readonly neighbors: readonly BgpNeighborStatus[];
  readonly services: readonly KernelStatus[];
  /** As it was a few seconds ago at most. */
  readonly counts: readonly KernelCount[];
  /** DNS responses by their result, as it was a second ago at most. */
  readonly responses: Readonly<Record<string, number>>;
}

export type FromSteering =
  | SteeringReport
  /** What does that node remember of a listener's connections? */
  | { readonly type: 'ask'; readonly id: number; readonly node: string; readonly service: string }
  | { readonly type: 'recalled'; readonly id: number; readonly memory: KernelRecall }
  /** Answer to `closing`: nobody begins a connection here any more. */
  | { readonly type: 'closed' }
  /** The address of this lease is off the interface. */
  | { readonly type: 'released'; readonly token: number; readonly link: string };

/** What a node is given to reach the process. */
export interface SteeringPort {
  send(message: ToSteering): void;
  /** Ends the process. True where it took everything back; what it did not, the kernel does by the end of the lease. */
  close(): Promise<boolean>;
}

export type StartSteering = (onMessage: (message: FromSteering) => void) => SteeringPort;
