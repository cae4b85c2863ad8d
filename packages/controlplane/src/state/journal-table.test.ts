/** Checks that a `JournalTable` behaves exactly like a plain `Table` with the same rows. */
import type { BackendConfig } from '@flotilla/shared';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { auditRow, Change, historyRow, type ChangeDescription, writeAuditRow, writeHistoryRow } from './change.ts';
import { JournalTable } from './journal-table.ts';
import { BackendSetPlan } from '../features/configuration/state/backend-set-plan.ts';
import type { AuditRow, HistoryRow } from './rows.ts';
import { type Section, Table } from './table.ts';

const text = fc.oneof(fc.string({ unit: 'binary', maxLength: 8 }), fc.constantFrom('', 'alice', '\u001f', '→', '😀'));
const config: fc.Arbitrary<BackendConfig> = fc.record({
  id: text,
  address: text,
  weight: fc.nat(1_000),
  state: fc.constantFrom('enabled' as const, 'draining' as const, 'maintenance' as const),
  priority: fc.nat(100),
  tags: fc.dictionary(text, text, { maxKeys: 3 }),
});
const numbers = fc.tuple(text, config, fc.nat(1_000), fc.boolean()).map(([pool, item, weight, drains]) => {
  const row = { pool, config: item, slot: 0, enabledSinceMs: 0 };
  return new BackendSetPlan(`${pool}/${item.id}`, row, { ...item, weight, state: drains ? 'draining' : item.state });
});
const description: fc.Arbitrary<ChangeDescription> = fc.oneof(
  numbers,
  fc.record({ target: text, summary: text, undo: fc.constantFrom({}, { order: { pools: ['a'] } }) }),
  fc.record({ target: text, summary: text }),
);
const change = fc
  .record({ index: fc.nat(30), timeMs: fc.maxSafeInteger(), author: text, source: text, action: text })
  .chain((origin) =>
    fc.tuple(fc.nat(), description).map(([revision, item]) => new Change(origin, [revision, revision + 1], item)),
  );
const step = fc.oneof(
  { arbitrary: fc.record({ op: fc.constant('append' as const), change, later: fc.nat(3) }), weight: 6 },
  fc.record({ op: fc.constant('read' as const), change }),
  fc.record({ op: fc.constantFrom('drop' as const, 'digest' as const) }),
);

/** Collects everything observable about a table. The sums are read last, because reading them triggers hashing. */
function observe(section: Section<unknown>, keys: readonly string[]): unknown {
  const rows = keys.map((key) => [section.has(key), JSON.stringify(section.get(key))]);
  const all = [...section.entries()].map((row) => JSON.stringify(row));
  const { size, bytes, lo, hi } = section;
  const captured = section.capture();
  const capturedRows = captured.keys.map((key, at) => JSON.stringify([key, captured.valueAt(at)]));
  return [rows, all, [...section.keys()], capturedRows, size, bytes, lo, hi];
}

const KINDS = {
  history: { make: historyRow, write: writeHistoryRow },
  audit: { make: auditRow, write: writeAuditRow },
};

test.each(Object.entries(KINDS))(
  'matches a plain table in rows, hashes and eviction order for %s',
  (name, { make, write }) => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const ring = new JournalTable<AuditRow | HistoryRow>(name, make, write);
        const table = new Table<object>(name);
        const observed: unknown[] = [];
        const expected: unknown[] = [];
        let index = 0;
        for (const item of steps) {
          if (item.op === 'append') {
            // Usually the next index, but sometimes the same or an arbitrary one.
            index = item.later === 0 ? item.change.index : index + item.later - 1;
            const next = new Change(
              Object.assign({}, item.change, { index }),
              [item.change.previousRevision, index],
              item.change.description,
            );
            ring.append(next, next.historyMaxBytes);
            table.set(String(index), make(next));
          } else if (item.op === 'read') {
            const row = JSON.parse(JSON.stringify(make(item.change))) as AuditRow | HistoryRow;
            for (const section of [ring, table]) section.set(String(item.change.index), row);
          } else if (item.op === 'drop') {
            ring.deleteOldest();
            table.deleteOldest();
          }
          observed.push([
            item.op === 'digest' && [ring.lo, ring.hi],
            ring.exceeds(table.bytes),
            ring.exceeds(table.bytes - 1),
          ]);
          expected.push([item.op === 'digest' && [table.lo, table.hi], false, true]);
        }
        expect(observed).toEqual(expected);
        const keys = [...table.keys(), '31', '', '01', 'x'];
        expect(observe(ring, keys)).toEqual(observe(table, keys));
      }),
    );
  },
);

test.each(Object.entries(KINDS))('hashes and measures rows of %s without their summaries on request', (name, kind) => {
  fc.assert(
    fc.property(change, fc.boolean(), fc.boolean(), (item, isRestored, isEarlier) => {
      const ring = new JournalTable<AuditRow | HistoryRow>(name, kind.make, kind.write);
      if (!isEarlier) ring.ignoreWording();
      if (isRestored) ring.set(String(item.index), kind.make(item));
      else ring.append(item, item.historyMaxBytes);
      ring.ignoreWording();
      const table = new Table<object>(name);
      table.set(String(item.index), { ...kind.make(item), summary: '' });
      expect([ring.lo, ring.hi, ring.bytes]).toEqual([table.lo, table.hi, table.bytes]);
      expect(ring.get(String(item.index))?.summary).toBe(item.description.summary);
    }),
  );
});

test('keeps every history row within its estimated maximum size', () => {
  fc.assert(
    fc.property(change, (item) => {
      expect(Buffer.byteLength(JSON.stringify([String(item.index), historyRow(item)]))).toBeLessThanOrEqual(
        item.historyMaxBytes,
      );
    }),
  );
});

test('returns the captured rows after newer ones have replaced them in the ring', () => {
  const ring = new JournalTable('audit', auditRow, writeAuditRow);
  const origin = { timeMs: 1, author: '', source: '', action: '' };
  const appendFrom = (first: number): void => {
    for (let index = first; index < first + 1_500; index++) {
      ring.append(new Change({ ...origin, index }, [0, index], { target: `t${index}`, summary: '' }), 0);
      if (ring.size > 1_000) ring.deleteOldest();
    }
  };
  appendFrom(1);
  const expected = [...ring.entries()];
  const { keys, valueAt } = ring.capture();
  appendFrom(1_501);
  expect(keys.map((key, at) => [key, valueAt(at)])).toEqual(expected);
});

test('grows the ring beyond its initial capacity', () => {
  const ring = new JournalTable('audit', auditRow, writeAuditRow);
  const origin = { timeMs: 1, author: '', source: '', action: '' };
  for (let index = 1; index <= 3_000; index++)
    ring.append(new Change({ ...origin, index }, [0, index], { target: `t${index}`, summary: '' }), 0);
  for (let count = 0; count < 500; count++) ring.deleteOldest();
  expect([ring.size, [...ring.keys()][0], ring.get('3000')?.target]).toEqual([2_500, '501', 't3000']);
});

test('rejects a key that is not a log index', () => {
  const ring = new JournalTable('audit', auditRow, writeAuditRow);
  for (const key of ['', '01', 'x', '1.5']) expect(() => ring.set(key, {} as never)).toThrow('is not a log index');
});
