/** Tests the exit codes of `validate` for a file with warnings. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInThread } from '../testing/index.ts';

it.each([
  ['30', [], 0],
  ['30', ['--strict'], 78],
  ['30ms', ['--strict'], 0],
])('validates a timeout of %s with %j and exits with %i', async (timeout, options, expected) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'flotilla-strict-'));
  const file = join(directory.path, 'a.yaml');
  writeFileSync(file, `pools: [{ name: a, backends: ["a:1"], upstream: { responseTimeoutMs: ${timeout} } }]`);
  const { code, stderr } = await runInThread({ args: ['validate', file, ...options], env: {} });
  expect([code, stderr.includes('30s or 30ms')], stderr).toEqual([expected, timeout === '30']);
});
