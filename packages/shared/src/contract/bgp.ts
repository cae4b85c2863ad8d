/** The state of BGP sessions, as the steering process reports it and the cluster stores it. */

/** The session with one router. */
export interface BgpNeighborStatus {
  /** The router's address or interface, with the port unless it is 179. */
  readonly neighbor: string;
  readonly asn: number;
  /** `connecting`: no TCP connection yet. `opening`: connected and exchanging OPEN messages. */
  readonly state: 'connecting' | 'opening' | 'established';
  /** When the session last went up or down, in Unix milliseconds. */
  readonly since: number;
  /** Addresses announced to the router. */
  readonly announced: readonly string[];
  /** Address families that the session can announce now. */
  readonly families: readonly ('ipv4' | 'ipv6')[];
  /** The BFD session state, or null if BFD is not configured. */
  readonly bfd: 'up' | 'down' | null;
  /** Why the last session or attempt ended, or which routes the router cannot accept. Empty if there is no problem. */
  readonly reason: string;
}

/** The replicated part of a session's status. */
export interface BgpSession {
  /** The router's address or interface, with the port unless it is 179. */
  readonly neighbor: string;
  readonly asn: number;
  readonly established: boolean;
  /** When the session last went up or down, in Unix milliseconds on the node's clock. */
  readonly since: number;
  /** Why the session is down, or which routes the router cannot accept. Empty if there is no problem. */
  readonly reason: string;
}
