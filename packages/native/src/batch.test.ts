/** Tests that all kinds of batches give the results of single system calls. */
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { Aio } from './aio.ts';
import { type Batch, BATCH_ENTRIES_COUNT, SequentialBatch } from './batch.ts';
import { hasNativeIo } from './nodejs.ts';
import { allocateResources, releaseResources, Resources } from './resources.ts';
import { Ring } from './ring.ts';
import { TcpSocket } from './tcp-socket.ts';
import { allowsIoUring } from './testing/index.ts';

const { EAGAIN, EBADF, EPIPE } = constants.errno;
const KINDS: Readonly<Record<string, (resources: Resources) => Batch | null>> = {
  io_uring: (resources) => Ring.open(resources),
  io_submit: (resources) => Aio.open(resources),
  sequential: () => new SequentialBatch(),
};

function ownResources(): Resources {
  const memory = allocateResources();
  onTestFinished(() => releaseResources(memory));
  return new Resources(memory);
}

beforeEach((context) => context.skip(!hasNativeIo(), 'needs node:ffi on Linux'));

describe.each(Object.entries(KINDS))('%s', (kind, open) => {
  beforeEach((context) => context.skip(kind === 'io_uring' && !allowsIoUring(), 'the kernel forbids io_uring'));

  test('keeps the data and the results of its sockets apart, in batches of every size', () => {
    const resources = ownResources();
    const batch = open(resources)!;
    const pairs = Array.from({ length: BATCH_ENTRIES_COUNT }, () => TcpSocket.pair(resources)!);
    // Together, these batches go around the kernel's rings many times.
    for (let count = 1; count <= BATCH_ENTRIES_COUNT; count++) {
      const texts = pairs.slice(0, count).map((_, at) => `${at} of ${count}`);
      for (const [at, text] of texts.entries()) batch.write(pairs[at]![0], 16 * at, batch.output.write(text, 16 * at));
      batch.submit();
      expect([...batch.results.subarray(0, count)]).toEqual(texts.map(({ length }) => length));
      for (const [, far] of pairs.slice(0, count)) batch.read(far);
      batch.submit();
      expect(texts.map((_, at) => batch.inputs[at]!.toString('latin1', 0, batch.results[at]))).toEqual(texts);
    }
  });

  test('reports each failure at its position, and performs the operations after it', () => {
    const resources = ownResources();
    const batch = open(resources)!;
    const [closed, abandoned] = TcpSocket.pair(resources)!;
    const [near, far] = TcpSocket.pair(resources)!;
    closed.close();
    for (const socket of [closed, far, abandoned, closed]) batch.read(socket);
    for (const socket of [abandoned, near]) batch.write(socket, 0, 3);
    batch.submit();
    expect([...batch.results.subarray(0, 6)]).toEqual([-EBADF, -EAGAIN, 0, -EBADF, -EPIPE, 3]);
  });

  test('does not wait for a full socket', () => {
    const resources = ownResources();
    const batch = open(resources)!;
    const [near] = TcpSocket.pair(resources)!;
    for (let count = 0; count < BATCH_ENTRIES_COUNT; count++) batch.write(near, 0, batch.output.length);
    expect(() => batch.write(near, 0, 1)).toThrow('the batch is full');
    batch.submit();
    expect(batch.results[0]).toBeGreaterThan(0);
    expect(batch.results.at(-1)).toBe(-EAGAIN);
  });
});

test('the AIO context of a thread that has crashed stops counting toward fs.aio-max-nr', () => {
  const contextsCount = (): number => readFileSync('/proc/self/maps', 'utf8').split('[aio]').length;
  const memory = allocateResources();
  const before = contextsCount();
  Aio.open(new Resources(memory));
  expect(contextsCount()).toBe(before + 1);
  releaseResources(memory);
  expect(contextsCount()).toBe(before);
});
