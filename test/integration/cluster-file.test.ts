/** An admin's cluster file and rollbacks beside the apps of a team, on one node. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { CERTIFICATE_ONE, freePorts } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

let cluster: Cluster;
let node: ClusterNode;
let file: string;
let [httpPort, httpsPort]: number[] = [];
let count = 0;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
  node = cluster.node('n1');
  [httpPort, httpsPort] = await freePorts(2);
});
afterAll(() => cluster[Symbol.asyncDispose]());
beforeEach(async () => {
  file = join(cluster.directory, `cluster-${count++}.yaml`);
  await call('PUT', '/v1/config?changeApps=*', { pools: [{ name: 'first' }] });
  await putApp('shop');
  await putApp('trial');
  await call('PUT', '/v1/pools/last', { name: 'last' });
});

async function call(method: string, path: string, body?: object) {
  const response = await node.call(method, path, { body });
  expect(response.status, response.text).toBe(200);
  return response.body;
}

const appOf = (name: string, fields: object = {}) => ({
  app: name,
  hosts: [`${name}.test`],
  httpPort,
  backends: ['127.0.0.1:9'],
  health: { protocol: 'none' },
  ...fields,
});
const putApp = (name: string, fields?: object) => call('PUT', `/v1/apps/${name}`, appOf(name, fields));
const secure = () => ({ httpsPort, certificate: 'own', certificates: [{ name: 'own', ...CERTIFICATE_ONE }] });

async function run(code: number, ...args: string[]): Promise<string> {
  const result = await node.run(...args);
  expect(result.code, `${args.join(' ')}: ${result.stdout}${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

const save = async (...flags: string[]) => writeFileSync(file, (await node.run('get', 'config', ...flags)).stdout);
const edit = (from: RegExp | string, to: string) => writeFileSync(file, readFileSync(file, 'utf8').replace(from, to));
const editSetting = (value: number) => edit(/drainPropagationMs: .*/, `drainPropagationMs: ${value}`);

/** Returns everything that the admin's commands must leave as it is. */
async function sites(): Promise<unknown> {
  const { listeners, pools } = await call('GET', '/v1/config');
  return { listeners, pools };
}

async function teamWrites(): Promise<unknown> {
  await call('DELETE', '/v1/apps/trial');
  await putApp('shop', { backends: ['127.0.0.1:10'] });
  await putApp('blog', secure());
  await call('PUT', '/v1/apps/shop/maintenance');
  return sites();
}

it('saves a file without the apps, which is valid and equals the cluster', async () => {
  await putApp('blog', secure());
  await save();
  expect(readFileSync(file, 'utf8')).not.toMatch(/shop|blog|\bown\b/);
  expect(await flotilla(['validate', file])).toMatchObject({ code: 0 });
  expect(await run(0, 'get', 'config', '-o', 'json')).toContain('shop.test');
  await call('DELETE', '/v1/apps/trial');
  await run(0, 'diff', file);
  await call('DELETE', '/v1/apps/blog');
  editSetting(1_234);
  await run(0, 'apply', file, '--yes');
});

it.each([
  ['a file', [], []],
  ['a file that has the apps', ['--with-apps'], []],
  ['a file that has the apps, with --overwrite', ['--with-apps'], ['--overwrite']],
])('applies %s after the writes of a team, and keeps them', async (_, saving, applying) => {
  await save(...saving);
  const expected = await teamWrites();
  for (const value of [1_001, 1_002]) {
    editSetting(value);
    await run(0, 'apply', file, '--yes', ...applying);
    expect((await call('GET', '/v1/config')).settings.drainPropagationMs).toBe(value);
    expect(await sites()).toEqual(expected);
  }
});

it('applies the edit of an app in a file that has the apps, but still notices the change of another admin', async () => {
  await save('--with-apps');
  await call('DELETE', '/v1/apps/trial');
  edit('weight: 100', 'weight: 7');
  await run(0, 'apply', file, '--yes', '--change-apps', 'shop');
  expect((await call('GET', '/v1/pools/shop')).backends).toMatchObject([{ weight: 7 }]);
  await call('DELETE', '/v1/pools/last');
  expect(await run(1, 'apply', file, '--yes')).toContain('add --merge');
});

it('refuses a file without a revision whose copies of apps are outdated', async () => {
  await save('--with-apps');
  edit(/^# revision.*\n/, '');
  const expected = await teamWrites();
  const output = await run(1, 'apply', file, '--yes');
  expect(output).toContain('app trial: trial.test was deleted, and would return without its app');
  expect(output).toContain('app shop: would return to an earlier state');
  expect(await sites()).toEqual(expected);
});

it('applies a file and a directory while a team keeps writing', async () => {
  await save();
  const directory = join(cluster.directory, 'conf.d');
  mkdirSync(directory);
  writeFileSync(join(directory, 'trial.json'), JSON.stringify(appOf('trial')));
  writeFileSync(join(directory, 'rest.json'), JSON.stringify({ pools: [{ name: 'other' }] }));
  let [isDone, port] = [false, 1_000];
  const team = (async () => {
    while (!isDone) await putApp('shop', { backends: [`127.0.0.1:${++port}`] });
  })();
  try {
    editSetting(1_003);
    await run(0, 'apply', file, '--yes');
    editSetting(1_004);
    await run(0, 'apply', file, '--yes', '--merge');
    await run(0, 'apply', directory, '--yes');
  } finally {
    isDone = true;
    await team;
  }
  expect((await call('GET', '/v1/pools/shop')).backends).toMatchObject([{ address: `127.0.0.1:${port}` }]);
});

it('rolls back beside a closed app only with a decision, and can leave all apps alone', async () => {
  const good = String((await call('GET', '/v1/apps')).revision);
  await call('PUT', '/v1/pools/bad', { name: 'bad' });
  await teamWrites();
  const expected = (await sites()) as { pools: { name: string }[] };
  expect(await run(1, 'rollback', good)).toMatch(/app shop: .*would leave maintenance[^]*add --keep-apps/);
  await run(0, 'rollback', good, '--keep-apps');
  expect(await sites()).toEqual({ ...expected, pools: expected.pools.filter(({ name }) => name !== 'bad') });
  await run(0, 'rollback', good, '--change-apps', 'shop,trial,blog');
  expect((await call('GET', '/v1/apps')).items).toMatchObject([{ isInMaintenance: false }, { name: 'trial' }]);
});
