/**
 * Conformance suite for Transport implementations, as named cases. `create` returns a replica's transport and address,
 * and `destroy` closes all transports that were created.
 */
import assert from 'node:assert/strict';
import { waitFor } from '@flotilla/shared/testing';
import type { Message } from '../core/messages.ts';
import type { ReplicaId, SnapshotMeta, Term } from '../core/types.ts';
import type { PeerAddress, Transport, TransportHandlers } from '../driver/ports.ts';
import { chunksOf, CONF, entries } from './storage-suite.ts';
import type { NamedCase } from './storage-suite.ts';

export interface TransportSubject {
  create(replica: ReplicaId): Promise<{ readonly transport: Transport; readonly address: PeerAddress }>;
  destroy(): Promise<void>;
}

/** A transport that records everything it receives. */
export interface Endpoint {
  readonly replica: ReplicaId;
  readonly address: PeerAddress;
  readonly transport: Transport;
  readonly messages: { readonly from: ReplicaId; readonly message: Message }[];
  readonly links: string[];
  readonly snapshots: { readonly from: ReplicaId; readonly term: Term; readonly meta: SnapshotMeta; bytes: Buffer }[];
  /** The offset at which to resume the next incoming snapshot. */
  resumeAt: number;
  /** If set, incoming snapshots are rejected with this message. */
  refuse: string | null;
}

export async function startEndpoint(subject: TransportSubject, replica: ReplicaId): Promise<Endpoint> {
  const { transport, address } = await subject.create(replica);
  const self: Endpoint = {
    replica,
    address,
    transport,
    messages: [],
    links: [],
    snapshots: [],
    resumeAt: 0,
    refuse: null,
  };
  const handlers: TransportHandlers = {
    onMessage: (from, message) => void self.messages.push({ from, message }),
    onLinkUp: (peer) => void self.links.push(`up ${peer}`),
    onLinkDown: (peer, reset) => void self.links.push(`down ${peer}${reset ? ' reset' : ''}`),
    onSnapshot: async ({ from, term, meta, chunks, resumeAt }) => {
      if (self.refuse !== null) throw new Error(self.refuse);
      resumeAt(self.resumeAt);
      const parts: Uint8Array[] = [];
      for await (const chunk of chunks) parts.push(Uint8Array.from(chunk));
      self.snapshots.push({ from, term, meta, bytes: Buffer.concat(parts) });
    },
  };
  await transport.start(handlers);
  return self;
}

/** Connects all endpoints to each other and waits until every link is up. */
export async function introduce(...endpoints: readonly Endpoint[]): Promise<void> {
  const addresses = endpoints.map((endpoint) => endpoint.address);
  for (const endpoint of endpoints)
    endpoint.transport.setPeers(addresses.filter((peer) => peer.replica !== endpoint.replica));
  await waitFor(
    'all links',
    () =>
      endpoints.every((endpoint) =>
        endpoints.every(
          (other) => endpoint === other || endpoint.links.at(-1) === undefined || isUp(endpoint, other.replica),
        ),
      ) &&
      endpoints.every((endpoint) => endpoints.every((other) => endpoint === other || isUp(endpoint, other.replica))),
  );
}

export function isUp(endpoint: Endpoint, peer: ReplicaId): boolean {
  return endpoint.links.findLast((line) => line.split(' ')[1] === peer)?.startsWith('up') ?? false;
}

const MESSAGES: readonly Message[] = [
  { type: 'vote', term: 7, pre: true, lastIndex: 2 ** 40, lastTerm: 6, transfer: false },
  { type: 'vote', term: 7, pre: false, lastIndex: 3, lastTerm: 6, transfer: true, commit: 2, commitTerm: 5 },
  { type: 'vote-response', term: 7, pre: false, granted: true },
  { type: 'vote-response', term: 7, pre: true, granted: false, commit: 2, commitTerm: 5 },
  { type: 'append', term: 7, prevIndex: 4, prevTerm: 6, entries: entries(5, 9, 7), commit: 4 },
  { type: 'append', term: 7, prevIndex: 4, prevTerm: 6, entries: [], commit: 4 },
  {
    type: 'append-response',
    term: 7,
    rejected: true,
    index: 3,
    hintIndex: 2,
    hintTerm: 1,
    digestIndex: 1024,
    digest: 'abc',
  },
  { type: 'heartbeat', term: 7, commit: 12, readSeq: 2 ** 50 },
  { type: 'heartbeat-response', term: 7, readSeq: 3 },
  { type: 'timeout-now', term: 7 },
  { type: 'busy', term: 7, forMs: 20_000 },
  { type: 'forward', term: 7, proposals: [{ seq: 2 ** 47, data: Buffer.from('x') }] },
  {
    type: 'forward-response',
    term: 7,
    results: [
      { seq: 1, index: 5, entryTerm: 7, refused: null },
      { seq: 2, index: 0, entryTerm: 0, refused: 'not-leader' },
    ],
  },
  {
    type: 'forward-conf',
    term: 7,
    seq: 9,
    change: {
      steps: [
        { op: 'add-learner', id: 'n4#d' },
        { op: 'remove', id: 'n1#a' },
      ],
      context: Buffer.from('{}'),
    },
  },
  { type: 'read-index', term: 7, seq: 4 },
  { type: 'read-index-response', term: 7, seq: 4, index: 99, refused: 'no-quorum' },
];

