/** The cluster that the suites of `deployments.test.ts` share. `runTask` resets it. */
import { afterAll, beforeAll } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { TASK_CLUSTER } from './task.ts';

export let cluster: Cluster;

export function shareCluster(): void {
  beforeAll(async () => {
    cluster = await Cluster.start(TASK_CLUSTER);
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());
}
