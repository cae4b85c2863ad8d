/** Tests that a running node notices damage to the files of its open store. */
import { readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster } from '@flotilla/controlplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { storeError } from './data-dir.ts';

/** Each reopening turns the log into a table, and four tables start a compaction. */
async function openStore(reopeningsCount: number) {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  let node = (await cluster.start(1))[0]!;
  const { dataDir } = node.settings;
  const directory = join(dataDir, 'raft');
  const write = () => node.request('/v1/config', { method: 'PUT', body: {} });
  await node.whenReady();
  for (let count = 0; count < reopeningsCount; count++) {
    expect(storeError(dataDir)).toBeNull();
    node = await cluster.restart(node);
    await waitFor('a write', async () => (await write()).status === 200);
  }
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const find = (part: string): string => join(directory, names.find((name) => name.includes(part))!);
  return { dataDir, write, find };
}

const DAMAGES = {
  deleted: (path: string) => rmSync(path),
  truncated: (path: string) => truncateSync(path),
  replaced(path: string) {
    rmSync(path);
    writeFileSync(path, '');
  },
};

it('accepts an intact store, also after a compaction', async () => {
  expect(storeError((await openStore(5)).dataDir)).toBeNull();
});

it.for([
  ['.log', 'deleted'],
  ['.log', 'truncated'],
  ['.log', 'replaced'],
  ['.ldb', 'deleted'],
  ['.ldb', 'truncated'],
  ['MANIFEST', 'truncated'],
  ['identity.json', 'truncated'],
] as const)('names the %s file of an open store if it was %s', async ([part, damage], context) => {
  context.skip(process.platform !== 'linux', 'needs /proc');
  const { dataDir, write, find } = await openStore(1);
  DAMAGES[damage](find(part));
  expect(storeError(dataDir)).toContain(find(part));
  await write();
  expect(storeError(dataDir)).toContain(find(part));
});
