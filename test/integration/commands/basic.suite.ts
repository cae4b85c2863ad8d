/**
 * Tests the CLI against a real cluster: reads, changes, node drains, error messages, exit codes and failover between
 * servers.
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { parse } from 'yaml';
import { FatalError, freePorts, waitFor } from '@flotilla/shared/testing';
import type { Cluster } from '../../harness/cluster.ts';
import { openRequest } from '../../harness/open-request.ts';
import { flotilla, FlotillaProcess, flotillaProcess, REPOSITORY } from '../../harness/process.ts';
import { startStoppedNodes } from '../../harness/stopped-nodes.ts';
import { freshCluster } from './cluster.ts';

const hasScript = spawnSync('script', ['--version']).status === 0;

let cluster: Cluster;
let initialConfig: object;
let servers = '';
const unreachable = `127.0.0.1:${(await freePorts(1))[0]}`;
const directory = mkdtempSync(join(tmpdir(), 'flotilla-cli-'));
beforeAll(async () => {
  cluster = await freshCluster();
  // Nothing listens on the first address, so every command below fails over.
  servers = [unreachable, ...cluster.nodes.map((node) => node.api)].join(',');
  initialConfig = (await cluster.node('n1').call('GET', '/v1/config')).body;
});
beforeEach(async () => {
  await startStoppedNodes(cluster);
  await cluster.waitAllListedReady();
  const { status, body } = await cluster
    .node('n1')
    .call('PUT', '/v1/config?wait=all&changeApps=*', { body: initialConfig });
  if (status !== 200) throw new Error(`cannot restore the configuration: ${JSON.stringify(body)}`);
  await waitFor('three healthy backends', async () => (await run('health')).stdout.match(/b\d +up/g)?.length === 3);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const run = (...args: string[]) => flotilla(args, { env: { FLOTILLA_SERVER: servers } });

async function json<T>(...args: string[]): Promise<T> {
  const { code, stdout, stderr } = await run(...args, '--output', 'json');
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout) as T;
}

it('shows the status, leader, members and backend health', async () => {
  expect((await run('status')).stdout).toMatch(/leader +n\d at 127\.0\.0\.1/);
  const leader = await json<{ id: string }>('leader');
  expect(leader.id).toBe((await cluster.leader()).id);
  const members = await json<{ items: { id: string }[] }>('members');
  expect(members.items.map(({ id }) => id).sort()).toEqual(['n1', 'n2', 'n3']);
  expect((await run('health')).stdout).toMatch(/api +b1 +up/);
});

it('prints one snapshot of top if there is no terminal', async () => {
  const traffic = cluster.nodes.map((node) => fetch(`http://127.0.0.1:${node.webPort}/`));
  for (const response of await Promise.all(traffic)) expect(response.status).toBe(200);
  const { code, stdout, stderr } = await run('top', '--every', '200');
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('3 of 3 nodes ready');
  for (const id of ['n1', 'n2', 'n3']) expect(stdout).toMatch(new RegExp(`${id} +(leader|follower) +yes +yes`));
  for (const id of ['b1', 'b2', 'b3']) expect(stdout).toMatch(new RegExp(`api +${id} +up +100 +\\d`));
  await waitFor('the latency of a backend', async () => {
    await (await fetch(`http://127.0.0.1:${cluster.node('n1').webPort}/`)).text();
    return /api +b\d .*\d m?s +[\d.]+ m?s +n1/.test((await run('top', '--every', '200')).stdout);
  });
});

it('returns the status of one node through another', async () => {
  const { body } = await cluster.node('n1').call('GET', '/v1/members/n3/status');
  expect(body.node.id).toBe('n3');
  expect((await cluster.node('n1').call('GET', '/v1/members/n7/status')).status).toBe(404);
});

it('drains and stops a node, and undrains it after a restart', async () => {
  const node = cluster.node('n2');
  const result = await run('drain', 'n2', '--propagation', '200', '--deadline', '2000', '--then-stop');
  expect(result.code, result.stderr).toBe(0);
  expect(result.stdout).toContain('drained');
  expect(await node.process.waitForEnd()).toEqual({ code: 0, signal: null });
  const gone = await cluster.node('n1').call('GET', '/v1/members/n2/status');
  expect([gone.status, gone.body.error.code]).toEqual([503, 'UNREACHABLE']);
  node.process.start();
  await waitFor('n2 to respond', async () => (await node.call('GET', '/ready')).body.reasons.join() === 'draining');
  expect((await run('undrain', 'n2')).code).toBe(0);
  await cluster.waitAllListedReady();
});

it('accepts a repeated undrain, but not one of an unknown node', async () => {
  expect(await run('undrain', 'n2')).toMatchObject({ code: 0, stdout: 'n2 has no drain to end\n' });
  expect(await json('undrain', 'n2')).toEqual({ changed: false });
  expect(await run('undrain', 'n9')).toMatchObject({ code: 1, stderr: expect.stringContaining('NOT_FOUND') });
});

it('cancels a drain in its first phase, and completes a drain whose leader died', async () => {
  const leader = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== leader)!;
  expect((await run('drain', other.id, '--propagation', '10m', '--deadline', '30')).stderr).toContain('30 means 30 ms');
  await waitFor('readiness down', async () => !(await other.isReady()));
  expect((await run('undrain', other.id)).code).toBe(0);
  await cluster.waitAllListedReady();

  expect((await run('drain', other.id, '--propagation', '1500', '--deadline', '1000')).code).toBe(0);
  await leader.process.end('SIGKILL');
  const phase = async (): Promise<string> =>
    (await other.call('GET', `/v1/members/${other.id}/drain`)).body.phase as string;
  await waitFor('the next leader to finish it', async () => (await phase()) === 'drained');
  expect((await run('undrain', other.id)).code).toBe(0);
  leader.process.start();
  await leader.waitReady();
  await cluster.waitAllListedReady();
});

it('reports the remaining connections of a drain and cancels it without breaking them', async () => {
  const leader = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== leader)!;
  const request = await openRequest(other);
  const path = `/v1/members/${other.id}/drain`;
  const began = await leader.call('PUT', path, { body: { propagationMs: 0, deadlineMs: 60_000 } });
  expect(began.status, JSON.stringify(began.body)).toBe(200);
  await waitFor('the count of remaining connections', async () => {
    const { body } = await leader.call('GET', path);
    return body.phase === 'draining' && body.connections >= 1;
  });
  expect((await run('undrain', other.id)).code).toBe(0);
  await other.waitReady();
  expect(await request.finish()).toBe(200);
  expect((await fetch(`http://127.0.0.1:${other.webPort}/`)).status).toBe(200);
  await cluster.waitAllListedReady();
});

it.for([
  { env: { CI: 'true' }, isTerminal: false, isColoured: false },
  { env: { FORCE_COLOR: '1' }, isTerminal: false, isColoured: true },
  { env: {}, isTerminal: true, isColoured: true },
  { env: { NO_COLOR: '1' }, isTerminal: true, isColoured: false },
  { env: { FORCE_COLOR: '0' }, isTerminal: true, isColoured: false },
  { env: { TERM: 'dumb' }, isTerminal: true, isColoured: false },
])('sets color to $isColoured for $env with terminal=$isTerminal', ({ env, isTerminal, isColoured }, { skip }) => {
  skip(isTerminal && !hasScript, 'needs the program `script` for a terminal');
  const command = isTerminal ? "script -qec './flotilla members' /dev/null" : './flotilla members';
  const { stdout } = spawnSync('sh', ['-c', command], {
    cwd: REPOSITORY,
    encoding: 'utf8',
    // NODE_OPTIONS selects the bundles, which start faster.
    env: {
      PATH: process.env.PATH,
      NODE_OPTIONS: process.env.NODE_OPTIONS,
      TERM: 'xterm',
      FLOTILLA_SERVER: servers,
      ...env,
    },
  });
  expect(stdout).toContain('follower');
  expect(stdout.includes('\u001b[')).toBe(isColoured);
});

it('adds a route, reads it back and deletes it', async () => {
  const { items } = await json<{ items: { name: string; protocol: string }[] }>('get', 'listeners');
  const target = `${items.find(({ protocol }) => protocol === 'http')!.name}/*.shop.test`;
  const added = await run('route', target, '{match: {host: "*.shop.test"}, pool: api}');
  expect(added.code, added.stderr).toBe(0);
  expect(await json('get', 'routes', target)).toMatchObject({ pool: 'api' });
  expect((await run('delete', 'routes', target)).code).toBe(0);
});

it('changes a weight, reads it back, finds it in the history and rolls it back', async () => {
  const before = await json<{ items: { revision: number }[] }>('history');
  expect((await run('weight', 'api/b1', '7')).stdout).toContain('api/b1 has weight 7');
  const backend = await json<{ weight: number }>('get', 'backends', 'api/b1');
  expect(backend.weight).toBe(7);
  expect((await run('history')).stdout).toContain('api/b1');
  const rolledBack = await run('rollback', String(before.items[0]!.revision));
  expect(rolledBack.code, rolledBack.stderr).toBe(0);
  const restored = await json<{ weight: number }>('get', 'backends', 'api/b1');
  expect(restored.weight).toBe(100);
});

it('applies a document after showing the difference', async () => {
  const file = join(directory, 'cluster.yaml');
  const { stdout } = await run('get', 'config');
  writeFileSync(file, stdout);
  expect(await run('diff', file)).toMatchObject({ code: 0, stdout: '' });
  writeFileSync(file, stdout.replace(/weight: 100/, 'weight: 11'));
  const diff = await flotillaProcess(['diff', file, '--server', servers]);
  expect(diff.code).toBe(1);
  expect(diff.stdout).toContain('100 → 11');
  expect((await run('apply', file)).code, 'cannot confirm without a terminal').toBe(64);
  const applied = await run('apply', '--yes', file);
  expect(applied.code, applied.stderr).toBe(0);
  expect(applied.stdout).toMatch(/revision \d+/);
  expect((await run('apply', '--yes', file)).stdout).toContain('no changes');
});

it('drains and undrains a backend', async () => {
  expect((await run('drain', 'api/b2')).code).toBe(0);
  expect((await json<{ state: string }>('get', 'backends', 'api/b2')).state).toBe('draining');
  expect((await run('undrain', 'api/b2')).code).toBe(0);
  expect((await json<{ state: string }>('get', 'backends', 'api/b2')).state).toBe('enabled');
});

it('transfers leadership to a follower', async () => {
  const [follower] = await cluster.followers();
  const { code, stderr } = await run('transfer', follower!.id);
  expect(code, stderr).toBe(0);
  expect((await cluster.leader()).id).toBe(follower!.id);
});

it('sets the number of voters', async () => {
  expect((await run('voters', '3')).code).toBe(0);
  expect(await json('get', 'config')).toMatchObject({ settings: { voters: 3 } });
});

it('deletes a backend and then reports it as not found', async () => {
  expect((await run('delete', 'backends', 'api/b3')).code).toBe(0);
  const missing = await run('get', 'backends', 'api/b3');
  expect(missing.code).toBe(1);
  expect(missing.stderr).toContain('NOT_FOUND');
});

it('explains how a request is routed, given a path or a URL', async () => {
  const byPath = await run('explain', '/login', '--client', '10.0.0.9');
  expect(byPath.stdout, byPath.stderr).toMatch(
    /routes\[0\] of listener web \(matches everything\)\n→ pool api: round-robin/,
  );
  expect(byPath.stdout).toMatch(/b1 +up +enabled +\d+ +\d+(\.\d)? %/);
  expect((await json<{ route: number }>('explain', 'http://example.com/x')).route).toBe(0);
  expect((await run('explain', 'http://[')).code).toBe(64);
});

it('reports bad paths and values without a stack trace', async () => {
  const cases: readonly (readonly [number, readonly string[]])[] = [
    [74, ['backup', join(directory, 'none', 'backup.json')]],
    [64, ['status', '--ca', join(directory, 'none.pem')]],
    [64, ['apply', join(directory, 'none.yaml')]],
    [64, ['weight', 'api/b1', '1001']],
  ];
  for (const [expected, args] of cases) {
    const { code, stderr } = await run(...args);
    expect([code, stderr.includes('    at ')], stderr).toEqual([expected, false]);
  }
});

it('detects a --server that is not a Flotilla API before sending a change', async () => {
  const web = `127.0.0.1:${cluster.nodes[0]!.webPort}`;
  for (const args of [['status'], ['weight', 'api/b1', '50'], ['watch'], ['top', '--once']]) {
    const { code, stdout, stderr } = await flotilla([...args, '--server', web, '--retry-for', '0']);
    expect([code, stdout, stderr]).toEqual([69, '', expect.stringContaining('is not the API of a Flotilla node')]);
    expect(stderr).not.toMatch(/^ +at /m);
  }
});

it('prints the result of each change as valid JSON and YAML', async () => {
  const file = join(directory, 'again.yaml');
  writeFileSync(file, (await run('get', 'config')).stdout.replace(/weight: \d+/, 'weight: 55'));
  const { items } = await json<{ items: { revision: number }[] }>('history');
  const changes = [
    ['diff', file],
    // The second round follows a rollback, which is an edit.
    ['apply', '--yes', '--overwrite', file],
    ['apply', '--yes', file],
    ['validate', file],
    ['weight', 'api/b1', '60'],
    ['rollback', String(items[0]!.revision)],
    ['drain', 'api/b1'],
    ['undrain', 'api/b1'],
    ['backup', join(directory, 'backup.json')],
    ['transfer'],
    ['top', '--once'],
    ['drain', 'n2', '--propagation', '0', '--deadline', '0'],
    ['undrain', 'n2'],
  ];
  for (const format of ['json', 'yaml']) {
    for (const args of changes) {
      const { code, stdout, stderr } = await run(...args, '--output', format);
      expect(args[0] === 'diff' ? [0, 1] : [0], `${args.join(' ')}: ${stderr}`).toContain(code);
      const value: unknown = format === 'json' ? JSON.parse(stdout) : parse(stdout);
      expect(value, `${args.join(' ')} --output ${format}`).toBeTypeOf('object');
    }
  }
});

it.runIf(hasScript)('treats Ctrl-C and Ctrl-D at the confirmation prompt as no', async () => {
  const file = join(directory, 'asked.yaml');
  writeFileSync(file, (await run('get', 'config')).stdout.replace(/weight: \d+/, 'weight: 77'));
  for (const key of ['\u0003', '\u0004']) {
    // `script` provides a pseudo-terminal.
    const command = `${join(REPOSITORY, 'flotilla')} apply ${file} --server ${servers}`;
    const child = spawn('script', ['-qec', command, '/dev/null'], { stdio: ['pipe', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      if (!output.includes('Apply these changes?') && (output + text).includes('Apply these changes?'))
        child.stdin.write(key);
      output += text;
    });
    const code = await new Promise((resolve) => void child.once('close', resolve));
    expect([code, output]).toEqual([1, expect.stringContaining('nothing was changed')]);
    expect(output).not.toMatch(/^ +at /m);
  }
});

it('exits with 64 for invalid argument values', async () => {
  for (const args of [
    ['sessions', '--limit', 'many'],
    ['watch', '--from', 'now'],
    ['weight', 'api/b1', '5', '--wait', 'longer'],
    ['drain', 'a/b/c'],
    ['drain', 'n1', '--deadline', '999999999999'],
    ['delete', 'backends', 'b1'],
    ['delete', 'pools', '../members/n1'],
    ['status', '--token', 'a\nb'],
    ['status', '--ca', '/etc/hostname'],
    ['backend', '--listen', 'nowhere'],
    ['demo', '--port-offset', '90000'],
    ['sim', '--nonsense'],
    ['sim', '--seeds', 'all'],
  ]) {
    const { code, stdout, stderr } = await run(...args);
    expect([code, stdout], `${args.join(' ')}: ${stderr}`).toEqual([64, '']);
    expect(stderr).not.toMatch(/^ +at /m);
  }
});

it('runs the simulator and lists the benchmarks', async () => {
  const plan = await flotilla(['sim', '--seed', '3', '--plan']);
  expect(plan.code, plan.stderr).toBe(0);
  expect(JSON.parse(plan.stdout)).toMatchObject({ seed: 3 });
  const list = await flotilla(['bench']);
  expect(list.stdout).toMatch(/^failover +\S/m);
  expect((await flotilla(['bench', '../scripts/test'])).code).toBe(64);
});

it('exits with 69 if no server is reachable', async () => {
  const { code, stderr } = await flotillaProcess(['status', '--server', unreachable, '--retry-for', '0']);
  expect(code).toBe(69);
  expect(stderr).toContain('no server is reachable');
});

it('prints examples for --help and the version for --version', async () => {
  const help = await run('weight', '--help');
  expect(help.code).toBe(0);
  expect(help.stdout).toContain('Examples:');
  expect((await run('--version')).stdout.trim()).toMatch(/^\d+\.\d+\.\d+(\+[0-9a-f]{7})?$/);
});

it('continues watching through another node when the first one dies', async () => {
  const [first, second] = cluster.nodes;
  const watching = new FlotillaProcess(['watch', '--server', `${first!.api},${second!.api}`]);
  watching.start();
  let weight = 20;
  const isPrinted = async (): Promise<boolean> => {
    weight = 41 - weight;
    const { code, stderr } = await run('weight', 'api/b1', String(weight));
    if (code !== 0) throw new FatalError(stderr);
    return watching.output.includes(`→ ${weight}`);
  };
  await waitFor('a change to be printed', isPrinted, { timeoutMs: 20_000, everyMs: 100 });
  await first!.process.end('SIGKILL');
  await cluster.leader();
  expect((await run('weight', 'api/b1', '99')).code).toBe(0);
  await watching.waitForOutput(/config +revision \d+ by anonymous: backend api\/b1: weight \d+ → 99/);
  expect(watching.output).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z .* config /m);
  expect(watching.output).toContain('reconnecting');
  expect(await watching.end('SIGINT')).toMatchObject({ code: 0 });
});
