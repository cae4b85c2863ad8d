/** A node that is asked for everything, at once, while it still reads the snapshot on its disk. */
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

/** Begins to read its snapshot when it is told to. */
class HeldMachine extends RecordingMachine {
  goOn: () => void = () => undefined;
  readonly #held = new Promise<void>((resolve) => (this.goOn = resolve));

  override async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#held;
    await super.restore(meta, chunks);
  }
}

interface Opening {
  readonly node: RaftNode;
  readonly machine: HeldMachine;
  readonly network: MemoryNetwork;
  readonly opened: Promise<void>;
}

const running: { readonly node: RaftNode; readonly machine: HeldMachine }[] = [];
afterEach(async () => {
  for (const { machine } of running) machine.goOn();
  await Promise.all(running.splice(0).map(({ node }) => node.close({ transfer: false })));
});

async function begin(disk: MemoryDisk): Promise<Opening> {
  const storage = new MemoryStorage(disk);
  const machine = new HeldMachine();
  const network = new MemoryNetwork();
  const transport = new MemoryTransport(network, SELF);
  const node = new RaftNode({ storage, recovered: await storage.open(), transport, stateMachine: machine });
  running.push({ node, machine });
  const opened = node.open();
  opened.catch(() => undefined);
  return { node, machine, network, opened };
}

