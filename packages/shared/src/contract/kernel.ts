/**
 * Describes the listeners that the kernel engine serves. The data comes from the replicated state, so every node
 * forwards the packets of a connection to the same backend.
 */
import type { FlowState } from '../api/index.ts';

export interface KernelBackend {
  readonly id: string;
  /** Has the same address family as the service's addresses. */
  readonly ip: string;
  readonly port: number;
  /** Identifies the backend in the kernel's tables (0–65535). It is the same on all nodes while the backend exists. */
  readonly slot: number;
  /** The configured weight, regardless of the backend's state. */
  readonly weight: number;
  readonly priority: number;
  /** Whether the backend accepts new connections. */
  readonly takesNew: boolean;
  /** Whether the backend's existing connections stay open. */
  readonly keepsOpen: boolean;
}

/** One listener on the virtual addresses of one family. */
export interface KernelService {
  readonly listener: string;
  /** With `auto`, the proxy serves the listener if the kernel cannot. */
  readonly engine: 'kernel' | 'auto';
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  readonly isV6: boolean;
  /** Virtual addresses, without prefix length. */
  readonly addresses: readonly string[];
  /**
   * Gateway (NAT) mode: a node rewrites the source of responses to the service address. False for direct server return.
   */
  readonly isRouted: boolean;
  /** All connections of a client address go to one backend. */
  readonly isBySource: boolean;
  /** A connection may be removed from the flow table after being idle for this long. */
  readonly idleMs: number;
  /** Connection limits on this node, in total and per backend. 0 means no limit. */
  readonly maxConnections: number;
  readonly maxPerBackend: number;
  readonly backends: readonly KernelBackend[];
}

/** Whether the kernel of this machine serves a listener. */
export interface KernelStatus {
  readonly listener: string;
  /** Why the kernel cannot serve the listener. Empty if it can. */
  readonly fault: string;
}

/** Counters for the traffic that this machine's kernel forwarded to a backend. */
export interface KernelCount {
  readonly listener: string;
  readonly backend: string;
  /** The number of TCP connections opened. */
  readonly connections: number;
  /** Initial packets dropped because a connection limit was reached. */
  readonly limited: number;
  readonly bytes: number;
}

/**
 * A node's flow state for one service, sent to a node that did not see the connections start. Numbers are packed as
 * base64. The tables are indexed by hash bucket. `followedMs` includes the time on the node that the sender synced
 * from.
 */
export type FlowTable = Exclude<FlowState, string>;

/**
 * Result of a flow table sync. `none`: the peer does not serve the listener. `silent`: the
 * peer did not respond, and may do so later.
 */
export type FlowSyncResult = FlowState;
