/** Tests the output and the requests of `flotilla providers`. */
import type { ProviderStatus } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serve, serveLists } from '../../testing/stub-api.ts';

const providers = (server: string, ...args: string[]) =>
  runInThread({ args: ['providers', ...args, '--server', server], env: {} });

it('lists the providers and their rejected objects by default', async () => {
  const docker: ProviderStatus = {
    name: 'docker',
    node: 'n2',
    state: 'failing',
    error: 'no engine',
    since: 0,
    resources: { route: 2, pool: 1 },
    rejectedCount: 1,
    rejected: [{ kind: null, name: null, object: 'container db', reason: 'bad label' }],
  };
  const { stdout } = await providers(await serveLists({ providers: [docker] }), '--local');
  expect(stdout).toMatch(/^docker +n2 +failing +\S+ +pool: 1, route: 2 +1 +no engine$/m);
  expect(stdout).toMatch(/^container db +n2 +bad label$/m);
});

it('removes a provider only after confirmation, and fails if there is none', async () => {
  const requests: string[] = [];
  const server = await serve(({ method, url = '' }, response) => {
    if (method === 'DELETE') requests.push(url);
    response.end(JSON.stringify({ live: true, name: 'docker', found: url.includes('node=n2'), removed: 3 }));
  });
  expect((await providers(server, 'remove', 'docker')).stderr).toContain('use --yes');
  expect(requests).toEqual([]);
  const { stdout } = await providers(server, 'remove', 'docker', '--node', 'n2', '--yes');
  expect(stdout).toBe('provider docker on n2 removed, with 3 resources\n');
  const missing = await providers(server, 'remove', 'docker', '--yes');
  expect(missing).toMatchObject({ code: 1, stderr: expect.stringContaining('there is no provider docker') });
});

it('explains that labels have no effect if there is no provider', async () => {
  const { stdout } = await providers(await serveLists({ providers: [] }), '--local');
  expect(stdout).toMatch(/Docker labels .* have no effect[^]*--docker-socket/);
});
