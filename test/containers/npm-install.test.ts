/**
 * Story: somebody who has Node.js 20 and npm installs Flotilla into an empty folder, runs the demo there, asks it, and builds
 * on the Raft library. What is installed is packed from the last commit.
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { runReadmeExample } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freeDemoShift } from '../harness/demo-ports.ts';
import { REPOSITORY } from '../harness/process.ts';

const COMMAND_LIMIT_MS = 300_000;

/** Of whoever has no clone: neither its programs nor what npm tells those that it runs. */
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_|FLOTILLA_|VITEST)/.test(name))),
  PATH: (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((path) => !path.startsWith(REPOSITORY))
    .join(delimiter),
};

function run(cwd: string, program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd,
    env,
    encoding: 'utf8',
    timeout: COMMAND_LIMIT_MS,
  });
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${status}\n${stdout}\n${stderr}`);
  return stdout;
}

/** npm answers from its cache too. */
function hasRegistry(): boolean {
  const flags = ['--prefer-offline', '--fetch-retries=0', '--fetch-timeout=10000'];
  const found = spawnSync('npm', ['view', 'fastify', 'version', ...flags], { env }).status === 0;
  if (!found) console.log('no npm registry and nothing in the cache of npm: the installation is left out');
  return found;
}

describe.skipIf(!hasRegistry())('an installation by npm', () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-npm-'));
  const folder = join(directory, 'folder');

  beforeAll(() => {
    const clone = join(directory, 'clone');
    run(directory, 'git', 'clone', '--quiet', REPOSITORY, clone);
    // Its Node, which would only be the same one again.
    symlinkSync(join(REPOSITORY, '.tools'), join(clone, '.tools'));
    const archive = run(clone, 'npm', 'pack', '--silent').trim().split('\n').at(-1) ?? '';
    mkdirSync(folder);
    run(folder, 'npm', 'install', '--prefer-offline', '--no-audit', join(clone, archive));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('has code that runs there and nothing else', () => {
    const files = readdirSync(join(folder, 'node_modules/flotilla/dist'), { recursive: true, encoding: 'utf8' });
    expect(files).toContain('packages/cli/src/main.js');
    expect(files.filter((file) => /\.ts$|\.test\.|testing|simulator/.test(file))).toEqual([]);
  });

  it('runs the demo, which says how to ask it from there', async () => {
    const shift = await freeDemoShift();
    const demo = spawn('npx', ['flotilla', 'demo', '--port-shift', String(shift)], {
      cwd: folder,
      env,
      detached: true,
    });
    let output = '';
    for (const stream of [demo.stdout, demo.stderr]) stream.on('data', (text: Buffer) => (output += text.toString()));
    const ended = new Promise((settle) => demo.once('close', settle));
    try {
      await waitFor('the demo', () => output.includes('Ctrl-C stops everything') || demo.exitCode !== null, {
        timeoutMs: 60_000,
      });
      const command = /^ {2}npx (flotilla status --server \S+)/m.exec(output)?.[1];
      expect(command, output).toBeDefined();
      expect(run(folder, 'npx', ...(command ?? '').split(' '))).toMatch(/n1[\s\S]+n2[\s\S]+n3/);
    } finally {
      // As Ctrl-C does: to all that the terminal runs.
      process.kill(-(demo.pid ?? 0), 'SIGINT');
    }
    await ended;
    expect(readdirSync(join(folder, '.flotilla'))).toContain('n1.log');
  });

  it('has @flotilla/raft for programs of the folder', async () => {
    const { sums } = await runReadmeExample(folder, [join(folder, 'node_modules/.bin/with-node'), 'node']);
    expect(new Set(sums)).toEqual(new Set([1, 2, 3]));
  });
});
