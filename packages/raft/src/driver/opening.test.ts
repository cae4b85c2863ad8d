/** Tests requests and messages that reach a node while it is still restoring its snapshot at startup. */
import { createHash } from 'node:crypto';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Message } from '../core/messages.ts';
import { EMPTY_CONF } from '../core/types.ts';
import type { SnapshotMeta } from '../core/types.ts';
import { MemoryDisk, MemoryStorage } from '../testing/memory-storage.ts';
import { MemoryNetwork, MemoryTransport } from '../testing/memory-transport.ts';
import { RecordingMachine } from '../testing/recording-machine.ts';
import type { TransportHandlers } from './ports.ts';
import { RaftNode } from './raft-node.ts';

const SELF = 'n1#a';
const PEER = 'n2#b';
const COMMITTED = ['1', '2', '3', '4', '5'];
const NO_CHANGE = { steps: [], context: new Uint8Array(0) };

/** A state machine whose restore blocks until the test resumes it. */
class BlockedMachine extends RecordingMachine {
  resume: () => void = () => undefined;
  readonly #held = new Promise<void>((resolve) => (this.resume = resolve));

  override async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#held;
    await super.restore(meta, chunks);
  }
}

interface Opening {
  readonly node: RaftNode;
  readonly machine: BlockedMachine;
  readonly network: MemoryNetwork;
  readonly opened: Promise<void>;
}

const running: { readonly node: RaftNode; readonly machine: BlockedMachine }[] = [];
afterEach(async () => {
  for (const { machine } of running) machine.resume();
  await Promise.all(running.splice(0).map(({ node }) => node.close({ transfer: false })));
});

async function startOpening(disk: MemoryDisk): Promise<Opening> {
  const storage = new MemoryStorage(disk);
  const machine = new BlockedMachine();
  const network = new MemoryNetwork();
  const transport = new MemoryTransport(network, SELF);
  const node = new RaftNode({ storage, recovered: await storage.open(), transport, stateMachine: machine });
  running.push({ node, machine });
  const opened = node.open();
  opened.catch(() => undefined);
  return { node, machine, network, opened };
}

/** Returns a disk with five commands, three of which are in its snapshot. */
async function diskWithSnapshot(voters = [SELF]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const identity = { clusterId: 'c1', replica: SELF, format: 1, createdMs: 0 };
  const store = new MemoryStorage(disk);
  await store.open();
  await store.initialise(identity, { ...EMPTY_CONF, voters: [SELF] });
  const { node, opened } = await startOpening(disk);
  await opened;
  for (const command of COMMITTED.slice(0, 3)) await node.propose(Buffer.from(command));
  await node.saveSnapshot();
  for (const command of COMMITTED.slice(3)) await node.propose(Buffer.from(command));
  await node.close({ transfer: false });
  const { snapshot } = disk;
  if (snapshot === null) throw new Error('no snapshot was saved');
  disk.snapshot = { ...snapshot, meta: { ...snapshot.meta, conf: { ...snapshot.meta.conf, voters } } };
  return disk;
}

function copy(disk: MemoryDisk): MemoryDisk {
  return Object.assign(new MemoryDisk(), disk, { entries: [...disk.entries] });
}

/** Waits many event loop turns, so that any work that started too early has taken effect. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Every method of the node, with the expected error code, or null if the call succeeds. */
const CALLS: Record<string, { call(node: RaftNode): Promise<unknown>; readonly errorCode: string | null }> = {
  propose: { call: (node) => node.propose(Buffer.from('6')), errorCode: null },
  changeMembership: { call: (node) => node.changeMembership(NO_CHANGE), errorCode: 'CONF_PENDING' },
  readIndex: { call: (node) => node.readIndex(), errorCode: null },
  transferLeadership: { call: (node) => node.transferLeadership(), errorCode: 'NOT_LEADER' },
  saveSnapshot: { call: (node) => node.saveSnapshot(), errorCode: null },
  setPeers: { call: (node) => Promise.resolve(node.setPeers([])), errorCode: null },
  status: { call: (node) => Promise.resolve(node.status()), errorCode: null },
  open: { call: (node) => node.open(), errorCode: 'STOPPED' },
};

describe('calls during the initial restore', () => {
  let original: MemoryDisk;
  let disk: MemoryDisk;
  beforeAll(async () => void (original = await diskWithSnapshot()));
  beforeEach(() => void (disk = copy(original)));

  test.each(Object.entries(CALLS))(
    '%s does not change the state during the initial restore, and completes',
    async (_name, { call, errorCode }) => {
      const { node, machine, opened } = await startOpening(disk);
      const result = call(node).then(
        () => null,
        (error: { code: string }) => error.code,
      );
      await turns();
      expect(node.status()).toMatchObject({ applied: 0, role: 'follower', term: 1 });
      expect(machine.commands).toEqual([]);
      machine.resume();
      await opened;
      expect(await result).toBe(errorCode);
      await node.readIndex();
      expect(machine.commands.slice(0, 5)).toEqual(COMMITTED);
    },
  );

  test('delays a linearizable read until all previously committed entries are applied', async () => {
    const { node, machine } = await startOpening(disk);
    const seen = node.readIndex().then(() => machine.commands.slice(0, 5));
    await turns();
    machine.resume();
    expect(await seen).toEqual(COMMITTED);
  });

  test('times out requests during the initial restore with an explanatory error', async () => {
    const { node, machine, opened } = await startOpening(disk);
    const expected = { code: 'NO_LEADER', message: 'this node is still reading its state; nothing was changed' };
    await expect(node.propose(Buffer.from('late'), { timeoutMs: 30 })).rejects.toMatchObject(expected);
    await expect(node.readIndex({ timeoutMs: 30 })).rejects.toMatchObject(expected);
    machine.resume();
    await opened;
    await node.readIndex();
    expect(machine.commands).not.toContain('late');
  });

  test('aborts the initial restore on close and starts nothing afterwards', async () => {
    const { node, machine, network, opened } = await startOpening(disk);
    const proposal = node.propose(Buffer.from('never'));
    const closed = node.close();
    await expect(proposal).rejects.toMatchObject({ code: 'STOPPED' });
    machine.resume();
    await expect(opened).rejects.toMatchObject({ code: 'STOPPED' });
    await closed;
    await turns();
    expect(machine.commands).toEqual([]);
    expect(network.route(PEER, SELF)).toBeNull();
    expect(disk.inUse).toBeNull();
  });

  test('fails open and all pending calls if the snapshot has the wrong digest', async () => {
    const { snapshot } = disk;
    if (snapshot === null) throw new Error('no snapshot');
    disk.snapshot = { ...snapshot, meta: { ...snapshot.meta, digest: 'another' } };
    const { node, machine, opened } = await startOpening(disk);
    const proposal = node.propose(Buffer.from('never'));
    const snapshotting = node.saveSnapshot();
    machine.resume();
    await expect(opened).rejects.toMatchObject({ code: 'DAMAGED' });
    await expect(snapshotting).rejects.toMatchObject({ code: 'DAMAGED' });
    await expect(proposal).rejects.toMatchObject({ code: 'STOPPED' });
    expect(machine.index).toBe(snapshot.meta.index);
  });
});

