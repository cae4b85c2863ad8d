/** Tests the `flotilla` process with output that cannot be written. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { serve } from './testing/stub-api.ts';

vi.setConfig({ testTimeout: 120_000 });

/** Runs a command whose standard output and error are closed pipes, and that can write only small files. */
async function run(...args: string[]) {
  const requests: string[] = [];
  const server = await serve(({ url = '' }, response) => {
    requests.push(url);
    const body = {
      live: true,
      phase: 'drained',
      addresses: [],
      items: [],
      keysLeftOut: 0,
      padding: 'x'.repeat(10_000),
    };
    if (url.startsWith('/v1/watch')) response.write('id: 1\nevent: other\ndata: {}\n\n');
    else response.end(JSON.stringify(body));
  });
  const command = [process.execPath, join(import.meta.dirname, 'main.ts'), ...args, '--server', server];
  const child = spawn('sh', ['-c', 'ulimit -f 4; exec "$@"', 'sh', ...command]);
  onTestFinished(() => void child.kill('SIGKILL'));
  child.stdout.destroy();
  child.stderr.destroy();
  await once(child, 'exit');
  return { code: child.exitCode, last: requests.at(-1) };
}

it('completes a change although its progress and warnings go to closed pipes', async () => {
  expect(await run('drain', 'n1', '--then-stop', '--deadline', '5')).toEqual({ code: 0, last: '/v1/members/n1/stop' });
});

it('ends a watch when its pipe is closed', async () => {
  expect((await run('watch')).code).toBe(0);
});

it('fails a backup to a closed pipe', async () => {
  expect((await run('backup', '-')).code).toBe(74);
});

it('keeps the previous backup if the new one does not fit', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-backup-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'backup.json');
  writeFileSync(file, 'previous');
  const { code } = await run('backup', file);
  expect([code, readdirSync(directory), readFileSync(file, 'utf8')]).toEqual([74, ['backup.json'], 'previous']);
});
