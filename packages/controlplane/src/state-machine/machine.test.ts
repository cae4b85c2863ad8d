/** Tests snapshot capture and restore, and that entries are applied strictly in order. */
import { RaftNode } from '@flotilla/raft';
import { MemoryDisk, MemoryNetwork, MemoryStorage, MemoryTransport } from '@flotilla/raft/testing';
import { LEVEL_OF } from '@flotilla/shared';
import { freshSeed, rounds, waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { ClusterStateMachine } from './machine.ts';
import { sampleDocument, TestLog } from './testing/log.ts';

const CONF = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

function populatedLog(level = LEVEL_OF.packedLog): TestLog {
  const log = new TestLog(level);
  log.run({ type: 'config.replace', document: sampleDocument(200, { backends: undefined }), author: 'zoë 🚢 \ud800' });
  const document = sampleDocument(200);
  log.run({ type: 'config.replace', document, author: 'zoë 🚢 \ud800', key: 'ключ' });
  log.join('n1', 'n2', 'n3');
  log.observe('n1', false, 'api/b1', 'api/b2');
  for (let weight = 0; weight < 300; weight++) log.run({ type: 'backend.set', pool: 'api', id: 'b9', weight });
  return log;
}

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const list: Uint8Array[] = [];
  for await (const chunk of chunks) list.push(chunk);
  return list;
}

async function* stream(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.slice(at, at + size);
}

function meta(log: TestLog, sizeBytes: number) {
  return { index: log.state.meta.index, term: 1, conf: CONF, digest: log.machine.digest(), sizeBytes };
}

/** The last feature level with text snapshots, and the first with MessagePack snapshots. */
const LEVELS = [LEVEL_OF.packedLog - 1, LEVEL_OF.packedLog];

describe('snapshots', () => {
  it.each(LEVELS)('estimates the snapshot size and restores from chunks of any size at level %i', async (level) => {
    const log = populatedLog(level);
    const { sizeBytes, digest, chunks } = log.machine.capture();
    const bytes = Buffer.concat(await collect(chunks));
    // The size of a text snapshot is exact, even with non-ASCII content.
    expect(bytes.length / sizeBytes).toBeGreaterThan(level === LEVEL_OF.packedLog ? 0.6 : 1 - 1e-9);
    expect(bytes.length).toBeLessThanOrEqual(sizeBytes);
    expect(JSON.parse(bytes.toString('utf8', 0, bytes.indexOf('\n')))).toMatchObject({
      format: level === LEVEL_OF.packedLog ? 3 : 1,
    });
    for (const size of [7, 1_000, 1_000_000]) {
      const copy = new ClusterStateMachine();
      const notifications: boolean[] = [];
      copy.onApplied(({ restored }) => notifications.push(restored));
      await copy.restore(meta(log, sizeBytes), stream(bytes, size));
      expect(copy.digest()).toBe(digest);
      expect(notifications).toEqual([true]);
      expect(copy.capture().sizeBytes).toBe(sizeBytes);
    }
  });

  it('excludes writes made after a snapshot was captured', async () => {
    const log = populatedLog();
    const at = meta(log, 0);
    const { digest, chunks } = log.machine.capture();
    log.run({ type: 'config.replace', document: sampleDocument(3) });
    log.run({ type: 'member.remove', id: 'n1' });
    expect(log.machine.digest()).not.toBe(digest);
    const copy = new ClusterStateMachine();
    await copy.restore(at, chunks);
    expect(copy.digest()).toBe(digest);
    expect(copy.state.backends.size).toBe(200);
  });

  it('yields to the event loop between snapshot chunks', async () => {
    const log = new TestLog();
    const backends = Array.from({ length: 5_000 }, (_, at) => ({
      id: `b${at}`,
      address: `10.0.${at >> 8}.${at & 255}:80`,
    }));
    expect(log.run({ type: 'config.replace', document: sampleDocument(0, { backends }) })).toMatchObject({ ok: true });
    let turns = 0;
    const machine = new ClusterStateMachine({ pause: async () => void turns++ });
    machine.apply(log.entries);
    const chunks = await collect(machine.capture().chunks);
    expect(Math.max(...chunks.map((chunk) => chunk.length))).toBeLessThan(2 * 262_144);
    expect(chunks.length).toBeGreaterThan(2);
    expect(turns).toBeGreaterThanOrEqual(chunks.length - 2);
  });

  it('restores the same state from text and MessagePack snapshots', async () => {
    const log = populatedLog(LEVEL_OF.packedLog - 1);
    const [old, raised] = [new ClusterStateMachine(), new ClusterStateMachine()];
    await old.restore(meta(log, 0), log.machine.capture().chunks);
    for (const id of ['n1', 'n2', 'n3']) log.announce(id, LEVEL_OF.packedLog);
    log.run({ type: 'features.raise', level: LEVEL_OF.packedLog });
    await raised.restore(meta(log, 0), log.machine.capture().chunks);
    old.apply(log.entries.slice(-4));
    expect([old.digest(), raised.digest()]).toEqual([log.machine.digest(), log.machine.digest()]);
    const tables = ({ state }: ClusterStateMachine) => [...state.history.entries(), ...state.outcomes.entries()];
    expect(tables(raised)).toEqual(tables(old));
  });

  it('omits empty tables from a snapshot and rejects unknown tables', async () => {
    const log = new TestLog();
    log.run({ type: 'tick' });
    const { sizeBytes, chunks } = log.machine.capture();
    const text = Buffer.concat(await collect(chunks)).toString();
    expect(JSON.parse(text)).toMatchObject({ tables: [] });
    const newer = Buffer.from(text.replace('"tables":[]', '"tables":[["pins",0]]'));
    const restoring = new ClusterStateMachine().restore(meta(log, sizeBytes), stream(newer, 1_000));
    await expect(restoring).rejects.toThrow(/newer/);
  });

  it.each(LEVELS)('rejects a corrupt snapshot and keeps the current state at level %i', async (level) => {
    const log = populatedLog(level);
    const { sizeBytes, chunks } = log.machine.capture();
    const bytes = Buffer.concat(await collect(chunks));
    const copy = new ClusterStateMachine();
    const before = copy.digest();
    const step = Math.ceil(bytes.length / rounds(15, 50));
    for (let at = 40 + (freshSeed(level) % step); at < bytes.length; at += step) {
      const broken = Uint8Array.from(bytes);
      broken[at] = (broken[at] ?? 0) ^ 1;
      await expect(copy.restore(meta(log, sizeBytes), stream(broken, 10_000)), `byte ${at}`).rejects.toThrow();
    }
    for (const end of [0, 10, bytes.length - 1]) {
      await expect(copy.restore(meta(log, sizeBytes), stream(bytes.subarray(0, end), 10_000))).rejects.toThrow();
    }
    const twice = Buffer.concat([bytes, bytes]);
    await expect(copy.restore(meta(log, sizeBytes), stream(twice, 10_000))).rejects.toThrow(/more rows/);
    await expect(copy.restore({ ...meta(log, sizeBytes), index: 1 }, stream(bytes, 10_000))).rejects.toThrow(/index/);
    expect(copy.digest()).toBe(before);
  });
});

