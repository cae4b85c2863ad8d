/** Tests `flotilla top`, node drains and canceling them, and the `sim` and `bench` commands. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { openRequest } from '../harness/open-request.ts';
import { flotilla } from '../harness/process.ts';

let cluster: Cluster;
const run = (...args: string[]) => {
  const running = cluster.nodes.filter((node) => node.isRunning).map(({ api }) => api);
  return flotilla(args, { env: { FLOTILLA_SERVER: running.join(',') } });
};

beforeAll(async () => {
  cluster = await Cluster.start();
  await cluster.waitAllListedReady();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('prints one snapshot of top if there is no terminal', async () => {
  const traffic = cluster.nodes.map((node) => fetch(`http://127.0.0.1:${node.webPort}/`));
  for (const response of await Promise.all(traffic)) expect(response.status).toBe(200);
  const { code, stdout, stderr } = await run('top', '--every', '200');
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('3 of 3 nodes ready');
  for (const id of ['n1', 'n2', 'n3']) expect(stdout).toMatch(new RegExp(`${id} +(leader|follower) +yes +yes`));
  for (const id of ['b1', 'b2', 'b3']) expect(stdout).toMatch(new RegExp(`api +${id} +up +100 +\\d`));
});

it('returns the status of one node through another', async () => {
  const { body } = await cluster.node('n1').call('GET', '/v1/members/n3/status');
  expect(body.node.id).toBe('n3');
  expect((await cluster.node('n1').call('GET', '/v1/members/n7/status')).status).toBe(404);
});

it('drains and stops a node, and undrains it after a restart', async () => {
  const node = cluster.node('n2');
  const result = await run('drain', 'n2', '--propagation', '200', '--deadline', '2000', '--then-stop');
  expect(result.code, result.stderr).toBe(0);
  expect(result.stdout).toContain('drained');
  expect(await node.process.waitForEnd()).toEqual({ code: 0, signal: null });
  const gone = await cluster.node('n1').call('GET', '/v1/members/n2/status');
  expect([gone.status, gone.body.error.code]).toEqual([503, 'UNREACHABLE']);
  node.process.start();
  await waitFor('n2 to respond', async () => (await node.call('GET', '/ready')).body.reasons.join() === 'draining');
  expect((await run('undrain', 'n2')).code).toBe(0);
  await cluster.waitAllListedReady();
});

it('cancels a drain in its first phase, and completes a drain whose leader died', async () => {
  const leader = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== leader)!;
  expect((await run('drain', other.id, '--propagation', '10m', '--deadline', '30')).stderr).toContain('30 means 30 ms');
  await waitFor('readiness down', async () => !(await other.isReady()));
  expect((await run('undrain', other.id)).code).toBe(0);
  await cluster.waitAllListedReady();

  expect((await run('drain', other.id, '--propagation', '1500', '--deadline', '1000')).code).toBe(0);
  await leader.process.end('SIGKILL');
  const phase = async (): Promise<string> =>
    (await other.call('GET', `/v1/members/${other.id}/drain`)).body.phase as string;
  await waitFor('the next leader to finish it', async () => (await phase()) === 'drained');
  expect((await run('undrain', other.id)).code).toBe(0);
  leader.process.start();
  await leader.waitReady();
  await cluster.waitAllListedReady();
});

it('reports the remaining connections of a drain and cancels it without breaking them', async () => {
  const leader = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== leader)!;
  const request = await openRequest(other);
  const path = `/v1/members/${other.id}/drain`;
  const began = await leader.call('PUT', path, { body: { propagationMs: 0, deadlineMs: 60_000 } });
  expect(began.status, JSON.stringify(began.body)).toBe(200);
  await waitFor('the count of remaining connections', async () => {
    const { body } = await leader.call('GET', path);
    return body.phase === 'draining' && body.connections >= 1;
  });
  expect((await run('undrain', other.id)).code).toBe(0);
  await other.waitReady();
  expect(await request.finish()).toBe(200);
  expect((await fetch(`http://127.0.0.1:${other.webPort}/`)).status).toBe(200);
});

it('runs the simulator and lists the benchmarks', async () => {
  const plan = await flotilla(['sim', '--seed', '3', '--plan']);
  expect(plan.code, plan.stderr).toBe(0);
  expect(JSON.parse(plan.stdout)).toMatchObject({ seed: 3 });
  const list = await flotilla(['bench']);
  expect(list.stdout).toMatch(/^raft-commit +\S/m);
  expect((await flotilla(['bench', '../scripts/test'])).code).toBe(64);
});
