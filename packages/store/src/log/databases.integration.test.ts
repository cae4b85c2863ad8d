/** Runs the log scenario against a three-member etcd cluster and against dynalite. */
import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { openDynamo } from '../dynamodb/open.ts';
import { AwsProxy } from '../dynamodb/testing/aws-proxy.ts';
import { createTable, type Dynalite, startDynalite } from '../dynamodb/testing/dynalite.ts';
import { openEtcd } from '../etcd/open.ts';
import { EtcdCluster } from '../testing/etcd-cluster.ts';
import { runLogScenario } from '../testing/log-suite.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

const hasEtcd = spawnSync('etcd', ['--version']).status === 0;
if (!hasEtcd) console.log('skipping the log tests for etcd, which is not installed');

describe.skipIf(!hasEtcd)('the log in etcd', () => {
  const etcd = new EtcdCluster();
  let cluster: StoreCluster;
  beforeAll(async () => {
    await etcd.start();
    const endpoints = etcd.members.map(({ port }) => ({ host: '127.0.0.1', port }));
    cluster = await StoreCluster.start({ open: () => openEtcd({ endpoints, prefix: '/log/', tls: null, user: null }) });
  });
  afterAll(async () => {
    await cluster.close();
    await etcd.stop();
  });
  it('replicates commands through crashes, compaction and a membership change', () => runLogScenario(cluster));
});

describe('the log in DynamoDB with lost responses', () => {
  let server: Dynalite;
  let aws: AwsProxy;
  let cluster: StoreCluster;
  beforeAll(async () => {
    const credentials = { AWS_ACCESS_KEY_ID: 'AKIDTEST', AWS_SECRET_ACCESS_KEY: 'secret' };
    Object.assign(process.env, { ...credentials, AWS_EC2_METADATA_DISABLED: 'true' });
    server = await startDynalite();
    await createTable(server.url, 'logs');
    aws = new AwsProxy(server.url);
    await aws.start();
    let writes = 0;
    aws.behavior = ({ action }) => (action === 'UpdateItem' && ++writes % 20 === 0 ? 'lost' : 'pass');
    const options = { table: 'logs', region: 'eu-west-1', endpoint: aws.url, prefix: 'test' };
    cluster = await StoreCluster.start({ open: () => openDynamo(options) });
  });
  afterAll(async () => {
    await cluster.close();
    await aws.close();
    await server.close();
  });
  it('replicates commands through crashes, compaction and a membership change', () => runLogScenario(cluster));
});
