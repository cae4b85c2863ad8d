/** Lets the tests of a file share one cluster, because a reset is much cheaper than a start. */
import { afterAll } from 'vitest';
import { Cluster, type ClusterOptions, type ResetOptions } from './cluster.ts';

/**
 * Call this at the top of a file or in a `describe`. Each test calls the returned function, which starts the cluster or
 * resets it. These tests must not run concurrently.
 */
export function sharedCluster(options: ClusterOptions = {}): (reset?: ResetOptions) => Promise<Cluster> {
  let cluster: Cluster | undefined;
  afterAll(() => cluster?.[Symbol.asyncDispose]());
  return async (reset) => {
    cluster ??= await Cluster.prepare(options);
    await cluster.reset(reset);
    return cluster;
  };
}
