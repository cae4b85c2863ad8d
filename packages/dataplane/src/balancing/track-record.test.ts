/** Tests the record of a backend that the proxy threads of a node share. */
import { allocateConditions, CONDITION, ConditionTable } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { TrackRecord } from './track-record.ts';

const NOW_MS = 1_000;

test('threads share the record of a backend, until its slot gets another server', () => {
  const source = { table: new ConditionTable(allocateConditions(1)) };
  const [one, other] = [new TrackRecord(source, 0, 1), new TrackRecord(source, 0, 1)];
  one.failed(NOW_MS);
  expect(other.get(CONDITION.failures)).toBe(0b1);
  one.retire();
  const successor = new TrackRecord(source, 0, 2);
  successor.responded();
  one.failed(NOW_MS);
  expect(successor.get(CONDITION.failures)).toBe(0);
});

test('counts a response that breaks off as one failed attempt', () => {
  const record = new TrackRecord(undefined, 0, 1);
  record.failed(NOW_MS);
  record.responded();
  record.failed(NOW_MS, true);
  expect(record.get(CONDITION.failures)).toBe(0b11);
});
