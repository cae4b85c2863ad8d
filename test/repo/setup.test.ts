/**
 * Tests the setup step that precedes every command: its cross-process lock, and that it does nothing if already
 * complete.
 */
import { execFile } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { root } from './workspace.ts';

const run = promisify(execFile);
const script = (name: string): string => join(root, 'scripts', name);

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'flotilla-setup-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true, force: true });
});

/** Starts a process that increments a counter file under the lock, slowly enough to lose an update if locking fails. */
function increment(): Promise<unknown> {
  const file = JSON.stringify(join(directory, 'count'));
  const program = `
    import { readFileSync, writeFileSync } from 'node:fs';
    import { setTimeout as pause } from 'node:timers/promises';
    const { withLock } = await import(${JSON.stringify(script('lock.mjs'))});
    await withLock(${JSON.stringify(join(directory, 'lock'))}, () => {}, async () => {
      const count = Number(readFileSync(${file}, 'utf8'));
      await pause(30);
      writeFileSync(${file}, String(count + 1));
    });`;
  return run(process.execPath, ['--input-type=module', '--eval', program]);
}

const count = async (): Promise<number> => Number(await readFile(join(directory, 'count'), 'utf8'));

describe('the setup lock', () => {
  test('lets only one process hold the setup lock at a time', async () => {
    await writeFile(join(directory, 'count'), '0');
    await Promise.all([increment(), increment(), increment(), increment()]);
    expect(await count()).toBe(4);
    expect(existsSync(join(directory, 'lock'))).toBe(false);
  });

  test('takes over the setup lock from a dead process', async () => {
    await writeFile(join(directory, 'count'), '0');
    const { stdout } = await run(process.execPath, ['--print', 'process.pid']);
    await mkdir(join(directory, 'lock'));
    await writeFile(join(directory, 'lock', 'owner.json'), JSON.stringify({ pid: Number(stdout), host: hostname() }));
    await Promise.all([increment(), increment()]);
    expect(await count()).toBe(2);
  });
});

describe('commands', () => {
  test('changes and prints nothing if the checkout is already set up', async () => {
    const stamp = join(root, '.tools/stamp.json');
    const before = await readFile(stamp, 'utf8');
    const { stdout, stderr } = await run(process.execPath, [script('bootstrap.mjs')]);
    expect(stdout + stderr).toBe('');
    expect(await readFile(stamp, 'utf8')).toBe(before);
  });

  test("with-node runs the repository's Node.js and passes on its exit code", async () => {
    const { stdout } = await run(script('with-node'), ['node', '--print', 'process.execPath']);
    expect(stdout.trim()).toBe(realpathSync(process.env['FLOTILLA_NODEJS'] || join(root, '.tools/node/bin/node')));
    await expect(run(script('with-node'), ['node', '--eval', 'process.exit(7)'])).rejects.toMatchObject({ code: 7 });
  });
});
