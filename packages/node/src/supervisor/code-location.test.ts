/** Tests that a restart follows switched symbolic links to a new version, unless that version cannot run. */
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { CodeLocation } from './code-location.ts';

const REPOSITORY = fileURLToPath(new URL('../../../../', import.meta.url)).replace(/\/$/, '');
const ENTRY = 'packages/cli/src/main.ts';
const THREAD = 'packages/node/src/threads/control-thread.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-code-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Creates or replaces a symbolic link atomically. */
function link(name: string, target: string): string {
  const path = join(directory, name);
  symlinkSync(target, `${path}.new`);
  renameSync(`${path}.new`, path);
  return path;
}

function version(name: string, parts: readonly string[] = [ENTRY, THREAD, 'node_modules/x', 'flotilla']): string {
  const root = join(directory, name);
  for (const part of parts) {
    mkdirSync(join(root, part, '..'), { recursive: true });
    writeFileSync(join(root, part), '');
  }
  return root;
}

it.each(['launcher', 'entry'] as const)('follows a switched directory link in the %s path', (how) => {
  const current = link('flotilla', REPOSITORY);
  const launcher = join(current, 'flotilla');
  const code = new CodeLocation(
    how === 'launcher'
      ? { launcher, entry: join(REPOSITORY, ENTRY) }
      : { launcher: undefined, entry: join(current, ENTRY) },
  );
  expect([code.renew(), code.root]).toEqual([null, REPOSITORY]);
  const next = version('next');
  link('flotilla', next);
  expect(code.thread('control-thread').href).toBe(pathToFileURL(join(REPOSITORY, THREAD)).href);
  expect([code.renew(), code.root]).toEqual([null, next]);
  expect(code.thread('control-thread').href).toBe(pathToFileURL(join(next, THREAD)).href);
});

it('follows a symbolic link that points directly to the launcher', () => {
  const launcher = link('command', join(REPOSITORY, 'flotilla'));
  const code = new CodeLocation({ launcher, entry: join(REPOSITORY, ENTRY) });
  const next = version('next');
  link('command', join(next, 'flotilla'));
  expect([code.renew(), code.root]).toEqual([null, next]);
});

it('keeps the current version and reports why if the new one is missing or not installed', () => {
  const current = link('flotilla', REPOSITORY);
  const code = new CodeLocation({ launcher: join(current, 'flotilla'), entry: undefined });
  link('flotilla', version('bare', [ENTRY, THREAD, 'flotilla']));
  expect(code.renew()).toContain('bare/flotilla --version');
  link('flotilla', join(directory, 'missing'));
  expect(code.renew()).toContain('no longer exists');
  expect(code.root).toBe(REPOSITORY);
});

it('ignores the launcher of another clone', () => {
  const other = version('other');
  const code = new CodeLocation({ launcher: join(other, 'flotilla'), entry: join(REPOSITORY, ENTRY) });
  expect([code.renew(), code.root]).toEqual([null, REPOSITORY]);
});
