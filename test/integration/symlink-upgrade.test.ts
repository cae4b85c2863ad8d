/**
 * Tests upgrading by switching a symlink such as `/opt/flotilla -> flotilla-0.2.0`. An in-place restart must run the
 * new version, or report that it could not.
 */
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';

const MANIFEST = 'packages/node/package.json';

let cluster: Cluster;
let node: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.prepare({ backends: 1 });
  node = cluster.node('n2');
  node.process.code = switchTo(install('1.1.1'));
  await Promise.all(cluster.backends.map((backend) => backend.start()));
  for (const { process } of cluster.nodes) process.start();
  await Promise.all(cluster.nodes.map((each) => each.waitReady()));
  await cluster.waitAllListedReady();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** Installs a copy of the current code with a different version number. */
function install(version: string): string {
  const root = join(cluster.directory, `flotilla-${version}`);
  mkdirSync(root);
  cpSync(join(REPOSITORY, 'packages'), join(root, 'packages'), { recursive: true, verbatimSymlinks: true });
  symlinkSync(join(REPOSITORY, 'node_modules'), join(root, 'node_modules'));
  const manifest = JSON.parse(readFileSync(join(root, MANIFEST), 'utf8')) as object;
  writeFileSync(join(root, MANIFEST), JSON.stringify({ ...manifest, version }));
  return root;
}

function switchTo(root: string): string {
  const link = join(cluster.directory, 'flotilla');
  symlinkSync(root, `${link}.new`);
  renameSync(`${link}.new`, link);
  return link;
}

async function restart(): Promise<{ readonly version: string; readonly stderr: string }> {
  const server = cluster.node('n1').api;
  const result = await flotilla(['rolling-restart', '--nodes', 'n2', '--propagation', '0', '--server', server]);
  expect(result.code, result.stderr + result.stdout).toBe(0);
  await cluster.waitAllListedReady();
  return { version: (await node.status()).node.version, stderr: result.stderr };
}

it('runs the version that the symlink points to after an in-place restart', async () => {
  const { pid } = node.process;
  expect((await node.status()).node.version).toBe('1.1.1');
  switchTo(install('1.1.2'));
  expect(await restart()).toEqual({ version: '1.1.2', stderr: '' });
  expect(node.process.pid).toBe(pid);
});

it('falls back to the previous version and reports it if the new one cannot start', async () => {
  const bare = join(cluster.directory, 'flotilla-1.1.3');
  mkdirSync(bare);
  switchTo(bare);
  const { version, stderr } = await restart();
  expect(version).toBe('1.1.2');
  expect(stderr).toContain('n2 runs 1.1.2');
  expect(stderr).toContain('--then-stop');
  expect(node.process.output).toContain('restarting with the previous code');
});
