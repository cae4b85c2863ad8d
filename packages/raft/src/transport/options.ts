/** Options and status types of the TCP transport. */
import type { ReplicaId } from '../core/types.ts';
import type { Clock, Place, Random, RaftLogger, RaftMetrics } from '../driver/ports.ts';
import type { CloseCause } from './connection.ts';

/** Mutual TLS credentials. A certificate must have its node's name (the part before `#`) as a DNS SAN or as its CN. */
export interface TransportTls {
  readonly ca: string | Buffer;
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
}

export interface TcpTransportOptions {
  readonly listen: { readonly host: string; readonly port: number };
  /** The address at which peers reach this node, if it differs from `listen`. */
  readonly advertise?: { readonly host: string; readonly port: number };
  readonly clusterName: string;
  /** The replica id of this node. */
  readonly replica: ReplicaId;
  /** The cluster id, or '' before formation; see {@link TcpTransport.joined}. */
  readonly clusterId: string;
  /** The shared secret of the cluster. '' provides no authentication and is only for loopback and tests. */
  readonly secret: string;
  readonly tls?: TransportTls;
  /**
   * While the event loop is blocked, a separate thread sends a heartbeat every 100 ms, for up to this long. With 0, the
   * default, there is no such thread.
   */
  readonly maxStallMs?: number;
  /**
   * Ends those heartbeats early, once the blocked thread has run or slept for this long. Waiting for a CPU does not
   * count. Neither limit applies during work that was announced with `announceBusy`.
   */
  readonly hungAfterMs?: number;
  readonly logger?: RaftLogger;
  readonly metrics?: RaftMetrics;
  readonly clock?: Clock;
  readonly random?: Random;
}

/** Why a connection was refused. */
export type RefusalCode =
  | 'WRONG_CLUSTER'
  | 'BAD_SECRET'
  | 'BAD_CERTIFICATE'
  | 'VERSION'
  | 'NOT_MEMBER'
  | 'IDENTITY_IN_USE'
  | 'WRONG_PEER'
  | 'BUSY'
  | 'PROTOCOL';

export interface PeerContact {
  readonly replica: ReplicaId;
  /** Whether an outgoing connection to the peer is established. */
  readonly reached: boolean;
  /** Whether an incoming connection from the peer is established. */
  readonly heard: boolean;
  /** Set while an outgoing connection is being replaced, because either side has new credentials. */
  readonly isRenewing?: true;
  /** The addresses that could not be reached, with the reasons. Cleared when a connection succeeds. */
  readonly faults: readonly { readonly place: Place; readonly why: RefusalCode | CloseCause }[];
}
