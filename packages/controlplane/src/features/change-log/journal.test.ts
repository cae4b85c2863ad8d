/** Tests the limits of the journal, its behavior on a broken disk, and how the entries of several nodes are merged. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JournalEntry } from '@flotilla/shared';
import { expect, it, onTestFinished } from 'vitest';
import { selectEntries } from './entries.ts';
import { FILE_MAX_BYTES, KEPT_MS, PENDING_MAX_COUNT } from './journal-file.ts';
import { Journal } from './journal.ts';

const NOW_MS = Date.now();
const ago = (ms: number): string => new Date(NOW_MS - ms).toISOString();
const entry = (code: string, ageMs: number, more: Partial<JournalEntry> = {}): JournalEntry => ({
  id: `${code}:${ageMs}`,
  time: ago(ageMs),
  kind: 'event',
  code,
  severity: 'info',
  subject: '',
  summary: 'x'.repeat(400),
  ...more,
});

function setUp() {
  const dataDir = mkdtempSync(join(tmpdir(), 'flotilla-journal-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const warnings: unknown[] = [];
  const open = () => new Journal(dataDir, { warn: (fields: unknown) => void warnings.push(fields) });
  return { open, warnings, pathOf: (topic: string) => join(dataDir, 'journal', `${topic}.jsonl`) };
}

const idsIn = async (journal: Journal) => (await journal.read(NOW_MS)).items.map(({ id }) => id);

it('keeps rare entries during a flood, limits its size, and reports how far back each topic reaches', async () => {
  const { open, pathOf } = setUp();
  const journal = open();
  journal.add(entry('node-started', 9_000));
  journal.add(entry('backend-down', 8_000, { kind: 'problem' }));
  for (let ageMs = 5_000; ageMs >= 0; ageMs--) {
    journal.add(entry('backend-down', ageMs));
    if (ageMs % 250 === 0) await journal.settle();
  }
  expect(statSync(pathOf('checks')).size).toBeLessThanOrEqual(FILE_MAX_BYTES);
  const { items, coverage } = await open().read(NOW_MS);
  const [start, problem, ...checks] = items;
  expect([start?.id, problem?.id, checks.at(-1)?.id]).toEqual([
    'node-started:9000',
    'backend-down:8000',
    'backend-down:0',
  ]);
  expect(coverage.map(({ since }) => since)).toEqual([ago(9_000), ago(9_000), ago(9_000), ago(checks.length)]);
});

it('deletes entries after a week, which for a problem counts from its end', async () => {
  const { open, pathOf } = setUp();
  const journal = open();
  journal.add(entry('node-started', 2 * KEPT_MS));
  journal.add(entry('node-down', 2 * KEPT_MS, { kind: 'problem', endedAt: ago(1) }));
  expect(await idsIn(journal)).toEqual([`node-down:${2 * KEPT_MS}`]);
  journal.expire(NOW_MS);
  expect((await journal.read(NOW_MS)).coverage[0]?.since).toBe(ago(KEPT_MS));
  expect(readFileSync(pathOf('cluster'), 'utf8').match(/"node-\w+"/g)).toEqual(['"node-down"']);
});

it('skips damaged lines, and appends after a torn one', async () => {
  const { open, pathOf } = setUp();
  const journal = open();
  journal.add(entry('node-started', 2));
  await journal.settle();
  const badTime = JSON.stringify(entry('node-started', 3, { time: 'never' }));
  appendFileSync(pathOf('cluster'), `\0\0\n{}\n${badTime}\n{"id":"torn`);
  journal.add(entry('node-started', 1));
  await journal.settle();
  expect(await idsIn(open())).toEqual(['node-started:2', 'node-started:1']);
});

it('keeps the newest entries in memory while it cannot write, and stores them afterwards', async () => {
  const { open, pathOf, warnings } = setUp();
  const journal = open();
  journal.add(entry('node-started', 9_000));
  await journal.settle();
  symlinkSync(pathOf('checks'), pathOf('checks'));
  for (let ageMs = PENDING_MAX_COUNT + 9; ageMs >= 0; ageMs--) journal.add(entry('backend-up', ageMs));
  expect(await idsIn(journal)).toHaveLength(PENDING_MAX_COUNT + 1);
  expect(warnings).toHaveLength(1);
  rmSync(pathOf('checks'));
  await journal.settle();
  const { items, coverage } = await open().read(NOW_MS);
  expect([items.length, coverage.at(-1)?.since]).toEqual([PENDING_MAX_COUNT + 1, ago(PENDING_MAX_COUNT)]);
});

it('selects each entry once, and the problems that overlap the period', () => {
  const problem = (ageMs: number, more = {}) => entry('pool-down', ageMs, { kind: 'problem', ...more });
  const expected = [problem(90, { isOngoing: true }), problem(80, { endedAt: ago(40) }), entry('peer-down', 30)];
  const others = [problem(90), problem(80), problem(70, { endedAt: ago(60) }), problem(65), entry('peer-down', 10)];
  const late = entry('peer-down', 20, { id: 'peer-down:30' });
  const selection = { sinceMs: NOW_MS - 50, untilMs: NOW_MS - 10, limit: 9 };
  for (const entries of [
    [late, ...others, ...expected],
    [...expected, ...others, late],
  ])
    expect(selectEntries(entries, selection)).toEqual({ items: expected, isTruncated: false });
});

it('keeps a critical problem among more routine events than the limit', () => {
  const outage = entry('site-failing', 9, { kind: 'problem', severity: 'critical' });
  const entries = [outage, entry('node-ready', 3), entry('node-ready', 2), entry('node-ready', 1)];
  const { items } = selectEntries(entries, { sinceMs: 0, untilMs: Infinity, limit: 2 });
  expect(items).toEqual([outage, entries[3]]);
});

it('leaves out the oldest entries about backends first', () => {
  const entries = [entry('node-started', 3), entry('backend-down', 2), entry('backend-up', 1)];
  expect(selectEntries(entries, { sinceMs: 0, untilMs: Infinity, limit: 2 })).toEqual({
    items: [entries[0], entries[2]],
    isTruncated: true,
  });
});
