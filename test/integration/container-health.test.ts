/** Tests the container health check script against a node whose API uses TLS and a non-default address. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';

/** A loopback address other than the default. */
const CUSTOM_HOST = '127.0.0.2';

let cluster: Cluster;
let address = '';
const inCluster = (name: string): string => join(cluster.directory, name);

const tlsIn = (directory: string) => ({
  FLOTILLA_API_TLS_CERT: join(directory, 'n1.pem'),
  FLOTILLA_API_TLS_KEY: join(directory, 'n1-key.pem'),
});

beforeAll(async () => {
  const [port = 0] = await freePorts(1);
  address = `${CUSTOM_HOST}:${port}`;
  cluster = await Cluster.prepare({
    nodes: 1,
    backends: 1,
    settings: { apiListen: address },
    envOf: (_id, directory) => tlsIn(directory),
  });
  for (const args of [['init'], ['issue', 'n1']]) await flotilla(['certs', ...args, '--dir', cluster.directory]);
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

function exitCode(target: string, env: Record<string, string>, cwd = cluster.directory): number | null {
  const script = join(REPOSITORY, 'deploy/healthcheck.mjs');
  return spawnSync(process.execPath, [script, target], { cwd, env: { ...process.env, ...env } }).status;
}

it('passes the health check over TLS on a custom address, and fails it after the node exits', async () => {
  const tls = tlsIn(cluster.directory);
  const env = { FLOTILLA_API_LISTEN: address, ...tls };
  const [node] = cluster.nodes;
  node!.process.start();
  // Each check is a process, so do not poll with it while the node loads.
  await waitFor('the port of the listener', () => fetch(`http://127.0.0.1:${node!.webPort}/`));
  await waitFor('the node to be ready', () => exitCode('/ready', env) === 0, { timeoutMs: 30_000, everyMs: 200 });
  expect(exitCode('/live', env)).toBe(0);
  expect(exitCode('/live', { FLOTILLA_API_LISTEN: address, FLOTILLA_TLS_CA_KEY: 'key' }), 'after init').toBe(0);
  expect(exitCode(`https://${address}/live`, {}), 'a whole URL').toBe(0);
  expect(exitCode('/nothing', env)).toBe(1);
  expect(exitCode('/live', { FLOTILLA_API_LISTEN: address }), 'without TLS').toBe(1);
  mkdirSync(inCluster('home'));
  copyFileSync(node!.settingsFile, inCluster('home/flotilla.yaml'));
  expect(exitCode('/live', tls, inCluster('home'))).toBe(0);
  await node!.process.end('SIGKILL');
  expect(exitCode('/live', env)).toBe(1);
});
