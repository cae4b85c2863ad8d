/** Tests the production driver with failing disks, using in-memory storage and transport. */
import { afterEach, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { EMPTY_CONF } from '../core/types.ts';
import { MemoryDisk, MemoryStorage } from '../testing/memory-storage.ts';
import { MemoryNetwork, MemoryTransport } from '../testing/memory-transport.ts';
import { RecordingMachine } from '../testing/recording-machine.ts';
import { RaftError } from './errors.ts';
import { RaftNode } from './raft-node.ts';

const VOTERS = ['n1#a', 'n2#b', 'n3#c'];

interface Member {
  readonly node: RaftNode;
  readonly disk: MemoryDisk;
  readonly machine: RecordingMachine;
  readonly halts: RaftError[];
}

const members: Member[] = [];

afterEach(async () => {
  for (const { disk } of members) disk.beforeWrite = () => Promise.resolve();
  await Promise.all(members.splice(0).map(({ node }) => node.close({ transfer: false })));
});

async function start(voters: readonly string[] = VOTERS, freeBytes = 2 ** 40): Promise<Member[]> {
  const network = new MemoryNetwork();
  for (const replica of voters) {
    const disk = new MemoryDisk();
    disk.freeBytes = freeBytes;
    const storage = new MemoryStorage(disk);
    await storage.open();
    await storage.initialise({ clusterId: 'c', replica, format: 1, createdMs: 0 }, { ...EMPTY_CONF, voters });
    const machine = Object.assign(new RecordingMachine(), {
      isEssential: (data: Uint8Array) => Buffer.from(data).includes('lease'),
    });
    const transport = new MemoryTransport(network, replica);
    const recovered = await storage.open();
    const node = new RaftNode({ storage, recovered, transport, stateMachine: machine });
    const halts: RaftError[] = [];
    node.on('halt', (error) => halts.push(error));
    members.push({ node, disk, machine, halts });
    await node.open();
  }
  for (const { node } of members) node.setPeers(voters.map((replica) => ({ replica, host: 'memory', port: 1 })));
  return members;
}

function leader(): Promise<Member> {
  return waitFor('a leader', () =>
    members.find(({ node, halts }) => halts.length === 0 && node.status().role === 'leader' && node.status().quorum),
  );
}

test('halts a node with DISK when its disk fails, while the others continue', async () => {
  await start();
  const failing = await leader();
  await failing.node.propose(Buffer.from('one'));
  failing.disk.beforeWrite = () => Promise.reject(new RaftError('DISK', 'cannot write the store: EIO'));
  await expect(failing.node.propose(Buffer.from('two'))).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  const [halt] = await waitFor('the halt', () => (failing.halts.length > 0 ? failing.halts : null));
  expect(halt?.code).toBe('DISK');
  expect(halt?.message).toContain('EIO');
  await expect(failing.node.propose(Buffer.from('three'))).rejects.toMatchObject({ code: 'STOPPED' });
  const next = await leader();
  expect(next).not.toBe(failing);
  await next.node.propose(Buffer.from('four'));
  expect(next.machine.commands.at(-1)).toBe('four');
});

test('replaces a leader whose disk stalls, and lets it catch up when the disk recovers', async () => {
  await start();
  const stuck = await leader();
  await stuck.node.propose(Buffer.from('one'));
  let release: () => void = () => undefined;
  const stalled = new Promise<void>((resolve) => {
    release = resolve;
  });
  stuck.disk.beforeWrite = () => stalled;
  const hanging = stuck.node.propose(Buffer.from('two'), { timeoutMs: 10_000 });
  const next = await waitFor('another leader', () =>
    members.find((member) => member !== stuck && member.node.status().role === 'leader'),
  );
  await next.node.propose(Buffer.from('three'));
  expect(stuck.node.status().disk.stalled).toBe(true);
  stuck.disk.beforeWrite = () => Promise.resolve();
  release();
  await hanging;
  await waitFor('equal states', () => new Set(members.map(({ machine }) => machine.digest())).size === 1);
  expect([...stuck.machine.commands].sort()).toEqual(['one', 'three', 'two']);
});

test('rejects writes with DISK_FULL when the disk is nearly full', async () => {
  const [only] = await start(['n1#a']);
  if (only === undefined) throw new Error('no member');
  await only.node.propose(Buffer.from('one'));
  only.disk.freeBytes = 1000;
  await waitFor('the refusal', () => only.node.status().disk.full, { timeoutMs: 12_000 });
  await expect(only.node.propose(Buffer.from('two'))).rejects.toMatchObject({ code: 'DISK_FULL' });
});

test('commits only essential commands, local or forwarded, if all disks are nearly full', async () => {
  await start(VOTERS, 1000);
  await waitFor('low space', () => members.every(({ node }) => node.status().disk.full));
  await leader();
  const batch = ['config', 'lease 1', 'pin', 'lease 2'];
  const results = members.map(({ node }) => Promise.allSettled(batch.map((text) => node.propose(Buffer.from(text)))));
  const [refused, accepted] = [{ reason: { code: 'DISK_FULL' } }, { status: 'fulfilled' }];
  for (const result of await Promise.all(results)) expect(result).toMatchObject([refused, accepted, refused, accepted]);
  await waitFor('the commands', () => members.every(({ machine }) => machine.commands.length === 6));
});

test('changes the membership and compacts the log early if the disk is nearly full', async () => {
  await start(['n1#a'], 1000);
  const { node } = await leader();
  await waitFor('low space', () => node.status().disk.full);
  for (let count = 0; count < 10; count++) await node.propose(Buffer.alloc(1024 * 1024, 'lease'));
  await waitFor('a compaction', () => node.status().firstIndex > 3);
  await node.changeMembership({ steps: [{ op: 'add-learner', id: 'n2#b' }], context: Buffer.from('{}') });
  expect(node.status().conf.learners).toEqual(['n2#b']);
});

test('refuses to start a node on a damaged store', () => {
  const recovered = { ...emptyRecovered(), faults: ['log block 1: checksum differs'] };
  const storage = new MemoryStorage(new MemoryDisk());
  const transport = new MemoryTransport(new MemoryNetwork(), 'n1#a');
  const stateMachine = new RecordingMachine();
  expect(() => new RaftNode({ storage, recovered, transport, stateMachine })).toThrow('checksum differs');
});

function emptyRecovered(): ConstructorParameters<typeof RaftNode>[0]['recovered'] {
  return {
    identity: { clusterId: 'c', replica: 'n1#a', format: 1, createdMs: 0 },
    hard: { term: 0, vote: null, commit: 0 },
    snapshot: null,
    entries: [],
    firstIndex: 1,
    faults: [],
    initialConf: EMPTY_CONF,
    reserved: null,
  };
}
