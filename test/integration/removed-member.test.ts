/**
 * Removes a member while it is down. When it restarts with its old data, it must learn of the removal from its peers,
 * explain what to do and stop serving traffic.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

let cluster: Cluster;
let away: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.start({ backends: 1 });
  away = cluster.node('n3');
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const reasons = async (): Promise<string> =>
  ((await away.call('GET', '/ready')).body as { reasons: string[] }).reasons.join('\n');
const accepts = (): Promise<boolean> =>
  fetch(`http://127.0.0.1:${away.webPort}/`, { headers: { connection: 'close' } }).then(
    () => true,
    () => false,
  );

it('stays a member after an ordinary restart', async () => {
  await away.process.end('SIGTERM');
  away.process.start();
  await away.waitReady();
  expect(away.process.output).not.toContain('removed from the cluster');
});

it('detects that it was removed while down, logs what to do and closes its ports', async () => {
  const { api } = cluster.node('n1');
  await away.process.end('SIGTERM');
  await cluster.leader();
  const removed = await flotilla(['members', 'remove', 'n3', '--server', api]);
  expect(removed.code, removed.stderr).toBe(0);
  away.process.start();
  await waitFor('n3 to report its removal', async () => (await reasons()).startsWith('removed from the cluster'));
  expect(await reasons()).toMatch(/^removed from the cluster: stop this node\. .*FLOTILLA_JOIN=.*$/);
  await waitFor('its ports to close', async () => !(await accepts()));
  expect(away.process.output).toContain('removed from the cluster: stop this node');
});

it('lets a removed node rejoin with an empty data directory', async () => {
  await away.process.end('SIGTERM');
  rmSync(join(cluster.directory, 'n3'), { recursive: true });
  away = await cluster.addJoining('n3', cluster.node('n1'));
  away.process.start();
  await away.waitReady();
  expect(await accepts()).toBe(true);
});
