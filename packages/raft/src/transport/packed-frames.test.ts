/** Tests the MessagePack frames of the formation exchange and of snapshot streams over real sockets. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { FormatError } from '../codec/bytes.ts';
import { PackedFields, readPacked } from '../codec/packed.ts';
import type { SnapshotMeta } from '../core/types.ts';
import type { InboundSnapshot } from '../driver/ports.ts';
import { systemClock } from '../driver/system.ts';
import { Connection } from './connection.ts';
import { serveFormation, requestFormation } from './formation-hello.ts';
import type { FormationState } from './formation-hello.ts';
import { acceptSnapshot, streamSnapshot } from './snapshot-stream.ts';

const CONF = { voters: ['n1#a', 'n2#b'], votersOutgoing: [], learners: ['n3#c'], learnersNext: [], autoLeave: true };
const MAX_BYTES = 65_536;
const sockets: Socket[] = [];
let server: Server | null = null;

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  server?.close();
  server = null;
});

/** Returns both ends of a connection as after a handshake. */
async function pair(): Promise<readonly [Connection, Connection]> {
  const listening = createServer();
  server = listening;
  await once(listening.listen(0, '127.0.0.1'), 'listening');
  const accepted = once(listening, 'connection') as Promise<[Socket]>;
  const socket = connect({ host: '127.0.0.1', port: (listening.address() as AddressInfo).port });
  const ends = [socket, (await accepted)[0]] as const;
  sockets.push(...ends);
  const idle = { onFrame: () => undefined, onClosed: () => undefined };
  const [own, other] = ends.map((end) => new Connection(end, systemClock, idle)) as [Connection, Connection];
  for (const connection of [own, other]) connection.admit(MAX_BYTES, MAX_BYTES);
  return [own, other];
}

test('exchanges formation state in both directions', async () => {
  const [own, other] = await pair();
  const state = (replica: string): FormationState => ({
    replica,
    clusterId: 'c1',
    initialConf: CONF,
    members: CONF.voters,
    view: new Map([['n1', 'n1#a']]),
  });
  serveFormation(other, () => state('n2#b'));
  expect(await requestFormation(own, state('n1#a'), systemClock)).toEqual(state('n2#b'));
});

test.each([{}, { checksum: 'abc' }])('transfers snapshot metadata unchanged: %j', async (more) => {
  const [own, other] = await pair();
  const meta: SnapshotMeta = { index: 2 ** 40, term: 7, conf: CONF, digest: 'd', sizeBytes: 3, ...more };
  const received: Pick<InboundSnapshot, 'term' | 'meta' | 'from'>[] = [];
  const sizes: number[] = [];
  acceptSnapshot(other, 'n1#a', {
    onMessage: () => undefined,
    onLinkUp: () => undefined,
    onLinkDown: () => undefined,
    onSnapshot: async ({ from, term, meta: announced, chunks, resumeAt }) => {
      received.push({ from, term, meta: announced });
      resumeAt(0);
      for await (const chunk of chunks) sizes.push(chunk.length);
    },
  });
  const read = async function* (): AsyncGenerator<Uint8Array> {
    yield await Promise.resolve(Buffer.from('abc'));
  };
  await streamSnapshot(own, { term: 9, meta, read }, systemClock);
  expect(received).toEqual([{ from: 'n1#a', term: 9, meta }]);
  expect(sizes).toEqual([3]);
});

test('throws only FormatError for malformed MessagePack frames and wrong field types', () => {
  const readFields = (payload: Buffer): unknown => {
    const fields = readPacked(payload);
    return [fields.text('replica'), fields.integer('term'), fields.snapshot('meta')];
  };
  const outcome = (run: () => unknown): unknown => {
    try {
      return run();
    } catch (error) {
      return error instanceof FormatError ? null : error;
    }
  };
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
      expect(outcome(() => readFields(Buffer.from([0x81, ...bytes])))).toBeNull();
    }),
    { numRuns: 2_000 },
  );
  for (const value of [null, 7, [], { term: -1 }, { term: 1.5 }, { term: '1' }, {}])
    expect(() => new PackedFields(value).integer('term')).toThrow(FormatError);
  for (const members of ['a', [1], Array.from({ length: 2_000 }, () => 'a')])
    expect(() => new PackedFields({ members }).texts('members')).toThrow(FormatError);
});