const serialize = (message: Message): string =>
  JSON.stringify(message, (_key, value: unknown) => {
    const bytes = value as { type?: string; data?: unknown };
    return bytes?.type === 'Buffer' ? Buffer.from(bytes.data as number[]).toString('hex') : value;
  });

const SCENARIOS: Record<string, (subject: TransportSubject) => Promise<void>> = {
  'delivers every message type unchanged and in order on both lanes': async (subject) => {
    const [a, b] = [await startEndpoint(subject, 'n1#a'), await startEndpoint(subject, 'n2#b')];
    await introduce(a, b);
    for (const lane of ['control', 'bulk'] as const) {
      // The bulk lane may connect shortly after the link is reported as up.
      await waitFor(`the ${lane} lane`, () => {
        a.transport.send('n2#b', { type: 'timeout-now', term: 1 }, lane);
        return b.messages.length > 0;
      });
      await waitFor('quiet', async () => {
        const before = b.messages.length;
        await new Promise((resolve) => setImmediate(resolve));
        return before === b.messages.length;
      });
      b.messages.length = 0;
      for (const message of MESSAGES) a.transport.send('n2#b', message, lane);
      await waitFor(
        'all messages',
        () => b.messages.filter(({ message }) => message.term === 7).length === MESSAGES.length,
      );
      const got = b.messages.filter(({ message }) => message.term === 7);
      assert.deepEqual(
        got.map(({ message }) => serialize(message)),
        MESSAGES.map(serialize),
      );
      assert.ok(got.every(({ from }) => from === 'n1#a'));
      b.messages.length = 0;
    }
  },
  'drops a message to an unknown peer': async (subject) => {
    const a = await startEndpoint(subject, 'n1#a');
    a.transport.send('n9#z', { type: 'timeout-now', term: 1 }, 'control');
    assert.deepEqual(a.messages, []);
  },
  'reports a reset when a peer stops': async (subject) => {
    const [a, b] = [await startEndpoint(subject, 'n1#a'), await startEndpoint(subject, 'n2#b')];
    await introduce(a, b);
    await b.transport.close();
    await waitFor('the loss', () => a.links.includes('down n2#b reset'));
  },
  'stops exchanging messages with a replica that is removed from the peer list': async (subject) => {
    const [a, b] = [await startEndpoint(subject, 'n1#a'), await startEndpoint(subject, 'n2#b')];
    await introduce(a, b);
    a.transport.setPeers([]);
    await waitFor('the end of the link', () => a.links.includes('down n2#b'));
    b.messages.length = 0;
    a.transport.send('n2#b', { type: 'timeout-now', term: 1 }, 'control');
    b.transport.send('n1#a', { type: 'timeout-now', term: 1 }, 'control');
    await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(a.messages, []);
    assert.deepEqual(b.messages, []);
  },
  'streams a snapshot from the offset that the receiver requests': async (subject) => {
    const [a, b] = [await startEndpoint(subject, 'n1#a'), await startEndpoint(subject, 'n2#b')];
    await introduce(a, b);
    const bytes = Buffer.alloc(3_000_000, 'snapshot ');
    const meta = { index: 9, term: 2, conf: CONF, digest: 'd', sizeBytes: bytes.length, checksum: 'c' };
    const read = (offset: number): AsyncIterable<Uint8Array> => chunksOf(bytes.subarray(offset), 300_000);
    b.resumeAt = 1_000_000;
    await a.transport.sendSnapshot('n2#b', 3, meta, read);
    assert.equal(b.snapshots.length, 1);
    const [got] = b.snapshots;
    assert.deepEqual(got?.meta, meta);
    assert.equal(got?.term, 3);
    assert.ok(got?.bytes.equals(bytes.subarray(1_000_000)));
  },
  'fails the send if the receiver rejects the snapshot': async (subject) => {
    const [a, b] = [await startEndpoint(subject, 'n1#a'), await startEndpoint(subject, 'n2#b')];
    await introduce(a, b);
    b.refuse = 'busy';
    const meta = { index: 9, term: 2, conf: CONF, digest: 'd', sizeBytes: 10, checksum: 'c' };
    await assert.rejects(() => a.transport.sendSnapshot('n2#b', 3, meta, () => chunksOf(Buffer.alloc(10), 5)));
  },
};

export function transportCases(create: () => TransportSubject): NamedCase[] {
  return Object.entries(SCENARIOS).map(([name, scenario]) => ({
    name,
    run: async () => {
      const subject = create();
      try {
        await scenario(subject);
      } finally {
        await subject.destroy();
      }
    },
  }));
}
