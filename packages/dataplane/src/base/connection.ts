/**
 * The interface between a listener and its protocol handler. The listener counts connections, limits their age and
 * drains them; the handler moves the bytes.
 */
import type { X509Certificate } from 'node:crypto';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import type { ListenerTable, RouteTable } from '../routing/table.ts';
import type { Wire } from '../wire/wire.ts';
import type { DataplaneContext } from './context.ts';
import type { Probe } from './probe.ts';

/** The addresses of a connection, taken from the socket or from the PROXY header of a trusted peer. */
export interface Endpoints {
  readonly clientIp: string;
  readonly clientPort: number;
  readonly localIp: string;
  readonly localPort: number;
  /** The raw extensions (TLVs) of the PROXY header. Empty if there are none. */
  readonly extensions: Buffer;
}

export const NO_EXTENSIONS: Buffer = Buffer.alloc(0);

/** The addresses carried in a PROXY protocol header. */
export interface ProxiedAddresses {
  readonly sourceAddress: string;
  readonly sourcePort: number;
  readonly destinationAddress: string;
  readonly destinationPort: number;
  /** Extensions (TLVs) from the PROXY header of a trusted peer. Only version 2 forwards them. */
  readonly extensions: Buffer;
}

/** Returns the addresses to send to a backend in a PROXY header. */
export function proxiedAddresses(endpoints: Endpoints): ProxiedAddresses {
  return {
    sourceAddress: endpoints.clientIp,
    sourcePort: endpoints.clientPort,
    // A closed socket no longer reports its local address. A header without addresses would attribute the request to
    // this node, which the backend may trust more than the client.
    destinationAddress: endpoints.localIp || '0.0.0.0',
    destinationPort: endpoints.localPort,
    extensions: endpoints.extensions,
  };
}

export interface TlsIdentity {
  readonly serverName: string;
  /** The negotiated ALPN protocol, or '' if there is none. */
  readonly alpn: string;
  readonly protocol: string;
  readonly cipher: string;
  /** The subject of the verified client certificate, or '' if there is none. */
  readonly clientSubject: string;
  /** SHA-256 of the DER-encoded client certificate in lower-case hex, or '' if there is none. */
  readonly clientFingerprint: string;
  /** Absent unless it was verified. */
  readonly clientCertificate?: X509Certificate | undefined;
  /** The PEM text of the CA from which a certificate was requested, if any. */
  readonly clientCa?: string;
  /** True if that CA is not the listener's, but belongs to the server name. */
  readonly hasHostCa?: boolean;
}

/**
 * A bound listener. The handle stays valid across routing table swaps, and after removal until its connections close.
 */
export interface ListenerHandle {
  readonly name: string;
  readonly stats: ListenerStats;
  /** Returns the listener's current configuration, or its last one if it has been removed. */
  table(): ListenerTable;
  /** True if the listener was removed or the node is draining. Connections close after their in-flight requests. */
  closing(): boolean;
}

/** Maps the port in a backend's address to the port to connect to. Returns null if that would not be a valid port. */
export type PortMapping = (own: number) => number | null;

export interface Accepted {
  /** A plain or TLS socket. Nothing has been read from it, and only an error handler is attached. */
  readonly socket: Wire;
  readonly listener: ListenerHandle;
  readonly endpoints: Endpoints;
  readonly tls: TlsIdentity | null;
  readonly context: DataplaneContext;
  /** Set only if this node has opened the connection itself, for a probe of an app. */
  readonly probe?: Probe;
  /** Applies only to raw streams. By default, the port is not changed. */
  readonly backendPort?: PortMapping;
  /**
   * Set when the local address has moved to another node, or the connection was set up with settings that have changed.
   * As in a drain, the next HTTP response is the last.
   */
  hasMoved?: boolean;
  /**
   * Set when the rules for client certificates have changed. A response that is already running is then the last,
   * because the client could prolong it and send its next request at any later time.
   */
  needsVerification?: boolean;
  /** Set when the first HTTP request begins, even if it is malformed. */
  isUsed?: boolean;
}

/** A response or stream that works and is still open. */
export interface Served {
  readonly route: RouteTable;
  readonly startedMs: number;
  /** The address of its client, or the network in IPv6. */
  client(): string;
  /** What it shows to work. */
  kinds(): string[];
}

export interface OpenRequest {
  served(): Served | null;
  /** Counts the request as stalled if it began in this period, and still waits for its response. */
  countStalled(afterMs: number, untilMs: number): void;
  /** Ends the request if a trusted proxy has forwarded it for a client that is now blocked. */
  endIfBlocked(): void;
}

export interface ClientConnection {
  /**
   * Closes gracefully after the in-flight requests, or immediately if idle. Also called at the maximum connection age,
   * so `closing()` may be false.
   */
  close(): void;
  /** If defined, called instead of `close` when the connection reaches maxConnectionAgeMs. */
  expire?(): void;
  /** True if everything has been sent, and the connection only waits for the client to close it. */
  isFinished?(): boolean;
  /** Called after each configuration change. */
  reconfigure?(): void;
  /** Visits the HTTP requests and tunnels that are in flight. */
  forEachRequest?(visit: (request: OpenRequest) => void): void;
  /** For a raw stream, which has no requests. */
  served?(): Served | null;
  /** Counts the HTTP/2 streams whose data waits for its receiver. */
  countBlockedStreams?(): number;
  /** Closes the connection immediately. The caller counts `reason`; a handler may log it. */
  destroy(reason?: string): void;
}

/** Takes ownership of an accepted connection. The listener detects its end from the socket's `close` event. */
export type ProtocolHandler = (accepted: Accepted) => ClientConnection;
