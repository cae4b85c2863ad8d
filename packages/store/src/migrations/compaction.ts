/**
 * Clusters of version 0.2.0 have no owner record, and compacted the history of etcd unless told otherwise. They keep
 * that default, which their first owner record stores.
 */
export const COMPACTS_WITHOUT_RECORD = true;
