/** Tests the demo behind `npm start`: startup, killing and restarting a node, Ctrl-C, and a second run. */
import { Resolver } from 'node:dns/promises';
import { createServer } from 'node:net';
import { spawn } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { readPidFile } from '@flotilla/node';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { freeDemoShift } from '../harness/demo-ports.ts';
import { flotilla, FlotillaProcess, REPOSITORY } from '../harness/process.ts';

/** Avoids the ports of a demo that the developer may be running. */
const SHIFT = await freeDemoShift();
const PARTS = ['n1', 'n2', 'n3', 'b1', 'b2', 'b3'];

const data = mkdtempSync(join(tmpdir(), 'flotilla-demo-'));
const demo = new FlotillaProcess(['demo', '--data-dir', data, '--port-offset', String(SHIFT)]);
const api = (number: number) => apiOf(`http://127.0.0.1:${7400 + number + SHIFT}`);

afterAll(async () => {
  if (demo.isRunning) await demo.end('SIGKILL');
  await waitAllExited();
  for (const file of globSync(join(data, 'n*.log'))) new NodeLog(file).append(readFileSync(file, 'utf8'));
  rmSync(data, { recursive: true, force: true });
});

const isAlive = (pid: number): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

let pids: number[] = [];
const rememberPids = (): void => {
  pids = PARTS.map((id) => readPidFile(join(data, `${id}.pid`)) ?? 0);
};
const waitAllExited = (): Promise<boolean> =>
  waitFor('every process of the demo to be gone', () => pids.every((pid) => !isAlive(pid)), { timeoutMs: 15_000 });

/** Starts the demo and serves traffic on three ports. */
async function startDemo(): Promise<void> {
  demo.start();
  await demo.waitForOutput('Ctrl-C stops everything', 60_000);
  rememberPids();
  expect(pids.every((pid) => pid > 0 && isAlive(pid))).toBe(true);
  for (const number of [1, 2, 3]) {
    expect((await api(number)('GET', '/ready')).status).toBe(200);
    const response = await fetch(`http://127.0.0.1:${8080 + number + SHIFT}/hello`);
    expect(((await response.json()) as { path: string }).path).toBe('/hello');
  }
}

/** Leaves a drained node out of DNS answers. */
async function drainNode(): Promise<void> {
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${5303 + SHIFT}`]);
  const resolveAll = async () => (await resolver.resolve4('www.demo.test')).toSorted().join(' ');
  await waitFor('all nodes in DNS', async () => (await resolveAll()) === '127.0.0.1 127.0.0.2 127.0.0.3');
  // The drain is rejected until the replicated state lists every node as ready.
  await waitFor('the drain', async () => (await api(1)('PUT', '/v1/members/n2/drain', { body: {} })).status < 300);
  await waitFor('n2 to be left out', async () => (await resolveAll()) === '127.0.0.1 127.0.0.3');
  await api(1)('DELETE', '/v1/members/n2/drain');
  await waitFor('n2 to be back', async () => (await resolveAll()) === '127.0.0.1 127.0.0.2 127.0.0.3');
}

/** Survives a killed node, which the printed command restarts. */
async function killAndRestartNode(): Promise<void> {
  process.kill(pids[0]!, 'SIGKILL');
  await demo.waitForOutput('n1 stopped');
  await waitFor('another leader', async () => /^n[23]$/.test((await api(2)('GET', '/v1/leader')).body.id));
  expect((await api(2)('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 33 } })).status).toBe(200);
  const line = /To start it again: (.*n1\.yaml)/.exec(demo.output)?.[1];
  const manual = spawn('sh', ['-c', `exec ${line}`], { cwd: REPOSITORY, stdio: 'ignore' });
  manual.unref();
  await demo.waitForOutput('n1 is ready again', 30_000);
  rememberPids();
  expect((await api(1)('GET', '/v1/pools/api/backends/b1')).body.weight).toBe(33);
}

/** Refuses to start a second demo on the same ports and leaves the first running. */
async function startSecondDemo(): Promise<void> {
  const { code, stderr } = await flotilla(['demo', '--data-dir', data, '--port-offset', String(SHIFT)]);
  expect([code, stderr]).toEqual([
    69,
    expect.stringContaining(`port ${7401 + SHIFT} (API of n1) is in use by an earlier`),
  ]);
  expect(pids.every(isAlive)).toBe(true);
}

/** Stops everything on Ctrl-C, including the node that was started by hand. */
async function pressCtrlC(): Promise<void> {
  expect(await demo.end('SIGINT')).toEqual({ code: 0, signal: null });
  await waitAllExited();
}

/** Keeps the demo state across a restart. */
async function restartDemo(): Promise<void> {
  demo.start();
  await waitFor('the state', async () => (await api(3)('GET', '/v1/pools/api/backends/b1')).body.weight === 33, {
    timeoutMs: 60_000,
  });
  await waitFor('all pids', () => {
    rememberPids();
    return pids.every((pid) => pid > 0 && isAlive(pid));
  });
}

/** Leaves no process behind if the demo is killed. */
async function killDemo(): Promise<void> {
  await demo.end('SIGKILL');
  await waitAllExited();
}

it('runs the demo through a drain, a killed node, Ctrl-C and a second run, and leaves no process behind', async () => {
  await startDemo();
  await drainNode();
  await killAndRestartNode();
  await startSecondDemo();
  await pressCtrlC();
  await restartDemo();
  await killDemo();
});

it('exits with 69 and names the port that is in use', async () => {
  const holder = createServer();
  await new Promise<void>((resolve, reject) => {
    holder.once('error', reject);
    holder.listen(7402 + SHIFT, '127.0.0.1', resolve);
  });
  demo.start();
  const ended = await demo.waitForEnd();
  holder.close();
  expect(ended.code).toBe(69);
  expect(demo.output).toContain(`port ${7402 + SHIFT} (API of n2) is in use`);
});
