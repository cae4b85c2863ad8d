/**
 * Opens what each release has left behind: a data directory, a backup, and a log in DynamoDB. The recordings are in
 * test/compatibility/data, so this needs no Git history and no code of the releases.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Backup, captureBackup, ClusterStateMachine } from '@flotilla/controlplane/state';
import { LevelStorage } from '@flotilla/raft';
import { waitFor } from '@flotilla/shared/testing';
import { DynamoTable } from '../compatibility/data/dynamodb-table.ts';
import { extractRecording, logsOf, readLists, type Reported } from '../compatibility/data/recording.ts';
import { apiOf } from '../harness/api.ts';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { send } from '../harness/level-5-state.ts';
import { write } from '../harness/level-6-state.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';
import { CURRENT_FEATURE_LEVEL, PREVIOUS_RELEASE, type Release, RELEASES } from '../harness/released-code.ts';
import { readStoredState } from '../harness/stored-state.ts';

const CLOCK = new URL('../compatibility/data/recorded-clock.ts', import.meta.url);
const POLL = { timeoutMs: 60_000, everyMs: 100 };

/** The fields of each list that describe the running node or its surroundings, not what is stored. */
const VOLATILE_FIELDS = {
  apps: 'url up',
  discoveries: 'fault since',
  guards: 'watchLeftMs confirmLeftMs',
  leases: 'renewed',
  providers: 'state error since',
  sites: 'isCutOff names contact problems unconfirmedBy readyNodes requestsPerSecond connections',
  tokens: 'lastUsedAt usesSince',
};
/** A restore ends the active guards and shifts, and removes the members together with what their providers have found. */
const VOLATILE_IN_RESTORE = {
  ...VOLATILE_FIELDS,
  deployments: 'status reason endedAt',
  guards: `${VOLATILE_FIELDS.guards} status doubt evidence endedAt`,
  providers: 'items',
};

/** The recording of the previous release has rows in all other tables. A table that no release has yet belongs here. */
const UNRECORDED_TABLES = [
  // These have rows only for a short time.
  ...['absentees', 'acmeInterims', 'acmeOrders', 'acmeRecords', 'restingSlots'],
  // These need several nodes, a virtual address, a restore, learned cookies, or resources from Kubernetes.
  ...['absentMembers', 'allocations', 'cookiePools', 'listenerFailures', 'machines', 'rejections', 'standings'],
  'tokenOffsets',
  // This table is newer than the previous release, so its recording has no such rows.
  'formerOwners',
];

describe.each(Object.values(RELEASES))('the recording of $version', (release) => {
  it('replays the snapshot and the log to exactly the rows of its backup', async () => {
    using recording = extract(release);
    const { tables, meta, pins, index } = recording.backup;
    const storage = new LevelStorage({ directory: join(recording.directory, 'n1/raft') });
    await using _closed = { [Symbol.asyncDispose]: () => storage.close() };
    const { snapshot, entries, firstIndex, faults } = await storage.open();
    expect(faults).toEqual([]);
    const machine = new ClusterStateMachine();
    await machine.restore(snapshot!, storage.readSnapshot(snapshot!));
    const results = machine.apply(entries.slice(snapshot!.index + 1 - firstIndex, index + 1 - firstIndex));
    expect(results.filter((result) => result?.ok && result.changed).length, 'changes in the log').toBeGreaterThan(0);
    expect(contentOf(machine)).toEqual({ meta, pins, tables: withRows(tables) });
  });

  it.each(logsOf(release))('starts with the data directory and the %s log, and serves what was stored', async (log) => {
    await using table = log === 'dynamodb' ? await DynamoTable.create() : undefined;
    await using cluster = await prepare();
    const reported = extractRecording(release, log, cluster.directory);
    await table?.writeItems(JSON.parse(readFileSync(join(cluster.directory, 'dynamodb.json'), 'utf8')));
    const node = await start(cluster, reported, table?.env);
    expect(await readStoredState(node.call, reported.state)).toMatchObject(reported.state);
    expect(await readLists(node.call)).toMatchObject(without(VOLATILE_FIELDS, reported.lists));
    expect((await node.call('DELETE', '/v1/members/n1/drain')).status).toBe(200);
    await expectWorking(node, release);
  });

  it('restores the backup, and serves what was stored', async () => {
    await using cluster = await prepare();
    const reported = extractRecording(release, 'built-in', cluster.directory);
    const data = join(cluster.directory, 'n1');
    rmSync(data, { recursive: true });
    const env = { FLOTILLA_KEY_FILE: join(cluster.directory, 'n1.key') };
    const { code, stderr } = await flotilla(['restore', join(cluster.directory, 'backup.json'), '--data', data], {
      env,
    });
    expect(code, stderr).toBe(0);
    const node = await start(cluster, reported);
    expect(await readStoredState(node.call, reported.state)).toMatchObject({ ...reported.state, drains: [] });
    expect(await readLists(node.call)).toMatchObject(without(VOLATILE_IN_RESTORE, reported.lists));
    await expectWorking(node, release);
  });
});

