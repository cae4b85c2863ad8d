/**
 * Tests upgrading by switching a symlink such as `/opt/flotilla -> flotilla-0.2.0`. An in-place restart must run the
 * new version, or report that it could not.
 */
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { VERSION } from '@flotilla/node';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';
import { installCode } from '../harness/released-code.ts';

const OLD_COMMIT = '1111111';
const NEW_COMMIT = '2222222';

let cluster: Cluster;
let node: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.prepare({ backends: 1 });
  node = cluster.node('n2');
  node.process.code = switchTo(await install(OLD_COMMIT));
  await Promise.all(cluster.backends.map((backend) => backend.start()));
  for (const { process } of cluster.nodes) process.start();
  await Promise.all(cluster.nodes.map((each) => each.waitReady()));
  await cluster.waitAllListedReady();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const versionOf = (commit: string): string => VERSION.replace(/(\+.*)?$/, `+${commit}`);

/** Installs a copy of the current code that reports another commit in its version. */
async function install(commit: string): Promise<string> {
  const root = join(cluster.directory, `flotilla-${commit}`);
  await installCode(REPOSITORY, root);
  writeFileSync(join(root, 'COMMIT'), commit);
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

it('restarts in place with the version behind the symlink, or reports a fallback if that cannot start', async () => {
  const { pid } = node.process;
  expect((await node.status()).node.version).toBe(versionOf(OLD_COMMIT));
  switchTo(await install(NEW_COMMIT));
  expect(await restart()).toEqual({ version: versionOf(NEW_COMMIT), stderr: '' });
  expect(node.process.pid).toBe(pid);

  // This directory has no code that could start.
  const bare = join(cluster.directory, 'flotilla-empty');
  mkdirSync(bare);
  switchTo(bare);
  const { version, stderr } = await restart();
  expect(version).toBe(versionOf(NEW_COMMIT));
  expect(stderr).toContain(`n2 runs ${version}`);
  expect(stderr).toContain('--then-stop');
  expect(node.process.output).toContain('restarting with the previous code');
});