/** What has five commands, of which its snapshot holds three. */
async function written(voters = [SELF]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const identity = { clusterId: 'c1', replica: SELF, format: 1, createdMs: 0 };
  const store = new MemoryStorage(disk);
  await store.open();
  await store.initialise(identity, { ...EMPTY_CONF, voters: [SELF] });
  const { node, opened } = await begin(disk);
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

/** The same content on a disk of its own. */
function copy(disk: MemoryDisk): MemoryDisk {
  return Object.assign(new MemoryDisk(), disk, { entries: [...disk.entries] });
}

/** Many turns of the event loop: whatever was begun too early has done its harm. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Everything that can be asked, and the code of the refusal; null where there is none. */
const QUESTIONS: Record<string, { ask(node: RaftNode): Promise<unknown>; readonly refused: string | null }> = {
  propose: { ask: (node) => node.propose(Buffer.from('6')), refused: null },
  changeMembership: { ask: (node) => node.changeMembership(NO_CHANGE), refused: 'CONF_PENDING' },
  readIndex: { ask: (node) => node.readIndex(), refused: null },
  transferLeadership: { ask: (node) => node.transferLeadership(), refused: 'NOT_LEADER' },
  saveSnapshot: { ask: (node) => node.saveSnapshot(), refused: null },
  setPeers: { ask: (node) => Promise.resolve(node.setPeers([])), refused: null },
  status: { ask: (node) => Promise.resolve(node.status()), refused: null },
  open: { ask: (node) => node.open(), refused: 'STOPPED' },
};

describe('while the snapshot is not the state yet', () => {
  let original: MemoryDisk;
  let disk: MemoryDisk;
  beforeAll(async () => void (original = await written()));
  beforeEach(() => void (disk = copy(original)));

  test.each(Object.entries(QUESTIONS))('%s changes nothing and is answered', async (_name, { ask, refused }) => {
    const { node, machine, opened } = await begin(disk);
    const answer = ask(node).then(
      () => null,
      (error: { code: string }) => error.code,
    );
    await turns();
    expect(node.status()).toMatchObject({ applied: 0, role: 'follower', term: 1 });
    expect(machine.commands).toEqual([]);
    machine.goOn();
    await opened;
    expect(await answer).toBe(refused);
    await node.readIndex();
    expect(machine.commands.slice(0, 5)).toEqual(COMMITTED);
  });

  test('a linearizable read waits for all that was committed before', async () => {
    const { node, machine } = await begin(disk);
    const seen = node.readIndex().then(() => machine.commands.slice(0, 5));
    await turns();
    machine.goOn();
    expect(await seen).toEqual(COMMITTED);
  });

  test('a caller waits no longer than it said, and is told why', async () => {
    const { node, machine, opened } = await begin(disk);
    const why = { code: 'NO_LEADER', message: 'this node is still reading its state; nothing was changed' };
    await expect(node.propose(Buffer.from('late'), { timeoutMs: 30 })).rejects.toMatchObject(why);
    await expect(node.readIndex({ timeoutMs: 30 })).rejects.toMatchObject(why);
    machine.goOn();
    await opened;
    await node.readIndex();
    expect(machine.commands).not.toContain('late');
  });

  test('close breaks the opening off, and nothing begins after it', async () => {
    const { node, machine, network, opened } = await begin(disk);
    const proposal = node.propose(Buffer.from('never'));
    const closed = node.close();
    await expect(proposal).rejects.toMatchObject({ code: 'STOPPED' });
    machine.goOn();
    await expect(opened).rejects.toMatchObject({ code: 'STOPPED' });
    await closed;
    await turns();
    expect(machine.commands).toEqual([]);
    expect(network.route(PEER, SELF)).toBeNull();
    expect(disk.inUse).toBeNull();
  });

  test('a snapshot that is not what it says ends the opening, and those who wait are told', async () => {
    const { snapshot } = disk;
    if (snapshot === null) throw new Error('no snapshot');
    disk.snapshot = { ...snapshot, meta: { ...snapshot.meta, digest: 'another' } };
    const { node, machine, opened } = await begin(disk);
    const proposal = node.propose(Buffer.from('never'));
    const snapshotting = node.saveSnapshot();
    machine.goOn();
    await expect(opened).rejects.toMatchObject({ code: 'DAMAGED' });
    await expect(snapshotting).rejects.toMatchObject({ code: 'DAMAGED' });
    await expect(proposal).rejects.toMatchObject({ code: 'STOPPED' });
    expect(machine.index).toBe(snapshot.meta.index);
  });
});

const TERM = 7;
const POSITION = { term: TERM, seq: 1 };
/** One of each kind that a peer can send, as from a leader or candidate of a later term. */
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

describe('a peer that talks to a node whose snapshot is not the state yet', () => {
  let original: MemoryDisk;
  let disk: MemoryDisk;
  beforeAll(async () => void (original = await written([SELF, PEER, 'n3#c'])));
  beforeEach(() => void (disk = copy(original)));

  async function connect(network: MemoryNetwork, heard: Message[]): Promise<MemoryTransport> {
    const peer = new MemoryTransport(network, PEER);
    const handlers: TransportHandlers = {
      onMessage: (_from, message) => void heard.push(message),
      onLinkUp: () => undefined,
      onLinkDown: () => undefined,
      onSnapshot: () => Promise.reject(new Error('not wanted')),
    };
    await peer.start(handlers);
    peer.setPeers([{ replica: SELF, host: '', port: 0 }]);
    return peer;
  }

  test.each(Object.values(MESSAGES))('$type is neither answered nor stepped', async (message) => {
    const { node, machine, network, opened } = await begin(disk);
    node.setPeers([{ replica: PEER, host: '', port: 0 }]);
    const heard: Message[] = [];
    const peer = await connect(network, heard);
    for (let turn = 0; turn < 20; turn++) {
      peer.send(SELF, message, 'control');
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(heard).toEqual([]);
    expect(node.status()).toMatchObject({ applied: 0, term: 1, linked: [] });
    machine.goOn();
    await opened;
    await waitFor('the committed log to be the state', () => {
      peer.send(SELF, MESSAGES.heartbeat, 'control');
      return machine.commands.length === 5;
    });
    expect(machine.commands).toEqual(COMMITTED);
  });

  test('a stream with another snapshot is refused, and taken when it comes again', async () => {
    const { machine, network, opened } = await begin(disk);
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
    machine.goOn();
    await opened;
    await send();
    await waitFor('the newer one to be the state', () => machine.index === 50);
    expect(machine.commands).toEqual(['newer']);
  });
});
