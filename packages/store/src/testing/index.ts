/** Local etcd and DynamoDB-compatible servers for tests and benchmarks. */
export { createTable, type Dynalite, startDynalite } from '../dynamodb/testing/dynalite.ts';
export { EtcdCluster } from './etcd-cluster.ts';
