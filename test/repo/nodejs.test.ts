/** Tests that setup uses the pinned Node.js unless the user chooses another. A local registry serves fake binaries. */
import { execFile, execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { EXIT, nodejsFlaw } from '@flotilla/shared';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NODE_VERSION } from '../../scripts/versions.ts';
import { read, root } from './workspace.ts';

const BOOTSTRAP = read('scripts/bootstrap.mjs');
const NODE_PACKAGES: string[] = BOOTSTRAP.match(/(?<=': ')node-[\w-]+/g) ?? [];
const NODE_PACKAGE = NODE_PACKAGES.find((name) => name.endsWith(`${process.platform}-${process.arch}`)) ?? '';
const EXIT_UNAVAILABLE = 69;

const manifest = JSON.parse(read('package.json')) as { files: string[]; packageManager: string };

function versionOf(name: string): string {
  if (name === 'pnpm') return manifest.packageManager.replace('pnpm@', '');
  return new RegExp(`'${name}': '([\\d.]+)'`).exec(BOOTSTRAP)?.[1] ?? NODE_VERSION;
}

const PINNED = versionOf(NODE_PACKAGE);

let directory: string;
let installed: string;
let registry: ReturnType<typeof createServer>;
/** The archive that the registry serves for every package. */
let served: Buffer;
let isDownloadCut: boolean;
let downloadsCount: number;

/** A fake `node` that prints a version for `--version`, and its own path otherwise. */
const fakeNode = (version: string): string => `if [ "$1" = --version ]; then echo v${version}; else echo "ran $0"; fi`;

function writeProgram(path: string, script: string): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return path;
}

const hashOf = (bytes: Buffer): string => `sha512-${createHash('sha512').update(bytes).digest('base64')}`;

/** Makes the registry serve a package that has this shell script as Node.js. */
function publish(script: string, name = NODE_PACKAGE): void {
  writeProgram(join(directory, 'package/bin/node'), script);
  writeFileSync(join(directory, 'package/package.json'), JSON.stringify({ name, version: versionOf(name) }));
  served = execFileSync('tar', ['cz', 'package'], { cwd: directory });
}

function pinServed(name = NODE_PACKAGE): void {
  const hashes = { [`${name}@${versionOf(name)}`]: hashOf(served) };
  writeFileSync(join(directory, 'scripts/hashes.json'), JSON.stringify(hashes));
}

const registryUrl = (): string => `http://127.0.0.1:${(registry.address() as AddressInfo).port}`;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-nodejs-'));
  installed = join(directory, '.tools/node/bin/node');
  for (const file of ['flotilla', 'package.json', ...manifest.files.filter((path) => path !== 'dist')])
    cpSync(join(root, file), join(directory, file));
  [isDownloadCut, downloadsCount] = [false, 0];
  publish(fakeNode(PINNED));
  pinServed();
  registry = createServer(({ url = '' }, response) => {
    const [, name = '', file] = url.split('/');
    response.setHeader('cache-control', 'no-store');
    if (file === undefined) {
      const version = versionOf(name);
      const dist = { tarball: `${registryUrl()}/${name}/package.tgz`, integrity: hashOf(served) };
      return void response.end(JSON.stringify({ name, versions: { [version]: { name, version, dist } } }));
    }
    downloadsCount += 1;
    response.setHeader('content-length', served.length);
    if (isDownloadCut) response.write(served.subarray(0, served.length / 2), () => response.destroy());
    else response.end(served);
  }).listen(0, '127.0.0.1');
  await once(registry, 'listening');
});

