/** Tests logging to standard output: priority prefixes for the systemd journal, and stalled readers. */
import { spawn, spawnSync, type StdioOptions } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';

const CODE = `import { createLogger } from ${JSON.stringify(new URL('./log.ts', import.meta.url).href)};
const log = createLogger({ level: 'debug', nodeId: 'n1', thread: 'main' });
for (const level of ['fatal', 'error', 'warn', 'info', 'debug']) log[level]('text');`;

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-log-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function logged(stream: (own: string) => string): string[] {
  const path = join(directory, 'log');
  const file = openSync(path, 'w');
  const { dev, ino } = fstatSync(file);
  const env = { ...process.env, JOURNAL_STREAM: stream(`${dev}:${ino}`) };
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', CODE], {
    env,
    stdio: ['ignore', file, 'pipe'],
  });
  closeSync(file);
  expect(stderr.toString()).toBe('');
  return readFileSync(path, 'utf8').trim().split('\n');
}

it('prefixes log lines with their syslog priority when writing to the journal', () => {
  const lines = logged((own) => own);
  expect(lines.map((line) => line.slice(0, 3))).toEqual(['<2>', '<3>', '<4>', '<6>', '<7>']);
  expect(JSON.parse(lines[2]!.slice(3))).toMatchObject({ level: 'warn', msg: 'text' });
});

it('writes plain JSON if standard output is not the journal', () => {
  expect(logged(() => '8:1').map((line) => (JSON.parse(line) as { level: string }).level)).toHaveLength(5);
});

it.each(['pipe', 'socket'])('lets the process exit even if its log %s is not being read', async (kind) => {
  const path = join(directory, 'pipe');
  spawnSync('mkfifo', [path]);
  const pipe = openSync(path, constants.O_RDWR);
  const flood = `${CODE} for (let count = 0; count < 20_000; count++) log.info('x'.repeat(1_000)); process.exit(7);`;
  const stdio: StdioOptions = ['ignore', kind === 'pipe' ? pipe : 'pipe', 'inherit'];
  const child = spawn(process.execPath, ['--input-type=module', '-e', flood], { stdio });
  onTestFinished(() => {
    child.kill('SIGKILL');
    closeSync(pipe);
  });
  expect(await once(child, 'exit')).toEqual([7, null]);
});
