/** Tests `flotilla backup` and `flotilla restore` by rebuilding a lost cluster from a backup file. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { type ApiCall, apiOf } from '../harness/api.ts';
import { Cluster } from '../harness/cluster.ts';
import { pinSessions } from '../harness/pin-sessions.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

const directory = mkdtempSync(join(tmpdir(), 'flotilla-backup-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const USERS = Array.from({ length: 60 }, (_, index) => `user-${index}`);

it('restores configuration, history, sessions and audit log into a new cluster, and refuses edited files', async () => {
  const file = join(directory, 'backup.json');
  const paths = ['/v1/config', '/v1/config/history', '/v1/sessions?limit=1000', '/v1/audit?limit=1000'];
  const readState = async (call: ApiCall): Promise<unknown[]> =>
    Promise.all(paths.map(async (path) => (await call('GET', path)).body as unknown));
  let before: unknown[];
  let revision: number;
  {
    const affinity = { type: 'header', name: 'x-user', ttlMs: 3_600_000 };
    await using cluster = await Cluster.start({ nodes: 1, backends: 2, pool: { affinity } });
    const [node] = cluster.nodes;
    await pinSessions(node!, 'x-user', USERS);
    for (const weight of [77, 78]) await node!.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight } });
    before = await readState(node!.call);
    ({ revision } = await node!.status());
    const saved = await flotilla(['backup', file, '--server', node!.api]);
    expect(saved.code, saved.stderr).toBe(0);
  }
  await expectRefusedIfModified(file);
  const data = join(directory, 'restored');
  for (const name of ['lost+found', 'journal']) mkdirSync(join(data, name), { recursive: true });
  const restored = await flotilla(['restore', file], { env: { FLOTILLA_DATA_DIR: data } });
  expect(restored.code, restored.stderr).toBe(0);
  expect((await flotilla(['restore', file, '--data-dir', data])).code, 'must not overwrite existing data').toBe(78);

  // Use a node ID that the old cluster did not have.
  const first = await startNode('r1', data, []);
  const { call } = first;
  await waitFor('the state', async () => (await call('GET', '/v1/status')).body.revision === revision);
  await waitFor('a leader', async () => (await call('GET', '/v1/leader')).status === 200);
  const [config, history, sessions, audit] = (await readState(call)) as { items: object[] }[];
  expect([config, history, sessions]).toEqual(before.slice(0, 3));
  const oldAudit = (before[3] as { items: object[] }).items;
  expect(audit!.items.slice(-oldAudit.length)).toEqual(oldAudit);
  // Revision numbers continue, so a client with a stale revision still gets a mismatch.
  const written = await call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 79 } });
  expect(written.body.revision).toBeGreaterThan(revision);
  const rollback = await call('POST', '/v1/config/rollback', { body: { revision } });
  expect(rollback.status, JSON.stringify(rollback.body)).toBe(200);

  const second = await startNode('r2', join(directory, 'joined'), ['--join', first.api]);
  await waitFor('two voters', async () => {
    const { items } = (await call('GET', '/v1/members')).body as { items: { id: string; voter: boolean }[] };
    return (
      items
        .filter(({ voter }) => voter)
        .map(({ id }) => id)
        .join() === 'r1,r2'
    );
  });
  // r2 becomes a voter once it has the log, but serves reads only after the leader confirms that it has caught up.
  await waitFor('the state on r2', async () => (await second.call('GET', paths[2]!)).status === 200);
  expect((await second.call('GET', paths[2]!)).body).toEqual((await call('GET', paths[2]!)).body);
  await Promise.all([first.process.end(), second.process.end()]);
});

async function startNode(id: string, data: string, more: readonly string[]) {
  const [api, raft, web] = await freePorts(3);
  const address = `127.0.0.1:${api}`;
  const settings = ['--node-id', id, '--data-dir', data, '--port-offset', String(web! - 8080), '--stop-on-stdin-close'];
  const listen = ['--api-listen', address, '--raft-listen', `127.0.0.1:${raft}`];
  const process = new FlotillaProcess(['node', ...settings, ...listen, ...more]);
  process.start();
  const call = apiOf(`http://${address}`);
  await waitFor(`the API of ${id}`, async () => (await call('GET', '/live')).status === 200, { timeoutMs: 20_000 });
  return { process, call, api: address };
}

async function expectRefusedIfModified(file: string): Promise<void> {
  const changed = join(directory, 'changed.json');
  writeFileSync(changed, readFileSync(file, 'utf8').replace(/"weight":78/g, '"weight":87'));
  const refused = await flotilla(['restore', changed, '--data-dir', join(directory, 'never')]);
  expect(refused.code).toBe(78);
  expect(refused.stderr).toContain('was truncated or modified');
  expect(existsSync(join(directory, 'never'))).toBe(false);
}

it('refuses to restore a file that is not a backup', async () => {
  const file = join(directory, 'other.json');
  writeFileSync(file, 'null');
  const refused = await flotilla(['restore', file, '--data-dir', join(directory, 'never')]);
  expect(refused.code).toBe(64);
  expect(refused.stderr).toContain('not a Flotilla backup');
});