afterEach(() => {
  registry.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Runs a program with a recent Node.js on PATH, which may run the setup but must not replace the pinned version. */
function run(program: string, args: readonly string[], more: NodeJS.ProcessEnv = {}) {
  const env = {
    PATH: process.env['PATH'],
    HOME: directory,
    npm_config_registry: registryUrl(),
    npm_config_fetch_retries: '0',
    ...more,
  };
  return new Promise<{ readonly code: number | null; readonly output: string }>((resolve) => {
    const child = execFile(program, args, { env }, (_error, stdout, stderr) =>
      resolve({ code: child.exitCode, output: stdout + stderr }),
    );
  });
}

const launch = (env?: NodeJS.ProcessEnv) => run(join(directory, 'flotilla'), ['status'], env);
const setUp = () => run(process.execPath, [join(directory, 'scripts/bootstrap.mjs'), 'node']);

test('downloads the pinned Node.js once, readable by all users, although a recent one is installed', async () => {
  expect(await launch()).toEqual({ code: 0, output: expect.stringContaining(`ran ${installed}\n`) });
  expect(await setUp()).toEqual({ code: 0, output: '' });
  expect(downloadsCount).toBe(1);
  expect((statSync(join(directory, '.tools/node')).mode & 0o777).toString(8)).toBe('755');
});

test('replaces a symlink to another Node.js version left by earlier releases', async () => {
  const system = writeProgram(join(directory, 'system/node'), fakeNode('24.21.0'));
  mkdirSync(dirname(installed), { recursive: true });
  symlinkSync(system, installed);
  expect(await setUp()).toEqual({ code: 0, output: expect.stringContaining(`${PINNED} is ready`) });
  expect(readFileSync(installed, 'utf8')).toContain(`v${PINNED}`);
  expect(readFileSync(system, 'utf8')).toContain('v24.21.0');
});

test('names the missing library instead of falling back to another version', async () => {
  publish('echo "node: error while loading shared libraries: libatomic.so.1: cannot open" >&2; exit 127');
  pinServed();
  const { code, output } = await launch();
  expect(code).toBe(EXIT_UNAVAILABLE);
  expect(output).toMatch(/Install the package libatomic1[^]*FLOTILLA_NODEJS/);
  expect(existsSync(installed)).toBe(false);
});

test('pins a hash for pnpm and for the Node.js of each platform, and packs the hashes for npm', () => {
  const hash = expect.stringMatching(/^sha512-[\w+/]{86}==$/);
  const entries = [...NODE_PACKAGES, 'pnpm'].map((name) => [`${name}@${versionOf(name)}`, hash]);
  expect(JSON.parse(read('scripts/hashes.json')), 'see docs/releases.md').toEqual(Object.fromEntries(entries));
  expect(manifest.files).toContain('scripts/hashes.json');
});

test('pins no Node.js that Flotilla refuses to run on', () => {
  expect(NODE_PACKAGES.map(versionOf).map(nodejsFlaw)).toEqual(NODE_PACKAGES.map(() => null));
});

test('refuses to start a node on a Node.js with a known flaw, before it creates any data', async () => {
  const data = join(directory, 'data');
  const pretend = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '26.15.0' })`;
  const command = [join(root, 'packages/cli/src/main.ts'), 'node', '--data-dir', data];
  const result = await run(process.execPath, ['--import', pretend, ...command]);
  expect(result).toEqual({ code: EXIT.configuration, output: expect.stringContaining('CVE-2026-143945') });
  expect(existsSync(data)).toBe(false);
});

test('refuses a Node.js with another hash without running it, and accepts the pinned one afterwards', async () => {
  const [genuine, marker] = [served, join(directory, 'was-run')];
  publish(`touch ${marker}; ${fakeNode(PINNED)}`);
  const output = expect.stringContaining(`expected ${hashOf(genuine)}\n  received ${hashOf(served)}`);
  expect(await launch()).toEqual({ code: EXIT_UNAVAILABLE, output });
  expect([existsSync(marker), readdirSync(join(directory, '.tools'))]).toEqual([false, []]);
  served = genuine;
  expect((await launch()).code).toBe(0);
});

test('refuses a pnpm that has no pinned hash or another one', async () => {
  writeFileSync(join(directory, 'pnpm-lock.yaml'), '');
  const refused = (text: string) => ({ code: EXIT_UNAVAILABLE, output: expect.stringContaining(text) });
  const env = { FLOTILLA_NODEJS: process.execPath };
  expect(await launch(env)).toEqual(refused(`has no hash for ${manifest.packageManager}`));
  pinServed('pnpm');
  publish('', 'pnpm');
  expect(await launch(env)).toEqual(refused(`${manifest.packageManager} does not match its hash`));
  expect(readdirSync(join(directory, '.tools'))).toEqual([]);
});

test('recovers from an interrupted download', async () => {
  isDownloadCut = true;
  expect((await launch()).code).toBe(EXIT_UNAVAILABLE);
  isDownloadCut = false;
  expect(await launch()).toEqual({ code: 0, output: expect.stringContaining(`ran ${installed}\n`) });
});

test('runs the Node.js that FLOTILLA_NODEJS names, and downloads nothing', async () => {
  const chosen = writeProgram(join(directory, 'with space/node'), fakeNode('24.21.0'));
  expect(await launch({ FLOTILLA_NODEJS: chosen })).toEqual({ code: 0, output: `ran ${chosen}\n` });
  expect(downloadsCount).toBe(0);
});

test('finds its files through a linked directory, and with CDPATH', async () => {
  writeProgram(installed, fakeNode(PINNED));
  symlinkSync('../flotilla', join(directory, 'scripts/link'));
  symlinkSync('../scripts', join(directory, 'package/linked'));
  const result = await run('sh', ['-c', 'cd && CDPATH=. package/linked/link']);
  expect(result).toEqual({ code: 0, output: `ran ${installed}\n` });
});

test('neither opens a debugger nor exits on a SIGUSR1 that arrives before any handler is installed', async () => {
  const main = join(directory, 'dist/packages/cli/src/main.js');
  writeProgram(main, `process.kill(process.pid, 'SIGUSR1'); setTimeout(() => {}, 200);`);
  const env = { FLOTILLA_NODEJS: process.execPath, NODE_OPTIONS: '--inspect-port=0' };
  expect(await launch(env)).toEqual({ code: 0, output: '' });
});

test.each([
  ['too old', () => writeProgram(join(directory, 'old/node'), fakeNode('22.1.0')), 'Flotilla needs 24 or later'],
  ['missing', () => join(directory, 'missing/node'), 'does not start'],
  ['a relative path', () => 'node', 'must be an absolute path'],
  ['the launcher', () => join(directory, 'flotilla'), 'that ends in /node'],
])('rejects a FLOTILLA_NODEJS that is %s', async (_case, path, message) => {
  const result = await launch({ FLOTILLA_NODEJS: path() });
  expect(result).toEqual({ code: EXIT_UNAVAILABLE, output: expect.stringContaining(message) });
});
