/** The state of BGP sessions, as the steering process reports it and the cluster stores it. */

/** The session with one router. */
export interface BgpNeighborStatus {
  /** Its address or interface, with the port if that is not 179. */
  readonly neighbor: string;
  readonly asn: number;
  /** connecting: there is no connection; opening: there is one, and both say who they are. */
  readonly state: 'connecting' | 'opening' | 'established';
  /** Since when it is established, or not; milliseconds since 1970. */
  readonly since: number;
  /** Addresses that the router was told. */
  readonly announced: readonly string[];
  /** Address families that the session can announce now. */
  readonly families: readonly ('ipv4' | 'ipv6')[];
  /** null: BFD is not configured. */
  readonly bfd: 'up' | 'down' | null;
  /** Why the last session or attempt ended, or what the router does not take; '' where nothing is wrong. */
  readonly reason: string;
}

/** What all nodes know of it. */
export interface BgpSession {
  /** Its address or interface, with the port if that is not 179. */
  readonly neighbor: string;
  readonly asn: number;
  readonly established: boolean;
  /** Since when it is established, or not, by the node's clock: milliseconds since 1970. */
  readonly since: number;
  /** Why it is down, or what the router does not take; '' where nothing is wrong. */
  readonly reason: string;
}
