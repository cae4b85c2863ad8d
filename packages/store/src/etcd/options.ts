/** The endpoints and credentials of an etcd cluster. */

export interface EtcdTls {
  /** If null, the default CAs of Node.js are trusted. */
  readonly caPem: string | null;
  /** The client certificate, if any. If `user` is null, etcd uses its common name as the user name. */
  readonly certPem: string | null;
  readonly keyPem: string | null;
}

export interface EtcdOptions {
  /** At least one endpoint. The first that responds is used until it fails. */
  readonly endpoints: readonly { readonly host: string; readonly port: number }[];
  /** Prepended verbatim to all keys. */
  readonly prefix: string;
  /** If null, connections are not encrypted. */
  readonly tls: EtcdTls | null;
  /** If false, Flotilla compacts the history of the whole database. If absent, the cluster's owner record decides. */
  readonly keepsHistory?: boolean;
  readonly user: { readonly name: string; readonly password: string } | null;
}
