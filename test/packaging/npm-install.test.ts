/**
 * A user with Node.js 20 and npm installs Flotilla into an empty folder, runs and queries the demo, and uses the Raft
 * library. The package is built from the last commit.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { runReadmeExample } from '@flotilla/raft/testing';
import { freePorts, NodeLog, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { apiOf } from '../harness/api.ts';
import { expectDashboardServed } from '../harness/dashboard-files.ts';
import { freeDemoShift } from '../harness/demo-ports.ts';
import { REPOSITORY } from '../harness/process.ts';

const COMMAND_LIMIT_MS = 300_000;
const OLDEST_NODE = '24.21.0';
/** The hashes of its npm packages, by architecture. */
const OLDEST_NODE_HASHES: Record<string, string> = {
  x64: 'sha512-3nULszZ5X0fciYpG0t6TrdApJzAn8+FlINP6OiMX7V8HrvpATPN936U1LlReOJriLRa4e8yEqQBYCnLyPNAs7Q==',
  arm64: 'sha512-FpJRPEz2OvvTLfjIOlNGFY9JLPMKgl5m+d4oGYBLg24kJ1mmvN1Zl/HPJgF4HDaJ51ISev1l1cRZ/DM+keXW5g==',
};
const RELEASED_ENTRIES = [
  'controlplane/src/api/yaml-thread.js',
  'controlplane/src/features/docker/provider.js',
  'controlplane/src/features/steering/keep-alive/thread.js',
  'dataplane/src/filters/basic-auth/hash-thread.js',
  'kubernetes/src/provider.js',
  'node/src/threads/control-thread.js',
  'node/src/threads/proxy-thread.js',
  'steering/src/process.js',
];

/** The environment of a user without a clone. It keeps the machine's extra CAs, which a registry mirror may need. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_(?!EXTRA_CA_CERTS)|FLOTILLA_|VITEST)/.test(name)),
  ),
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

/** Whether npm can resolve packages, from a registry or from its cache. */
function hasRegistry(): boolean {
  const flags = ['--prefer-offline', '--fetch-retries=0', '--fetch-timeout=10000'];
  const found = spawnSync('npm', ['view', 'fastify', 'version', ...flags], { env }).status === 0;
  if (!found) console.log('no npm registry or cache is available: skipping the installation tests');
  return found;
}

