/** The files in a data directory that decide whether a node may create a cluster or serve in one. */

export const DATA_FILES = {
  /** Written by `flotilla init`, and removed by the node once it belongs to a cluster. */
  newCluster: 'new-cluster',
  /** The directory with the events of the last week. */
  journal: 'journal',
  /** The directory for daily backups, if `init` or `join` has found no better one. */
  backups: 'backups',
  /** A lost quorum whose end this node has not reported yet, and its undelivered messages. */
  outage: 'outage',
  /** The ports of virtual addresses that this node has reached on another one. */
  visited: 'visited',
  /** The CAs of a node with `tlsFromSecret`, for clients of its API. */
  apiCa: 'api-ca.pem',
  /** Exists once a node with `tlsFromSecret` refuses connections without TLS. */
  tlsOnly: 'tls-only',
  /** Written by `flotilla restore`, and turned into a store at the next start. */
  restored: 'restored-state',
  /** Contains the reason why the node must not start. It is inside the store, so that it is moved away with it. */
  secondCluster: 'raft/second-cluster',
  /** Contains the ID of the replica once it knows of its removal. It is inside the store for the same reason. */
  removed: 'raft/removed',
} as const;
