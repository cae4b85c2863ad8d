/** Runs traffic-client.ts on the machines' network. */
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { PodCluster } from './cluster.ts';

export interface TrafficReport {
  okCount: number;
  readonly failures: string[];
}

export interface TrafficTargets {
  /** These get a new connection for each request. */
  readonly addresses: readonly string[];
  readonly keepAliveAddresses: readonly string[];
}

export interface PodTraffic extends Disposable {
  /** Returns the results since the previous call. */
  take(): Promise<TrafficReport>;
}

/** Sends requests for `/` to port 80 of each address. */
export function startTraffic(cluster: PodCluster, targets: TrafficTargets): PodTraffic {
  const client = cluster.spawn([
    process.execPath,
    join(import.meta.dirname, 'traffic-client.ts'),
    JSON.stringify(targets),
  ]);
  const lines = createInterface(client.stdout)[Symbol.asyncIterator]();
  return {
    async take() {
      client.stdin.write('\n');
      return JSON.parse((await lines.next()).value ?? '') as TrafficReport;
    },
    [Symbol.dispose]: () => client.stdin.end(),
  };
}
