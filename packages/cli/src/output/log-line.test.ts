/** Tests the line format of `flotilla log`, including the escaping of untrusted text. */
import type { StoredEntry } from '@flotilla/node';
import { hasControlCharacters } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { entryLine, snapshotLine } from './log-line.ts';

const entry = (type: string, content: StoredEntry['content'], more: Partial<StoredEntry> = {}): StoredEntry => ({
  index: 12,
  term: 3,
  timeMs: 0,
  type,
  origin: 'n1#aa',
  committed: true,
  content,
  ...more,
});
const render = (stored: StoredEntry): string => entryLine(stored).trim().replaceAll(/ {2,}/g, ' | ');

describe('entryLine', () => {
  it('prints the index, term, time, type and content of a log entry', () => {
    const set = { pool: 'api', id: 'b1', weight: 7, state: undefined, author: 'al', source: '::1' };
    expect(render(entry('backend.set', set))).toBe(
      '12 | 3 | 1970-01-01T00:00:00.000Z | backend.set | pool=api id=b1 weight=7 | by al | from ::1',
    );
    expect(render(entry('tick', {}))).toBe('12 | 3 | 1970-01-01T00:00:00.000Z | tick');
    expect(render(entry('term', {}, { committed: false }))).toContain('term | (not known to be committed)');
    expect(render(entry('members', { voters: ['a', 'b'], learners: [] }))).toContain('voters=["a","b"] learners=[]');
    expect(render(entry('term', {}, { timeMs: 1e300 }))).toContain('1e+300');
  });

  it('escapes control characters and truncates long entries', () => {
    const hostile = 'a\nb\u001b[2Jc\u009bd\u202ee\u2028f';
    const line = entryLine(entry('drain.set', { id: hostile, [hostile]: 1, author: hostile, source: hostile }));
    expect([hasControlCharacters(line), line.includes('\n')]).toEqual([false, false]);
    expect(line).toContain('\\u001b[2J');
    expect(entryLine(entry('config.replace', { document: 'a'.repeat(9_999) })).length).toBeLessThan(600);
  });
});

it('prints a snapshot as one line', () => {
  const facts = {
    index: 9,
    term: 2,
    sizeBytes: 10,
    digest: 'aa',
    voters: ['n1#a\n'],
    format: 3,
    timeMs: 0,
    revision: 4,
  };
  expect(snapshotLine({ ...facts, rows: { pools: 1, pins: 7 } })).toBe(
    'snapshot of entry 9, term 2, 1970-01-01T00:00:00.000Z: 10 bytes, format 3, revision 4, voters n1#a\\n; rows: pools 1, pins 7',
  );
});