it('has rows of every table in the recording of the previous release', () => {
  using recording = extract(PREVIOUS_RELEASE);
  const recorded = withRows(recording.backup.tables);
  const tables = Object.entries(new ClusterStateMachine().state).filter(([, value]) => 'oldestKey' in value);
  expect(tables.flatMap(([name]) => (name in recorded ? [] : name)).toSorted()).toEqual(UNRECORDED_TABLES.toSorted());
});

function extract(release: Release) {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-recording-'));
  extractRecording(release, 'built-in', directory);
  const backup = JSON.parse(readFileSync(join(directory, 'backup.json'), 'utf8')) as Backup;
  return { directory, backup, [Symbol.dispose]: () => rmSync(directory, { recursive: true }) };
}

function without(fields: Readonly<Record<string, string>>, lists: Reported['lists']): object {
  const entries = Object.entries(lists).map(([name, body]) => {
    const omitted = fields[name]?.split(' ') ?? [];
    return [name, JSON.parse(JSON.stringify(body, (key, value) => (omitted.includes(key) ? undefined : value)))];
  });
  return Object.fromEntries(entries);
}

const withRows = (tables: Backup['tables']) =>
  Object.fromEntries(Object.entries(tables).filter(([, rows]) => rows.length > 0));

function contentOf({ state }: ClusterStateMachine) {
  const parts = Array.from(captureBackup(state, true), (part) =>
    typeof part === 'string' ? part : Buffer.from(part).toString('base64'),
  );
  const { meta, pins, tables } = JSON.parse(parts.join('')) as Backup;
  return { meta, pins, tables: withRows(tables) };
}

function prepare(): Promise<Cluster> {
  return Cluster.prepare({
    nodes: 1,
    backends: 0,
    settings: { pluginDir: join(REPOSITORY, 'test/compatibility/plugins') },
    envOf: (id, directory) => ({ FLOTILLA_KEY_FILE: join(directory, `${id}.key`) }),
  });
}

/** Starts the node at the time of the recording, and waits until it has raised the feature level. */
async function start(cluster: Cluster, { timeMs }: Reported, env: object = {}): Promise<ClusterNode> {
  const node = cluster.node('n1');
  node.process.start({
    ...env,
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${CLOCK.href}`,
    FLOTILLA_TEST_CLOCK_OFFSET_MS: String(timeMs - Date.now()),
  });
  const isRaised = async () => (await node.call('GET', '/v1/upgrade')).body.featureLevel === CURRENT_FEATURE_LEVEL;
  await waitFor(`feature level ${CURRENT_FEATURE_LEVEL}`, isRaised, POLL);
  return node;
}

/** A node is ready only if it can decrypt all private keys and secrets. */
async function expectWorking(node: ClusterNode, { level }: Release): Promise<void> {
  await node.waitReady();
  const route = { match: { path: '/new' }, redirect: { path: '/written', status: 308 } };
  const { routes } = (await node.call('GET', '/v1/listeners/web')).body;
  await write(node, 'PATCH', 'listeners/web?wait=all&changeApps=store,news', { routes: [route, ...routes] });
  expect((await apiOf(`http://127.0.0.1:${node.webPort}`)('GET', '/new')).status).toBe(308);
  // Before level 5, the secure listener has no filters and only a pool without live backends.
  expect((await send(node, '/staff')).status).toBe(level >= 5 ? 401 : 503);
}
