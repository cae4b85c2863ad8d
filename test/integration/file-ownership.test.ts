/**
 * Checks that files written by `recover` and `restore` belong to the node's user when root runs the commands. Requires
 * root.
 */
import { chownSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const [UID, GID] = [12_345, 23_456];

/** Lists the paths at or below `path` that the node's user does not own. */
function foreign(path: string): string[] {
  const stats = lstatSync(path);
  const below = stats.isDirectory() ? readdirSync(path).flatMap((name) => foreign(join(path, name))) : [];
  return [...(stats.uid === UID && stats.gid === GID ? [] : [path]), ...below];
}

function chownRecursive(path: string): void {
  chownSync(path, UID, GID);
  if (lstatSync(path).isDirectory()) for (const name of readdirSync(path)) chownRecursive(join(path, name));
}

describe.runIf(process.geteuid?.() === 0)('commands run by root for a node with its own user', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'flotilla-foreign-'));
  const backup = join(scratch, 'backup.json');
  const data = join(scratch, 'n1');

  beforeAll(async () => {
    const cluster = await Cluster.start({ nodes: 1, backends: 1, settings: { dataDir: data } });
    try {
      const saved = await flotilla(['backup', backup, '--secrets', '--server', cluster.node('n1').api]);
      if (saved.code !== 0) throw new Error(saved.stderr);
      await cluster.node('n1').process.end('SIGTERM');
    } finally {
      await cluster[Symbol.asyncDispose]();
    }
    chownSync(scratch, UID, GID);
    chownRecursive(data);
  });
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  it('recover keeps the owner of the data directory', async () => {
    const result = await flotilla(['recover', '--data-dir', data, '--yes-i-lost-the-quorum']);
    expect(result.code, result.stderr).toBe(0);
    expect(readdirSync(data).length).toBeGreaterThan(1);
    expect(foreign(data)).toEqual([]);
  });

  it('recover suggests chown if the data directory has files of another owner', async () => {
    chownSync(join(data, 'raft'), 0, 0);
    onTestFinished(() => chownRecursive(data));
    const refused = await flotilla(['recover', '--data-dir', data, '--yes-i-lost-the-quorum']);
    expect(refused.code).toBe(74);
    expect(refused.stderr).toContain(`chown -R ${UID}:${GID} ${data}`);
  });

  it.each(['empty', 'missing'])('restore sets the owner of its files when the target directory is %s', async (name) => {
    const target = join(scratch, name);
    if (name === 'empty') {
      mkdirSync(target);
      chownRecursive(target);
    }
    const result = await flotilla(['restore', backup, '--data-dir', target]);
    expect(result.code, result.stderr).toBe(0);
    expect(foreign(target)).toEqual([]);
  });
});
