/** Tests that pools keep their defaults through an upgrade, and get the current ones when their file is applied again. */
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestCluster, type TestNode } from '@flotilla/controlplane/testing';
import { FEATURE_LEVEL, LEVEL_OF } from '@flotilla/shared';
import { ALIVE_STATUSES } from '@flotilla/shared/schema';
import { expect, it, onTestFinished } from 'vitest';
import { flotilla } from '../harness/process.ts';

const OPEN = {
  upstream: { maxConnections: 5 },
  discover: { name: 'api.test', port: 80, servers: ['127.0.0.1:1'] },
};
const PREVIOUS = {
  health: { protocol: 'http', expectStatus: [200] },
  upstream: { maxConnectionsScope: 'node' },
  discover: { removeAfterMs: 30_000 },
};
const CURRENT = {
  health: { protocol: 'http', expectStatus: ALIVE_STATUSES },
  upstream: { maxConnectionsScope: 'cluster' },
  discover: { removeAfterMs: null },
};
const listenerOf = (pool: string) => ({ name: 'db', port: 5432, protocol: 'tcp', routes: [{ pool }] });

/** Starts one control thread at the level before the change. */
async function setUp() {
  const cluster = new TestCluster({ featureLevel: LEVEL_OF.poolDefaults - 1 });
  const directory = await mkdtemp(join(tmpdir(), 'flotilla-defaults-'));
  onTestFinished(async () => {
    await cluster.close();
    await rm(directory, { recursive: true });
  });
  const node = (): TestNode => cluster.nodes[0]!;
  await cluster.start(1);
  await node().whenReady();
  const call = async (method: string, path: string, body?: object) => {
    const response = await node().request(path, { method, body });
    expect(response.status, response.text).toBeLessThan(300);
    return response.body;
  };
  const run = async (code: number, ...args: string[]): Promise<string> => {
    const { host, port } = node().settings.apiListen;
    const result = await flotilla([...args, '--server', `${host}:${port}`]);
    expect(result.code, result.stdout + result.stderr).toBe(code);
    return result.stdout;
  };
  const upgrade = async (): Promise<void> => {
    await (await cluster.restart(node(), { featureLevel: FEATURE_LEVEL })).whenReady();
    await node().whenLevelRaised();
  };
  return { call, run, upgrade, file: join(directory, 'cluster.yaml') };
}

it('keeps the defaults of a stored pool until its file is applied again, and in a rollback', async () => {
  const { call, run, upgrade, file } = await setUp();
  const pool = () => call('GET', '/v1/pools/api');
  await call('PUT', '/v1/config', { pools: [{ name: 'api', ...OPEN }, { name: 'other' }] });
  writeFileSync(file, await run(0, 'get', 'config', '--omit-defaults'));
  const [comment] = /^#.*revision.*$/m.exec(readFileSync(file, 'utf8'))!;
  writeFileSync(
    file,
    `${comment}\n${JSON.stringify({ pools: [{ name: 'api', ...OPEN, slowStartMs: 5 }, { name: 'other' }] })}`,
  );
  await run(0, 'apply', '--yes', file);
  await upgrade();
  expect(await pool()).toMatchObject(PREVIOUS);

  for (const options of [[], ['--omit-defaults']]) {
    writeFileSync(`${file}.saved`, await run(0, 'get', 'config', ...options));
    expect(await run(0, 'apply', '--yes', `${file}.saved`)).toContain('no changes');
  }
  for (const query of ['', '?omitDefaults=true'])
    expect(await call('PUT', '/v1/config', await call('GET', `/v1/config${query}`))).toMatchObject({ changed: false });
  expect(await call('PUT', '/v1/pools/api', await pool())).toMatchObject({ changed: false });
  expect(await call('PATCH', '/v1/pools/api', { failOpen: false })).toMatchObject({ changed: false });

  // If the new statuses counted as an edit of the file, the merge would change these.
  const { revision } = await call('PATCH', '/v1/pools/other', { health: { expectStatus: [204] } });
  const plan = await run(1, 'diff', file);
  for (const field of ['expectStatus', 'maxConnectionsScope', 'removeAfterMs']) expect(plan).toContain(field);
  await run(0, 'apply', '--yes', '--merge', file);
  expect(await pool()).toMatchObject(CURRENT);
  expect(await call('GET', '/v1/pools/other')).toMatchObject({ health: { expectStatus: [204] } });
  expect(await run(0, 'apply', '--yes', '--merge', file)).toContain('no changes');

  await call('POST', '/v1/config/rollback', { revision });
  expect(await pool()).toMatchObject(PREVIOUS);
});

it('gives the current defaults to apps, single pools and patches, but not to the rollback of an app', async () => {
  const { call, upgrade } = await setUp();
  const app = { hosts: ['shop.test'], plainHttp: true, httpPort: 8080, ...OPEN };
  const { revision } = await call('PUT', '/v1/apps/shop', app);
  await upgrade();
  const shop = () => call('GET', '/v1/pools/shop');
  const previous = { ...PREVIOUS, health: CURRENT.health };
  expect(await shop()).toMatchObject(previous);
  expect(await call('PUT', '/v1/apps/shop', app)).toMatchObject({ changed: true });
  expect(await shop()).toMatchObject(CURRENT);
  expect(await call('PUT', '/v1/apps/shop', app)).toMatchObject({ changed: false });
  await call('POST', '/v1/apps/shop/rollback', { revision });
  expect(await shop()).toMatchObject(previous);

  await call('PUT', '/v1/pools/single', OPEN);
  await call('PUT', '/v1/pools/patched', {});
  await call('PATCH', '/v1/pools/patched', OPEN);
  for (const name of ['single', 'patched']) expect(await call('GET', `/v1/pools/${name}`)).toMatchObject(CURRENT);
  await call('PUT', '/v1/listeners/db', listenerOf('patched'));
  await call('PATCH', '/v1/pools/patched', { health: null });
  expect(await call('GET', '/v1/pools/patched')).toMatchObject({ health: { protocol: 'tcp' } });
});
