/** The validated settings of a node. Unset values are null. */
import type { ApiToken, Authority, Credentials } from '@flotilla/controlplane';
import type { KubernetesSettings } from '@flotilla/kubernetes';
import type { HostPort, ProxyIo, PublishedPort } from '@flotilla/shared';
import type { DynamoOptions, EtcdOptions } from '@flotilla/store';

export interface PeerSetting extends HostPort {
  readonly id: string;
}

export type StoreSettings = ({ readonly kind: 'etcd' } & EtcdOptions) | ({ readonly kind: 'dynamodb' } & DynamoOptions);

/** Must be plain data, because it is cloned into the control thread. */
export interface NodeSettings {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly dataDir: string;
  readonly apiListen: HostPort;
  /** The API address advertised to peers. If null, the listen address is used. */
  readonly apiAdvertise: HostPort | null;
  readonly raftListen: HostPort;
  readonly raftAdvertise: HostPort | null;
  /** The initial members of a new cluster, including this node. Empty when joining an existing cluster. */
  readonly peers: readonly PeerSetting[];
  readonly join: HostPort | null;
  /** The external database for the log, or null if the nodes store it themselves. */
  readonly store: StoreSettings | null;
  /** With an external store, members that are unreachable for longer are removed. 0 means never. */
  readonly forgetAfterMs: number;
  /** False if `forgetAfterMs` is the default. */
  readonly isForgetAfterSet: boolean;
  readonly leaveOnTerminate: boolean;
  readonly bindAddress: string;
  readonly portOffset: number;
  /** Empty if clients can reach every port. */
  readonly publishedPorts: readonly PublishedPort[];
  /** IP addresses by which clients reach this node. */
  readonly publicAddresses: readonly string[];
  /** A shell command that runs when this node gains or loses a virtual address. */
  readonly addressHook: string | null;
  readonly backups: { readonly directory: string; readonly keepCount: number; readonly command: string | null } | null;
  readonly acmeDnsHook: string | null;
  /** An absolute path. */
  readonly geoipFile: string | null;
  readonly zone: string | null;
  readonly holdUpgrade: string | null;
  /** An absolute path. */
  readonly pluginDir: string | null;
  /** Absolute paths. */
  readonly fileRoots: readonly string[];
  readonly socketDirs: readonly string[];
  readonly accessLog: string | null;
  readonly bufferDir: string | null;
  readonly bufferMaxBytes: number;
  readonly kubernetes: KubernetesSettings | null;
  readonly dockerSocket: string | null;
  readonly dockerAddress: string | null;
  /** 0 on a witness. */
  readonly proxyThreads: number;
  readonly proxyIo: ProxyIo;
  /** Has no effect. */
  readonly warmUpMs: number;
  /** Whether the node only votes and serves no traffic. */
  readonly witness: boolean;
  readonly apiTokens: readonly ApiToken[];
  /** Set only if the node is configured to join a cluster. */
  readonly joinToken: string | null;
  /** The join token that `flotilla init` printed: the SHA-256 of its secret in hex, and its expiry. */
  readonly initialJoinToken: { readonly hash: string; readonly expiresMs: number } | null;
  /** Set if the node has the key of the CA. `tls` and `apiTls` are then null until it has issued its certificate. */
  readonly authority: Authority | null;
  /** True if the node derives the CA from `clusterSecret`. `tls` and `apiTls` are then null until it has issued its certificate. */
  readonly tlsFromSecret: boolean;
  /** The contents of the PEM files. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | null;
  readonly apiTls: { readonly cert: string; readonly key: string } | null;
  readonly apiTlsCa: string | null;
  /** Encryption keys in hex, newest first. */
  readonly keys: readonly string[];
  readonly clusterSecret: string | null;
  readonly logLevel: string;
  /** The full URL for span export, or null to disable it. */
  readonly otlpEndpoint: string | null;
  /** Sent with each export of spans. The names are in lower case. */
  readonly otlpHeaders: Readonly<Record<string, string>>;
  /** The parsed but unvalidated first configuration of a new cluster, or null. */
  readonly initialConfig: unknown;
  readonly drainMs: number;
  /** The number of log entries between snapshots, or null for the Raft default. */
  readonly snapshotEvery: number | null;
  readonly pidFile: string | null;
  readonly insecure: boolean;
  readonly stopOnStdinClose: boolean;
  /** Files with secrets that every user of the machine can read. */
  readonly exposedFiles: readonly string[];
  readonly credentialSources: Credentials['sources'];
  /** Set by reloads. */
  readonly removedCredentials?: Credentials['removed'];
  readonly reloadError?: string | null;
}
