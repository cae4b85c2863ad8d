/** Tests that the secret for session tickets reaches the proxy threads of all nodes, and is never stored in plain text. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { restoreInto } from '../../recovery/restore.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const [FIRST, SECOND] = ['01'.repeat(32), '02'.repeat(32)];

function secretsOf({ thread }: TestNode): string[] {
  const message = thread.messages.findLast((item) => item.type === 'ticket-secrets');
  return message?.secrets.map(({ secret }) => secret) ?? [];
}

/** Waits until all nodes issue tickets with the same secret, other than `except`. */
function sharedSecret({ nodes }: TestCluster, except?: string): Promise<string> {
  return waitFor('a shared secret', () => {
    const [secret, ...others] = new Set(nodes.map((node) => secretsOf(node)[0]));
    return others.length === 0 && secret !== except ? secret : undefined;
  });
}

async function start(): Promise<TestCluster> {
  const cluster = new TestCluster({ keys: [FIRST] });
  onTestFinished(() => cluster.close());
  await cluster.start(2);
  return cluster;
}

test('gives all nodes one secret, which is encrypted on disk and in backups and survives a restart', async () => {
  const cluster = await start();
  const secret = await sharedSecret(cluster);
  const [node, peer] = cluster.nodes as [TestNode, TestNode];
  await node.whenReady();
  const files = readdirSync(node.settings.dataDir, { recursive: true, withFileTypes: true });
  const disk = files.flatMap((file) => (file.isFile() ? readFileSync(join(file.parentPath, file.name), 'latin1') : []));
  const [backup, complete] = [await node.request('/v1/backup'), await node.request('/v1/backup?secrets=true')];
  const found = [disk.join(''), complete.text, backup.text].map((text) => [
    text.includes('SEALED SECRET'),
    text.includes(secret),
  ]);
  expect(found).toEqual([
    [true, false],
    [true, false],
    [false, false],
  ]);

  await peer.stop();
  await cluster.restart(node);
  await cluster.restart(peer);
  expect(await sharedSecret(cluster)).toBe(secret);
});

test('replaces the secret when the encryption key is rotated, so that the old key can be removed', async () => {
  const cluster = await start();
  const old = await sharedSecret(cluster);
  const restartAll = async (keys: string[]): Promise<void> => {
    for (const node of cluster.nodes) await cluster.restart(node, { keys });
  };
  await restartAll([SECOND, FIRST]);
  const renewed = await sharedSecret(cluster, old);
  expect(cluster.nodes.flatMap(secretsOf)).not.toContain(old);
  await (await cluster.leader()).whenReady();
  await restartAll([SECOND]);
  expect(await sharedSecret(cluster)).toBe(renewed);
});

test.each([
  ['keeps the secret of a backup with secrets', '?secrets=true', [FIRST], true],
  ['creates a secret after restoring a backup without secrets', '', [FIRST], false],
  ['replaces a restored secret that it cannot decrypt', '?secrets=true', [SECOND], false],
])('%s', async (_, query, keys, isKept) => {
  const lost = await start();
  const old = await sharedSecret(lost);
  const backup = await (await lost.leader()).request(`/v1/backup${query}`);

  const cluster = new TestCluster({ keys });
  onTestFinished(() => cluster.close());
  restoreInto(join(cluster.directory, 'n1'), backup.body);
  const [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  await cluster.join('n2', node);
  expect((await sharedSecret(cluster)) === old).toBe(isKept);
});
