/** Runs before each test file that starts processes. */
import { readFileSync } from 'node:fs';
import { afterAll, expect } from 'vitest';
import { waitForSpareCpu } from './admission.ts';
import { shrinkWorker } from './worker-memory.ts';

// The next file runs in the same process, and must not share the machine with what a failed test has left behind.
afterAll(() => {
  for (const pid of childProcesses()) process.kill(pid, 'SIGKILL');
});

await shrinkWorker();
await waitForSpareCpu(Number(process.env['VITEST_POOL_ID']), expect.getState().testPath ?? '');

function childProcesses(): number[] {
  try {
    return readFileSync('/proc/thread-self/children', 'utf8').split(' ').filter(Boolean).map(Number);
  } catch {
    // Only Linux has this file.
    return [];
  }
}
