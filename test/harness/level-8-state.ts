/**
 * Adds what feature level 8 introduced to a cluster that has a `Level5State`: the new fields and a stored input of `apply`.
 * Also checks the links over which nodes share load and connection limits.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'vitest';
import { LEVEL_OF } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import { POLL, send } from './level-5-state.ts';
import { write } from './level-6-state.ts';

/** In a cluster of three nodes, the share of each is one connection. */
const CONNECTIONS_MAX_COUNT = 3;
const QUICK_POLL = { ...POLL, everyMs: 50 };
const FILE = { saved: { revision: 1, at: 1 }, commit: 'abcdef0', path: 'cluster.yaml' };
const BRANCH = { id: 'main', committedAt: 1 };

export class Level8State {
  /** The requests that have reached the backend. They stay open until the test ends them. */
  readonly #open: ServerResponse[] = [];
  readonly #backend = createServer((_request, response) => void this.#open.push(response));
  readonly #file: object;
  #input: { readonly path: string; readonly body: object } | undefined;

  constructor(level: number) {
    this.#file = level >= LEVEL_OF.inputBranches ? { ...FILE, branch: BRANCH } : FILE;
  }

  close(): void {
    this.#backend.close().closeAllConnections();
  }

  async populate(cluster: Cluster): Promise<void> {
    await once(this.#backend.listen(0, '127.0.0.1'), 'listening');
    const node = await cluster.leader();
    await this.#configure(node);
    const { body: config } = await node.call('GET', '/v1/config');
    const document = { ...config, settings: { ...config.settings, limitTakeover: false } };
    await write(node, 'POST', 'config/inputs?wait=all', { file: this.#file, document });
    const path = `/v1/config/inputs?id=${(await node.call('GET', '/v1/config/inputs')).body.inputs[0].id}`;
    this.#input = { path, body: (await node.call('GET', path)).body };
    expect(this.#input.body).toMatchObject({
      inputs: [{ file: this.#file }],
      config: { settings: { limitTakeover: false } },
    });
    for (const state of ['maintenance', 'enabled']) await write(node, 'PATCH', 'pools/primary/backends/x1', { state });
  }

  async expectServed(node: ClusterNode): Promise<void> {
    const { path, body } = this.#input!;
    expect((await node.call('GET', `${path}&consistency=local`)).body).toMatchObject(body);
  }

  /** Each node in turn uses the whole connection limit, and the other nodes must count its requests as load. */
  async expectLinked(nodes: readonly ClusterNode[]): Promise<void> {
    for (const node of nodes) {
      const peers = nodes.filter((each) => each !== node);
      const responses = Array.from({ length: CONNECTIONS_MAX_COUNT }, () => send(node, '/limited'));
      const hasBorrowed = (): boolean => this.#open.length === CONNECTIONS_MAX_COUNT;
      await waitFor(`${node.id} to borrow the connections of its peers`, hasBorrowed, QUICK_POLL);
      responses.push(send(peers[0]!, '/limited'));
      for (const { id, call } of peers) {
        const isCounted = async (): Promise<boolean> =>
          (await call('GET', '/metrics')).body.includes(`\nflotilla_peer_requests ${CONNECTIONS_MAX_COUNT}\n`);
        await waitFor(`${id} to count the requests of ${node.id}`, isCounted, POLL);
      }
      expect(this.#open.length, 'the connections of all nodes').toBe(CONNECTIONS_MAX_COUNT);
      for (const response of this.#open.splice(0)) response.end();
      (await waitFor('the queued request', () => this.#open.pop(), QUICK_POLL)).end();
      expect(new Set((await Promise.all(responses)).map(({ status }) => status))).toEqual(new Set([200]));
    }
  }

  async #configure(node: ClusterNode): Promise<void> {
    await write(node, 'PUT', 'pools/limited', {
      algorithm: 'least-connections',
      loadScope: 'cluster',
      health: { protocol: 'none' },
      upstream: { maxConnections: CONNECTIONS_MAX_COUNT, maxConnectionsScope: 'cluster', queueTimeoutMs: 60_000 },
      backends: [{ id: 'l1', address: `127.0.0.1:${(this.#backend.address() as AddressInfo).port}` }],
    });
    await write(node, 'PUT', 'pools/primary', {
      algorithm: 'p2c',
      loadScope: 'node',
      health: { protocol: 'postgresql', role: 'primary', user: 'flotilla', passwordSecret: 'token' },
      backends: [{ id: 'x1', address: '127.0.0.1:9' }],
    });
    await write(node, 'PATCH', 'pools/next', { affinity: { type: 'cookie', scopes: ['shop'] } });
    const limit = { type: 'concurrency-limit', name: 'open', requests: 100, scope: 'node' };
    await write(node, 'PATCH', 'listeners/shop', {
      maxConnectionsPerClient: 1_000,
      maxConnectionsPerClientScope: 'node',
      routes: [
        { match: { path: '/limited' }, pool: 'limited', filters: [limit] },
        ...(await node.call('GET', '/v1/listeners/shop')).body.routes,
      ],
    });
  }
}