const TERM = 7;
const POSITION = { term: TERM, seq: 1 };
/** One message of each type, as sent by a leader or candidate with a higher term. */
const MESSAGES: { readonly [K in Message['type']]: Extract<Message, { type: K }> } = {
  vote: { type: 'vote', term: TERM, pre: false, lastIndex: 99, lastTerm: TERM, transfer: true },
  'vote-response': { type: 'vote-response', term: TERM, pre: false, granted: true, commit: 6, commitTerm: 1 },
  append: { type: 'append', term: TERM, prevIndex: 6, prevTerm: 1, entries: [], commit: 6 },
  'append-response': {
    type: 'append-response',
    term: TERM,
    rejected: false,
    index: 6,
    hintIndex: 0,
    hintTerm: 0,
    digestIndex: 0,
    digest: '',
  },
  heartbeat: { type: 'heartbeat', term: TERM, commit: 6, readSeq: 0 },
  'heartbeat-response': { type: 'heartbeat-response', term: TERM, readSeq: 0 },
  busy: { type: 'busy', term: TERM, forMs: 100 },
  'timeout-now': { type: 'timeout-now', term: TERM },
  forward: { type: 'forward', term: TERM, proposals: [{ seq: 1, data: Buffer.from('forwarded') }] },
  'forward-response': { type: 'forward-response', term: TERM, results: [] },
  'forward-conf': { type: 'forward-conf', ...POSITION, change: NO_CHANGE },
  'read-index': { type: 'read-index', ...POSITION },
  'read-index-response': { type: 'read-index-response', ...POSITION, index: 6, refused: null },
};

describe('peer messages during the initial restore', () => {
  let original: MemoryDisk;
  let disk: MemoryDisk;
  beforeAll(async () => void (original = await diskWithSnapshot([SELF, PEER, 'n3#c'])));
  beforeEach(() => void (disk = copy(original)));

  async function connect(network: MemoryNetwork, received: Message[]): Promise<MemoryTransport> {
    const peer = new MemoryTransport(network, PEER);
    const handlers: TransportHandlers = {
      onMessage: (_from, message) => void received.push(message),
      onLinkUp: () => undefined,
      onLinkDown: () => undefined,
      onSnapshot: () => Promise.reject(new Error('not wanted')),
    };
    await peer.start(handlers);
    peer.setPeers([{ replica: SELF, host: '', port: 0 }]);
    return peer;
  }

  test.each(Object.values(MESSAGES))('ignores a $type message during the initial restore', async (message) => {
    const { node, machine, network, opened } = await startOpening(disk);
    node.setPeers([{ replica: PEER, host: '', port: 0 }]);
    const received: Message[] = [];
    const peer = await connect(network, received);
    for (let turn = 0; turn < 20; turn++) {
      peer.send(SELF, message, 'control');
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(received).toEqual([]);
    expect(node.status()).toMatchObject({ applied: 0, term: 1, linked: [] });
    machine.resume();
    await opened;
    await waitFor('the committed log to be applied', () => {
      peer.send(SELF, MESSAGES.heartbeat, 'control');
      return machine.commands.length === 5;
    });
    expect(machine.commands).toEqual(COMMITTED);
  });

  test('rejects a snapshot stream during the initial restore and accepts it afterwards', async () => {
    const { machine, network, opened } = await startOpening(disk);
    const peer = await connect(network, []);
    const source = new RecordingMachine();
    source.index = 49;
    source.apply([{ index: 50, term: TERM, kind: 0, stampMs: 0, origin: '', seq: 0, data: Buffer.from('newer') }]);
    const { digest, sizeBytes } = source.capture();
    const checksum = createHash('sha256').update(JSON.stringify(source.commands)).digest('hex');
    const conf = { ...EMPTY_CONF, voters: [SELF, PEER, 'n3#c'] };
    const newer = { index: 50, term: TERM, conf, digest, sizeBytes, checksum };
    const send = (): Promise<void> => peer.sendSnapshot(SELF, TERM, newer, () => source.capture().chunks);
    await expect(send()).rejects.toThrow('cannot be reached');
    machine.resume();
    await opened;
    await send();
    await waitFor('the newer snapshot to be restored', () => machine.index === 50);
    expect(machine.commands).toEqual(['newer']);
  });
});
