/** Tests `flotilla deploy` and the waits during and after an upgrade. */
import { expect, it } from 'vitest';
import type { Problem } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { openRequest } from '../harness/open-request.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';
import {
  CURRENT_FEATURE_LEVEL,
  hasRelease,
  PREVIOUS_RELEASE,
  releasedCode,
  RELEASES,
} from '../harness/released-code.ts';

const { commit } = PREVIOUS_RELEASE;
const post = (path: string) => [
  process.execPath,
  '-e',
  `fetch('http://' + process.env.FLOTILLA_BACKEND_ADDRESS + '${path}', { method: 'POST' })`,
];

it('waits for the requests of an older node, ignores a witness, and trusts no verdict from before the command', async (context) => {
  if (!hasRelease(commit)) context.skip('needs the Git history');
  await using cluster = await Cluster.prepare({
    backends: 1,
    envOf: (id) => ({ FLOTILLA_WITNESS: String(id === 'n3') }),
  });
  const [older, current] = [cluster.node('n1'), cluster.node('n2')];
  older.process.code = await releasedCode(commit);
  await cluster.backends[0]!.start();
  for (const node of cluster.nodes) node.process.start();
  await Promise.all([older.waitReady(), current.waitReady()]);
  await cluster.waitAllBackendsUp();
  const run = (line: string, ...rest: string[]) =>
    flotilla([...line.split(' '), ...rest], { env: { FLOTILLA_SERVER: `${older.api},${current.api}` } });

  const request = await openRequest(older);
  await waitFor('the open request and the witness to be known', async () => {
    const { nodes } = (await current.call('GET', '/v1/pools/api/backends/b1/usage')).body;
    return nodes.length === 2 && nodes[0].open === 1;
  });
  expect(await run('drain api/b1 --wait --timeout 1s')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('n1: 1 open'),
  });
  expect(await request.finish()).toBe(200);

  expect((await run('deploy api --only b1 --timeout 2s --', ...post('/fail'))).stderr).toContain(
    'api/b1 did not return to service',
  );
  expect(await run('deploy api --', ...post('/recover'))).toMatchObject({
    stdout: expect.stringContaining('api/b1 is in service on n1, n2\n'),
    code: 0,
  });
});

it('reports and continues a deployment that version 0.7.0 has rejected, and removes its leases', async (context) => {
  const released = RELEASES['0.7.0'];
  if (!hasRelease(released.commit)) context.skip('needs the Git history');
  await using cluster = await Cluster.prepare({ nodes: 1, backends: 2 });
  const node = cluster.node('n1');
  const code = await releasedCode(released.commit);
  node.process.code = code;
  await cluster.start();
  const env = { FLOTILLA_SERVER: node.api };
  const args = ['deploy', 'api', '--only', 'b2', '--timeout', '1s', '--', ...post('/fail')];
  expect((await flotilla(args, { env, code })).stderr).toContain('In maintenance: api/b2');

  await node.process.end();
  node.process.code = REPOSITORY;
  node.process.start();
  await node.waitReady();
  const items = async (path: string) => (await node.call('GET', path)).body.items;
  await waitFor(
    'the new feature level',
    async () => (await node.call('GET', '/v1/upgrade')).body.featureLevel === CURRENT_FEATURE_LEVEL,
  );
  const problem = await waitFor('the problem', async () =>
    (await items('/v1/problems')).find((each: Problem) => each.code === 'deployment-failed'),
  );
  expect(problem.summary).toBe('The deployment of pool api was rejected.');

  // Without its marker, b2 would be skipped as a backend that an operator has taken out.
  const repeated = await flotilla(['deploy', 'api', '--', ...post('/recover')], { env });
  expect(repeated).toMatchObject({ code: 0, stdout: expect.stringContaining('deployed b2, b1\n') });
  expect(await items('/v1/deployments')).toMatchObject([{ pool: 'api', status: 'deployed' }]);
  expect(await items('/v1/leases')).toEqual([]);
});
