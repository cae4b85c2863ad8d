/** The replicated tables of steering, and their rows. */
import type { BgpSession } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

/** A counter that grows without bound. DNS messages carry the low 32 bits of the SOA serial. */
export interface SerialRow {
  readonly value: number;
}

export type PodReach = 'reached' | 'unreached';

/** The latest report of a node's steering agent. */
export interface SteeringAgentRow {
  readonly session: string;
  /** Log time of the first report of this session. */
  readonly sinceMs: number;
  /** The names of the configured addresses for which the node has an interface. */
  readonly can: readonly string[];
  /** Why the node cannot hold some or all of the addresses. */
  readonly reasons: readonly string[];
  /** Hash of the steering agent's secret, which authenticates its leave notification if the node dies. */
  readonly secretHash: string;
  /** Addresses that another program holds on the node's machine. Omitted if there are none. */
  readonly foreign?: readonly string[];
  /** Addresses whose interface receives nothing, or whose family no BGP session supports. Omitted if there are none. */
  readonly unreachable?: readonly string[];
  /** Addresses that the node has released and on which it has no connections left. Omitted if there are none. */
  readonly drained?: readonly string[];
  /** The node's BGP sessions. Omitted if it has no neighbors. */
  readonly bgp?: readonly BgpSession[];
  /** Whether pods respond to the node. Omitted if there are none, or in doubt. */
  readonly pods?: PodReach;
  /** Set if the node's disk has just been slow. It might then apply the grant of a lease only after that has expired. */
  readonly hasSlowDisk?: boolean;
  /** How many configured roots and sockets the node cannot use, and since which log time. Omitted if it never lacked any. */
  readonly lacking?: { readonly count: number; readonly sinceMs: number };
}

/** How steadily a node has been able to hold addresses. Unlike its agent's report, this outlasts a failure. */
export interface StandingRow {
  /** Log time since which the node has been fit to hold addresses, or null if it is not. */
  readonly fitSinceMs: number | null;
  /** How often it has recently lost its addresses through a failure. A stall counts as at least the second. */
  readonly failuresCount: number;
  /** Log time of the latest of these failures. */
  readonly failedMs: number;
}

export interface SteeringTables {
  /** The reports of the steering agents, keyed by node ID. */
  readonly steerers: Table<SteeringAgentRow>;
  /** Keyed by node ID. Empty below feature level 9. */
  readonly standings: Table<StandingRow>;
  /** The SOA serial once DNS zones are configured, and the last fencing token that was ahead of the log index. */
  readonly serials: Table<SerialRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends SteeringTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** A lease that has expired or was released. */
    readonly leaseEnds: readonly [name: string, reason: string];
    /** A BGP session that was established or has ended. */
    readonly bgp: BgpSession & { readonly node: string };
  }
}
