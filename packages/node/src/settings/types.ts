/**
 * The settings of one node after all sources were read and every rule was checked. Nothing here is optional: absent
 * means null.
 */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface PeerSetting extends HostPort {
  readonly id: string;
}

export type Role = 'admin' | 'operator' | 'viewer';

/** Only the hash is kept: a token is a secret of whoever uses it. */
export interface ApiToken {
  readonly role: Role;
  /** Hex SHA-256. */
  readonly hash: string;
  /** Whose it is; '' where nobody said. */
  readonly label: string;
}

export type StoreSettings =
  | {
      readonly kind: 'etcd';
      readonly endpoints: readonly HostPort[];
      readonly prefix: string;
      /** Null: without encryption. Each part may be missing. */
      readonly tls: {
        readonly caPem: string | null;
        readonly certPem: string | null;
        readonly keyPem: string | null;
      } | null;
      readonly user: { readonly name: string; readonly password: string } | null;
      readonly keepsHistory?: boolean;
    }
  | {
      readonly kind: 'dynamodb';
      readonly table: string;
      readonly prefix: string;
      /** Null: what the AWS environment says. */
      readonly region: string | null;
      readonly endpoint: string | null;
    };

/** Plain data: it is cloned into the control thread. */
export interface NodeSettings {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly dataDir: string;
  readonly apiListen: HostPort;
  /** What others are told; null: where it listens. */
  readonly apiAdvertise: HostPort | null;
  readonly raftListen: HostPort;
  readonly raftAdvertise: HostPort | null;
  /** First members of a new cluster, this node included. Alone: a cluster of one. Empty when joining. */
  readonly peers: readonly PeerSetting[];
  readonly join: HostPort | null;
  /** The database that keeps the log; null where the nodes do. */
  readonly store: StoreSettings | null;
  /** Members that are away for longer leave a log that is in a database; 0: never. */
  readonly forgetAfterMs: number;
  readonly bindAddress: string;
  readonly portOffset: number;
  /** IP addresses by which clients reach this node. */
  readonly publicAddresses: readonly string[];
  /** A shell command that runs when this node gains or loses a virtual address. */
  readonly addressHook: string | null;
  readonly zone: string | null;
  /** None on a witness. */
  readonly proxyThreads: number;
  /** A fresh proxy thread exercises its engines before it serves, for this long at most. */
  readonly warmUpMs: number;
  /** Votes and carries no traffic. */
  readonly witness: boolean;
  readonly apiTokens: readonly ApiToken[];
  /** Kept only while joining needs it. */
  readonly joinToken: string | null;
  /** PEM texts. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | null;
  readonly apiTls: { readonly cert: string; readonly key: string } | null;
  readonly apiTlsCa: string | null;
  /** Hex, the newest first. */
  readonly keys: readonly string[];
  readonly clusterSecret: string | null;
  readonly logLevel: string;
  /** The whole URL; null: no spans. */
  readonly otlpEndpoint: string | null;
  /** The configuration document that a new cluster starts with, parsed but not checked; null for none. */
  readonly initialConfig: unknown;
  readonly drainMs: number;
  /** Entries from one snapshot to the next; null: as raft does by itself. */
  readonly snapshotEvery: number | null;
  readonly pidFile: string | null;
  readonly insecure: boolean;
  readonly stopOnStdinClose: boolean;
  /** Files with secrets that every user of the machine can read. */
  readonly exposedFiles: readonly string[];
}

/** What a running node takes anew on SIGHUP; the rest of its settings waits for its next start. */
export type RenewableSettings = Pick<NodeSettings, 'apiTokens' | 'tls' | 'apiTls' | 'apiTlsCa' | 'store'>;
