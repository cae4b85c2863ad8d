/**
 * Adds what feature level 11 introduced to a cluster that has a `Level10State`: the new fields, and the owner of a
 * secret's earlier value.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { apiOf } from './api.ts';
import type { Cluster, ClusterNode } from './cluster.ts';
import { POLL } from './level-5-state.ts';
import { write } from './level-6-state.ts';
import { callApi } from './level-10-state.ts';

const HOST = 'blog.test';
const TEAM = { name: 'wiki-ci', apps: ['wiki'], hosts: ['wiki.test'] };

export class Level11State {
  /** Responds with the cookies that it has received. */
  readonly #backend = createServer((request, response) =>
    response.setHeader('cache-control', 'public, max-age=3600').end(request.headers.cookie),
  );
  #teamToken = '';

  close(): void {
    this.#backend.close().closeAllConnections();
  }

  async populate(cluster: Cluster): Promise<void> {
    await once(this.#backend.listen(0, '127.0.0.1'), 'listening');
    const node = await cluster.leader();
    await this.#configure(node);
    this.#teamToken = (await callApi(node, 'POST', 'tokens', { body: TEAM })).token;
    for (const value of ['first', 'second'])
      await callApi(node, 'PUT', 'secrets/wiki-key', { body: { value }, token: this.#teamToken });
    for (const each of cluster.nodes) await waitFor('the cache', () => this.expectServed(each).then(() => true), POLL);
  }

  /** The backend must not get the ignored cookie, and its response must be stored despite the other one. */
  async expectServed({ webPort }: ClusterNode): Promise<void> {
    const path = `/${crypto.randomUUID()}`;
    const visit = () =>
      apiOf(`http://127.0.0.1:${webPort}`)('GET', path, { headers: { host: HOST, cookie: '_ga=1; theme=dark' } });
    expect((await visit()).text).toBe('theme=dark');
    await waitFor('a stored page', async () => /; hit\b/.test((await visit()).headers.get('cache-status') ?? ''));
  }

  /** The team must still own its secret, although no app uses it. */
  async expectFinishable(node: ClusterNode): Promise<void> {
    await callApi(node, 'PUT', 'secrets/wiki-key', { body: { value: 'third' }, token: this.#teamToken });
  }

  async #configure(node: ClusterNode): Promise<void> {
    await write(node, 'PUT', 'pools/blog', {
      health: { protocol: 'none' },
      adaptive: true,
      learnLimit: true,
      backends: [{ id: 'p1', address: `127.0.0.1:${(this.#backend.address() as AddressInfo).port}` }],
    });
    await write(node, 'PUT', 'listeners/web/routes/blog', {
      match: { host: HOST },
      pool: 'blog',
      filters: [{ type: 'cache', ignoreCookies: ['_ga*'], trustBackend: true }],
    });
    const { body: config } = await node.call('GET', '/v1/config');
    const [provider] = config.settings.dnsProviders;
    const other = { zone: 'other.test', rfc2136: { ...provider.rfc2136, algorithm: 'hmac-sha224' } };
    await write(node, 'PUT', 'config', {
      ...config,
      settings: { ...config.settings, dnsProviders: [provider, other] },
    });
  }
}
