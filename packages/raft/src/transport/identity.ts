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

/** Feature bits in the handshake. Each side may use the features that the other announces. */
export const Feature = {
  /** Supports MessagePack frames; see codec/packed.ts. */
  packed: 1,
  /** Accepts the `heartbeat` channel; see heartbeat-thread.ts. */
  heartbeatLane: 2,
  /** Accepts `wallMs` in responses. */
  clocks: 4,
} as const;
export const FEATURES: number = Feature.packed | Feature.heartbeatLane | Feature.clocks;
