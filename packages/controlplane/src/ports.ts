/**
 * The interface between the process and the control thread. These are the only types that packages/node needs to start
 * it.
 */
import type { MessagePort } from 'node:worker_threads';
import type { RaftLogger, RaftNodeOptions, Recovered, ReplicatedLog } from '@flotilla/raft';
import type {
  CredentialKind,
  ExplainRequest,
  HostRoutes,
  HostPort,
  PublishedPort,
  KernelService,
  ListenerSpec,
  NodeCondition,
  RouteExplanation,
  RoutingSnapshot,
  ControlMemory,
  CheckSteering,
  StartSteering,
} from '@flotilla/shared';

/**
 * What the control thread is doing: `blocking` work may take seconds, and a `heavy` workload is the routine work and
 * garbage collection of a large configuration.
 */
export type Workload = 'light' | 'heavy' | 'blocking';

export type ApiRole = 'viewer' | 'operator' | 'admin';

/** An API token. Only its hash is kept. */
export interface ApiToken {
  readonly role: ApiRole;
  /** Hex SHA-256 of the token. */
  readonly hash: string;
  /** The token's owner, for the audit trail, or '' if not specified. */
  readonly label: string;
  /** True if the settings have the token itself, instead of its hash. */
  readonly isPlain?: boolean;
}

export interface TlsFiles {
  readonly certPem: string;
  readonly keyPem: string;
}

/** What a node needs to admit other machines. */
export interface Authority {
  /** All CA certificates that the node trusts. */
  readonly trustedPem: string;
  /** The CA certificate that belongs to `keyPem`. */
  readonly certPem: string;
  readonly keyPem: string;
  /** An admin token in plain text, or null if the node has only hashes. */
  readonly adminToken: string | null;
}

/**
 * Tokens, certificates and keys. They can be replaced at runtime, but TLS cannot be turned on or off.
 */
export interface Credentials {
  /** If empty, the API requires no token. The caller allows this only on loopback or in insecure mode. */
  readonly tokens: readonly ApiToken[];
  /** Mutual TLS between nodes. */
  readonly raftTls: (TlsFiles & { readonly caPem: string }) | null;
  readonly apiTls: TlsFiles | null;
  /** CA for the APIs of other nodes. If null, the cluster's CA and the CAs that Node.js trusts are used. */
  readonly apiTlsCa?: string | null;
  readonly authority?: Authority | null;
  /** True if the CA of `raftTls` and `apiTls` is derived from the cluster secret. */
  readonly tlsFromSecret?: boolean;
  /** Keys that encrypt private keys and secrets at rest: 32 bytes each in hex, newest first. */
  readonly keys?: readonly string[];
  /** Authenticates nodes to each other, in the form that `parseClusterSecrets` reads. '' if not set. */
  readonly clusterSecret: string;
  /** Keys and secrets that a reload has removed. They still decrypt, so that a wrong edit causes no outage. */
  readonly removed?: { readonly keys: readonly string[]; readonly secrets: readonly string[] } | undefined;
  /** Why the latest reload failed, if it did. */
  readonly reloadError?: string | null;
  readonly sources?: Readonly<Record<CredentialKind, CredentialSource>> | undefined;
}

export interface CredentialSource {
  /** The file, variable or flag, for messages. */
  readonly location: string;
  /** The files that hold the whole credential, or none if a part comes from elsewhere. For the CA: key, then certificate. */
  readonly files: readonly string[];
}

/** What a new process would find on disk. */
export interface SettingsOnDisk {
  /** Null if the settings are invalid. */
  readonly credentials: Credentials | null;
  /** Why the node would not start, or not return to its cluster. */
  readonly errors: readonly string[];
  /** The names of the settings that differ from those in use, and that a reload does not apply. */
  readonly changed: readonly string[];
}

export interface BackupSettings {
  /** An absolute path. */
  readonly directory: string;
  readonly keepCount: number;
  /** The shell command that copies a file elsewhere, or null. */
  readonly command: string | null;
}

