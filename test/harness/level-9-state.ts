/**
 * Adds what feature level 9 introduced to a cluster that has a `Level5State`: the new fields, an app with two versions, a
 * block, and a lasting problem whose message waits for a webhook.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { type Cluster, type ClusterNode, TEST_HEALTH, WEB_PORT } from './cluster.ts';
import { POLL } from './level-5-state.ts';
import { write } from './level-6-state.ts';

const APP_HOST = 'store.test';
const BLOCKED_ADDRESS = '127.0.0.77';
const BLOCK_MS = 86_400_000;
/** Nothing listens here, so the messages stay in the outbox. That also holds for a node that opens a recording. */
export const DEAD_WEBHOOK = 'http://127.0.0.1:9/';

export class Level9State {
  #queuedId = '';

  async populate(cluster: Cluster): Promise<void> {
    const node = await cluster.leader();
    await this.#configure(node);
    const { address } = (await node.call('GET', '/v1/pools/api/backends/b1')).body;
    const app = { hosts: [APP_HOST], httpPort: WEB_PORT, health: TEST_HEALTH, backends: [address] };
    await write(node, 'PUT', 'apps/store?takeOver=true', app);
    await write(node, 'PUT', 'apps/store?wait=all', { ...app, filters: [{ type: 'deny', when: { path: '/denied' } }] });
    await changeBlock(node, 'blocks', { ttlMs: BLOCK_MS, reason: 'kept' });
    // The pools without live backends become lasting problems.
    const queuedId = async () => (await node.call('GET', '/v1/backup')).body.tables.outbox[0]?.[0];
    this.#queuedId = await waitFor('a message about a problem', queuedId, { ...POLL, everyMs: 1_000 });
    for (const each of cluster.nodes) await waitFor('the app', () => this.expectServed(each).then(() => true), POLL);
  }

  async expectServed(node: ClusterNode): Promise<void> {
    expect([await statusOf(node, '/'), await statusOf(node, '/denied')]).toEqual([200, 403]);
    await expect(statusOf(node, '/', BLOCKED_ADDRESS)).rejects.toMatchObject({
      code: expect.stringMatching(/^(ECONNRESET|EPIPE)$/),
    });
    expect((await node.call('GET', '/v1/apps/store?consistency=local')).body).toMatchObject({ edits: [] });
  }

  /** Rolls the app back to its first version, lifts the block, and receives the message that the release has queued. */
  async expectFinishable(node: ClusterNode): Promise<void> {
    await write(node, 'POST', 'apps/store/rollback?wait=all');
    await changeBlock(node, 'blocks/lift');
    const isServed = async (): Promise<boolean> => (await statusOf(node, '/denied', BLOCKED_ADDRESS)) === 200;
    await waitFor('the first version and the end of the block', isServed, POLL);

    const ids: string[] = [];
    await using receiver = createServer((request, response) => {
      void json(request).then((message) => {
        ids.push((message as { id: string }).id);
        return response.end();
      });
    });
    await once(receiver.listen(0, '127.0.0.1'), 'listening');
    await write(node, 'PUT', 'secrets/pager', {
      value: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`,
    });
    expect(await waitFor('the queued message', () => ids[0], POLL)).toBe(this.#queuedId);
    await write(node, 'PUT', 'secrets/pager', { value: DEAD_WEBHOOK });
  }

  async #configure(node: ClusterNode): Promise<void> {
    await write(node, 'PUT', 'secrets/pager', { value: DEAD_WEBHOOK });
    await write(node, 'PUT', 'pools/workers', {
      adaptive: true,
      reserveWorkers: true,
      affinity: { type: 'header-learn', name: 'x-session' },
      health: { headers: { 'x-forwarded-proto': 'https' }, otherRoleStatus: [503] },
      backends: [{ id: 'x1', address: '127.0.0.1:9' }],
    });
    const { body: config } = await node.call('GET', '/v1/config');
    const settings = {
      ...config.settings,
      notify: [{ format: 'json', urlSecret: 'pager' }],
      mutedProblems: ['pool-down:workers'],
    };
    await write(node, 'PUT', 'config', { ...config, settings });
  }
}

/** Blocks have no revision, which `write` waits for. */
async function changeBlock({ call }: ClusterNode, path: string, fields: object = {}): Promise<void> {
  const body = { addresses: [BLOCKED_ADDRESS], ...fields };
  await waitFor(`POST ${path}`, async () => (await call('POST', `/v1/${path}`, { body })).status === 200);
}

/** Sends a request for the app on a new connection. */
async function statusOf({ webPort }: ClusterNode, path: string, localAddress?: string): Promise<number | undefined> {
  const options = { host: '127.0.0.1', port: webPort, path, localAddress, agent: false, headers: { host: APP_HOST } };
  const [response] = (await once(get(options), 'response')) as [IncomingMessage];
  return response.resume().statusCode;
}