describe('out-of-order entries', () => {
  it('rejects skipped and repeated entries without changing the state', async () => {
    const log = populatedLog();
    const [{ machine }, next] = [log, log.entries.length + 1];
    const before = machine.digest();
    const tick = { term: 1, kind: 0, stampMs: 0, origin: '', seq: 0, data: new Uint8Array(0) } as const;
    for (const index of [next + 1, next - 1, 1]) {
      expect(() => machine.apply([{ ...tick, index }]), `entry ${index}`).toThrow(/does not follow/);
      expect(machine.digest()).toBe(before);
    }
    const restored = new ClusterStateMachine();
    expect(() => restored.apply(log.entries.slice(5))).toThrow(/does not follow the state at index 0/);
    await restored.restore(meta(log, 0), machine.capture().chunks);
    expect(() => restored.apply(log.entries)).toThrow(/does not follow/);
    expect(restored.digest()).toBe(before);
  });

  it('halts the node on an out-of-order entry', async () => {
    const storage = new MemoryStorage(new MemoryDisk());
    await storage.open();
    const replica = 'n1#a';
    await storage.initialise({ clusterId: 'c', replica, format: 1, createdMs: 0 }, { ...CONF, voters: [replica] });
    // Use a state built from another log, as if entries had been applied prematurely.
    const { machine } = populatedLog();
    const before = machine.digest();
    const transport = new MemoryTransport(new MemoryNetwork(), replica);
    const node = new RaftNode({ storage, recovered: await storage.open(), transport, stateMachine: machine });
    const halts: unknown[] = [];
    node.on('halt', (error) => halts.push(error));
    await node.open();
    await waitFor('the end', () => halts.length > 0);
    expect(halts).toMatchObject([{ code: 'STOPPED', message: expect.stringMatching(/entry 1 does not follow/) }]);
    await expect(node.propose(new Uint8Array(1))).rejects.toMatchObject({ code: 'STOPPED' });
    expect(machine.digest()).toBe(before);
    await node.close();
  });
});