/** The local settings of this node, which are not replicated. The caller has already validated them. */
export interface ControlSettings extends Credentials {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly dataDir: string;
  readonly apiListen: HostPort;
  /** The API address advertised to peers and clients. If null, the listen address is used. */
  readonly apiAdvertise: HostPort | null;
  /** The address to which the proxy threads bind listeners, and the offset added to their port numbers. */
  readonly bindAddress: string;
  readonly portOffset: number;
  readonly publishedPorts?: readonly PublishedPort[];
  /** IP addresses by which clients reach this node. */
  readonly publicAddresses?: readonly string[];
  readonly zone?: string | null;
  readonly raftListen: HostPort;
  readonly raftAdvertise: HostPort | null;
  /** The initial members of a new cluster, including this node. */
  readonly peers: readonly { readonly id: string; readonly host: string; readonly port: number }[];
  /** The API address of any member. If set, the node joins that cluster instead of forming one. */
  readonly join: HostPort | null;
  /** The token sent with the join request, or null if none is needed. */
  readonly joinToken?: string | null;
  /** The join token that `flotilla init` printed: the SHA-256 of its secret in hex, and its expiry. */
  readonly initialJoinToken?: { readonly hash: string; readonly expiresMs: number } | null;
  /** A configuration document that is proposed once if the cluster has none yet, or null. */
  readonly seedConfig: unknown;
  /** The absolute path of the directory from which the proxy threads load plug-ins, or null. */
  readonly pluginDir?: string | null;
  /** The absolute paths below which routes may serve files, and backends may be Unix sockets. Absent means none. */
  readonly fileRoots?: readonly string[];
  readonly socketDirs?: readonly string[];
  /** The shell command that publishes dns-01 challenges, or null. */
  readonly acmeDnsHook?: string | null;
  /** Null if this node writes no backups. */
  readonly backups?: BackupSettings | null;
  /** The socket of this machine's Docker engine, or null if its containers are not reported. */
  readonly dockerSocket?: string | null;
  /** The IP address at which other nodes reach the published ports of that engine, or null if it is not set. */
  readonly dockerAddress?: string | null;
  /** A witness only votes. It serves no traffic, runs no health checks and holds no addresses. */
  readonly witness?: boolean;
  readonly version: string;
  /** Members that are down for longer than this are removed. 0 or undefined disables this. */
  readonly forgetAfterMs?: number;
  /** Number of log entries between snapshots. If null, the Raft default is used. */
  readonly snapshotEvery?: number | null;
  /** How long a separate thread sends Raft's heartbeats while this one is blocked. By default, there is none. */
  readonly maxStallMs?: number;
  /** Overrides the supported feature level to simulate an older version. See state/feature-level.ts. */
  readonly featureLevel?: number;
  /** The version to which nodes must be able to return after an upgrade. */
  readonly holdUpgrade?: string | null;
}

/** Opens a log in an external store. The state on the local disk is served even if the store is unreachable. */
export type OpenExternalLog = (
  options: Omit<RaftNodeOptions, 'transport' | 'core' | 'clock' | 'random'> & {
    readonly replica: string;
    readonly clusterName: string;
    readonly clusterSecrets: () => readonly [string, ...string[]];
    readonly logger: RaftLogger;
    readonly signal: AbortSignal;
    /** Reports a human-readable description of the current step. */
    readonly onProgress: (text: string) => void;
  },
) => Promise<{ readonly log: ReplicatedLog; readonly recovered: Recovered }>;

/** A static file that the API serves, such as a file of the dashboard. */
export interface StaticPage {
  /** The URL path, such as `/` or `/mark.svg`. */
  readonly path: string;
  readonly type: string;
  readonly body: Buffer;
  /** The body is compressed with gzip, and the path changes whenever the content does. */
  readonly isAsset: boolean;
}

export interface ControlLinks {
  readonly memory: ControlMemory;
  readonly proxyPorts: readonly { readonly threadId: number; readonly port: MessagePort }[];
  /** Computes the data plane's routing decision from a snapshot. Returns null if the listener does not exist. */
  readonly explain?: (snapshot: RoutingSnapshot, request: ExplainRequest) => RouteExplanation | null;
  /** Asks the data plane's router which routes of a listener serve a host. */
  readonly hostRoutes?: (listener: ListenerSpec, host: string) => HostRoutes;
  /**
   * Returns the backend that the kernel engine picks for a client, or null if that does not depend on the client's
   * address.
   */
  readonly kernelChoice?: (service: KernelService, clientIp: string) => string | null;
  readonly pages?: readonly StaticPage[];
  /** Starts the process that holds virtual addresses. Without it, this node holds none. */
  readonly steering?: StartSteering;
  readonly checkSteering?: CheckSteering;
  /** Undefined if the nodes keep the log themselves. */
  readonly openLog?: OpenExternalLog;
  /** Reads the settings from disk. With `reload`, `renew` is called first. Absent if they come from no file. */
  readonly readSettings?: (options: { readonly reload: boolean }) => Promise<SettingsOnDisk>;
  /** Stops all threads of this node, then either restarts them in the same process or exits. */
  readonly onEnd?: (how: 'restart' | 'stop') => void;
  /** Restarts the control thread while the proxy threads keep running. */
  readonly onStartAgain?: () => void;
  /** Called when the kind of work on this thread changes, so that the caller can adjust its priority. */
  readonly onWorkload?: (workload: Workload) => void;
  /** Called at most once, if the process must exit with this code. The caller must still call `close`. */
  readonly onFatal?: (exitCode: number, message: string) => void;
}

export interface ControlHandle {
  /** The URL at which the API listens, such as `http://127.0.0.1:7400`. */
  readonly apiUrl: string;
  readonly condition: NodeCondition;
  /** Connects a proxy thread that has started or restarted. Replaces any previous port of that thread. */
  addProxyPort(threadId: number, port: MessagePort): void;
  /** For debugging: makes this node's state diverge from its peers, to test that it is detected and fenced. */
  diverge(by?: number): void;
  /**
   * Replaces the valid tokens, and the certificates for new connections. Throws without changing anything if a
   * certificate is unusable.
   */
  renew(credentials: Credentials): void;
  /**
   * Steers clients to other nodes. If routers or resolvers need time to follow, `onWait` is called at once with that
   * time. With `leaveDrainMs`, the node also drains for at most that long and leaves the cluster.
   */
  withdraw(onWait: (waitMs: number) => void, leaveDrainMs?: number): Promise<void>;
  /**
   * Transfers leadership and stops all components in reverse order. Idempotent; resolves within `deadlineMs`. After
   * `withdraw`, it first waits for the proxy threads to end, and may take `closeAfterDrainMs` longer.
   */
  close(options: { readonly deadlineMs: number }): Promise<void>;
}