describe.skipIf(!hasRegistry())('an installation by npm', () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-npm-'));
  const folder = join(directory, 'folder');
  const dist = join(folder, 'node_modules/flotilla/dist');

  beforeAll(() => {
    const clone = join(directory, 'clone');
    run(directory, 'git', 'clone', '--quiet', REPOSITORY, clone);
    // Reuse the repository's Node.js instead of downloading the same version again.
    symlinkSync(join(REPOSITORY, '.tools'), join(clone, '.tools'));
    const archive = run(clone, 'npm', 'pack', '--silent').trim().split('\n').at(-1) ?? '';
    mkdirSync(folder);
    run(folder, 'npm', 'install', '--prefer-offline', '--no-audit', join(clone, archive));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('installs compiled code and the types for plug-ins, without sources, tests or the simulator', () => {
    const files = readdirSync(dist, { recursive: true, encoding: 'utf8' });
    expect(files).toContain('packages/cli/src/main.js');
    expect(files.filter((file) => /\.ts$|\.test\.|testing|simulator/.test(file))).toEqual([
      'packages/plugin/index.d.ts',
    ]);
  });

  it('contains no path of the build machine', () => {
    const search = ['-rlF', '-e', basename(directory), '-e', 'flotilla-build-', dist];
    expect(spawnSync('grep', search, { encoding: 'utf8' })).toMatchObject({ status: 1, stdout: '' });
  });

  it('keeps the paths from which running nodes of the previous release load code', () => {
    const missing = RELEASED_ENTRIES.filter((path) => !existsSync(join(dist, 'packages', path)));
    expect(missing).toEqual([]);
  });

  it('runs in a working directory that was deleted', () => {
    const script = 'mkdir deleted && cd deleted && rmdir ../deleted && "$0" --version';
    expect(run(directory, 'sh', '-c', script, join(folder, 'node_modules/.bin/flotilla'))).toMatch(/^\d+\.\d+/);
  });

  it('ships the licenses of bundled libraries, and does not install those libraries', () => {
    const fastify = readdirSync(join(dist, 'bundled')).find((name) => name.startsWith('fastify@')) ?? '';
    expect(readdirSync(join(dist, 'bundled', fastify)).toSorted()).toEqual(['LICENSE', 'package.json']);
    expect(existsSync(join(folder, 'node_modules/fastify'))).toBe(false);
  });

  it('maps stack traces to the sources on request', () => {
    const entry = join(dist, 'packages/node/src/threads/proxy-thread.js');
    const { stderr } = spawnSync(process.execPath, ['--enable-source-maps', entry], { env, encoding: 'utf8' });
    const [, file = '', line] = /at .*\/flotilla\/(packages\/\S+\.ts):(\d+)/.exec(stderr) ?? [];
    expect(file, stderr).toBe('packages/node/src/threads/proxy-thread.ts');
    expect(readFileSync(join(directory, 'clone', file), 'utf8').split('\n')[Number(line) - 1]).toContain('throw');
  });

  it('runs the demo, which prints a status command that works in the installation folder', async () => {
    const shift = await freeDemoShift();
    const demo = spawn('npx', ['flotilla', 'demo', '--port-offset', String(shift)], {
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
      const server = /Dashboard: (\S+)\//.exec(output)?.[1] ?? '';
      await expectDashboardServed(apiOf(server));
      // This page combines a lazily imported module, bundled libraries and the files of an installed one.
      expect((await fetch(`${server}/docs/static/swagger-ui.css`)).status).toBe(200);
    } finally {
      // Signal the whole process group, as Ctrl-C does.
      process.kill(-(demo.pid ?? 0), 'SIGINT');
    }
    await ended;
    for (const id of ['n1', 'n2', 'n3'])
      new NodeLog(id).append(readFileSync(join(folder, `.flotilla/${id}.log`), 'utf8'));
  });

  it('serves on Node.js 24 if the user chooses it, and logs what is disabled', async () => {
    const other = join(directory, 'other');
    mkdirSync(other);
    const name = `node-linux-${process.arch}`;
    const [packed] = JSON.parse(run(other, 'npm', 'pack', '--json', '--prefer-offline', `${name}@${OLDEST_NODE}`));
    expect(packed.integrity).toBe(OLDEST_NODE_HASHES[process.arch]);
    run(other, 'tar', 'xzf', packed.filename, 'package/bin/node');
    const [api, raft, port] = await freePorts(3);
    const listeners = [{ name: 'web', port, protocol: 'http', routes: [{ redirect: { path: '/there' } }] }];
    writeFileSync(join(other, 'cluster.json'), JSON.stringify({ listeners }));
    const settings = {
      FLOTILLA_NODEJS: join(other, 'package/bin/node'),
      FLOTILLA_NODE_ID: 'n1',
      FLOTILLA_API_LISTEN: `127.0.0.1:${api}`,
      FLOTILLA_RAFT_LISTEN: `127.0.0.1:${raft}`,
      FLOTILLA_BIND_ADDRESS: '127.0.0.1',
      FLOTILLA_INITIAL_CONFIG: 'cluster.json',
    };
    const launcher = join(folder, 'node_modules/.bin/flotilla');
    const node = spawn(launcher, ['node', '--stop-on-stdin-close'], { cwd: other, env: { ...env, ...settings } });
    const log = new NodeLog('n1');
    for (const stream of [node.stdout, node.stderr]) log.follow(stream);
    const status = async () => (await fetch(`http://127.0.0.1:${port}/`, { redirect: 'manual' })).status;
    expect(await waitFor('a response', status)).toBeLessThan(400);
    node.stdin.end();
    await once(node, 'close');
    expect(log.text).toContain(`"nodejs":"${OLDEST_NODE}"`);
    expect(log.text).toMatch(/the fast socket path is disabled[^]*the safe retry of POST requests .* is disabled/);
  });

  it('lets programs in the installation folder import @flotilla/raft', async () => {
    const { sums } = await runReadmeExample(folder, [join(folder, 'node_modules/.bin/with-node'), 'node']);
    expect(new Set(sums)).toEqual(new Set([1, 2, 3]));
  });
});
