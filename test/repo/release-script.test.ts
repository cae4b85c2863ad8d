/** The release script rejects bad input before it builds anything. test/packaging checks what it builds. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { VERSION } from '../../scripts/versions.ts';
import { root } from './workspace.ts';

test.each([
  ['an unknown option', ['--publish'], 2, /Unknown option '--publish'[^]*usage: npm run release/],
  ['the tag of another version', ['--tag', 'v0.0.1'], 1, `use the tag v${VERSION}`],
  ['a machine without tools', [], 1, /tools are missing:[^]*install npm[^]*install Helm[^]*start Docker/],
])('rejects %s and writes nothing', (_case, args, exitCode, message) => {
  const empty = mkdtempSync(join(tmpdir(), 'flotilla-release-'));
  onTestFinished(() => rmSync(empty, { recursive: true }));
  const command = [join(root, 'scripts/release.ts'), '--output', join(empty, 'output'), ...args];
  const env = { PATH: empty, FLOTILLA_TEST_KUBERNETES: empty };
  const { status, stderr } = spawnSync(process.execPath, command, { env, encoding: 'utf8' });
  expect(stderr).toMatch(message);
  expect(status).toBe(exitCode);
  expect(readdirSync(empty)).toEqual([]);
});
