/** Tests the pin table against a Map, and with reader threads during writes. */
import { Worker } from 'node:worker_threads';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  backendOf,
  bytesFor,
  CELL,
  cellsFor,
  cellState,
  encodeKey,
  encodeDisplayKey,
  hashWords,
  HEADER,
  homeCell,
  keyText,
  newPinKey,
  seqOf,
} from './layout.ts';
import { PIN_RECORD_BYTES } from './pin-capture.ts';
import { PinReader } from './pin-reader.ts';
import { PinWriter } from './pin-writer.ts';

function keyOf(pool: string, key: string) {
  const out = newPinKey();
  encodeKey(pool, key, out);
  return out;
}

describe('keys', () => {
  it('hashes keys as released versions do, so that all nodes expire the same pins', () => {
    const hashes = ['', 'abc', '203.0.113.255', 'a key of more than fifteen bytes'].map(
      (key) => keyOf('api', key).hash,
    );
    expect(hashes).toEqual([1_984_857_758, 1_005_263_035, 654_075_240, 4_257_769_086]);
  });

  it.each(['', 'a', '203.0.113.255', 'fifteen-letters', 'ä€'])('stores the short key "%s" literally', (text) => {
    expect(keyText(keyOf('p', text).words)).toBe(text);
  });
  it.each(['', 'a', 'abc', 'abcd', 'eleven char', 'twelve chars', 'fifteen letters'])(
    'encodes the key "%s" as its bytes and length',
    (text) => {
      const key = keyOf('p', text);
      const bytes = new Uint8Array(16);
      bytes.set(new TextEncoder().encode(text));
      bytes[15] = text.length;
      expect([...key.bytes]).toEqual([...bytes]);
      expect(key.hash).toBe(hashWords({ pool: key.pool, words: new Int32Array(bytes.buffer) }));
    },
  );

  it('displays a long key as a hash that can be used to look it up', () => {
    const key = keyOf('p', 'a key of more than fifteen bytes');
    const again = newPinKey();
    encodeDisplayKey('p', keyText(key.words), again);
    expect([...again.words]).toEqual([...key.words]);
    expect(again.hash).toBe(key.hash);
  });
  it('stores separate pins for the same key in two pools', () => {
    const writer = new PinWriter(10);
    writer.set(keyOf('a', 'k'), { backend: 1, expiresS: 9, revision: 1 });
    writer.set(keyOf('b', 'k'), { backend: 2, expiresS: 9, revision: 1 });
    const reader = new PinReader(writer.memory);
    expect(reader.get('a', 'k', 0)?.backend).toBe(1);
    expect(reader.get('b', 'k', 0)?.backend).toBe(2);
  });
});

it('uses at most 64 bytes per pin', () => {
  expect(bytesFor(cellsFor(1_000_000)) / 1_000_000).toBeLessThanOrEqual(64);
});

it('does not return an expired pin', () => {
  const writer = new PinWriter(10);
  writer.set(keyOf('p', 'k'), { backend: 1, expiresS: 100, revision: 7 });
  const reader = new PinReader(writer.memory);
  expect(reader.get('p', 'k', 99)).toEqual({ backend: 1, expiresS: 100, revision: 7 });
  expect(reader.get('p', 'k', 100)).toBeNull();
});

it('rejects new pins in a full table but still replaces existing ones', () => {
  const writer = new PinWriter(5);
  const accepted = Array.from({ length: 50 }, (_, n) =>
    writer.set(keyOf('p', `${n}`), { backend: n, expiresS: 9, revision: 1 }),
  );
  expect(accepted.filter(Boolean).length).toBe(writer.count);
  expect(accepted).toContain(false);
  expect(writer.set(keyOf('p', '0'), { backend: 77, expiresS: 9, revision: 2 })).toBe(true);
  expect(new PinReader(writer.memory).get('p', '0', 0)?.backend).toBe(77);
});

