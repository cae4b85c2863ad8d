/** Tests the exit code that `flotilla lock` takes over from its command. */
import { spawn } from 'node:child_process';
import { expect, it } from 'vitest';
import { waitForExit } from './lock-job.ts';

it.each([
  ['exit 3', 3],
  ['kill -HUP $$', 129],
  ['kill -INT $$', 130],
  ['kill -KILL $$', 137],
  ['kill -TERM $$', 143],
])('reports a command that ends with "%s" as exit code %i', async (script, code) => {
  expect(await waitForExit(spawn('sh', ['-c', script], { stdio: 'ignore' }))).toBe(code);
});
