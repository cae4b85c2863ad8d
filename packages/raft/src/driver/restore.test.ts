/** Tests snapshots that are installed faster than the state machine can restore them. */
import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import type { SnapshotMeta } from '../core/types.ts';
import { levelHost } from '../storage/host.ts';
import type { Database } from '../storage/host.ts';
import { LevelStorage, openStorage } from '../storage/level-storage.ts';
import { KEY } from '../storage/records.ts';
import { databaseWith } from '../testing/database-with.ts';
import { MemoryNetwork, MemoryTransport } from '../testing/memory-transport.ts';
import { RecordingMachine } from '../testing/recording-machine.ts';
import { chunksOf, CONF, IDENTITY } from '../testing/storage-suite.ts';
import { RaftNode } from './raft-node.ts';

/** A state machine whose restores finish only when the test resumes it. */
class SlowMachine extends RecordingMachine {
  started = 0;
  #resumers: (() => void)[] = [];

  override async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.started++;
    await super.restore(meta, chunks);
    await new Promise<void>((resolve) => this.#resumers.push(resolve));
  }

  resume(): void {
    for (const resolve of this.#resumers.splice(0)) resolve();
  }
}

/** Wraps a database so that writes of the snapshot pointer wait for the promise from `holds`. */
function gated(database: Database, holds: () => Promise<void> | null): Database {
  return databaseWith(database, async (operations, options) => {
    if (operations.some(({ type, key }) => type === 'put' && key.equals(KEY.snapshot))) await holds();
    return database.batch(operations, options);
  });
}

function snapshotAt(index: number): { readonly meta: SnapshotMeta; readonly bytes: Buffer } {
  const commands = [`state at ${index}`];
  const machine = new RecordingMachine();
  machine.index = index - 1;
  const data = Buffer.from(commands[0] ?? '');
  machine.apply([{ index, term: 1, kind: 0, stampMs: 0, origin: '', seq: 0, data }]);
  const bytes = Buffer.from(JSON.stringify(commands));
  const checksum = createHash('sha256').update(bytes).digest('hex');
  return {
    bytes,
    meta: { index, term: 1, conf: CONF, digest: machine.digest(), sizeBytes: bytes.length, checksum },
  };
}

test('skips the restore of a snapshot that is replaced while it is queued', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'raft-restore-'));
  let held: Promise<void> | null = null;
  let release = (): void => undefined;
  let pointers = 0;
  const { storage: initial } = await openStorage({ directory });
  await initial.initialise(IDENTITY, CONF);
  await initial.close();
  const host = levelHost(directory);
  const database = gated(host.database, () => {
    pointers++;
    return held;
  });
  const storage = new LevelStorage({ directory }, { ...host, database });
  const recovered = await storage.open();

  const network = new MemoryNetwork();
  const peer = new MemoryTransport(network, 'n2#b');
  await peer.start({
    onMessage: () => undefined,
    onLinkUp: () => undefined,
    onLinkDown: () => undefined,
    onSnapshot: () => Promise.resolve(),
  });
  const machine = new SlowMachine();
  const transport = new MemoryTransport(network, IDENTITY.replica);
  const node = new RaftNode({
    storage,
    recovered,
    transport,
    stateMachine: machine,
    core: { firstElectionMinMs: 60_000, firstElectionMaxMs: 60_001, electionMinMs: 60_000, electionMaxMs: 60_001 },
  });
  let halted: unknown = null;
  node.on('halt', (error) => (halted = error));
  await node.open();
  const send = ({ meta, bytes }: ReturnType<typeof snapshotAt>): Promise<void> =>
    peer.sendSnapshot(IDENTITY.replica, 1, meta, (offset) => chunksOf(bytes.subarray(offset), 10));

  await send(snapshotAt(10));
  await waitFor('the first to be restored', () => machine.started === 1);
  await send(snapshotAt(20));
  await waitFor('the second snapshot to be installed', () => node.status().snapshotIndex === 20);
  held = new Promise((resolve) => (release = resolve));
  await send(snapshotAt(30));
  await waitFor('the third to be written', () => pointers === 3);
  machine.resume();
  await waitFor('the first restore to finish', () => node.status().applied === 10);
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  release();
  await waitFor('the last', () => {
    machine.resume();
    return halted !== null || node.status().applied === 30;
  });
  expect(halted).toBeNull();
  expect(machine.commands).toEqual(['state at 30']);
  await node.close({ transfer: false });
  await rm(directory, { recursive: true });
});
