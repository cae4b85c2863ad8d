/**
 * Lets a release write the recordings for test/integration/recorded-data.test.ts:
 *
 *   ./scripts/with-node node test/compatibility/data/record.ts 0.9.0         records every kind
 *   ./scripts/with-node node test/compatibility/data/record.ts 0.9.0 etcd    records only the named kinds
 */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BackendThread } from '@flotilla/cli/testing';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster } from '../../harness/cluster.ts';
import { flotilla } from '../../harness/process.ts';
import { ReleaseCluster, TEST_KEY } from '../../harness/release-cluster.ts';
import { type Release, RELEASES } from '../../harness/released-code.ts';
import { populateState, readStoredState, storedDocument } from '../../harness/stored-state.ts';
import { addExtraState, INITIAL_JOIN_TOKEN } from './extra-state.ts';
import { idsOf, type Kind, kindsOf, networkOf, NEVER, PORTS, SNAPSHOT_EVERY_COUNT } from './kinds.ts';
import { readLists, type Reported, saveRecording } from './recording.ts';

const EXIT_USAGE = 64;
const USERS_COUNT = 20;
/** The first release saves a snapshot only after 20,000 entries or 64 MiB. */
const FIRST_RELEASE_LOG = { writesCount: 10, ballastBytes: 65 * 2 ** 20 };

async function record(release: Release, kind: Kind): Promise<string> {
  await using resources = new AsyncDisposableStack();
  const database = resources.use(await kind.createDatabase?.());
  const backends = PORTS.backends.map((port, at) => new BackendThread(`b${at + 1}`, port));
  for (const backend of backends) await resources.adopt(backend, (each) => each.kill()).start();
  const ids = idsOf(kind);
  const released = resources.use(
    await ReleaseCluster.prepare(release, {
      ids,
      backends: 0,
      document: storedDocument(backends, PORTS.dead),
      envOf: (id) => ({
        ...networkOf(id, kind),
        FLOTILLA_SNAPSHOT_EVERY: String(kind.snapshotEvery[ids.indexOf(id)]),
        ...database?.env,
      }),
    }),
  );
  await populate(released, release, kind);

  const { cluster } = released;
  const { call } = cluster.node('n1');
  const pathOf = (name: string): string => join(cluster.directory, name);
  const [state, lists] = [await readStoredState(call), await readLists(call)];
  if (database === undefined) await backUp(cluster, pathOf('backup.json'));
  await Promise.all(cluster.nodes.map(({ process }) => process.end(kind.signal)));
  writeFileSync(pathOf('reported.json'), JSON.stringify({ timeMs: Date.now(), state, lists } satisfies Reported));
  if (database !== undefined) writeFileSync(pathOf(`${kind.name}.json`), JSON.stringify(await database.readItems()));
  const keyFiles = ids.map((id) => `${id}.key`);
  for (const file of keyFiles.map(pathOf)) if (!existsSync(file)) writeFileSync(file, `${TEST_KEY}\n`, { mode: 0o600 });
  const names = [...ids, ...keyFiles, 'reported.json', database === undefined ? 'backup.json' : `${kind.name}.json`];
  return saveRecording(release, kind, cluster.directory, names);
}

async function populate(released: ReleaseCluster, release: Release, kind: Kind): Promise<void> {
  const { cluster } = released;
  await released.start();
  // A node with this setting refuses to create a cluster.
  await Promise.all(cluster.nodes.map(({ process }) => process.end('SIGTERM')));
  for (const { process } of cluster.nodes) process.start({ FLOTILLA_INITIAL_JOIN_TOKEN: INITIAL_JOIN_TOKEN });
  await Promise.all(cluster.nodes.map((node) => node.waitReady()));
  await addExtraState(cluster.node('n1'), release.level, PORTS.dns);
  await released.populate();
  const snapshotting = cluster.nodes.filter((_, at) => kind.snapshotEvery[at] !== NEVER);
  const needsBallast = release.version === '0.1.0' && snapshotting.length > 0;
  const amounts = needsBallast ? FIRST_RELEASE_LOG : { writesCount: SNAPSHOT_EVERY_COUNT };
  (await populateState(cluster, { ...amounts, snapshotting, usersCount: USERS_COUNT })).close();
}

/** Also waits until the log of each node has all entries that the backup contains. */
async function backUp(cluster: Cluster, file: string): Promise<void> {
  const { api, process } = cluster.node('n1');
  const { code, stderr } = await flotilla(['backup', file, '--secrets', '--server', api], { code: process.code });
  if (code !== 0) throw new Error(stderr);
  const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
  const index = Math.max(...statuses.map(({ appliedIndex }) => appliedIndex));
  for (const node of cluster.nodes)
    await waitFor(`${node.id} to apply entry ${index}`, async () => (await node.status()).appliedIndex > index);
}

const [version, ...names] = process.argv.slice(2);
const release = Object.values(RELEASES).find((each) => each.version === version);
const kinds =
  release === undefined ? [] : kindsOf(release).filter(({ name }) => names.length === 0 || names.includes(name));
if (release === undefined || kinds.length < names.length) {
  console.error('usage: ./scripts/with-node node test/compatibility/data/record.ts VERSION [KIND…]');
  process.exit(EXIT_USAGE);
}
for (const kind of kinds) {
  const file = await record(release, kind);
  console.log(`recorded ${statSync(file).size} bytes in ${file}`);
}
