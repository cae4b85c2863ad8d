/** The local node's identity and credentials, shared by all code that dials or accepts connections. */
import type { Index, ReplicaId } from '../core/types.ts';
import type { Clock, Random } from '../driver/ports.ts';
import type { TransportTls } from './options.ts';
import type { Refusals } from './refusals.ts';

export interface LocalIdentity {
  readonly clusterName: string;
  /** '' until the cluster is formed. */
  clusterId: string;
  readonly replica: ReplicaId;
  /** The address at which peers reach this process. An ephemeral port is 0 until it is listening. */
  address: { readonly host: string; readonly port: number };
  /** Log index of the current local configuration. */
  confIndex: Index;
  /** A peer may prove any of these. Outgoing connections try them in order. */
  secrets: readonly [string, ...string[]];
  readonly session: string;
  /** Credentials for new connections. They can be renewed, but TLS cannot be turned on or off. */
  tls: TransportTls | undefined;
  /** With `tls`, whether peers without TLS are accepted and dialed too. */
  allowsPlaintext: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly refusals: Refusals;
}

/**
 * The feature bits in the handshake: MessagePack frames (1), the `heartbeat` channel (2) and `wallMs` in responses (4).
 * Every supported version has all three, but the previous release uses them only with a peer that announces them.
 */
export const FEATURES = 0b111;
