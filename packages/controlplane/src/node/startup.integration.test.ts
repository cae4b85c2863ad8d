/**
 * Sends requests to control threads while they are still reading their state from disk. No response, and no message to
 * a proxy thread, may show an older state than before the restart.
 */
import { join } from 'node:path';
import { LevelStorage, RaftNode } from '@flotilla/raft';
import { MemoryNetwork, MemoryTransport } from '@flotilla/raft/testing';
import { encodeKey, newPinKey, PinReader } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { type TestResponse, TestCluster, type TestNode } from '../testing/index.ts';

const BACKENDS = 1_500;
const SESSIONS = 2_000;
const LAST_WEIGHT = 777;

let cluster: TestCluster | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

function document(round: number): object {
  const backends = Array.from({ length: BACKENDS }, (_, at) => ({
    id: `b${at}`,
    address: `10.0.${at >> 8}.${at & 255}:80`,
    tags: { about: `${round} ${'padding to grow the config '.repeat(8)}` },
  }));
  const affinity = { type: 'header', name: 'x-user', ttlMs: 3_600_000 };
  return {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ match: {}, pool: 'api' }] }],
    pools: [{ name: 'api', health: { protocol: 'none' }, affinity, backends }],
  };
}

function pin(node: TestNode): void {
  const key = newPinKey();
  const words = Array.from({ length: SESSIONS }, (_, at) => {
    encodeKey('api', `user-${at}`, key);
    return [key.pool, ...key.words, 1];
  }).flat();
  node.thread.send({ type: 'pin-proposals', words: Int32Array.from(words), skipped: 0 });
}

function pinnedIn(pins: SharedArrayBuffer | null): number {
  if (pins === null) return 0;
  const reader = new PinReader(pins);
  const nowS = Math.floor(Date.now() / 1_000);
  return Array.from({ length: SESSIONS }, (_, at) => reader.get('api', `user-${at}`, nowS)).filter(Boolean).length;
}

/** Saves a snapshot of all committed entries, as a node would on its own after many thousands of entries. */
async function saveSnapshot(node: TestNode): Promise<void> {
  const storage = new LevelStorage({ directory: join(node.settings.dataDir, 'raft') });
  const recovered = await storage.open();
  const transport = new MemoryTransport(new MemoryNetwork(), recovered.identity?.replica ?? '');
  const raft = new RaftNode({ storage, recovered, transport, stateMachine: new ClusterStateMachine() });
  await raft.open();
  await waitFor('all that is committed', () => raft.status().applied >= recovered.hard.commit);
  await raft.saveSnapshot();
  await raft.close({ transfer: false });
}

interface Known {
  readonly revision: number;
  readonly index: number;
}

/** Checks, by API path, for every value that would reveal an incomplete state. */
const READS: Record<string, (response: TestResponse, known: Known) => void> = {
  '/v1/config?consistency=local': ({ body }) => expect(body.pools[0].backends).toHaveLength(BACKENDS),
  '/v1/config': ({ body }) => expect(body.pools[0].backends[0].weight).toBe(LAST_WEIGHT),
  '/v1/pools?consistency=local': ({ body }, { revision }) => {
    expect(body.items).toHaveLength(1);
    expect(body.revision).toBeGreaterThanOrEqual(revision);
  },
  '/v1/listeners?consistency=local': ({ body }) => expect(body.items).toHaveLength(1),
  '/v1/pools/api/backends/b0?consistency=local': ({ body }) => expect(body.weight).toBe(LAST_WEIGHT),
  '/v1/health?consistency=local': ({ body }) => expect(body.items).toHaveLength(BACKENDS),
  '/v1/members?consistency=local': ({ body }) => expect(body.items).not.toEqual([]),
  '/v1/audit?consistency=local': ({ body }) => expect(body.items).not.toEqual([]),
  '/v1/sessions?pool=api&limit=1000&consistency=local': ({ body }) => expect(body.items).toHaveLength(1_000),
  '/v1/config/history?consistency=local': ({ body }) => expect(body.items.length).toBeGreaterThan(2),
  '/v1/digest?consistency=local': ({ body }, { index }) => expect(body.appliedIndex).toBeGreaterThanOrEqual(index),
  '/v1/status': ({ body }, { revision, index }) => {
    expect(body.revision).toBeGreaterThanOrEqual(revision);
    expect(body.appliedIndex).toBeGreaterThanOrEqual(index);
  },
  '/ready': ({ body }, { revision }) => expect(body.activeRevision).toBeGreaterThanOrEqual(revision),
  '/metrics': ({ text }, { revision }) => {
    const shown = /^flotilla_config_revision (\d+)/m.exec(text)?.[1];
    if (shown !== undefined) expect(Number(shown)).toBeGreaterThanOrEqual(revision);
    const pins = /^flotilla_pins\{pool="api"\} (\d+)/m.exec(text)?.[1];
    if (pins !== undefined) expect(Number(pins)).toBe(SESSIONS);
  },
  // A watch from index 0 must report that the events are gone instead of returning only some of them.
  '/v1/watch?from=0': ({ status }) => expect(status).toBe(410),
};

