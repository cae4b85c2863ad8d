/** Checks that the chaos test distinguishes lost writes from those that have expired from the history. */
import { expect, it } from 'vitest';
import { HISTORY_LIMIT, WriteAudit } from './write-audit.ts';

const WRITES = Array.from({ length: 1_500 }, (_, at) => ({ revision: at + 1, weight: 1 + (at % 200) }));

function historyAt(newest: number, count = HISTORY_LIMIT): Map<number, string> {
  const rows = WRITES.slice(0, newest).slice(-count);
  return new Map(rows.map(({ revision, weight }) => [revision, `api/b1: weight 0 → ${weight}`]));
}

it.each([
  ['writes expire after they were found', historyAt(1_500), 0],
  ['the newest writes are missing', historyAt(1_497), 3],
  ['writes disappear after they were found', historyAt(800), 700],
  ['a revision gets another weight', historyAt(1_500).set(501, 'api/b1: weight 0 → 7'), 1],
  ['a revision changes another backend', historyAt(1_500).set(501, 'api/b2: weight 0 → 101'), 1],
  ['the history is truncated', historyAt(1_500, 990), 10],
  ['the history is empty', historyAt(0), 1_500],
])('counts only lost writes, and each once, if %s', (_name, history, lost) => {
  const audit = new WriteAudit();
  audit.compare('b1', WRITES.slice(0, 900), historyAt(900));
  audit.compare('b1', WRITES, history);
  audit.compare('b1', WRITES, history);
  expect(audit.counts).toEqual({ acknowledged: 1_500, lost, unverified: 0 });
  expect(audit.errors).toHaveLength(lost);
});

it('reports writes that expired before any read as unverified', () => {
  const audit = new WriteAudit();
  audit.compare('b1', WRITES, historyAt(1_500));
  expect(audit.counts).toEqual({ acknowledged: 1_500, lost: 0, unverified: 500 });
});

it('expects no revision for a write that repeats the current weight', () => {
  const audit = new WriteAudit();
  audit.compare('b1', [WRITES[0]!, { revision: 2, weight: 1 }], historyAt(1).set(2, 'api/b2: weight 0 → 7'));
  expect(audit.errors).toEqual([]);
});
