/**
 * Adds what feature level 7 introduced to a cluster that has a `Level5State`: the new fields and filters, a list of routes
 * that is long enough to be hashed by item, the applied Git commit, and the version of a resource.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { expect } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import { POLL, send } from './level-5-state.ts';
import { write } from './level-6-state.ts';

const FILLER_ROUTES_COUNT = 130;
const REVISION = { revision: 1, at: 1 };
const COMMIT = { id: 'abcdef0', path: 'cluster.yaml', saved: REVISION, base: REVISION, equalsBase: true };

export class Level7State {
  #poolVersion = '';

  async populate(cluster: Cluster): Promise<void> {
    const node = await cluster.leader();
    await write(node, 'PUT', 'pools/verified', { upstream: { tls: { ca: 'ca', subjectAltNames: ['app.test'] } } });
    const { body: config } = await node.call('GET', '/v1/config');
    await write(node, 'PUT', 'config', { ...config, settings: { ...config.settings, voters: 3 } });
    const split = [{ pool: 'verified', weight: 0 }];
    await write(node, 'PATCH', 'listeners/shop', {
      forwardedHeader: true,
      dropUnderscoreHeaders: true,
      routes: [
        {
          match: { path: '/split' },
          pool: 'api',
          split,
          filters: [{ type: 'basic-auth', users: 'users', forPool: 'verified' }],
        },
        {
          match: { path: '/client' },
          pool: 'api',
          filters: [{ type: 'plugin', name: 'client-address', pools: ['api'] }],
        },
        { match: { host: 'staff.test' }, pool: 'api', filters: [{ type: 'client-certificate', ca: 'ca' }] },
        ...Array.from({ length: FILLER_ROUTES_COUNT }, (_, at) => ({ match: { path: `/filler/${at}` }, pool: 'api' })),
        ...(await node.call('GET', '/v1/listeners/shop')).body.routes,
      ],
    });
    await waitFor(
      'the commit',
      async () => (await node.call('PUT', '/v1/applied-commit', { body: COMMIT })).status === 200,
    );
    this.#poolVersion = await waitFor('the version', async () =>
      (await node.call('GET', '/v1/pools/verified')).headers.get('x-flotilla-resource-version'),
    );
    for (const each of cluster.nodes) await waitFor('the routes', () => this.expectServed(each).then(() => true), POLL);
  }

  async expectServed(node: ClusterNode): Promise<void> {
    const { headers } = JSON.parse((await send(node, '/split', { x_dropped: 'yes' })).body);
    expect([headers.forwarded, headers.x_dropped]).toEqual([expect.stringContaining('for=127.0.0.1'), undefined]);
    expect(JSON.parse((await send(node, '/client')).body).path).toBe('/on-behalf');
    expect((await send(node, '/', { host: 'staff.test' })).status).toBe(421);
    expect((await node.call('GET', '/v1/applied-commit?consistency=local')).body).toMatchObject({ commit: COMMIT });
  }

  /** A client that read a resource from the release must be able to write it conditionally after the upgrade. */
  async expectVersionAccepted(node: ClusterNode): Promise<void> {
    await write(node, 'PATCH', `pools/verified?ifVersion=${this.#poolVersion}`, { algorithm: 'random' });
  }
}
