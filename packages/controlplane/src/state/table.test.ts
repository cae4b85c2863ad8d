/** Checks the lazily computed hashes of `Table` against a simple model. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { rowText, Table } from './table.ts';

const key = fc.constantFrom('a', 'b', 'c', 'd', 'e');
const step = fc.oneof(
  fc.record({ op: fc.constant('set' as const), key, value: fc.oneof(fc.integer(), fc.string({ unit: 'grapheme' })) }),
  fc.record({ op: fc.constant('delete' as const), key }),
  fc.record({ op: fc.constantFrom('drop' as const, 'check' as const) }),
);

/** Computes the expected sums by hashing each row as soon as it is set. */
function eagerSums(model: ReadonlyMap<string, unknown>): { lo: number; hi: number; bytes: number } {
  const table = new Table<unknown>('rows');
  let bytes = 0;
  for (const [name, value] of model) {
    table.set(name, value);
    ({ bytes } = table);
  }
  return { lo: table.lo, hi: table.hi, bytes };
}

function compare(table: Table<unknown>, model: ReadonlyMap<string, unknown>): void {
  expect({ lo: table.lo, hi: table.hi, bytes: table.bytes }).toEqual(eagerSums(model));
}

test('matches the model in hashes, sizes and row order whenever they are read', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const table = new Table<unknown>('rows');
      const model = new Map<string, unknown>();
      for (const action of steps) {
        if (action.op === 'set') {
          table.set(action.key, action.value);
          model.set(action.key, action.value);
        } else if (action.op === 'delete') {
          const was = [table.delete(action.key), model.delete(action.key)];
          if (was[0] !== was[1]) throw new Error(`${action.key} was ${was[1] ? '' : 'not '}there`);
        } else if (action.op === 'drop') {
          const oldest = table.oldestKey();
          const expected = model.keys().next().value;
          if (oldest !== expected) throw new Error(`the oldest key is ${expected}, not ${oldest}`);
          if (oldest !== undefined) table.delete(oldest);
          model.delete(expected ?? '');
        } else {
          compare(table, model);
        }
      }
      const bytes = [...model].reduce((sum, [name, value]) => sum + Buffer.byteLength(rowText(name, value)), 0);
      expect([table.bytes, table.size, [...table.keys()]]).toEqual([bytes, model.size, [...model.keys()]]);
      compare(table, model);
    }),
  );
});

test('computes correct hashes after thousands of rows are added and deleted between reads', () => {
  const table = new Table<unknown>('rows');
  const model = new Map<string, unknown>();
  for (let number = 0; number < 5_000; number += 1) {
    const name = String(number);
    table.set(name, number);
    if (number % 1_000 === 0) model.set(name, number);
    else table.delete(name);
  }
  compare(table, model);
});
