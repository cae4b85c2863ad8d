/** Tests that a node restricts its own files to its user, and leaves other files alone. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { tightenDataDir } from './data-dir.ts';

let directory = '';
const at = (...parts: string[]): string => join(directory, ...parts);
const modeOf = (...parts: string[]): string => (statSync(at(...parts)).mode & 0o777).toString(8);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-data-'));
  mkdirSync(at('raft', 'db'), { recursive: true });
  for (const file of [at('raft', 'identity.json'), at('raft', 'db', '000005.log'), at('restored-state')]) {
    writeFileSync(file, 'x');
    chmodSync(file, 0o644);
  }
  for (const path of [at('raft', 'db'), at('raft'), directory]) chmodSync(path, 0o755);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it('restricts an existing data directory and its contents, and reports it once', () => {
  expect(tightenDataDir(directory)).toEqual({ closed: [directory], open: [] });
  expect([modeOf(), modeOf('raft'), modeOf('raft', 'db')]).toEqual(['700', '700', '700']);
  expect([modeOf('raft', 'identity.json'), modeOf('raft', 'db', '000005.log')]).toEqual(['600', '600']);
  expect(tightenDataDir(directory)).toEqual({ closed: [], open: [] });
});

it('restricts an empty data directory without a report', () => {
  mkdirSync(at('volume'));
  chmodSync(at('volume'), 0o755);
  expect(tightenDataDir(at('volume'))).toEqual({ closed: [], open: [] });
  expect(modeOf('volume')).toBe('700');
});

it('keeps the mode of unrelated files and of the directory that contains them', () => {
  writeFileSync(at('notes.txt'), 'x');
  chmodSync(at('notes.txt'), 0o644);
  const { closed } = tightenDataDir(directory);
  expect(closed.toSorted()).toEqual([at('raft'), at('restored-state')]);
  expect([modeOf(), modeOf('notes.txt'), modeOf('raft')]).toEqual(['755', '644', '700']);
});

it('restricts files without a report if their directory was already private', () => {
  chmodSync(directory, 0o700);
  expect(tightenDataDir(directory)).toEqual({ closed: [], open: [] });
  expect([modeOf('raft'), modeOf('raft', 'db', '000005.log')]).toEqual(['700', '600']);
});

it('reports a symbolic link instead of following it', () => {
  const elsewhere = mkdtempSync(join(tmpdir(), 'flotilla-elsewhere-'));
  try {
    chmodSync(elsewhere, 0o755);
    symlinkSync(elsewhere, at('raft.recovering'));
    const { open } = tightenDataDir(directory);
    expect(open).toEqual([expect.stringContaining('raft.recovering')]);
    expect(statSync(elsewhere).mode & 0o777).toBe(0o755);
  } finally {
    rmSync(elsewhere, { recursive: true });
  }
});