it.each([
  ['with free space', 60],
  ['that is full and wraps around', 7],
])('a pin table %s behaves like a Map under random sets, deletes and sweeps', (_what, pinsMax) => {
  const step = fc.record({
    op: fc.constantFrom('set', 'set', 'set', 'set', 'delete', 'delete', 'delete', 'sweep'),
    key: fc.nat(40),
    backend: fc.nat(3),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const writer = new PinWriter(pinsMax);
      const reader = new PinReader(writer.memory);
      const expected = new Map<number, number>();
      let mismatches = 0;
      for (const { op, key, backend } of steps) {
        if (op === 'set') {
          const isSet = writer.set(keyOf('p', `${key}`), { backend, expiresS: 9, revision: 1 });
          if (isSet) expected.set(key, backend);
          if (!isSet && (expected.has(key) || expected.size < pinsMax)) mismatches += 1;
        } else if (op === 'delete') {
          if (writer.delete(keyOf('p', `${key}`)) !== expected.delete(key)) mismatches += 1;
        } else {
          for (let part = 0; part < 8; part += 1) {
            writer.scan(part * 2 ** 29, (part + 1) * 2 ** 29, (pin) => pin.backend === backend);
          }
          for (const [known, value] of expected) if (value === backend) expected.delete(known);
        }
        expect(writer.count).toBe(expected.size);
      }
      expect(mismatches).toBe(0);
      for (let key = 0; key <= 40; key += 1) {
        expect(reader.get('p', `${key}`, 0)?.backend).toBe(expected.get(key));
      }
      let visited = 0;
      writer.scan(0, 2 ** 32, () => {
        visited += 1;
        return false;
      });
      expect(visited).toBe(expected.size);
    }),
  );
});

it('keeps the remaining pins when deleting from a run that wraps around the table', () => {
  const { cells } = new PinWriter(7);
  const all = Array.from({ length: 400 }, (_, n) => `${n}`);
  const atHome = (cell: number, count: number) =>
    all.filter((key) => homeCell(keyOf('p', key).hash, cells) === cell).slice(0, count);
  const run = [...atHome(cells - 2, 3), ...atHome(0, 2), ...atHome(2, 1)];
  expect(run).toHaveLength(6);
  for (const first of run) {
    for (const second of run.filter((key) => key !== first)) {
      const writer = new PinWriter(7);
      const reader = new PinReader(writer.memory);
      for (const key of run) writer.set(keyOf('p', key), { backend: Number(key), expiresS: 9, revision: 1 });
      for (const gone of [first, second]) writer.delete(keyOf('p', gone));
      const found = run.filter((key) => reader.get('p', key, 0)?.backend === Number(key));
      expect(found).toEqual(run.filter((key) => key !== first && key !== second));
    }
  }
});

it('does not include later writes in a capture of the pin table', () => {
  const writer = new PinWriter(5_000);
  const pinOf = (n: number) => ({ backend: n, expiresS: n + 1, revision: n });
  for (let n = 0; n < 3_000; n += 1) writer.set(keyOf('p', `${n}`), pinOf(n));
  const captures = [writer.capture(), writer.capture()] as const;
  for (const [turn, capture] of captures.entries()) {
    const seen = new Set<number>();
    expect(capture.count).toBe(3_000);
    for (const slice of capture.slices()) {
      const view = new DataView(slice.buffer, slice.byteOffset, slice.byteLength);
      for (let at = 0; at < slice.length; at += PIN_RECORD_BYTES) {
        const backend = view.getInt32(at + 20, true);
        expect([view.getInt32(at + 24, true), view.getInt32(at + 28, true)]).toEqual([backend + 1, backend]);
        seen.add(backend);
      }
      for (let n = 0; n < 3_000; n += 2) writer.delete(keyOf('p', `${n}`));
      for (let n = 0; n < 1_000; n += 1) writer.set(keyOf('p', `new-${turn}-${n}`), pinOf(9_000 + n));
    }
    expect(seen.size).toBe(3_000);
    expect(Math.max(...seen)).toBe(2_999);
  }
});

