/** Where the etcd cluster is, and who we are there. */

export interface EtcdTls {
  /** Null: the authorities that Node.js trusts. */
  readonly caPem: string | null;
  /** Of the client, or null: with its key. Where `user` is null, etcd takes its common name for the name of the user. */
  readonly certPem: string | null;
  readonly keyPem: string | null;
}

export interface EtcdOptions {
  /** At least one; the first that answers is used until it fails. */
  readonly endpoints: readonly { readonly host: string; readonly port: number }[];
  /** All keys begin with it, as it is. */
  readonly prefix: string;
  /** Null: without encryption. */
  readonly tls: EtcdTls | null;
  /** Whether to compact the history of the whole database. Absent: only if the cluster always has. */
  readonly keepsHistory?: boolean;
  readonly user: { readonly name: string; readonly password: string } | null;
}
