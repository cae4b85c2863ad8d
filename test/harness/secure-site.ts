/** An HTTPS site with traffic through three nodes from `init` and `join`. */
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { type Cluster, type ClusterNode, type ClusterOptions, targetsOf, WEB_PORT } from './cluster.ts';
import { SPARSE_PAUSE_MS, Traffic } from './traffic.ts';

export const SECURE_CLUSTER: ClusterOptions = {
  setup: 'init',
  backends: 1,
  document: ([backend]) => ({
    certificates: [{ name: 'site', ...CERTIFICATE_ONE }],
    listeners: [
      { name: 'web', port: WEB_PORT, protocol: 'https', tls: { certificates: ['site'] }, routes: [{ pool: 'api' }] },
    ],
    pools: [{ name: 'api', backends: [{ id: 'b1', address: `127.0.0.1:${backend!.port}` }] }],
  }),
};

export class SecureSite {
  readonly nodes: readonly [ClusterNode, ClusterNode, ClusterNode];
  /** Requests through every node, from the start. */
  readonly traffic: Traffic;

  private constructor(cluster: Cluster) {
    this.nodes = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
    const targets = targetsOf(this.nodes).map((target) => ({ ...target, isTls: true }));
    this.traffic = new Traffic({ targets, pauseMs: SPARSE_PAUSE_MS });
  }

  /** The cluster must run with the options `SECURE_CLUSTER`. */
  static async visit(cluster: Cluster): Promise<SecureSite> {
    const site = new SecureSite(cluster);
    await site.waitHealthy();
    site.traffic.start();
    return site;
  }

  /** Repeats an idempotent write until a node confirms it, and returns the revision. */
  async write(method: string, path: string, body: object): Promise<number> {
    return (await this.nodes.find(({ isRunning }) => isRunning)!.callUntilOk(method, path, body)).revision;
  }

  /** Waits until every node lists three ready voters. A node that cannot decrypt a key or secret is not ready. */
  async waitHealthy(): Promise<void> {
    for (const node of this.nodes) {
      const isHealthy = async (): Promise<boolean> => {
        const items: { voter: boolean; ready: boolean }[] = (await node.call('GET', '/v1/members')).body.items;
        return items.length === 3 && items.every(({ voter, ready }) => voter && ready);
      };
      // Each poll costs a TLS handshake.
      await waitFor(`${node.id} to list three ready voters`, isHealthy, { everyMs: 250 });
    }
  }

  async kill(node: ClusterNode): Promise<void> {
    this.traffic.markDown(node.id);
    await node.process.end('SIGKILL');
  }

  async revive(node: ClusterNode): Promise<void> {
    await node.start();
    this.traffic.markUp(node.id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.traffic.stop();
  }
}
