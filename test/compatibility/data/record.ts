/**
 * Lets a release write the recordings for test/integration/recorded-data.test.ts:
 *
 *   ./scripts/with-node node test/compatibility/data/record.ts 0.6.0
 */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BackendThread } from '@flotilla/cli/testing';
import { flotilla } from '../../harness/process.ts';
import { ReleaseCluster, TEST_KEY } from '../../harness/release-cluster.ts';
import { type Release, RELEASES } from '../../harness/released-code.ts';
import { populateState, readStoredState, storedDocument } from '../../harness/stored-state.ts';
import { DynamoTable } from './dynamodb-table.ts';
import { addExtraState, INITIAL_JOIN_TOKEN } from './extra-state.ts';
import { type Log, logsOf, readLists, type Reported, saveRecording } from './recording.ts';

const EXIT_USAGE = 64;
/** A node that opens the recording connects to these ports. They are below those that other tests get. */
const PORTS = { backends: [1_501, 1_502], raft: 1_503, dns: 1_504, dead: 9 };
const SNAPSHOT_EVERY_COUNT = 200;
const USERS_COUNT = 20;
/** The first release saves a snapshot only after 20,000 entries or 64 MiB. */
const FIRST_RELEASE_LOG = { writesCount: 10, ballastBytes: 65 * 2 ** 20 };
const LOG = { writesCount: SNAPSHOT_EVERY_COUNT, ballastBytes: 0 };

async function record(release: Release, log: Log): Promise<string> {
  await using resources = new AsyncDisposableStack();
  const table = log === 'dynamodb' ? resources.use(await DynamoTable.create()) : undefined;
  const backends = PORTS.backends.map((port, at) => new BackendThread(`b${at + 1}`, port));
  for (const backend of backends) await resources.adopt(backend, (each) => each.kill()).start();
  const released = resources.use(
    await ReleaseCluster.prepare(release, {
      nodes: 1,
      backends: 0,
      document: storedDocument(backends, PORTS.dead),
      settings: { raftListen: `127.0.0.1:${PORTS.raft}`, peers: `n1=127.0.0.1:${PORTS.raft}` },
      env: {
        FLOTILLA_SNAPSHOT_EVERY: String(SNAPSHOT_EVERY_COUNT),
        ...table?.env,
      },
    }),
  );
  const { cluster } = released;
  const node = cluster.node('n1');
  const pathOf = (name: string): string => join(cluster.directory, name);
  await released.start();
  // A node with this setting refuses to create a cluster.
  await node.process.end('SIGTERM');
  node.process.start({ FLOTILLA_INITIAL_JOIN_TOKEN: INITIAL_JOIN_TOKEN });
  await node.waitReady();
  await addExtraState(node, release.level, PORTS.dns);
  await released.populate();
  const amounts = release.version === '0.1.0' ? FIRST_RELEASE_LOG : LOG;
  (await populateState(cluster, { ...amounts, usersCount: USERS_COUNT })).close();

  const [state, lists] = [await readStoredState(node.call), await readLists(node.call)];
  if (table === undefined) {
    const args = ['backup', pathOf('backup.json'), '--secrets', '--server', node.api];
    const { code, stderr } = await flotilla(args, { code: node.process.code });
    if (code !== 0) throw new Error(stderr);
  }
  await node.process.end('SIGTERM');
  writeFileSync(pathOf('reported.json'), JSON.stringify({ timeMs: Date.now(), state, lists } satisfies Reported));
  if (table !== undefined) writeFileSync(pathOf('dynamodb.json'), JSON.stringify(await table.readItems()));
  if (!existsSync(pathOf('n1.key'))) writeFileSync(pathOf('n1.key'), `${TEST_KEY}\n`, { mode: 0o600 });
  const names = ['n1', 'n1.key', 'reported.json', table === undefined ? 'backup.json' : 'dynamodb.json'];
  return saveRecording(release, log, cluster.directory, names);
}

const release = Object.values(RELEASES).find(({ version }) => version === process.argv[2]);
if (release === undefined) {
  console.error(`usage: ./scripts/with-node node test/compatibility/data/record.ts ${Object.keys(RELEASES).join('|')}`);
  process.exit(EXIT_USAGE);
}
for (const log of logsOf(release)) {
  const file = await record(release, log);
  console.log(`recorded ${statSync(file).size} bytes in ${file}`);
}