it('waits only once for a writer that died during a write, and loses only the torn pin', () => {
  const writer = new PinWriter(10);
  for (const key of ['whole', 'torn']) writer.set(keyOf('p', key), { backend: 1, expiresS: 9, revision: 1 });
  const words = new Int32Array(writer.memory);
  const reader = new PinReader(writer.memory);
  const at = [...Array(writer.cells).keys()]
    .map((cell) => HEADER.words + cell * CELL.words)
    .find((cell) => words[cell + CELL.state] !== 0 && words[cell + CELL.key] === keyOf('p', 'torn').words[0]);
  const state = (at ?? 0) + CELL.state;
  Atomics.add(words, state, cellState(1, 0));
  Atomics.add(words, HEADER.moves, 1);
  // If each lookup waited, the test would time out.
  for (let turn = 0; turn < 1_000; turn += 1) expect(reader.get('p', 'whole', 0)?.backend).toBe(1);
  for (let turn = 0; turn < 1_000; turn += 1) expect(reader.get('p', 'torn', 0)).toBeNull();
  Atomics.add(words, HEADER.moves, 1);
  Atomics.add(words, state, cellState(1, 0));
  expect(reader.get('p', 'torn', 0)?.backend).toBe(1);
});

it('wraps the sequence number after 32,767 writes without making the cell look empty', () => {
  const writer = new PinWriter(10);
  const words = new Int32Array(writer.memory);
  const set = (backend: number) => writer.set(keyOf('p', 'k'), { backend, expiresS: 9, revision: 1 });
  set(0);
  const at = [...Array(writer.cells).keys()]
    .map((cell) => HEADER.words + cell * CELL.words + CELL.state)
    .find((cell) => words[cell] !== 0) as number;
  Atomics.store(words, at, cellState(0xfffa, 0));
  for (const backend of [1, 65_535, 0, 65_534, 2, 3]) {
    set(backend);
    expect(seqOf(words[at] ?? 0)).toBeGreaterThan(0);
    expect(seqOf(words[at] ?? 0) % 2).toBe(0);
    expect(backendOf(words[at] ?? 0)).toBe(backend);
    expect(new PinReader(writer.memory).get('p', 'k', 0)?.backend).toBe(backend);
  }
  expect(writer.count).toBe(1);
});

it('cancels the oldest unread capture when there are too many', () => {
  const writer = new PinWriter(10);
  writer.set(keyOf('p', 'k'), { backend: 1, expiresS: 2, revision: 3 });
  const first = writer.capture();
  const newer = Array.from({ length: 4 }, () => writer.capture());
  expect(() => [...first.slices()]).toThrow(/cancelled/);
  expect(newer.map((capture) => [...capture.slices()].length)).toEqual([1, 1, 1, 1]);
});

it('never returns a torn pin or misses a stable one in concurrent reader threads', async () => {
  // The table is nearly full, so pins are displaced from their home cells and move when others are deleted.
  const writer = new PinWriter(510);
  // Stable pins satisfy backend === revision === expiresS - 1. Churned pins keep the cells moving.
  const stable = Array.from({ length: 300 }, (_, n) => keyOf('p', `kept-${n}`));
  const churned = Array.from({ length: 200 }, (_, n) => keyOf('p', `churn-${n}`));
  let round = 1;
  const setAll = (): void => {
    round = (round % 60_000) + 1;
    for (const key of stable) writer.set(key, { backend: round, expiresS: round + 1, revision: round });
  };
  setAll();
  const readers = [0, 1].map(
    () =>
      new Worker(new URL('./testing/reader-thread.ts', import.meta.url), {
        workerData: { memory: writer.memory, keys: 300 },
      }),
  );
  const reports = readers.map(
    (worker) =>
      new Promise<{ reads: number; torn: number; missed: number }>((done, failed) => {
        worker.once('message', done);
        worker.once('error', failed);
      }),
  );
  let running = true;
  void Promise.all(reports).finally(() => (running = false));
  // Alternate between rewriting the stable pins, which could tear them, and churning the others, which moves them.
  while (running) {
    for (let n = 0; n < 50; n += 1) setAll();
    for (let n = 0; n < 10_000; n += 1) {
      const key = churned[n % churned.length]!;
      if (!writer.delete(key)) writer.set(key, { backend: 1, expiresS: 2, revision: 1 });
    }
    await new Promise((turn) => setImmediate(turn));
  }
  for (const report of await Promise.all(reports)) {
    expect(report).toMatchObject({ torn: 0, missed: 0 });
    expect(report.reads).toBe(1_000_000);
  }
  await Promise.all(readers.map(async (worker) => worker.terminate()));
});