/** Requests all paths repeatedly until the node is ready. Returns the number of 503 responses per path. */
async function pollUntilReady(node: TestNode, known: Known): Promise<Map<string, number>> {
  const refused = new Map<string, number>();
  let ready = false;
  const poll = async (path: string, check: (response: TestResponse, known: Known) => void): Promise<void> => {
    for (let last = false; !last; ) {
      last = ready;
      const response = await node.request(path);
      if (response.status !== 503) {
        check(response, known);
        continue;
      }
      refused.set(path, (refused.get(path) ?? 0) + 1);
      expect(response.headers['retry-after'], path).toMatch(/^\d+$/);
      const reason = path === '/ready' ? response.body.reasons.join() : response.body.error.message;
      expect(reason, path).not.toBe('');
    }
  };
  const write = async (): Promise<void> => {
    const path = '/v1/pools/api/backends/b1';
    while (!ready) await node.request(path, { method: 'PATCH', body: { weight: 5 } });
  };
  await Promise.all([
    node.whenReady().finally(() => (ready = true)),
    write(),
    ...Object.entries(READS).map(([path, check]) => poll(path, check)),
  ]);
  return refused;
}

test.each([1, 3])('never exposes a partial state while one of %i nodes restarts', async (count) => {
  cluster = new TestCluster();
  const nodes = await cluster.start(count);
  const [first] = nodes as [TestNode];
  await Promise.all(nodes.map((node) => node.whenReady()));
  for (let round = 0; round < 3; round += 1) {
    const written = await first.request('/v1/config?wait=all', { method: 'PUT', body: document(round) });
    expect(written.status, written.text).toBe(200);
  }
  pin(first);
  await waitFor('all pins', () => pinnedIn(first.thread.pins) === SESSIONS);
  await first.stop();
  await saveSnapshot(first);
  const again = await cluster.restart(first);
  await again.whenReady();
  // This write comes after the snapshot, so it has to be replayed from the log.
  const path = '/v1/pools/api/backends/b0';
  const written = await again.request(path, { method: 'PATCH', body: { weight: LAST_WEIGHT } });
  expect(written.status, written.text).toBe(200);
  await again.stop();

  // Stop the node at several stages of its startup. That must neither lose data nor leave the store locked.
  let last = again;
  for (const before of ['', 'starting', 'opening the store']) {
    const broken = (last = await cluster.restart(last));
    const isPast = async (): Promise<boolean> => (await broken.request('/ready')).body.reasons.join() !== before;
    await waitFor(`more than "${before}"`, isPast, { everyMs: 1 });
    await broken.stop();
    expect(broken.fatal).toBeNull();
  }
  const third = await cluster.restart(last);
  const refused = await pollUntilReady(third, written.body);
  expect(refused.get('/v1/status')).toBeGreaterThan(0);
  expect(refused.get('/v1/pools?consistency=local')).toBeGreaterThan(0);

  const { messages, snapshots } = third.thread;
  const tables = messages.flatMap((message) => (message.type === 'pins' ? [message.memory] : []));
  expect(snapshots[0]?.revision).toBeGreaterThanOrEqual(written.body.revision);
  expect(snapshots.every(({ pools }) => pools[0]?.backends.length === BACKENDS)).toBe(true);
  expect(tables.map(pinnedIn)).toEqual([SESSIONS]);
  expect(messages.findIndex(({ type }) => type === 'pins')).toBeLessThan(
    messages.findIndex(({ type }) => type === 'snapshot'),
  );
});
