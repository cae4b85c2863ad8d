/** Tests the wait for file descriptors in a child process that has really used them up. */
import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

// The script replaces the interval, so that it can run each check itself and know when that has ended.
const SCRIPT = `
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
const [, module, dataDir] = process.argv;
const { FullDisk } = await import(module);
let check;
globalThis.setInterval = (callback) => void (check = callback);
let reopenedCount = 0;
const disk = new FullDisk({ dataDir, onSpace: () => reopenedCount++, log: { error() {}, info() {} } });
const held = [];
try {
  for (;;) held.push(openSync(dataDir));
} catch ({ message }) {
  disk.wait({ message, noDescriptors: true });
}
const counts = [];
for (const freedCount of [0, 100, 50]) {
  for (const descriptor of held.splice(0, freedCount)) closeSync(descriptor);
  check();
  await once(process, 'beforeExit');
  counts.push(reopenedCount);
}
console.log(JSON.stringify({ counts, text: disk.text }));`;

it('reopens the store only when enough file descriptors are free, and leaks none while it waits', async () => {
  const module = new URL('full-disk.ts', import.meta.url).href;
  const command = [process.execPath, '--input-type=module', '-e', SCRIPT, module, tmpdir()];
  const { stdout } = await promisify(execFile)('sh', ['-c', 'ulimit -n 256 && exec "$0" "$@"', ...command]);
  expect(JSON.parse(stdout)).toEqual({ counts: [0, 0, 1], text: expect.stringContaining('too many open files') });
});
