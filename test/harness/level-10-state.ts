/**
 * Adds what feature level 10 introduced to a cluster that has a `Level9State`: the new fields, API tokens, the secret and
 * the cached app of a team, a purge, and an unfinished deployment.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'vitest';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { apiOf, type ApiRequestOptions } from './api.ts';
import { type Cluster, type ClusterNode, WEB_PORT } from './cluster.ts';
import { POLL } from './level-5-state.ts';
import { write } from './level-6-state.ts';
import { DEAD_WEBHOOK } from './level-9-state.ts';

const APP_HOST = 'news.test';
const SCOPE = { apps: ['news'], hosts: [APP_HOST], backends: ['127.0.0.1'] };
const TOKEN_MS = 90 * 86_400_000;
const LOCK = 'deploy-mixed';
/** No certificate of the cluster uses dns-01, so this server gets no query. */
const UNUSED_DNS_SERVER = '127.0.0.1:9';

export class Level10State {
  /** The page of the app. A node serves an earlier edition until that is purged. */
  #edition = 1;
  readonly #backend = createServer((_request, response) =>
    response.setHeader('cache-control', 'max-age=3600').end(String(this.#edition)),
  );
  #tokens = { team: '', revoked: '', viewer: '' };
  #deployments: unknown;

  close(): void {
    this.#backend.close().closeAllConnections();
  }

  async populate(cluster: Cluster): Promise<void> {
    await once(this.#backend.listen(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${(this.#backend.address() as AddressInfo).port}`;
    const node = await cluster.leader();
    await this.#configure(node, address);
    await this.#addTeam(node, address);
    await deploy(node, ['m1'], 'unfinished');
    this.#deployments = await deploymentsOf(node);
    expect(this.#deployments).toMatchObject({
      records: [{ status: 'unfinished', new: ['mixed/m1'], previous: ['mixed/m2'] }],
      releases: [{ release: 'new' }, { release: 'previous' }],
    });
    await this.expectPurged(cluster.nodes);
  }

  async expectServed(node: ClusterNode): Promise<void> {
    const { team, revoked, viewer } = this.#tokens;
    const responses = await Promise.all([
      node.call('GET', '/v1/apps/news?consistency=local', { token: team }),
      node.call('DELETE', '/v1/apps/store?dryRun=true', { token: team }),
      node.call('GET', '/v1/apps/news?consistency=local', { token: revoked }),
      node.call('GET', '/v1/apps/store?consistency=local', { token: viewer }),
      node.call('DELETE', '/v1/apps/store?dryRun=true', { token: viewer }),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 403, 401, 200, 403]);
    expect(await deploymentsOf(node)).toEqual(this.#deployments);
  }

  /** Each node in turn purges the page, and all nodes must then store its next edition. */
  async expectPurged(nodes: readonly ClusterNode[]): Promise<void> {
    const body = { host: APP_HOST, pathPrefix: '/today' };
    for (const purging of nodes) {
      this.#edition += 1;
      await callApi(purging, 'POST', 'cache/purge', { body, token: this.#tokens.team });
      for (const { id, webPort } of nodes) {
        const isHit = async (): Promise<boolean> => {
          const page = await apiOf(`http://127.0.0.1:${webPort}`)('GET', '/today', { headers: { host: APP_HOST } });
          return page.body === this.#edition && /; hit\b/.test(page.headers.get('cache-status') ?? '');
        };
        await waitFor(`${id} to store the edition after the purge by ${purging.id}`, isHit, POLL);
      }
    }
  }

  /** Repeats the deployment, lets the team replace its secret, and revokes a token that the release has created. */
  async expectFinishable(node: ClusterNode): Promise<void> {
    await deploy(node, ['m1', 'm2'], 'deployed');
    expect(await deploymentsOf(node)).toMatchObject({ releases: [] });
    const token = this.#tokens.team;
    await callApi(node, 'PUT', 'secrets/news-key', { body: { value: 'second' }, token });
    await callApi(node, 'DELETE', 'tokens/news-ci');
    expect((await node.call('GET', '/v1/apps/news', { token })).status).toBe(401);
  }

  async #configure(node: ClusterNode, address: string): Promise<void> {
    await write(node, 'PUT', 'secrets/alive', { value: DEAD_WEBHOOK });
    await write(node, 'PUT', 'secrets/tsig', { value: btoa('the key that signs updates of DNS') });
    await write(node, 'PUT', 'pools/mixed', {
      health: { protocol: 'none' },
      adaptive: true,
      retry: { hedge: true },
      backends: ['m1', 'm2'].map((id) => ({ id, address })),
    });
    const { directory, ca } = (await node.call('GET', '/v1/certificates/issued')).body.acme;
    const { body: config } = await node.call('GET', '/v1/config');
    const settings = {
      ...config.settings,
      acme: { directory, ca, email: 'admin@shop.test' },
      acmeResolvers: [UNUSED_DNS_SERVER],
      dnsProviders: [
        { zone: 'internal.test', rfc2136: { server: UNUSED_DNS_SERVER, keyName: 'flotilla', keySecret: 'tsig' } },
      ],
      cacheMaxBytes: 32 * 2 ** 20,
      notify: [...config.settings.notify, { format: 'heartbeat', urlSecret: 'alive' }],
    };
    await write(node, 'PUT', 'config', { ...config, settings });
  }

  async #addTeam(node: ClusterNode, address: string): Promise<void> {
    const create = async (body: object): Promise<string> => (await callApi(node, 'POST', 'tokens', { body })).token;
    this.#tokens = {
      team: await create({ name: 'news-ci', ...SCOPE }),
      revoked: await create({ name: 'news-leaked', ...SCOPE }),
      viewer: await create({ name: 'on-call', role: 'viewer', ttlMs: TOKEN_MS }),
    };
    // The secret must stay with the team after the token that created it is revoked.
    await callApi(node, 'PUT', 'secrets/news-key', { body: { value: 'first' }, token: this.#tokens.revoked });
    await callApi(node, 'DELETE', 'tokens/news-leaked');
    const app = {
      hosts: [APP_HOST],
      httpPort: WEB_PORT,
      health: { protocol: 'none' },
      backends: [address],
      filters: [{ type: 'cache', lifetimeMs: 60_000, staleIfErrorMs: 3_600_000 }],
    };
    // Only an admin may take the host from the listener's default route.
    await write(node, 'PUT', 'apps/news?wait=all&takeOver=true', app);
  }
}

/** Records a deployment that gives these backends the new release, with the requests that `flotilla deploy` sends. */
async function deploy(node: ClusterNode, backends: readonly string[], status: string): Promise<void> {
  const { token } = await callApi(node, 'POST', `leases/${LOCK}`, { body: { holder: 'deployer', ttlMs: 60_000 } });
  const { id } = await callApi(node, 'POST', 'deployments', { body: { pool: 'mixed', lock: { name: LOCK, token } } });
  for (const backend of backends)
    await callApi(node, 'PATCH', `pools/mixed/backends/${backend}/release`, {
      body: { deployment: id, release: 'new' },
    });
  await callApi(node, 'POST', `deployments/${id}/end`, { body: { status, reason: '' } });
  await callApi(node, 'DELETE', `leases/${LOCK}?token=${token}`);
}

async function deploymentsOf(node: ClusterNode): Promise<object> {
  return {
    records: (await callApi(node, 'GET', 'deployments?pool=mixed')).items,
    releases: (await callApi(node, 'GET', 'pools/mixed/releases')).items,
  };
}

/** Returns the body of the response. The request is repeated if an election interrupts it. */
export async function callApi({ call }: ClusterNode, method: string, path: string, options: ApiRequestOptions = {}) {
  const headers = { 'idempotency-key': crypto.randomUUID() };
  const { body } = await waitFor(`${method} ${path}`, async () => {
    const response = await call(method, `/v1/${path}`, { ...options, headers });
    if (response.status >= 500) throw new Error(response.text);
    if (response.status !== 200) throw new FatalError(response.text);
    return response;
  });
  return body;
}
