/**
 * What the process gives the control thread and what it gets back. The only types that packages/node needs to compose it.
 */
import type { MessagePort } from 'node:worker_threads';
import type { RaftLogger, RaftNodeOptions, Recovered, ReplicatedLog } from '@flotilla/raft';
import type {
  ExplainRequest,
  HostPort,
  KernelService,
  NodeCondition,
  RouteExplanation,
  RoutingSnapshot,
  SharedMemory,
  StartSteering,
} from '@flotilla/shared';

export type ApiRole = 'viewer' | 'operator' | 'admin';

/** A token as far as it is kept: what was hashed is known to its owner only. */
export interface ApiToken {
  readonly role: ApiRole;
  /** Hex SHA-256 of the token. */
  readonly hash: string;
  /** Whose it is, for the audit trail; '' where nobody said. */
  readonly label: string;
}

export interface TlsFiles {
  readonly certPem: string;
  readonly keyPem: string;
}

/** What callers and nodes are known by. Can be replaced while the node runs, except that what is null stays null. */
export interface Credentials {
  /** None: the API asks for no token (the caller allows that on loopback only, or where told to be insecure). */
  readonly tokens: readonly ApiToken[];
  /** Mutual TLS between nodes. */
  readonly raftTls: (TlsFiles & { readonly caPem: string }) | null;
  readonly apiTls: TlsFiles | null;
  /** CA of the other nodes' APIs; null: that of the nodes, and the authorities that Node trusts. */
  readonly apiTlsCa?: string | null;
}

/** Everything that is this node's own and not replicated. Checked by the caller before it gets here. */
export interface ControlSettings extends Credentials {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly dataDir: string;
  readonly apiListen: HostPort;
  /** What other nodes and clients should use; null: what it listens on. */
  readonly apiAdvertise: HostPort | null;
  /** Where the proxy threads of this node open the ports of listeners, and what is added to their numbers. */
  readonly bindAddress: string;
  readonly portOffset: number;
  /** IP addresses by which clients reach this node. */
  readonly publicAddresses?: readonly string[];
  readonly raftListen: HostPort;
  readonly raftAdvertise: HostPort | null;
  /** The first members of a new cluster, this node among them. */
  readonly peers: readonly { readonly id: string; readonly host: string; readonly port: number }[];
  /** API address of any member: join that cluster instead of forming one. */
  readonly join: HostPort | null;
  /** Shown to the member that is asked to let this node join; null where none is needed. */
  readonly joinToken?: string | null;
  /** What private keys of certificates are encrypted with at rest: 32 bytes each as hex, the newest first. The same on all nodes. */
  readonly keys?: readonly string[];
  /** Authenticates nodes to one another where there is no mutual TLS; '' where there is none. */
  readonly clusterSecret: string;
  /** A configuration document that is proposed once, where the cluster has none yet; null for none. */
  readonly seedConfig: unknown;
  /** Votes only: no traffic, no health checks, no addresses. */
  readonly witness?: boolean;
  readonly version: string;
  /** With the log in a database: members that are away for longer leave the list; 0 or absent: never. */
  readonly forgetAfterMs?: number;
  /** Entries of the log from one snapshot to the next; null: as raft does by itself. */
  readonly snapshotEvery?: number | null;
  /** What this version speaks, see state/feature-level.ts. Given only where an older version is played. */
  readonly featureLevel?: number;
}

/** Opens the log where it is in a database outside. What the disk of this node holds is served whether that answers or not. */
export type OpenOutsideLog = (
  options: Omit<RaftNodeOptions, 'transport' | 'core' | 'clock' | 'random'> & {
    readonly replica: string;
    readonly clusterName: string;
    readonly clusterSecret: string;
    readonly logger: RaftLogger;
    readonly signal: AbortSignal;
    /** What it waits for, for people. */
    readonly onProgress: (text: string) => void;
  },
) => Promise<{ readonly log: ReplicatedLog; readonly recovered: Recovered }>;

/** A file that the API serves as it is, e.g. the dashboard's. */
export interface StaticPage {
  /** `/`, `/app.js` … */
  readonly path: string;
  readonly type: string;
  readonly body: string | Buffer;
}

export interface ControlLinks {
  readonly memory: SharedMemory;
  readonly proxyPorts: readonly { readonly threadId: number; readonly port: MessagePort }[];
  /** The data plane's own choice, as a pure function of the snapshot; null where there is no such listener. */
  readonly explain?: (snapshot: RoutingSnapshot, request: ExplainRequest) => RouteExplanation | null;
  /** The backend to which the kernel engine sends that client; null where its address does not decide. */
  readonly kernelChoice?: (service: KernelService, clientIp: string) => string | null;
  readonly pages?: readonly StaticPage[];
  /** Starts the process that holds virtual addresses; without it this node holds none. */
  readonly steering?: StartSteering;
  /** Absent where the nodes keep the log themselves. */
  readonly openLog?: OpenOutsideLog;
  /** End all threads of this node; start them again in the same process, or end it, too. */
  readonly onEnd?: (how: 'restart' | 'stop') => void;
  /** End this thread and start it again; the proxy threads go on. */
  readonly onStartAgain?: () => void;
  /** Work that may block this thread for seconds has begun, or all of it has ended. */
  readonly onLongWork?: (isActive: boolean) => void;
  /** The process must end with this exit code. Called at most once; `close` is still to be called. */
  readonly onFatal?: (exitCode: number, message: string) => void;
}

export interface ControlHandle {
  /** Where the API listens, e.g. `http://127.0.0.1:7400`. */
  readonly apiUrl: string;
  readonly raftAddress: HostPort;
  readonly condition: NodeCondition;
  /** A proxy thread (re)started. Replaces an earlier port of the same thread. */
  addProxyPort(threadId: number, port: MessagePort): void;
  /** Debug only: makes this node's state differ from that of the others, to see that it is found and fenced. */
  diverge(by?: number): void;
  /**
   * From now on these tokens are valid, and no others, and new connections use these certificates. Throws where a certificate
   * cannot be used; nothing changes then.
   */
  renew(credentials: Credentials): void;
  /** Steers clients to other nodes. `onWait`: called at once where routers or resolvers need time for it, with how much. */
  withdraw(onWait: (waitMs: number) => void): Promise<void>;
  /** Hands leadership over, stops everything in reverse order. Idempotent; resolves within `deadlineMs`. */
  close(options: { readonly deadlineMs: number }): Promise<void>;
}
