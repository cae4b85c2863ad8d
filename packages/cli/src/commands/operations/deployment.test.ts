/** Tests whether a rolling deployment continues, depending on the health of the backends that it has deployed. */
import { json } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { ApiClient, parseServers } from '../../client/index.ts';
import { serve } from '../../testing/stub-api.ts';
import { Deployment } from './deployment.ts';

const POOL = { name: 'api', health: { protocol: 'http' } };

/** Serves a pool of three idle backends whose changes of state take effect at once. */
async function servePool() {
  const backends = ['b1', 'b2', 'b3'].map((backend) => ({
    backend,
    state: 'enabled',
    weight: 1,
    verdict: 'up',
    reason: '',
  }));
  const server = await serve(({ url = '', method }, response) => {
    const send = (body: unknown): void => void response.end(JSON.stringify(body));
    const own = backends.find(({ backend }) => url.includes(`/backends/${backend}`));
    if (url.startsWith('/v1/health')) return send({ items: backends });
    if (own === undefined) return send(url === '/v1/pools/api' ? POOL : { live: true, items: [] });
    if (method === 'PATCH') return void json(response.req).then((body) => send(Object.assign(own, body)));
    const used = own.state === 'enabled';
    const facts = { pool: 'api', address: '127.0.0.1:1', othersInService: 2, checkedOnReturn: true, nodes: [] };
    return send({ ...own, ...facts, used, idle: !used });
  });
  return { backends, client: new ApiClient({ servers: parseServers(server) }) };
}

/** Deploys the pool. While the command runs for b2, the backend `id` gets the verdict. */
async function deploy(id: string, verdict: string) {
  const { backends, client } = await servePool();
  const commands: unknown[] = [];
  const deployment = new Deployment({
    client,
    format: 'table',
    pool: await client.get('GET /v1/pools/:name', { params: { name: 'api' } }),
    options: { minInService: 1, timeout: 10_000 },
    checkpoint: () => undefined,
    runCommand: ({ FLOTILLA_BACKEND }) => {
      commands.push(FLOTILLA_BACKEND);
      if (FLOTILLA_BACKEND === 'b2')
        Object.assign(backends.find(({ backend }) => backend === id)!, { verdict, reason: 'status 500' });
      return Promise.resolve(0);
    },
  });
  const error = await deployment.run().then(
    () => null,
    ({ message }: Error) => message,
  );
  return { error, commands, states: backends.map(({ state }) => state) };
}

const ALL_ENABLED = ['enabled', 'enabled', 'enabled'];

it.each(['down', 'ejected'])('stops before the next backend if one that it has deployed is %s', async (verdict) => {
  expect(await deploy('b1', verdict)).toEqual({
    error: 'api/b1 has failed since its deployment: status 500',
    commands: ['b1', 'b2'],
    states: ALL_ENABLED,
  });
});

it('continues if a backend fails that it has not deployed yet', async () => {
  expect(await deploy('b3', 'down')).toEqual({ error: null, commands: ['b1', 'b2', 'b3'], states: ALL_ENABLED });
});
